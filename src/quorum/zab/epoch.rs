//! The start of an epoch: `Leader.getEpochToPropose`, `waitForEpochAck`, `waitForNewLeaderAck`.
//!
//! 1. A quorum has sent FOLLOWERINFO. The new epoch is above all accepted ones, and not below the
//!    version of the configuration. The leader writes it to `acceptedEpoch` before it tells anybody.
//! 2. A quorum has sent ACKEPOCH, and none of its members is ahead of the leader. The election is
//!    over, `currentEpoch` is written, and histories are synchronised.
//! 3. A quorum has acknowledged NEWLEADER. The leader may serve.
//!
//! Nothing waits here: the driver asks again after each change.
//!
//! While a reconfiguration is pending, each step needs quorums of both configurations. In Java one of
//! the active configuration is enough for the first two. But perhaps the pending one is in effect
//! elsewhere, because this leader has missed the commit. Then its members may have started the same
//! epoch, and have transactions that a synchronisation with this leader would cut off.
//!
//! A member of the pending configuration alone cannot lead yet, nor can a voter without weight in
//! the active one. So if it has more proposals than everybody else, and these cannot be committed,
//! they must not keep it from following.
//!
//! A leader whose data were just restored from a backup wins every election, by its epoch. So it counts
//! only voters that were restored with it; empty ones only if no voter at all has other data. Otherwise
//! one member would take all back.
//!
//! Other deliberate differences: an accepted epoch without a successor is refused, where Java would count
//! on into negative zxids. The accepted epoch of a server outside the configuration does not raise
//! the new epoch. An acknowledgement of another epoch's NEWLEADER ends the connection; Java keeps a
//! learner that has not accepted this epoch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::joint::JointQuorum;
use crate::common::config::LearnerType;
use crate::guards::known_histories::{VoterHistory, history_end};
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
    /// The leader was restored from a backup, and so many voters were not that it can get no quorum.
    #[error("too few voters were restored together with this server")]
    RestoredAlone,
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
    my_id: ServerId,
    quorum: Arc<JointQuorum>,
    /// The servers that have the pending configuration in effect already.
    ahead_in_config: BTreeSet<ServerId>,
    /// The servers that observe so far. They keep no promises, and perhaps no log, even if the pending
    /// configuration gives them a vote.
    observing: BTreeSet<ServerId>,
    /// The leader's own history.
    summary: StateSummary,
    /// The epoch to propose, as known so far.
    epoch: Epoch,
    choice: Choice,
    /// The voters that have reported their accepted epoch (`connectingFollowers`).
    connecting: BTreeSet<ServerId>,
    /// The voters that have promised the epoch (`electingFollowers`).
    electing: BTreeSet<ServerId>,
    /// The voters that look for a leader in a later round, and have not connected since.
    left: BTreeSet<ServerId>,
    /// The number of connections of each voter that has introduced itself.
    connections: BTreeMap<ServerId, usize>,
    /// The voters that have looked for a leader or lost their connection, and have not connected since.
    astray: BTreeSet<ServerId>,
    /// Whether the leader's history ends with a restore from a backup.
    is_restored: bool,
    /// The voters of such a leader that were not restored with it, and whether they have data.
    not_restored: BTreeMap<ServerId, bool>,
    /// The voters that have promised the epoch without any data.
    empty: BTreeSet<ServerId>,
    /// The voters that may have more history than the leader. Until they have promised the epoch, empty
    /// voters do not count.
    longer_histories: Vec<VoterHistory>,
    /// Whether a voter was refused because it has more history.
    has_better_candidate: bool,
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
            left: BTreeSet::new(),
            connections: BTreeMap::new(),
            astray: BTreeSet::new(),
            is_restored: false,
            not_restored: BTreeMap::new(),
            empty: BTreeSet::new(),
            longer_histories: Vec::new(),
            has_better_candidate: false,
            is_election_finished: false,
            new_leader: BTreeSet::new(),
            has_quorum_formed: false,
        }
    }

    /// Says whether the leader's data were restored from a backup, and no quorum has had them since.
    #[must_use]
    pub fn with_restored(self, is_restored: bool) -> EpochNegotiation {
        EpochNegotiation { is_restored, ..self }
    }

    /// Whether the leader was restored from a backup, and `sid` was not restored with it.
    pub fn is_not_restored(&self, sid: ServerId) -> bool {
        self.not_restored.contains_key(&sid)
    }

    /// Notes what the other voters may have. That can finish the election.
    pub fn set_histories(&mut self, mut histories: Vec<VoterHistory>, oracle: OracleSays) {
        let StateSummary { current_epoch, last_zxid } = self.summary;
        histories.retain(|it| it.end > history_end(current_epoch, last_zxid));
        self.longer_histories = histories;
        self.count_promises(oracle);
    }

    /// If `sid` does not count because it has no data: the voter that it waits for.
    pub fn awaited_by(&self, sid: ServerId) -> Option<VoterHistory> {
        let awaited = self.longer_histories.iter().find(|it| !self.electing.contains(&it.sid));
        awaited.copied().filter(|_| self.empty.contains(&sid))
    }

    /// Whether the epoch can never begin because too few voters were restored.
    pub fn is_restored_alone(&self) -> bool {
        self.not_restored.values().any(|has_data| *has_data)
            && !self.quorum.has_quorum_without(&self.not_restored.keys().copied().collect())
    }

    /// Notes how `sid` introduces itself, and the version of the configuration that it has in
    /// effect. Call it before [`follower_info`](Self::follower_info), and
    /// [`learner_gone`](Self::learner_gone) when this connection ends.
    pub fn learner(&mut self, sid: ServerId, learner_type: LearnerType, config_version: Zxid) {
        self.ahead_in_config.remove(&sid);
        self.observing.remove(&sid);
        if !self.quorum.is_voter(sid) {
            return;
        }
        *self.connections.entry(sid).or_default() += 1;
        self.astray.remove(&sid);
        self.left.remove(&sid);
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
            self.astray.insert(sid);
            // It may follow another leader by now. A leader that begins without a quorum could commit
            // nothing, but would answer reads until it notices.
            self.new_leader.remove(&sid);
        }
    }

    /// Handles FOLLOWERINFO, OBSERVERINFO, or the leader itself: the last accepted epoch of `sid`
    /// is `accepted_epoch` (`getEpochToPropose`).
    pub fn follower_info(
        &mut self,
        sid: ServerId,
        accepted_epoch: Epoch,
        oracle: OracleSays,
    ) -> Result<EpochProgress, EpochError> {
        self.left.remove(&sid);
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

    /// Handles ACKEPOCH of `sid`, or the leader's own state. Returns true if the election is over
    /// (`waitForEpochAck`).
    pub fn epoch_ack(
        &mut self,
        sid: ServerId,
        summary: StateSummary,
        oracle: OracleSays,
    ) -> Result<bool, EpochError> {
        if self.is_election_finished {
            return Ok(true);
        }
        let has_data = summary.current_epoch > Epoch(0) || summary.last_zxid > Zxid(0);
        let epoch = summary.current_epoch.max(summary.last_zxid.epoch());
        self.not_restored.remove(&sid);
        if self.is_restored && epoch < self.summary.current_epoch && self.counts(sid) {
            self.not_restored.insert(sid, has_data);
        }
        if summary.current_epoch != Epoch(-1) {
            if summary.is_more_recent_than(&self.summary) && !self.may_cut(sid, summary) {
                self.has_better_candidate = true;
                return Err(EpochError::AheadOfLeader { leader: self.summary });
            }
            if summary.last_zxid != Zxid::NONE && self.counts(sid) {
                self.electing.insert(sid);
                self.empty.extend((!has_data).then_some(sid));
            }
        }
        self.count_promises(oracle);
        Ok(self.is_election_finished)
    }

    fn count_promises(&mut self, oracle: OracleSays) {
        let mut counting = self.electing.clone();
        counting.retain(|sid| self.awaited_by(*sid).is_none());
        let is_restored_or_empty = |sid: &ServerId| {
            self.electing.contains(sid) && self.not_restored.get(sid) != Some(&true)
        };
        if !self.quorum.has_all_voters(is_restored_or_empty) {
            counting.retain(|sid| !self.not_restored.contains_key(sid));
        }
        self.is_election_finished |= self.has_leader_and_quorum(&counting, oracle);
    }

    /// Called when `sid` looks for a leader in a later round than the one that elected this leader.
    /// Returns false if the epoch can never begin: a server in a later round chooses a leader from
    /// an earlier one only if a quorum follows it, and without the voters that have left there is
    /// none.
    #[must_use]
    pub fn voter_left(&mut self, sid: ServerId) -> bool {
        // With an oracle's permission one follower is enough, whatever its round.
        let has_oracle = self.quorum.committed().has_oracle();
        if self.has_quorum_formed || sid == self.my_id || has_oracle {
            return true;
        }
        self.left.insert(sid);
        self.astray.insert(sid);
        self.quorum.has_quorum_without(&self.left)
    }

    /// Called when `sid` looks for a leader, in whatever round. A voter that has restarted begins with
    /// the first one.
    pub fn voter_is_looking(&mut self, sid: ServerId) {
        // The notification may have been sent before the connection began.
        let is_connected = self.connections.contains_key(&sid);
        if sid != self.my_id && self.quorum.is_voter(sid) && !is_connected {
            self.astray.insert(sid);
        }
    }

    /// Whether there is evidence that an election would do better than waiting for `initLimit`: a voter
    /// has more history, or one is elsewhere and those that are connected are no quorum.
    pub fn cannot_reach_quorum(&self) -> bool {
        if self.has_better_candidate && !self.is_election_finished {
            return true;
        }
        // With an oracle's permission one follower is enough, or none.
        let has_oracle = self.quorum.committed().has_oracle();
        if self.has_quorum_formed || self.astray.is_empty() || has_oracle {
            return false;
        }
        let is_here = |sid: &&ServerId| self.counts(**sid) && !self.left.contains(sid);
        let connected = self.connections.keys().filter(is_here).copied();
        let here: BTreeSet<ServerId> = connected.chain([self.my_id]).collect();
        !self.quorum.has_quorum(&here, OracleSays::Nothing)
    }

    /// Whether a quorum has promised the epoch.
    pub fn is_election_finished(&self) -> bool {
        self.is_election_finished
    }

    /// The zxid of NEWLEADER: the epoch with counter 0.
    pub fn new_leader_zxid(&self) -> Zxid {
        Zxid::new(self.epoch, 0)
    }

    /// Handles the acknowledgement of NEWLEADER. Returns true if a quorum has acknowledged it
    /// (`waitForNewLeaderAck`).
    pub fn new_leader_ack(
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

    /// Whether `sids` would be a quorum if all had acknowledged. If so, `initLimit` is too short.
    pub fn would_have_quorum(&self, sids: &BTreeSet<ServerId>) -> bool {
        self.quorum.has_quorum(sids, OracleSays::Nothing)
    }

    /// The servers that have acknowledged NEWLEADER, as text.
    pub fn new_leader_acks(&self) -> String {
        self.quorum.ack_sets(&self.new_leader)
    }

    fn counts(&self, sid: ServerId) -> bool {
        self.quorum.is_voter(sid) && !self.observing.contains(&sid)
    }

    /// Whether `sid` may lose what it has beyond this leader's history. Its vote counts in the pending
    /// configuration alone, and it has not put that in effect. So its last proposals needed a
    /// quorum of the active configuration as well, and the voters of that one are not ahead of this
    /// leader. But if a later leader has given it this history, that one may have had another
    /// quorum.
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

    fn negotiation() -> EpochNegotiation {
        let quorum = JointQuorum::new(observers_and_voters(&[4], &[1, 2, 3]));
        EpochNegotiation::new(ME, summary(5, 0x5_0000_0007), Arc::new(quorum))
    }

    #[test]
    fn the_epoch_is_one_above_all_accepted_ones() {
        use EpochProgress::*;
        let mut core = negotiation();
        assert_eq!(core.follower_info(ME, Epoch(5), Nothing), Ok(Waiting));
        assert_eq!(
            core.follower_info(ServerId(4), Epoch(7), Nothing),
            Ok(Waiting),
            "observers count for the epoch"
        );
        assert_eq!(
            core.follower_info(ServerId(9), Epoch(99), Nothing),
            Ok(Waiting),
            "non-members do not"
        );
        assert_eq!(core.epoch(), None);
        assert_eq!(
            core.follower_info(ServerId(1), Epoch(6), Nothing),
            Ok(WriteAcceptedEpoch(Epoch(8)))
        );
        assert_eq!(
            core.follower_info(ServerId(2), Epoch(50), Nothing),
            Ok(Waiting),
            "it is being written"
        );
        assert_eq!(core.accepted_epoch_written(), Epoch(8));
        assert_eq!(core.follower_info(ServerId(2), Epoch(50), Nothing), Ok(Decided(Epoch(8))));
        assert_eq!(core.new_leader_zxid(), Zxid(0x8_0000_0000));
    }

    #[test]
    fn a_quorum_without_the_leader_decides_nothing() {
        let mut core = negotiation();
        assert_eq!(core.follower_info(ServerId(1), Epoch(5), Nothing), Ok(EpochProgress::Waiting));
        assert_eq!(core.follower_info(ServerId(2), Epoch(5), Nothing), Ok(EpochProgress::Waiting));
        assert_eq!(
            core.follower_info(ME, Epoch(5), Nothing),
            Ok(EpochProgress::WriteAcceptedEpoch(Epoch(6)))
        );
    }

    #[test]
    fn an_epoch_without_successor_is_refused() {
        let mut core = negotiation();
        let check = |result, epoch| assert_eq!(result, Err(EpochError::EpochTooLarge(epoch)));
        check(core.follower_info(ServerId(1), EPOCH_MAX, Nothing), EPOCH_MAX);
        check(core.follower_info(ServerId(1), Epoch(i64::MAX), Nothing), Epoch(i64::MAX));
        assert_eq!(core.follower_info(ME, Epoch(5), Nothing), Ok(EpochProgress::Waiting));
        assert_eq!(
            core.follower_info(ServerId(2), Epoch(-1), Nothing),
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
        core.follower_info(ME, Epoch(5), Nothing).unwrap();
        core.follower_info(ServerId(1), Epoch(5), Nothing).unwrap();
        core.accepted_epoch_written();
        let zxid = core.new_leader_zxid();
        assert_eq!(core.new_leader_ack(ME, zxid, Nothing), Ok(false));
        let other = Zxid(0x5_0000_0000);
        assert_eq!(
            core.new_leader_ack(ServerId(1), other, Nothing),
            Err(EpochError::OtherEpoch { current: zxid, received: other })
        );
        assert_eq!(core.new_leader_ack(ServerId(4), zxid, Nothing), Ok(false), "an observer");
        assert!(core.would_have_quorum(&[ME, ServerId(1)].into()));
        assert_eq!(core.new_leader_ack(ServerId(2), zxid, Nothing), Ok(true));
        assert_eq!(core.new_leader_acks().to_string(), "[2, 3]");
    }

    #[test]
    fn a_leader_that_a_quorum_has_left_gives_up() {
        let mut core = EpochNegotiation::new(ME, summary(0, 0), Arc::new(joint(&[1, 2, 3, 4, 5])));
        core.follower_info(ME, Epoch(0), Nothing).unwrap();
        core.follower_info(ServerId(1), Epoch(0), Nothing).unwrap();
        assert!(core.voter_left(ServerId(1)));
        assert!(core.voter_left(ServerId(2)), "3, 4 and 5 may still be a quorum");
        assert!(core.voter_left(ServerId(2)));
        assert!(core.voter_left(ME), "what is heard of this server is old");
        core.follower_info(ServerId(1), Epoch(0), Nothing).unwrap();
        assert!(core.voter_left(ServerId(4)), "1 is back");
        assert!(!core.voter_left(ServerId(5)));
        let mut core = negotiation();
        core.follower_info(ME, Epoch(5), Nothing).unwrap();
        core.follower_info(ServerId(1), Epoch(5), Nothing).unwrap();
        core.accepted_epoch_written();
        assert!(core.voter_left(ServerId(4)), "an observer");
        assert!(core.voter_left(ServerId(2)), "the other two are a quorum");
        let zxid = core.new_leader_zxid();
        core.new_leader_ack(ME, zxid, Nothing).unwrap();
        core.new_leader_ack(ServerId(1), zxid, Nothing).unwrap();
        assert!(core.voter_left(ServerId(1)), "it serves: those that answer are counted each tick");
    }

    #[test]
    fn a_leader_whose_only_follower_goes_cannot_reach_a_quorum_until_that_is_back() {
        let follower = |core: &mut EpochNegotiation, sid| {
            core.learner(ServerId(sid), LearnerType::Participant, Zxid(0));
            core.follower_info(ServerId(sid), Epoch(0), Nothing).unwrap();
        };
        let mut core = EpochNegotiation::new(ME, summary(0, 0), Arc::new(joint(&[1, 2, 3])));
        core.follower_info(ME, Epoch(0), Nothing).unwrap();
        assert!(!core.cannot_reach_quorum(), "nobody had the time to connect");
        core.voter_is_looking(ME);
        core.voter_is_looking(ServerId(9));
        assert!(!core.cannot_reach_quorum(), "neither can follow");
        core.voter_is_looking(ServerId(1));
        assert!(core.cannot_reach_quorum(), "it has restarted, and nothing is known of 2");
        follower(&mut core, 1);
        assert!(!core.cannot_reach_quorum());
        core.voter_is_looking(ServerId(1));
        core.voter_is_looking(ServerId(2));
        assert!(!core.cannot_reach_quorum(), "old news, and one that is not needed");
        // It comes back before its old connection ends.
        follower(&mut core, 1);
        core.learner_gone(ServerId(1));
        assert!(!core.cannot_reach_quorum());
        core.learner_gone(ServerId(1));
        core.learner_gone(ServerId(1));
        assert!(core.cannot_reach_quorum(), "the epoch is chosen, and nobody will promise it");
        follower(&mut core, 2);
        assert!(!core.cannot_reach_quorum());
        assert!(core.voter_left(ServerId(2)), "1 may come back");
        assert!(core.cannot_reach_quorum(), "although the connection has not ended yet");
        follower(&mut core, 1);
        core.accepted_epoch_written();
        let zxid = core.new_leader_zxid();
        core.new_leader_ack(ME, zxid, Nothing).unwrap();
        core.new_leader_ack(ServerId(1), zxid, Nothing).unwrap();
        core.learner_gone(ServerId(1));
        assert!(!core.cannot_reach_quorum(), "it serves: those that answer are counted each tick");
    }

    #[test]
    fn a_follower_that_has_gone_does_not_let_the_leader_begin() {
        let follower = |core: &mut EpochNegotiation, sid| {
            core.learner(ServerId(sid), LearnerType::Participant, Zxid(0));
            core.follower_info(ServerId(sid), Epoch(0), Nothing).unwrap();
        };
        let mut core = EpochNegotiation::new(ME, summary(0, 0), Arc::new(joint(&[1, 2, 3, 4, 5])));
        core.follower_info(ME, Epoch(0), Nothing).unwrap();
        follower(&mut core, 1);
        follower(&mut core, 2);
        core.accepted_epoch_written();
        let zxid = core.new_leader_zxid();
        core.new_leader_ack(ME, zxid, Nothing).unwrap();
        core.new_leader_ack(ServerId(1), zxid, Nothing).unwrap();
        core.learner_gone(ServerId(1));
        assert!(!core.new_leader_ack(ServerId(2), zxid, Nothing).unwrap());
        core.learner(ServerId(1), LearnerType::Participant, Zxid(0));
        assert!(core.new_leader_ack(ServerId(1), zxid, Nothing).unwrap());
    }

    #[test]
    fn a_single_voter_keeps_its_quorum_and_observers_do_not_matter() {
        let mut core = EpochNegotiation::new(ME, summary(0, 0), Arc::new(joint(&[3])));
        core.learner(ServerId(4), LearnerType::Observer, Zxid(0));
        core.learner_gone(ServerId(4));
        assert!(!core.cannot_reach_quorum());
        let mut core = EpochNegotiation::new(ME, summary(0, 0), Arc::new(joint(&[1, 2, 3, 4, 5])));
        let follower = |core: &mut EpochNegotiation, sid| {
            core.learner(ServerId(sid), LearnerType::Participant, Zxid(0));
        };
        core.voter_is_looking(ServerId(5));
        follower(&mut core, 1);
        assert!(core.cannot_reach_quorum());
        follower(&mut core, 5);
        assert!(!core.cannot_reach_quorum());
    }

    #[test]
    fn a_pending_configuration_needs_its_quorum_at_each_step() {
        let quorum = joint(&[1, 2, 3]).with_last_seen(&voters(&[3, 4, 5], Zxid(1)));
        let mut core = EpochNegotiation::new(ME, summary(0, 0), Arc::new(quorum));
        let mut connect = |sid| core.follower_info(ServerId(sid), Epoch(sid), Nothing).unwrap();
        assert_eq!(connect(3), EpochProgress::Waiting);
        assert_eq!(connect(1), EpochProgress::Waiting);
        assert_eq!(connect(5), EpochProgress::WriteAcceptedEpoch(Epoch(6)));
        core.accepted_epoch_written();
        let mut promise = |sid| core.epoch_ack(ServerId(sid), summary(0, 0), Nothing).unwrap();
        assert_eq!([promise(3), promise(2), promise(4)], [false, false, true]);
        let zxid = core.new_leader_zxid();
        let mut accept = |sid| core.new_leader_ack(ServerId(sid), zxid, Nothing).unwrap();
        assert_eq!([accept(3), accept(1), accept(5)], [false, false, true]);
    }

    #[test]
    fn an_observer_does_not_count_although_the_pending_configuration_gives_it_a_vote() {
        let quorum = joint(&[3]).with_last_seen(&voters(&[3, 4], Zxid(1)));
        let mut core = EpochNegotiation::new(ME, summary(0, 0), Arc::new(quorum));
        core.follower_info(ME, Epoch(0), Nothing).unwrap();
        let mut connect = |learner_type| {
            core.learner(ServerId(4), learner_type, Zxid(0));
            core.follower_info(ServerId(4), Epoch(0), Nothing).unwrap()
        };
        assert_eq!(connect(LearnerType::Observer), EpochProgress::Waiting);
        let decided = EpochProgress::WriteAcceptedEpoch(Epoch(1));
        assert_eq!(connect(LearnerType::Participant), decided);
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
