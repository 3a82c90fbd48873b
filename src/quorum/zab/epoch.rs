//! The start of an epoch: `Leader.getEpochToPropose`, `waitForEpochAck` and `waitForNewLeaderAck`.
//!
//! 1. A quorum has sent FOLLOWERINFO. The new epoch is above all accepted ones. The leader writes it to
//!    `acceptedEpoch` before it tells anybody.
//! 2. A quorum has sent ACKEPOCH, and none of its members is ahead of the leader. The election is
//!    over, `currentEpoch` is written, and histories are synchronised.
//! 3. A quorum has acknowledged NEWLEADER. The leader may serve.
//!
//! Java's methods block. These only count, and the threads wait in `leader/epoch_gate.rs`.
//!
//! Differences from Java:
//! - While a reconfiguration is pending, each step needs quorums of both configurations. Java needs only
//!   the active one for the first two. But if this leader has missed the commit, the new members may have
//!   started the same epoch, and have transactions that a synchronisation would cut off.
//! - An observer that the pending configuration promotes gets a snapshot; see `needs_snapshot`.
//! - A follower that cannot lead yet may be ahead of the leader; see `may_cut`.
//! - The new epoch is not below the version of the configuration. A server outside the configuration does
//!   not raise it, and an accepted epoch that would make zxids negative is refused.
//! - The acknowledgement of NEWLEADER counts only while its learner is connected. One of another epoch
//!   ends the connection.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::joint::JointQuorum;
use crate::config::LearnerType;
use crate::proto::{Epoch, ServerId, Zxid};
use crate::verifier::OracleSays;

/// The last epoch that may be proposed. Zxids stay positive, and one more election is possible.
pub const EPOCH_MAX: Epoch = Epoch(0x7fff_fffe);

/// The end of a server's history (`StateSummary`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct StateSummary {
    /// The epoch of the last leader whose history it has. -1 means that it had promised this epoch
    /// before, so its answer does not count.
    pub current_epoch: Epoch,
    /// Its last logged transaction.
    pub last_zxid: Zxid,
}

impl StateSummary {
    /// By epoch, then by zxid.
    pub fn is_more_recent_than(&self, other: &StateSummary) -> bool {
        self > other
    }
}

/// The result of a FOLLOWERINFO.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EpochProgress {
    /// More servers have to connect.
    Waiting,
    /// Write this epoch to `acceptedEpoch`, then call [`EpochNegotiation::accepted_epoch_written`].
    /// Returned only once.
    WriteAcceptedEpoch(Epoch),
    /// The new epoch.
    Decided(Epoch),
}

/// The reason why a peer cannot take part. Its connection ends, or the role if it is the leader
/// itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum EpochError {
    /// It is ahead of this leader, and must not follow it.
    #[error(
        "Follower is ahead of the leader, leader summary: {} (current epoch), {} (last zxid)",
        leader.current_epoch,
        leader.last_zxid
    )]
    AheadOfLeader {
        /// The end of the leader's history.
        leader: StateSummary,
    },
    /// There is no epoch after this one.
    #[error("Accepted epoch 0x{0:x} is too large to be followed by another epoch")]
    EpochTooLarge(Epoch),
    /// NEWLEADER of another epoch was acknowledged.
    #[error("NEWLEADER ACK is from a different epoch - current {current} received {received}")]
    OtherEpoch {
        /// The zxid that this leader sent.
        current: Zxid,
        /// The acknowledged zxid.
        received: Zxid,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Choice {
    Open,
    BeingWritten,
    Decided,
}

/// The start of a leader's epoch.
pub struct EpochNegotiation {
    pub(crate) my_id: ServerId,
    pub(crate) quorum: Arc<JointQuorum>,
    /// The servers that have the pending configuration in effect already.
    ahead_in_config: BTreeSet<ServerId>,
    /// The voters that have introduced themselves as observers.
    observing: BTreeSet<ServerId>,
    /// The leader's own history.
    pub(crate) summary: StateSummary,
    /// The epoch to propose, as known so far.
    epoch: Epoch,
    choice: Choice,
    /// The voters that have reported their accepted epoch (`connectingFollowers`).
    connecting: BTreeSet<ServerId>,
    /// The voters that have promised the epoch (`electingFollowers`).
    pub(crate) electing: BTreeSet<ServerId>,
    /// The number of connections of each voter that has introduced itself.
    pub(crate) connections: BTreeMap<ServerId, usize>,
    is_election_finished: bool,
    /// The servers that have the leader's history (`newLeaderProposal`).
    new_leader: BTreeSet<ServerId>,
    has_quorum_formed: bool,
}

impl EpochNegotiation {
    /// Nobody has connected. `summary` is the leader's own state.
    pub fn new(
        my_id: ServerId,
        summary: StateSummary,
        quorum: Arc<JointQuorum>,
    ) -> EpochNegotiation {
        // Versions may be ahead of the data: an operator has forced members, or emptied the data
        // beside a dynamic file. A reconfiguration needs a zxid above them.
        let version = quorum.newest().version();
        let lowest = if version.counter() == 0 { version.epoch() } else { version.epoch().next() };
        EpochNegotiation {
            my_id,
            quorum,
            ahead_in_config: BTreeSet::new(),
            observing: BTreeSet::new(),
            summary,
            epoch: lowest.min(EPOCH_MAX),
            choice: Choice::Open,
            connecting: BTreeSet::new(),
            electing: BTreeSet::new(),
            connections: BTreeMap::new(),
            is_election_finished: false,
            new_leader: BTreeSet::new(),
            has_quorum_formed: false,
        }
    }

    /// Notes how `sid` introduces itself, and the version of the configuration that it has in
    /// effect. Call it before [`get_epoch_to_propose`](Self::get_epoch_to_propose), and
    /// [`learner_gone`](Self::learner_gone) when this connection ends.
    pub fn learner(&mut self, sid: ServerId, learner_type: LearnerType, config_version: Zxid) {
        self.ahead_in_config.remove(&sid);
        self.observing.remove(&sid);
        if !self.quorum.is_voter(sid) {
            return;
        }
        *self.connections.entry(sid).or_default() += 1;
        if config_version > self.quorum.committed().version() {
            self.ahead_in_config.insert(sid);
        }
        if learner_type == LearnerType::Observer {
            self.observing.insert(sid);
        }
    }

    /// Called when the connection of a [`learner`](Self::learner) has ended.
    pub fn learner_gone(&mut self, sid: ServerId) {
        let Some(count) = self.connections.get_mut(&sid) else { return };
        *count -= 1;
        if *count == 0 {
            self.connections.remove(&sid);
            // It may follow another leader by now. A leader that begins without a quorum could commit
            // nothing, but would answer reads until it notices.
            self.new_leader.remove(&sid);
        }
    }

    /// Handles FOLLOWERINFO, OBSERVERINFO, or the leader itself: the last accepted epoch of `sid`
    /// is `accepted_epoch`.
    pub fn get_epoch_to_propose(
        &mut self,
        sid: ServerId,
        accepted_epoch: Epoch,
        oracle: OracleSays,
    ) -> Result<EpochProgress, EpochError> {
        match self.choice {
            Choice::Decided => return Ok(EpochProgress::Decided(self.epoch)),
            Choice::BeingWritten => return Ok(EpochProgress::Waiting),
            Choice::Open => {}
        }
        if self.quorum.is_member(sid) {
            if accepted_epoch >= EPOCH_MAX {
                return Err(EpochError::EpochTooLarge(accepted_epoch));
            }
            self.epoch = self.epoch.max(accepted_epoch.next());
        }
        if self.counts(sid) {
            self.connecting.insert(sid);
        }
        if !self.has_leader_and_quorum(&self.connecting, oracle) {
            return Ok(EpochProgress::Waiting);
        }
        self.choice = Choice::BeingWritten;
        Ok(EpochProgress::WriteAcceptedEpoch(self.epoch))
    }

    /// Called when `acceptedEpoch` is durable. Returns the new epoch, which may now be told to all.
    pub fn accepted_epoch_written(&mut self) -> Epoch {
        assert_eq!(self.choice, Choice::BeingWritten, "a quorum has chosen the epoch");
        self.choice = Choice::Decided;
        self.epoch
    }

    /// The new epoch, after it is decided and durable.
    pub fn epoch(&self) -> Option<Epoch> {
        (self.choice == Choice::Decided).then_some(self.epoch)
    }

    /// Handles ACKEPOCH of `sid`, or the leader's own state. Call
    /// [`count_epoch_acks`](Self::count_epoch_acks) afterwards.
    pub fn wait_for_epoch_ack(
        &mut self,
        sid: ServerId,
        summary: StateSummary,
    ) -> Result<(), EpochError> {
        if !self.is_election_finished && summary.current_epoch != Epoch(-1) {
            if summary.is_more_recent_than(&self.summary) && !self.may_cut(sid, summary) {
                return Err(EpochError::AheadOfLeader { leader: self.summary });
            }
            if summary.last_zxid != Zxid::NONE && self.counts(sid) {
                self.electing.insert(sid);
            }
        }
        Ok(())
    }

    /// Finishes the election if a quorum has promised the epoch. In Java nobody is `excluded`. The leader may
    /// be: if a quorum of others has no more than it, it has all that was committed.
    pub fn count_epoch_acks(&mut self, excluded: &BTreeSet<ServerId>, oracle: OracleSays) {
        let counted = &self.electing - excluded;
        self.is_election_finished |= self.has_leader_and_quorum(&self.electing, oracle)
            && !counted.is_empty()
            && self.quorum.has_quorum(&counted, oracle);
    }

    /// Whether a quorum has promised the epoch.
    pub fn is_election_finished(&self) -> bool {
        self.is_election_finished
    }

    /// The zxid of NEWLEADER: the epoch with counter 0.
    pub fn new_leader_zxid(&self) -> Zxid {
        Zxid::new(self.epoch, 0)
    }

    /// Handles the acknowledgement of NEWLEADER. Returns true if a quorum has acknowledged it.
    pub fn wait_for_new_leader_ack(
        &mut self,
        sid: ServerId,
        zxid: Zxid,
        oracle: OracleSays,
    ) -> Result<bool, EpochError> {
        let current = self.new_leader_zxid();
        if zxid != current {
            return Err(EpochError::OtherEpoch { current, received: zxid });
        }
        if self.counts(sid) {
            self.new_leader.insert(sid);
        }
        self.has_quorum_formed |= self.quorum.has_quorum(&self.new_leader, oracle);
        Ok(self.has_quorum_formed)
    }

    /// Whether a quorum has the history, so that the leader may serve.
    pub fn has_quorum_formed(&self) -> bool {
        self.has_quorum_formed
    }

    /// The servers that have acknowledged NEWLEADER, as text.
    pub fn new_leader_acks(&self) -> String {
        self.quorum.ack_sets(&self.new_leader)
    }

    /// Whether `sid` must get the history as a snapshot, because it observes and still counts. An observer
    /// syncs `acceptedEpoch` and a snapshot before it answers, as a follower does. But it may acknowledge
    /// NEWLEADER with a DIFF only in its memory.
    pub fn needs_snapshot(&self, sid: ServerId) -> bool {
        !self.has_quorum_formed && self.observing.contains(&sid) && self.counts(sid)
    }

    /// Whether a quorum of the active configuration has the history, so that no later leader cuts it. Only then
    /// may an observer get that snapshot: a Java server keeps a snapshot through a TRUNC.
    pub fn has_active_quorum(&self, oracle: OracleSays) -> bool {
        JointQuorum::new(Arc::clone(self.quorum.committed())).has_quorum(&self.new_leader, oracle)
    }

    /// An observer counts only if the pending configuration promotes it, which it may not know. With the id
    /// of an active voter it is another server than that voter.
    pub(crate) fn counts(&self, sid: ServerId) -> bool {
        let is_active_voter = self.quorum.committed().is_voter(sid);
        self.quorum.is_voter(sid) && !(is_active_voter && self.observing.contains(&sid))
    }

    /// Whether `sid` may lose what it has beyond this leader's history. That holds for a server that gets
    /// its vote only with the pending configuration, and has not activated it. Its last proposals also needed
    /// a quorum of the active configuration, whose voters lack them, so they were not committed. It cannot
    /// lead either, so refusing it could leave the ensemble without any leader.
    fn may_cut(&self, sid: ServerId, summary: StateSummary) -> bool {
        self.quorum.is_joiner(sid)
            && !self.ahead_in_config.contains(&sid)
            && summary.current_epoch == self.summary.current_epoch
    }

    fn has_leader_and_quorum(&self, sids: &BTreeSet<ServerId>, oracle: OracleSays) -> bool {
        sids.contains(&self.my_id) && self.quorum.has_quorum(sids, oracle)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verifier::OracleSays::Nothing;
    use crate::verifier::{QuorumVerifier, VerifierOptions};
    use crate::zab::testing::{joint, observers_and_voters, voters};

    const ME: ServerId = ServerId(3);

    fn summary(current_epoch: i64, zxid: i64) -> StateSummary {
        StateSummary { current_epoch: Epoch(current_epoch), last_zxid: Zxid(zxid) }
    }

    impl EpochNegotiation {
        /// Returns whether the election is finished.
        fn epoch_ack(
            &mut self,
            sid: ServerId,
            summary: StateSummary,
            oracle: OracleSays,
        ) -> Result<bool, EpochError> {
            self.wait_for_epoch_ack(sid, summary)?;
            self.count_epoch_acks(&BTreeSet::new(), oracle);
            Ok(self.is_election_finished())
        }
    }

    fn negotiation() -> EpochNegotiation {
        let quorum = JointQuorum::new(observers_and_voters(&[4], &[1, 2, 3]));
        EpochNegotiation::new(ME, summary(5, 0x5_0000_0007), Arc::new(quorum))
    }

    #[test]
    fn the_epoch_is_one_above_all_accepted_ones() {
        use EpochProgress::*;
        let mut core = negotiation();
        assert_eq!(core.get_epoch_to_propose(ME, Epoch(5), Nothing), Ok(Waiting));
        assert_eq!(
            core.get_epoch_to_propose(ServerId(4), Epoch(7), Nothing),
            Ok(Waiting),
            "observers count for the epoch"
        );
        assert_eq!(
            core.get_epoch_to_propose(ServerId(9), Epoch(99), Nothing),
            Ok(Waiting),
            "non-members do not"
        );
        assert_eq!(core.epoch(), None);
        assert_eq!(
            core.get_epoch_to_propose(ServerId(1), Epoch(6), Nothing),
            Ok(WriteAcceptedEpoch(Epoch(8)))
        );
        assert_eq!(
            core.get_epoch_to_propose(ServerId(2), Epoch(50), Nothing),
            Ok(Waiting),
            "it is being written"
        );
        assert_eq!(core.accepted_epoch_written(), Epoch(8));
        assert_eq!(
            core.get_epoch_to_propose(ServerId(2), Epoch(50), Nothing),
            Ok(Decided(Epoch(8)))
        );
        assert_eq!(core.new_leader_zxid(), Zxid(0x8_0000_0000));
    }

    #[test]
    fn a_quorum_without_the_leader_decides_nothing() {
        let mut core = negotiation();
        assert_eq!(
            core.get_epoch_to_propose(ServerId(1), Epoch(5), Nothing),
            Ok(EpochProgress::Waiting)
        );
        assert_eq!(
            core.get_epoch_to_propose(ServerId(2), Epoch(5), Nothing),
            Ok(EpochProgress::Waiting)
        );
        assert_eq!(
            core.get_epoch_to_propose(ME, Epoch(5), Nothing),
            Ok(EpochProgress::WriteAcceptedEpoch(Epoch(6)))
        );
    }

    #[test]
    fn an_epoch_without_successor_is_refused() {
        let mut core = negotiation();
        let check = |result, epoch| assert_eq!(result, Err(EpochError::EpochTooLarge(epoch)));
        check(core.get_epoch_to_propose(ServerId(1), EPOCH_MAX, Nothing), EPOCH_MAX);
        check(core.get_epoch_to_propose(ServerId(1), Epoch(i64::MAX), Nothing), Epoch(i64::MAX));
        assert_eq!(core.get_epoch_to_propose(ME, Epoch(5), Nothing), Ok(EpochProgress::Waiting));
        assert_eq!(
            core.get_epoch_to_propose(ServerId(2), Epoch(-1), Nothing),
            Ok(EpochProgress::WriteAcceptedEpoch(Epoch(6)))
        );
    }

    #[test]
    fn who_is_ahead_of_the_leader_is_refused() {
        let ahead = Err(EpochError::AheadOfLeader { leader: summary(5, 0x5_0000_0007) });
        let mut core = negotiation();
        assert_eq!(core.epoch_ack(ServerId(1), summary(6, 1), Nothing), ahead);
        assert_eq!(core.epoch_ack(ServerId(1), summary(5, 0x5_0000_0008), Nothing), ahead);
        assert_eq!(core.epoch_ack(ME, summary(5, 0x5_0000_0007), Nothing), Ok(false));
        assert_eq!(core.epoch_ack(ServerId(1), summary(4, 0x9_0000_0000), Nothing), Ok(true));
        assert_eq!(core.epoch_ack(ServerId(2), summary(9, 9), Nothing), Ok(true), "it is over");
    }

    #[test]
    fn some_answers_are_accepted_but_not_counted() {
        let mut core = negotiation();
        assert_eq!(core.epoch_ack(ME, summary(5, 0x5_0000_0007), Nothing), Ok(false));
        assert_eq!(core.epoch_ack(ServerId(1), summary(-1, 0x9_0000_0000), Nothing), Ok(false));
        assert_eq!(core.epoch_ack(ServerId(2), summary(5, -1), Nothing), Ok(false));
        assert_eq!(core.epoch_ack(ServerId(4), summary(5, 1), Nothing), Ok(false));
        assert_eq!(core.epoch_ack(ServerId(2), summary(5, 1), Nothing), Ok(true));
    }

    #[test]
    fn a_quorum_takes_over_the_history_of_this_epoch() {
        let mut core = negotiation();
        core.get_epoch_to_propose(ME, Epoch(5), Nothing).unwrap();
        core.get_epoch_to_propose(ServerId(1), Epoch(5), Nothing).unwrap();
        core.accepted_epoch_written();
        let zxid = core.new_leader_zxid();
        assert_eq!(core.wait_for_new_leader_ack(ME, zxid, Nothing), Ok(false));
        let other = Zxid(0x5_0000_0000);
        assert_eq!(
            core.wait_for_new_leader_ack(ServerId(1), other, Nothing),
            Err(EpochError::OtherEpoch { current: zxid, received: other })
        );
        assert_eq!(
            core.wait_for_new_leader_ack(ServerId(4), zxid, Nothing),
            Ok(false),
            "an observer"
        );
        assert_eq!(core.wait_for_new_leader_ack(ServerId(2), zxid, Nothing), Ok(true));
        assert_eq!(core.new_leader_acks().to_string(), "[2, 3]");
    }

    #[test]
    fn a_follower_that_has_gone_does_not_let_the_leader_begin() {
        let follower = |core: &mut EpochNegotiation, sid| {
            core.learner(ServerId(sid), LearnerType::Participant, Zxid(0));
            core.get_epoch_to_propose(ServerId(sid), Epoch(0), Nothing).unwrap();
        };
        let mut core = EpochNegotiation::new(ME, summary(0, 0), Arc::new(joint(&[1, 2, 3, 4, 5])));
        core.get_epoch_to_propose(ME, Epoch(0), Nothing).unwrap();
        follower(&mut core, 1);
        follower(&mut core, 2);
        core.accepted_epoch_written();
        let zxid = core.new_leader_zxid();
        core.wait_for_new_leader_ack(ME, zxid, Nothing).unwrap();
        core.wait_for_new_leader_ack(ServerId(1), zxid, Nothing).unwrap();
        core.learner_gone(ServerId(1));
        assert!(!core.wait_for_new_leader_ack(ServerId(2), zxid, Nothing).unwrap());
        core.learner(ServerId(1), LearnerType::Participant, Zxid(0));
        assert!(core.wait_for_new_leader_ack(ServerId(1), zxid, Nothing).unwrap());
    }

    #[test]
    fn a_pending_configuration_needs_its_quorum_at_each_step() {
        let quorum = joint(&[1, 2, 3]).with_last_seen(&voters(&[3, 4, 5], Zxid(1)));
        let mut core = EpochNegotiation::new(ME, summary(0, 0), Arc::new(quorum));
        let mut connect =
            |sid| core.get_epoch_to_propose(ServerId(sid), Epoch(sid), Nothing).unwrap();
        assert_eq!(connect(3), EpochProgress::Waiting);
        assert_eq!(connect(1), EpochProgress::Waiting);
        assert_eq!(connect(5), EpochProgress::WriteAcceptedEpoch(Epoch(6)));
        core.accepted_epoch_written();
        let mut promise = |sid| core.epoch_ack(ServerId(sid), summary(0, 0), Nothing).unwrap();
        assert_eq!([promise(3), promise(2), promise(4)], [false, false, true]);
        let zxid = core.new_leader_zxid();
        let mut accept = |sid| core.wait_for_new_leader_ack(ServerId(sid), zxid, Nothing).unwrap();
        assert_eq!([accept(3), accept(1), accept(5)], [false, false, true]);
    }

    #[test]
    fn a_promoted_observer_counts_and_needs_a_snapshot() {
        let quorum = joint(&[3]).with_last_seen(&voters(&[3, 4], Zxid(1)));
        let (mut core, sid) =
            (EpochNegotiation::new(ME, summary(0, 0), quorum.into()), ServerId(4));
        core.get_epoch_to_propose(ME, Epoch(0), Nothing).unwrap();
        core.learner(sid, LearnerType::Participant, Zxid(0));
        assert!(!core.needs_snapshot(sid));
        core.learner(sid, LearnerType::Observer, Zxid(0));
        let decided = EpochProgress::WriteAcceptedEpoch(Epoch(1));
        assert_eq!(core.get_epoch_to_propose(sid, Epoch(0), Nothing), Ok(decided));
        assert!(core.needs_snapshot(sid));
        let zxid = core.new_leader_zxid();
        assert!(!core.has_active_quorum(Nothing));
        assert_eq!(core.wait_for_new_leader_ack(ME, zxid, Nothing), Ok(false));
        assert!(core.has_active_quorum(Nothing) && core.needs_snapshot(sid));
        assert_eq!(core.wait_for_new_leader_ack(sid, zxid, Nothing), Ok(true));
        assert!(!core.needs_snapshot(sid));
    }

    #[test]
    fn an_observer_with_the_id_of_an_active_voter_does_not_count() {
        let (mut core, sid) = (negotiation(), ServerId(1));
        core.get_epoch_to_propose(ME, Epoch(5), Nothing).unwrap();
        core.learner(sid, LearnerType::Observer, Zxid(0));
        assert_eq!(core.get_epoch_to_propose(sid, Epoch(5), Nothing), Ok(EpochProgress::Waiting));
        assert!(!core.needs_snapshot(sid));
    }

    #[test]
    fn a_joiner_may_lose_proposals_that_only_the_joiners_have() {
        let quorum = Arc::new(joint(&[1, 2, 3]).with_last_seen(&voters(&[3, 4, 5], Zxid(9))));
        let check = |sid, config_version, its: StateSummary, is_refused| {
            let mut core = EpochNegotiation::new(ME, summary(5, 7), Arc::clone(&quorum));
            core.learner(ServerId(sid), LearnerType::Participant, Zxid(config_version));
            let outcome = core.epoch_ack(ServerId(sid), its, Nothing);
            assert_eq!(outcome.is_err(), is_refused, "{sid} {config_version} {its:?}");
        };
        check(4, 0, summary(5, 8), false);
        check(4, 9, summary(5, 8), true); // The pending configuration is in effect there.
        check(4, 0, summary(6, 8), true); // A later leader has given it this history.
        check(1, 0, summary(5, 8), true);
        check(8, 0, summary(5, 8), true); // A non-member.
        check(4, 9, summary(5, 7), false);
    }

    #[test]
    fn a_voter_that_gets_its_weight_with_the_pending_configuration_is_like_a_joiner() {
        let text =
            "server.3=h3:2888:3888\nserver.4=h4:2888:3888\ngroup.1=3:4\nweight.3=1\nweight.4=0";
        let config = QuorumVerifier::from_config_text(text, &VerifierOptions::default()).unwrap();
        let active = JointQuorum::new(Arc::new(config));
        let pending = active.clone().with_last_seen(&voters(&[3, 4], Zxid(9)));
        let ack = |quorum: &JointQuorum| {
            let mut core = EpochNegotiation::new(ME, summary(5, 7), Arc::new(quorum.clone()));
            core.learner(ServerId(4), LearnerType::Participant, Zxid(0));
            core.epoch_ack(ME, summary(5, 7), Nothing).unwrap();
            core.epoch_ack(ServerId(4), summary(5, 8), Nothing)
        };
        // Both are needed, and server 4 cannot lead.
        assert_eq!(ack(&pending), Ok(true));
        // Server 3 needs nobody.
        assert_eq!(ack(&active), Ok(true));
    }
}
