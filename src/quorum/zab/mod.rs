//! The decisions of the ensemble: pure state machines without clock, thread, socket or file.
//!
//! They may use only `proto`, a few values of `common`, and the verifiers. `tests/tidy.rs` has the
//! list.

pub mod ack_connections;
pub mod answers_in_order;
pub mod commit_matcher;
pub mod config_gossip;
pub mod divergence;
pub mod election;
pub mod election_replies;
pub mod epoch;
pub mod expiry;
pub mod hand_over;
pub mod history_cut;
pub mod hold_times;
mod joint;
pub mod known_histories;
pub mod learner_masters;
pub mod learner_sync;
pub mod lease;
mod membership;
pub mod pending_queries;
pub mod proposals;
pub mod reconfig_request;
pub mod retained_informs;
pub mod role_history;
pub mod silence;
pub mod successor;
pub mod sync_limit_check;
pub mod sync_plan;
#[cfg(test)]
pub(crate) mod testing;
pub mod times;
pub mod unconfirmed_syncs;
mod vote;

pub use joint::JointQuorum;
pub use membership::Membership;
pub use vote::{Candidate, ServerState, Vote};
