//! Lets a winner give up before `initLimit`, on [evidence](crate::failover::epoch) that it gets no quorum.
//!
//! Java's servers have no rule for voters without data. For their sake, a winner never disconnects its
//! followers because its own disk is slow.

use std::time::{Duration, Instant};

use crate::client_line;
use crate::failover::epoch::MissingVoters;
use crate::failover::times::LATE_FOLLOWER_MS;
use crate::peer::quorum_peer::QuorumPeer;
use crate::proto::ServerId;
use crate::zab::election_replies::LookingVoter;
use crate::zab::epoch::EpochNegotiation;

/// A winner that waits for its followers.
pub(crate) struct Joining {
    pub(crate) voters: MissingVoters,
    /// Whether anybody has connected to the quorum port.
    pub(crate) was_reached: bool,
    /// When the followers that have elected this server should have connected.
    followers_due: Instant,
    /// Set while there is such evidence.
    pub(crate) give_up_at: Option<Instant>,
    /// Whether a learner has waited `initLimit` for this server's start, as it does if the disk hangs.
    /// Followers that came back one at a time would never be a quorum for another leader.
    pub(crate) is_start_overdue: bool,
}

impl Joining {
    /// `None` with `failover=java`.
    pub(crate) fn new(peer: &QuorumPeer) -> Option<Joining> {
        peer.has_quick_failover().then(|| Joining {
            voters: MissingVoters::default(),
            was_reached: false,
            followers_due: Instant::now() + peer.connect_timeout(),
            give_up_at: None,
            is_start_overdue: false,
        })
    }

    /// Binding the port may have taken long, and nobody could connect before.
    pub(crate) fn on_listening(&mut self, core: &EpochNegotiation, peer: &QuorumPeer) {
        (self.followers_due, self.give_up_at) = (Instant::now() + peer.connect_timeout(), None);
        self.update(core);
    }

    /// Returns true if the winner should give up at once.
    pub(crate) fn on_looking(&mut self, core: &EpochNegotiation, voter: LookingVoter) -> bool {
        if voter.has_left && !self.voters.left(core, voter.sid) {
            client_line!(Info, "Quit leading: too many voters look for another leader");
            return true;
        }
        self.on_missing(core, voter.sid, "looks for a leader");
        false
    }

    pub(crate) fn on_missing(&mut self, core: &EpochNegotiation, sid: ServerId, why: &str) {
        let had_deadline = self.give_up_at.is_some();
        self.voters.missed(core, sid);
        self.update(core);
        if !had_deadline && self.give_up_at.is_some() {
            client_line!(
                Info,
                "Server {sid} {why}, and too few others are connected: looking again unless enough \
                 connect soon"
            );
        }
    }

    /// Sets or lifts the deadline. Call it after each change.
    pub(crate) fn update(&mut self, core: &EpochNegotiation) {
        let soon = Instant::now() + Duration::from_millis(LATE_FOLLOWER_MS);
        let deadline = self.give_up_at.unwrap_or(soon.max(self.followers_due));
        self.give_up_at = self.voters.cannot_reach_quorum(core).then_some(deadline);
    }
}
