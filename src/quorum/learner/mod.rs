//! The two roles that follow a leader: follower and observer (Java: `Learner` and its subclasses).
//!
//! [`learner`] drives the state machine of [`zab::learner_sync`](super::zab::learner_sync) on the
//! peer's thread. While it serves, [`learner_zookeeper_server`] has the chain.

mod failover;
pub mod follower;
mod follower_request_processor;
mod guards;
mod leader_connector;
mod leader_link;
pub mod leader_packet;
mod leader_queries;
#[expect(clippy::module_inception, reason = "the file is named after its class, as all are")]
mod learner;
mod learner_role;
mod learner_zookeeper_server;
mod master_name;
pub mod observer;
mod observer_master;
mod observer_master_sync;
mod proposed_paths;
mod send_ack_request_processor;
