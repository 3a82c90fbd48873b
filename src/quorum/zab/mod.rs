//! The port's rules: Java's election and Zab as pure state machines, without clock, thread, socket or file.
//!
//! They import nothing from the guards or the quick failover, which `tests/tidy` checks. Where a rule
//! itself differs from Java's, the head of its file says so.

pub mod answers_in_order;
pub mod commit_matcher;
pub mod election;
pub mod election_replies;
pub mod epoch;
mod joint;
pub mod learner_masters;
pub mod learner_sync;
mod membership;
pub mod pending_queries;
pub mod proposals;
pub mod reconfig_request;
pub mod retained_informs;
pub mod sync_limit_check;
pub mod sync_plan;
#[cfg(test)]
pub(crate) mod testing;
mod vote;

pub use joint::JointQuorum;
pub use membership::Membership;
pub use vote::{Candidate, ServerState, Vote, total_order_predicate};
