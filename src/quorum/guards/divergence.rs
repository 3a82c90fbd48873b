//! The reaction of members whose trees differ. Java only counts such differences, and serves both
//! trees for ever.
//!
//! Our leaders send each learner the digest of their tree during its synchronisation, so that the
//! two compare exactly the same history. The learner answers, and follows in any case. The voters
//! decide which tree is wrong, separately in each leadership ([`TreeVotes`]):
//!
//! - A learner takes the leader's tree only after a quorum, including the leader, has confirmed it.
//!   It keeps its own files until the snapshot is written, and then they are set aside, not
//!   deleted. Until then it serves its own tree, and says so.
//! - A learner that is far behind gets a snapshot before it can compare anything. Such a copy of an
//!   unconfirmed tree does not count as a vote for it, neither in later leaderships nor after a
//!   restart. Otherwise one wrong leader could win over the others one by one. The copy counts
//!   again when a quorum of other trees agrees with it, or when all voters are there and none has
//!   another tree. A copy of a confirmed tree counts from its next connection on.
//! - A leader whose tree differs from those of a quorum steps down and lets another server lead.
//!   Then it is a learner whose tree differs.
//! - Each of these happens to a member at most once an hour, so that a wrong verdict does not
//!   repeat itself.
//! - Java's leaders send digests only within transactions. These are predictions that build on each
//!   other, and an ordinary client can make any number of them wrong. They are counted, as in Java,
//!   and have no consequences.
//!
//! A leader that has stepped down hides its history in the next elections, but stops if two leaders in a row
//! lack a part of it. ACKEPOCH always has the true history, so nobody leads without all committed
//! transactions. A follower whose copy differs is repaired only by a leader with a confirmed tree.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::common::millis::ElapsedMs;
use crate::proto::{ServerId, TxnLogEntry, Zxid};
use crate::verifier::OracleSays;
use crate::zab::JointQuorum;

/// The digest that a leader's tree has after a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TreeDigest {
    /// The transaction.
    pub zxid: Zxid,
    /// The version of the calculation. Only equal versions can be compared.
    pub version: i32,
    pub digest: u64,
    /// Whether a quorum, including the leader, has the same tree.
    pub is_confirmed: bool,
}

impl TreeDigest {
    /// The version of a digest that must not be compared, because the leader has changed its tree
    /// without a transaction.
    pub const NOT_COMPARED: i32 = 0;

    /// After how many of the `entries` of its synchronisation a learner has this tree; `None` if it never has.
    /// Its history then ends with `last`.
    pub fn position(&self, entries: &[Arc<TxnLogEntry>], last: Zxid) -> Option<usize> {
        // At the start of an epoch the tree is that of the epoch before.
        let is_end =
            |zxid: Zxid| zxid == self.zxid || (self.zxid.counter() == 0 && zxid < self.zxid);
        let applied = entries.iter().take_while(|entry| entry.zxid() <= self.zxid);
        let is_same = match (applied.clone().last(), entries.first()) {
            (Some(entry), _) => is_end(entry.zxid()),
            (None, Some(first)) => first.zxid().follows(self.zxid),
            (None, None) => is_end(last),
        };
        is_same.then(|| applied.count())
    }
}

/// The minimal time between two replacements of a member's files, and between two times that it
/// steps down, in ms.
const REPAIR_INTERVAL_MS: i64 = 3_600_000;
/// The number of elections in which a leader that stepped down does not stand.
const ABSTENTIONS: u32 = 3;
/// The number of wrong digests in a row, from one of our leaders, that count as a difference.
pub const MISMATCHES_IN_A_ROW: u32 = 8;

/// A learner's reaction to a difference.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DivergenceAction {
    /// Leave the leader, come back and take its snapshot.
    TakeSnapshot,
    /// Continue to serve, and tell the leader.
    Tell,
    /// Only log this.
    LogOnly(&'static str),
}

/// A member's knowledge about its tree, which lasts from one role to the next.
#[derive(Debug, Clone, Copy, Default)]
pub struct DivergenceState {
    /// Whether this server should ask for a snapshot when it becomes a learner.
    pub wants_snapshot: bool,
    /// Whether it does so because a quorum has another tree than the one that it has served.
    pub gives_up_tree: bool,
    abstentions: u32,
    /// Whether the start has found that the tree contradicts its own snapshot.
    pub has_wrong_tree: bool,
    /// Whether it did not stand in the last election.
    pub has_abstained: bool,
    /// Whether the last leader lacked some of this server's history.
    was_ahead_of_leader: bool,
    repaired_ms: Option<ElapsedMs>,
    stepped_down_ms: Option<ElapsedMs>,
    /// The number of times that the tree was found to differ.
    pub differences: i64,
}

impl DivergenceState {
    /// Called when a leader's history does not continue this one.
    pub fn history_refused(&mut self) {
        self.wants_snapshot = true;
    }

    /// Called when the server leads or follows, so that it no longer needs a snapshot.
    pub fn history_accepted(&mut self) {
        self.wants_snapshot = false;
        self.gives_up_tree = false;
        if std::mem::take(&mut self.has_wrong_tree) {
            self.abstentions = 0;
        }
    }

    /// Called at a start with such a tree. The server lets others lead for as long as they can.
    pub fn starts_with_wrong_tree(&mut self) {
        (self.has_wrong_tree, self.abstentions) = (true, u32::MAX);
        self.differences += 1;
    }

    /// Called when the leader's tree has another digest after the same history. `is_confirmed` says
    /// whether a quorum has the leader's tree. Without `is_enabled` (`digest.repair.enabled`) the
    /// difference has no consequences.
    pub fn tree_differs(
        &mut self,
        is_enabled: bool,
        is_confirmed: bool,
        now_ms: ElapsedMs,
    ) -> DivergenceAction {
        self.differences += 1;
        if !is_enabled {
            return NOT_ENABLED;
        }
        if !is_confirmed {
            return DivergenceAction::Tell;
        }
        if is_recent(self.repaired_ms, now_ms) {
            return DivergenceAction::LogOnly("its files were replaced within the last hour");
        }
        self.repaired_ms = Some(now_ms);
        self.wants_snapshot = true;
        self.gives_up_tree = true;
        DivergenceAction::TakeSnapshot
    }

    /// Called when this leader's tree differs from a quorum's, or from the digests of its own
    /// transactions. Returns true if it should step down.
    pub fn steps_down(&mut self, now_ms: ElapsedMs) -> bool {
        let is_new = !is_recent(self.stepped_down_ms, now_ms);
        if is_new {
            self.differences += 1;
            self.stepped_down_ms = Some(now_ms);
            self.abstains();
        }
        is_new
    }

    /// Makes this server let others win the next elections.
    pub fn abstains(&mut self) {
        self.abstentions = ABSTENTIONS;
    }

    /// Called when a leader was elected. It may lack some of this server's history. If the next one
    /// does too, perhaps no other server has that history, and this server stands for election
    /// again. The first one may have been elected before all servers were there.
    pub fn leader_elected(&mut self, is_ahead_of_leader: bool) {
        if is_ahead_of_leader && self.was_ahead_of_leader {
            self.abstentions = 0;
        }
        self.was_ahead_of_leader = is_ahead_of_leader;
    }

    /// Whether this server stands for the next election with its history.
    pub fn is_candidate(&self) -> bool {
        self.abstentions == 0
    }

    /// Like [`is_candidate`](Self::is_candidate). Call it exactly once before each election.
    pub fn stands_for_election(&mut self) -> bool {
        self.has_abstained = !self.is_candidate();
        self.abstentions = self.abstentions.saturating_sub(1);
        !self.has_abstained
    }
}

const NOT_ENABLED: DivergenceAction = DivergenceAction::LogOnly("digest.repair.enabled is false");

fn is_recent(then_ms: Option<ElapsedMs>, now_ms: ElapsedMs) -> bool {
    then_ms.is_some_and(|then_ms| now_ms - then_ms < REPAIR_INTERVAL_MS)
}

/// A voter's verdict on its leader's tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TreeVote {
    /// Its own tree is equal.
    Agrees,
    /// Its tree is a copy of a leader's, which proves nothing.
    Copied,
    /// Its own tree differs.
    Differs,
}

/// The votes on the leader's tree in one leadership. An oracle knows nothing of trees, and does not
/// count.
#[derive(Debug, Default)]
pub struct TreeVotes {
    agree: BTreeSet<ServerId>,
    copied: BTreeSet<ServerId>,
    differ: BTreeSet<ServerId>,
}

impl TreeVotes {
    /// Records the verdict of `sid`.
    pub fn vote(&mut self, sid: ServerId, vote: TreeVote) {
        self.forget(sid);
        let side = match vote {
            TreeVote::Agrees => &mut self.agree,
            TreeVote::Copied => &mut self.copied,
            TreeVote::Differs => &mut self.differ,
        };
        side.insert(sid);
    }

    /// Forgets the verdict of `sid`, which has reconnected and may have another tree.
    pub fn forget(&mut self, sid: ServerId) {
        self.agree.remove(&sid);
        self.copied.remove(&sid);
        self.differ.remove(&sid);
    }

    /// Whether a quorum has the tree of `leader`. The leader counts unless its tree `is_copied`.
    /// Also true if all voters have it, whatever its origin.
    pub fn is_confirmed(&self, leader: ServerId, is_copied: bool, quorum: &JointQuorum) -> bool {
        let mut sids = self.agree.clone();
        if !is_copied {
            sids.insert(leader);
        }
        let has_it = |sid: &ServerId| {
            *sid == leader || self.agree.contains(sid) || self.copied.contains(sid)
        };
        quorum.has_quorum(&sids, OracleSays::Nothing) || quorum.has_all_voters(has_it)
    }

    /// Whether a quorum has other trees than the leader.
    pub fn is_outvoted(&self, quorum: &JointQuorum) -> bool {
        quorum.has_quorum(&self.differ, OracleSays::Nothing)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zab::testing::joint;

    #[test]
    fn who_differs_from_a_confirmed_tree_takes_it_once_an_hour() {
        let mut divergence = DivergenceState::default();
        assert_eq!(
            divergence.tree_differs(true, true, ElapsedMs(0)),
            DivergenceAction::TakeSnapshot
        );
        assert!(divergence.wants_snapshot);
        divergence.history_accepted();
        let again = divergence.tree_differs(true, true, ElapsedMs(REPAIR_INTERVAL_MS - 1));
        assert!(matches!(again, DivergenceAction::LogOnly(_)));
        assert!(!divergence.wants_snapshot);
        assert_eq!(
            divergence.tree_differs(true, true, ElapsedMs(REPAIR_INTERVAL_MS)),
            DivergenceAction::TakeSnapshot
        );
    }

    #[test]
    fn a_tree_that_no_quorum_has_confirmed_replaces_nothing() {
        let mut divergence = DivergenceState::default();
        for _ in 0..5 {
            assert_eq!(divergence.tree_differs(true, false, ElapsedMs(0)), DivergenceAction::Tell);
        }
        assert_eq!(divergence.tree_differs(false, true, ElapsedMs(0)), NOT_ENABLED);
        assert!(!divergence.wants_snapshot);
        assert_eq!(divergence.differences, 6);
    }

    #[test]
    fn copies_confirm_a_tree_only_if_no_voter_has_another() {
        let quorum = joint(&[1, 2, 3]);
        let check = |one, two, is_copied, expected| {
            let mut votes = TreeVotes::default();
            for (sid, vote) in [(1, one), (2, two)] {
                if let Some(vote) = vote {
                    votes.vote(ServerId(sid), vote);
                }
            }
            let confirmed = votes.is_confirmed(ServerId(3), is_copied, &quorum);
            assert_eq!(confirmed, expected, "{one:?} {two:?} {is_copied}");
        };
        use TreeVote::{Agrees, Copied, Differs};
        check(Some(Agrees), None, false, true);
        check(Some(Agrees), None, true, false);
        check(Some(Agrees), Some(Agrees), true, true);
        check(Some(Copied), None, false, false);
        check(Some(Copied), Some(Differs), false, false);
        check(Some(Copied), Some(Copied), false, true);
        check(Some(Copied), Some(Copied), true, true);
    }

    #[test]
    fn an_abstainer_stands_again_when_nobody_else_has_its_history() {
        let mut divergence = DivergenceState::default();
        assert!(divergence.steps_down(ElapsedMs(0)) && !divergence.stands_for_election());
        for (is_ahead, stands) in [(true, false), (false, false), (true, false), (true, true)] {
            divergence.leader_elected(is_ahead);
            assert_eq!(divergence.is_candidate(), stands);
        }
    }

    #[test]
    fn a_leader_that_stands_alone_gives_way_for_a_few_elections_once_an_hour() {
        let mut divergence = DivergenceState::default();
        assert!(divergence.stands_for_election());
        assert!(divergence.steps_down(ElapsedMs(0)));
        let stands: Vec<bool> = (0..5).map(|_| divergence.stands_for_election()).collect();
        assert_eq!(stands, [false, false, false, true, true]);
        assert!(!divergence.steps_down(ElapsedMs(1)));
        assert!(divergence.is_candidate() && divergence.steps_down(ElapsedMs(REPAIR_INTERVAL_MS)));
    }
}
