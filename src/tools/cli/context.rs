//! `Context`: the session and the output that all commands use.

use super::failure::Failure;
use super::report::Report;
use super::zoo_keeper::ZooKeeper;
use crate::connection::ignored_part;

/// The session and the output.
pub(super) struct Context<'s> {
    /// The session. It is alive.
    pub zk: &'s ZooKeeper,
    /// For the results.
    pub report: &'s mut Report,
    /// The version of this program.
    pub version: &'s str,
}

impl Context<'_> {
    /// Prints a line to standard error, after everything that was printed so far.
    pub(super) fn complain(&mut self, line: &str) {
        self.report.out.complain(line);
    }

    /// The failure of a change that would ignore `part` of its line. Java runs such a line, so its
    /// script must notice, even if other lines follow.
    pub(super) fn refuse(&mut self, part: &str, advice: &str) -> Failure {
        self.report.has_refused_line = true;
        Failure::new(ignored_part(part, advice))
    }
}
