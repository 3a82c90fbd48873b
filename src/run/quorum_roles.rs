//! The roles of a member for `QuorumPeer`'s thread: combines election, leader, learners and the
//! read-only server.

use std::io;
use std::sync::Arc;

use crate::persistence::FileSnap;
use crate::quorum::election::FastLeaderElection;
use crate::quorum::election::election_core::ElectionStart;
use crate::quorum::leader;
use crate::quorum::learner::{follower, observer};
use crate::quorum::peer::quorum_peer::QuorumPeer;
use crate::quorum::peer::quorum_peer_thread::{RoleResult, Roles};
use crate::quorum::read_only;
use crate::quorum::storage::quorum_database::QuorumDatabase;
use crate::quorum::zab::Vote;
use crate::server::running_server::Service;
use crate::server::state::zk_database::ZkDatabase;

/// The roles of a member.
pub(super) struct QuorumRoles {
    election: FastLeaderElection,
}

impl QuorumRoles {
    pub(super) fn new(election: FastLeaderElection) -> QuorumRoles {
        QuorumRoles { election }
    }

    /// Called when another configuration becomes active.
    pub(super) fn reconfigured(&self) {
        self.election.membership_changed();
    }

    /// Ends a running election and joins its threads.
    pub(super) fn stop_election(&self) {
        self.election.shutdown();
    }
}

impl Roles for QuorumRoles {
    fn look_for_leader(
        &self,
        start: ElectionStart,
        every_second: &mut dyn FnMut(),
    ) -> Option<Vote> {
        self.election.look_for_leader(start, every_second)
    }

    fn skip_election(&self) {
        self.election.role_changed();
    }

    fn follow(&self, peer: &Arc<QuorumPeer>, database: QuorumDatabase) -> RoleResult {
        follower::follow(peer, &self.election, database)
    }

    fn observe(&self, peer: &Arc<QuorumPeer>, database: QuorumDatabase) -> RoleResult {
        observer::observe(peer, &self.election, database)
    }

    fn lead(&self, peer: &Arc<QuorumPeer>, database: QuorumDatabase) -> RoleResult {
        leader::lead(peer, &|| self.election.report_silence(), database)
    }

    fn serve_read_only(
        &self,
        peer: &Arc<QuorumPeer>,
        db: &Arc<ZkDatabase>,
        snap: &Arc<FileSnap>,
    ) -> io::Result<Service> {
        Ok(Box::new(read_only::start(peer, db, snap)?))
    }
}
