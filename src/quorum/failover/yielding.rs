//! Lets another server with as much history win an election, because this one should not lead.
//!
//! A server that *yields* names no candidate at first. It proposes itself after all if it hears of no
//! such server within two timeouts, or within one after a vote for a shorter history.
//!
//! So a `last-resort` member waits 0.6 s for another candidate, or 0.2 s after it has seen one with
//! less. It stands for election at once when a quorum has less history.

use std::collections::BTreeSet;

use crate::proto::ServerId;
use crate::zab::election::{ElectionView, Notification, Rounds};

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Yielding {
    is_last_timeout: bool,
    /// The voters that have less history than this server.
    lagging: BTreeSet<ServerId>,
}

impl Yielding {
    pub(crate) fn on_timeout(&mut self, rounds: &mut Rounds, view: &ElectionView) {
        if rounds.is_candidate() {
            return;
        }
        if self.is_last_timeout {
            rounds.become_candidate(view);
        }
        self.is_last_timeout = true;
    }

    /// Whether this server yields, and must not adopt the candidate because that has less history.
    pub(crate) fn rejects(
        &mut self,
        rounds: &mut Rounds,
        view: &ElectionView,
        n: Notification,
    ) -> bool {
        let own = (rounds.own().current_epoch, rounds.init_zxid());
        if rounds.is_candidate() || (n.vote.peer_epoch, n.vote.zxid) >= own {
            return false;
        }
        self.is_last_timeout |= n.vote.election_epoch >= rounds.logical_clock();
        self.lagging.extend([n.sid, n.vote.id]);
        // One of them may have lost its disk, so they must not elect a leader among themselves.
        if view.has_all_quorums(&self.lagging) {
            rounds.become_candidate(view);
        }
        true
    }
}
