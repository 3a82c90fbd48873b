//! The parts of the quick failover that last from one role to the next.

pub(crate) mod client_hold;
pub(crate) mod pauses;
mod quorum_peer;
pub(crate) mod quorum_port;
