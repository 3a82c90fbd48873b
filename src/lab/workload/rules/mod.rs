//! The checker: a pure function from a history to the guarantees that it breaks.
//!
//! There is no search. The zxid in the header of a reply says which state of the tree it shows, so
//! `facts` can turn replies into statements about ranges of zxids. A write without a reply may have
//! happened at any later time, or never.

mod facts;
mod order;
mod replies;
mod sessions;
#[cfg(test)]
mod tests;
mod tree;
mod verdict;
mod watches;

pub use verdict::{Conditions, Rule, Violation};

use super::history::History;

/// The violations in a history: the first few of each rule, since one fault shows many times.
pub fn check(history: &History, conditions: &Conditions) -> Vec<Violation> {
    let mut verdict = verdict::Verdict::new(history, conditions);
    let facts = facts::Facts::of(&history.log.operations);
    replies::check(history, &mut verdict);
    order::check(history, &mut verdict);
    tree::check(history, &facts, &mut verdict);
    watches::check(history, &facts, &mut verdict);
    sessions::check(history, &facts, &conditions.session_ends, &mut verdict);
    verdict.violations
}
