//! The decisions of the ensemble: pure state machines without clock, thread, socket or file.
//!
//! They may use only `proto`, a few values of `common`, and the verifiers. `tests/tidy.rs` has the
//! list.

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
