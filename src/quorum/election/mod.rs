//! Elections (Java: `FastLeaderElection`, `QuorumCnxManager`): the threads and sockets around the
//! pure rules of `zab::election`.

pub mod election_core;
mod election_peer;
mod fast_leader_election;
mod handshakes;
mod inbox;
mod initial_message;
mod listener;
mod listeners;
pub mod notification;
mod pacer;
mod peer_addresses;
mod peer_queue;
mod quorum_cnx_manager;
mod recv_worker;
mod send_worker;
mod worker_sender;

pub use election_peer::ElectionPeer;
pub use fast_leader_election::FastLeaderElection;
