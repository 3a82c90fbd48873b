//! `Follower`: the role of a voter with a leader.

use std::sync::Arc;

use super::learner;
use crate::election::FastLeaderElection;
use crate::peer::quorum_peer::QuorumPeer;
use crate::peer::quorum_peer_thread::RoleResult;
use crate::storage::quorum_database::QuorumDatabase;
use crate::zab::learner_sync::LearnerKind;

/// Follows the leader of the current vote until the role ends (`followLeader`), on the peer's
/// thread. Returns the database with all threads of the role joined and the log closed.
///
/// Errors end the process: the disk has failed.
pub fn follow(
    peer: &Arc<QuorumPeer>,
    election: &FastLeaderElection,
    database: QuorumDatabase,
) -> RoleResult {
    let taken_ms = peer.state().end_election(peer.metrics());
    log::info!("FOLLOWING - LEADER ELECTION TOOK - {taken_ms} MS");
    learner::learn(peer, election, LearnerKind::Follower, None, database)
}
