//! The leader of an ensemble: it orders all changes, and brings its learners up to date.
//!
//! The waits between members have these limits:
//!
//! | Wait | At most |
//! | --- | --- |
//! | a leader, for a quorum to connect, to accept the epoch, to acknowledge NEWLEADER | `initLimit` each |
//! | a handler, for each step of its learner's synchronisation | `initLimit` |
//! | a handler, for the answer to a probe | a tick |
//! | a leader, for a silent follower | `syncLimit`; without a quorum it then steps down |
//! | a learner, for its leader | `initLimit`; after NEWLEADER `syncLimit`, or less if a quorum agrees |
//! | a leader that a reconfiguration replaces, for its last replies and commits | a second each |

mod ack_request_processor;
mod broadcast;
mod ensemble;
mod epoch_gate;
pub(crate) mod failover;
pub(super) mod forwarding;
pub(crate) mod guards;
mod lead;
mod lead_loop;
#[expect(clippy::module_inception, reason = "the file is named for Java's class")]
mod leader;
mod leader_zookeeper_server;
pub(super) mod learner_cnx_acceptor;
mod learner_handler;
pub(super) mod learner_link;
pub(super) mod learner_master;
mod learner_sessions;
pub(super) mod learner_sync_throttler;
pub(super) mod learners;
pub(super) mod out_packet;
mod proposal_request_processor;
mod round_trips;
mod sync_follower;
pub(super) mod sync_source;
#[cfg(test)]
mod tests;
mod to_be_applied_request_processor;
pub(super) mod txn_log_source;

pub use lead::lead;
pub use leader::Leader;
