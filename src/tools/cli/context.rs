//! `Context`: the session and the output that all commands use.

use super::zoo_keeper::ZooKeeper;
use crate::tools::output::Output;

/// The session and the output.
pub(super) struct Context<'s> {
    /// The session. It is alive.
    pub zk: &'s ZooKeeper,
    /// Standard output.
    pub out: &'s mut Output,
    /// The version of this program.
    pub version: &'s str,
}

impl Context<'_> {
    /// Prints a line to standard error, after everything that was printed so far.
    pub(super) fn complain(&mut self, line: &str) {
        self.out.complain(line);
    }
}
