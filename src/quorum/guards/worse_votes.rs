//! Answers a server of our round that votes for a worse candidate than ours.
//!
//! It was not looking yet when we sent our vote, so it has never seen it. Java repeats a vote only after
//! a timeout, which each notification restarts, so the others can keep it from being sent for many
//! seconds.

use std::collections::BTreeSet;

use crate::proto::{ServerId, Zxid};
use crate::verifier::OracleSays;
use crate::zab::election::{ElectionView, Notification, Rounds};

/// Without the quick failover, the answers begin after so many timeouts.
const JAVA_TIMEOUTS: u8 = 3;

/// A voter that still follows this server after so many timeouts cannot reach its quorum port. It would
/// have given up by then if its connections were refused.
const UNREACHED_TIMEOUTS: u8 = 4;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct WorseVotes {
    pub(crate) answers_at_once: bool,
    /// The last transaction that this server has served; `None` if it does not know what is committed.
    pub(crate) committed: Option<Zxid>,
    /// The voters that have tried in vain to follow this server since the last timeout.
    pub(crate) unreached_by: BTreeSet<ServerId>,
}

impl WorseVotes {
    /// Called with the vote of a server that follows or leads.
    pub(crate) fn note_follower(&mut self, rounds: &Rounds, n: Notification) {
        let is_late = rounds.timeout_ms() >= rounds.min_timeout_ms() << UNREACHED_TIMEOUTS;
        if is_late && n.vote.id == rounds.my_id() {
            self.unreached_by.insert(n.sid);
        }
    }

    pub(crate) fn answer(&self, rounds: &mut Rounds, view: &ElectionView, n: Notification) {
        let is_worse = view.total_order_predicate(&rounds.proposal(), &n.vote.candidate());
        let is_late = rounds.timeout_ms() >= rounds.min_timeout_ms() << JAVA_TIMEOUTS;
        if is_worse && view.valid_voter(rounds.my_id()) && (self.answers_at_once || is_late) {
            rounds.answer(n.sid);
        }
    }

    /// Stays silent, as Java does, if a quorum cannot reach this server and should elect another one. It
    /// should not if the sender has no data, or has chosen a server that lacks committed transactions.
    pub(crate) fn answer_if_reachable(
        &self,
        rounds: &mut Rounds,
        view: &ElectionView,
        n: Notification,
    ) {
        let is_unreached = self.unreached_by.contains(&n.sid)
            && view.membership.quorum().has_quorum(&self.unreached_by, OracleSays::Nothing);
        let has_committed = n.vote.zxid >= self.committed.unwrap_or(rounds.init_zxid());
        let is_first_vote = n.vote.id == n.sid && n.vote.zxid > Zxid(0);
        if !(is_unreached && (has_committed || is_first_vote)) {
            return self.answer(rounds, view, n);
        }
        // Once they can elect a leader, this server should soon ask for the outcome.
        let others = rounds.recvset().keys().copied().filter(|it| *it != rounds.my_id());
        if view.has_all_quorums(&others.chain([n.sid]).collect()) {
            rounds.limit_timeout(rounds.min_timeout_ms() << JAVA_TIMEOUTS);
        }
    }
}
