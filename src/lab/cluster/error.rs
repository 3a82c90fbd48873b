//! Why a command of the local cluster ends, and with which exit code.

use std::fmt::Display;
use std::path::Path;

use crate::ensemble::relay::Refusal;

/// The end of a command.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ClusterError {
    /// The command makes no sense for this cluster, or the ensemble declines it.
    #[error("{0}")]
    Refused(String),
    /// The command was tried, and a node or the system failed.
    #[error("{0}")]
    Failed(String),
}

pub(super) type Result<T = ()> = std::result::Result<T, ClusterError>;

impl ClusterError {
    pub(super) fn exit_code(&self) -> u8 {
        match self {
            ClusterError::Failed(_) => 1,
            ClusterError::Refused(_) => 2,
        }
    }

    /// The same error with a further line.
    pub(super) fn and(self, line: impl Display) -> ClusterError {
        match self {
            ClusterError::Refused(text) => refused(format!("{text}\n{line}")),
            ClusterError::Failed(text) => failed(format!("{text}\n{line}")),
        }
    }
}

impl From<anyhow::Error> for ClusterError {
    fn from(error: anyhow::Error) -> ClusterError {
        if error.is::<Refusal>() { refused(error) } else { failed(format!("{error:#}")) }
    }
}

pub(super) fn refused(why: impl Display) -> ClusterError {
    ClusterError::Refused(why.to_string())
}

pub(super) fn failed(why: impl Display) -> ClusterError {
    ClusterError::Failed(why.to_string())
}

/// For `map_err`: a failure that names the file.
pub(super) fn at<E: Display>(path: impl AsRef<Path>) -> impl FnOnce(E) -> ClusterError {
    move |error| failed(format!("{}: {error}", path.as_ref().display()))
}

/// Says that an argument has no effect, or not the usual one.
pub(super) fn warn(text: impl Display) {
    eprintln!("zabkeeper cluster: warning: {text}");
}
