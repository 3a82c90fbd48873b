//! Facts that only members of an ensemble report (`QuorumZooKeeperServer`).

use crate::proto::ServerId;

/// The state of a member (`QuorumZooKeeperServer.dumpMonitorValues`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerReport {
    /// The role and phase, as Java names them: `following - broadcast`.
    pub state: String,
    /// The server that an observer follows.
    pub observer_master_id: Option<ServerId>,
}

/// The settings of a member (`QuorumZooKeeperServer.dumpConf`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumConf {
    /// The number of ticks that a learner has for connecting and synchronising.
    pub init_limit: i32,
    /// The number of ticks that a learner may lag.
    pub sync_limit: i32,
    /// The election ports of this server's addresses, each once.
    pub election_ports: Vec<u16>,
    /// The quorum ports of this server's addresses, each once.
    pub quorum_ports: Vec<u16>,
    /// Whether it is an observer.
    pub is_observer: bool,
    /// The members, as in the configuration. A read-only server leaves them out.
    pub membership: Option<String>,
}
