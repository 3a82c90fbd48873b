//! `Context`: the session and the output that all commands use.

use super::failure::Failure;
use super::report::{Report, Stream};
use super::zoo_keeper::ZooKeeper;
use crate::connection::unused_argument;

/// The session and the output.
pub(super) struct Context<'s> {
    /// The session. It is alive.
    pub zk: &'s ZooKeeper,
    /// For the results.
    pub report: &'s mut Report,
    /// The version of this program.
    pub version: &'s str,
    /// The session's servers, if only the variable names them.
    pub servers_of_variable: Option<&'s str>,
}

impl Context<'_> {
    /// Prints a line to standard error, after everything that was printed so far.
    pub(super) fn complain(&mut self, line: &str) {
        self.report.out.complain(line);
    }

    /// Fails if a change would ignore `argument` and go to the servers of the variable.
    pub(super) fn check_unused(&self, argument: &str) -> Result<(), Failure> {
        match self.servers_of_variable {
            Some(servers) => Err(Failure::new(unused_argument(argument, servers))),
            None => Ok(()),
        }
    }

    /// [`Report::tolerate`] for a line that Java prints to standard error.
    pub(super) fn tolerate(&mut self, line: impl Into<String>) -> Result<(), Failure> {
        self.report.tolerate(Stream::Stderr, Failure::new(line))
    }
}
