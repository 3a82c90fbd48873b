//! Ends an election without the wait for a better vote, if nobody is left who could cast one.
//!
//! The winner leads as soon as all voters have chosen it, and tells them, so that they follow at once.
//! A server that has served before does not wait for voters that have stopped either, such as the old
//! leader. At a first start it does: such a voter may be about to start, and may have the only data.

use std::collections::BTreeSet;

use super::avoided::Avoided;
use crate::proto::ServerId;
use crate::zab::ServerState;
use crate::zab::election::{ElectionView, Notification, Phase, Rounds};

/// The quick failover's part of one election.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct QuickElection {
    pub(crate) has_served: bool,
    /// The servers that have stopped, and have not been heard since.
    pub(crate) lost: BTreeSet<ServerId>,
    /// The servers that began a later round during the present wait for a better vote.
    pub(crate) late: BTreeSet<ServerId>,
    pub(crate) avoided: Option<Avoided>,
}

impl QuickElection {
    /// Whether the vote counts now. It does not if it is for a winner that could not be reached.
    pub(crate) fn admits(&mut self, rounds: &mut Rounds, n: Notification) -> bool {
        if self.avoided.as_mut().is_some_and(|it| it.holds_back(n.sid, n.vote)) {
            return false;
        }
        self.lost.remove(&n.sid);
        // In Java it still counts for its last leader, whom others then join in vain.
        if n.vote.state == ServerState::Looking {
            rounds.forget_leader_of(n.sid);
        }
        true
    }

    /// Called during the wait for a better vote, when the sender has another leader. Java ignores that, and
    /// its winner then waits `initLimit` for followers that serve elsewhere.
    pub(crate) fn on_other_leader(
        &mut self,
        rounds: &mut Rounds,
        view: &ElectionView,
        n: Notification,
    ) {
        // Even a better leader does not end the wait: it may hang without followers, and answer for ever.
        rounds.withdraw_vote(view, n.sid);
        if rounds.phase() == Phase::Looking {
            self.late.clear();
        }
        rounds.count_for_other_leader(view, n);
    }

    /// Whether a quorum agrees with the proposal, and there is nothing to wait for.
    pub(crate) fn is_settled(&self, rounds: &Rounds, view: &ElectionView) -> bool {
        let has_answered =
            |sid: &ServerId| rounds.vote_set().contains(sid) || self.lost.contains(sid);
        let is_unanimous = view.membership.quorum().has_all_voters(has_answered);
        let sid = rounds.proposal().id;
        let is_known = match rounds.recvset().get(&sid) {
            _ if sid == rounds.my_id() => is_unanimous,
            Some(&vote) if is_from_winner(rounds, Notification { sid, vote }) => {
                is_unanimous || self.has_served
            }
            _ => false,
        };
        is_known && rounds.has_quorum(view)
    }

    /// Called after each event. If the election is over, lists the servers that may not know the outcome.
    pub(crate) fn announce_outcome(&mut self, rounds: &mut Rounds, view: &ElectionView) {
        if rounds.phase() == Phase::Finalizing {
            return;
        }
        let mut uninformed = std::mem::take(&mut self.late);
        let Some((vote, state)) = rounds.decision() else { return };
        if state == ServerState::Leading {
            // After a full wait, the servers that have chosen us are at the end of theirs. One more
            // notification would restart it in Java's servers.
            let is_early = self.is_settled(rounds, view);
            for sid in view.membership.voters() {
                let agrees =
                    rounds.recvset().get(&sid).is_some_and(|other| vote.agrees_with(other));
                if is_early || !agrees {
                    uninformed.insert(sid);
                }
            }
            uninformed.remove(&rounds.my_id());
        }
        rounds.announce_decision_to(uninformed);
    }
}

/// Whether the proposed server says that it leads.
pub(crate) fn is_from_winner(rounds: &Rounds, Notification { sid, vote }: Notification) -> bool {
    vote.state == ServerState::Leading && sid == vote.id && vote.candidate() == rounds.proposal()
}
