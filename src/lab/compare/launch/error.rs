//! The reasons why a server does not run.

use std::io;

/// The reason why a server does not run.
#[derive(Debug, thiserror::Error)]
pub enum LaunchError {
    /// There is no server to start.
    #[error("{0}")]
    Missing(String),
    /// It ended, or did not answer.
    #[error("{name} does not serve: {why}\n{log}")]
    Dead {
        /// The kind of server.
        name: String,
        /// Its exit status, or the missing event.
        why: String,
        /// The end of its output.
        log: String,
    },
    /// A system call failed.
    #[error("{0}: {1}")]
    Io(String, #[source] io::Error),
}
