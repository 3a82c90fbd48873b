//! The learner's side of ZAB, from discovery over synchronisation to broadcast, as one state
//! machine (`Learner.registerWithLeader`, `Learner.syncWithLeader`, `Follower.processPacket`,
//! `Observer.processPacket`).
//!
//! It receives packets and returns actions. Carry them out one after the other, in order. If the
//! process dies after any of them, it comes back in a state from which it may vote: its log is a
//! prefix of the transactions that one leader has sent, and `currentEpoch` never names an epoch
//! whose initial history is not on the disk. This order guarantees it:
//!
//! ```text
//! LEADERINFO   WriteAcceptedEpoch, then ACKEPOCH
//! DIFF, TRUNC  Truncate; for each committed proposal Log and Apply, and before the first one of a
//!              later epoch Fsync and WriteCurrentEpoch of that epoch
//! SNAP         LoadSnapshot; for each committed proposal Apply
//! NEWLEADER    Fsync, or (SNAP) ReplaceFiles; then WriteCurrentEpoch, and only then ACK
//! UPTODATE     ACK, StartServing; then the proposals that were not committed before
//! ```
//!
//! Deliberate differences, none of them visible to a correct leader:
//! - Committed transactions of a DIFF are logged and applied as they arrive, not all together at
//!   NEWLEADER. The history after a TRUNC is logged like a DIFF, without a snapshot. The log has
//!   been cut, and newer snapshots are removed with it; Java leaves them in place.
//! - A proposal that does not follow its predecessor is refused, even the first one. A proposal
//!   that the learner has already is skipped, together with its commit. A commit of any proposal
//!   but the oldest ends the connection, and the learner synchronises again. Java logs a warning
//!   (synchronising) or ends the process (following).
//! - The learner makes the cut of a TRUNC only when the next packet allows it, see [`HistoryCut`].
//! - After it has refused a history, the learner asks for a snapshot: its next ACKEPOCH has zxid 0,
//!   which every leader answers with a snapshot. That hides from the leader whether the learner is
//!   ahead of it, so the learner first compares the two itself.
//! - `currentEpoch` is written at each border of an epoch within a DIFF, not only at its end. Java
//!   does not start if the log has a later epoch than that file.
//! - After a SNAP the older files are set aside. Java keeps logs that end before the snapshot. Once
//!   the next log starts a new epoch, nobody can see that transactions are missing in between, and
//!   a leader with such logs would send a DIFF with a hole.
//! - An observer without a log writes `currentEpoch` only with a snapshot. If it becomes a voter,
//!   it must not win with an epoch whose history it has never written.
//! - Leaders older than ZAB 1.0 (3.3) are refused.
//! - UPTODATE activates the configuration of NEWLEADER only if that is committed. Java's leaders
//!   also send one that is still pending, and Java's learners activate it. If it is never committed,
//!   they spread it, and servers without any history can then elect a leader.
//! - NEWLEADER does not take back a newer configuration that this leader has proposed.
//! - If NEWLEADER has a pending configuration, the learner activates the one before it, which the
//!   leader's history has. Java's learners do not know it until the next election.

use std::collections::VecDeque;
use std::sync::Arc;

use super::epoch::StateSummary;
use crate::common::config::LearnerType;
use crate::guards::divergence::TreeDigest;
use crate::guards::history_cut::HistoryCut;
use crate::jute::Buffer;
use crate::proto::{Epoch, ServerId, SessionId, TxnLogEntry, Zxid};
use crate::verifier::QuorumVerifier;

#[cfg(test)]
mod tests;

/// The protocol version of ZAB 1.0, in LEADERINFO and in a learner's first packet.
pub const PROTOCOL_VERSION: i32 = 0x10000;

/// A packet of a leader, decoded by [`learner::leader_packet`](crate::learner::leader_packet).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LeaderPacket {
    /// The leader's new epoch and its protocol version.
    LeaderInfo {
        /// `epoch << 32`.
        zxid: Zxid,
        /// `None` if the packet has no version.
        version: Option<i32>,
    },
    /// The history follows the learner's last transaction.
    Diff(Zxid),
    /// Everything after this transaction must be removed. Then the history follows.
    Trunc(Zxid),
    /// A snapshot with everything up to this transaction follows on the stream.
    Snap(Zxid),
    /// A transaction to log.
    Proposal(Arc<TxnLogEntry>),
    /// The oldest proposal is committed.
    Commit(Zxid),
    /// As `Commit`, for a reconfiguration.
    CommitAndActivate {
        /// The proposal.
        zxid: Zxid,
        /// The leader for the new configuration.
        designated_leader: ServerId,
    },
    /// A committed transaction, for an observer.
    Inform(Arc<TxnLogEntry>),
    /// As `Inform`, for a reconfiguration.
    InformAndActivate {
        /// The transaction.
        entry: Arc<TxnLogEntry>,
        /// The leader for the new configuration.
        designated_leader: ServerId,
    },
    /// Our own: the digest that the leader's tree has at the learner's present position. After a
    /// snapshot, the digest after this transaction.
    TreeDigest(TreeDigest),
    /// The end of this leader's history.
    NewLeader {
        /// `epoch << 32`.
        zxid: Zxid,
        /// The text of the leader's last seen configuration.
        config: Option<Arc<[u8]>>,
    },
    /// The leader is established, so clients may be served.
    UpToDate,
    /// Asks for the sessions that were active.
    Ping(Zxid),
    /// The answer about a session.
    Revalidate {
        session: SessionId,
        /// The transaction that has moved it here, or -1 if none was made. `None` if it has expired.
        moved_at: Option<Zxid>,
    },
    /// The answer to the oldest pending sync.
    Sync,
    /// Any other type. Java ignores it.
    Unknown(i32),
}

/// The kinds of learners.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LearnerKind {
    /// Votes, and acknowledges logged transactions.
    Follower,
    /// Receives committed transactions.
    Observer {
        /// `syncEnabled`: whether it keeps a log.
        has_log: bool,
    },
}

impl LearnerKind {
    fn has_log(self) -> bool {
        matches!(self, LearnerKind::Follower | LearnerKind::Observer { has_log: true })
    }

    fn is_follower(self) -> bool {
        self == LearnerKind::Follower
    }

    /// The same, as a configuration says it.
    pub fn learner_type(self) -> LearnerType {
        if self.is_follower() { LearnerType::Participant } else { LearnerType::Observer }
    }
}

/// The learner's state at the start, from its disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LearnerStart {
    /// Follower or observer.
    pub kind: LearnerKind,
    /// The file `acceptedEpoch`.
    pub accepted_epoch: Epoch,
    /// The file `currentEpoch`.
    pub current_epoch: Epoch,
    /// The last transaction in the log, which is also the last one in the tree.
    pub last_logged_zxid: Zxid,
    /// Whether a DIFF must be followed by a snapshot (`snapshot.trust.empty`, ZOOKEEPER-3781).
    pub must_write_snapshot: bool,
    /// Whether this history is useless for a leader's DIFF or TRUNC.
    pub wants_snapshot: bool,
    /// The end of the leader's history, according to the vote that elected it.
    pub leader: StateSummary,
}

impl LearnerStart {
    fn summary(&self) -> StateSummary {
        StateSummary { current_epoch: self.current_epoch, last_zxid: self.last_logged_zxid }
    }

    /// Whether the leader lacks some of this server's history, because it was elected without this
    /// server.
    pub fn is_ahead_of_leader(&self) -> bool {
        self.summary().is_more_recent_than(&self.leader)
    }
}

/// The actions, in the order in which they must be carried out. "Durable" means that the result
/// survives a power failure as soon as the action has finished.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LearnerAction {
    /// Send FOLLOWERINFO or OBSERVERINFO with this zxid.
    SendInfo(Zxid),
    /// Write the file `acceptedEpoch`, durably.
    WriteAcceptedEpoch(Epoch),
    /// Send ACKEPOCH. `current_epoch` is -1 if the epoch was accepted before.
    SendAckEpoch {
        /// The last transaction in the log; 0 asks for a snapshot.
        last_zxid: Zxid,
        /// The value in the packet.
        current_epoch: i32,
    },
    /// Remove everything after this transaction: cut the log, then remove newer snapshots,
    /// durably. Then reload the tree, the sessions and the committed log. Fails if the files do not
    /// reach so far back.
    Truncate(Zxid),
    /// Replace the tree and the sessions with the snapshot on the stream, in memory only, and clear
    /// the committed log. The tree's last zxid is then this one. Until `ReplaceFiles` has finished,
    /// the tree differs from the disk. If the connection ends before that, reload the tree before
    /// anybody votes.
    LoadSnapshot(Zxid),
    /// Like `LoadSnapshot`, with an empty tree: the leader sends its whole history.
    LoadNothing,
    /// Append it to the log. The next `Fsync` makes it durable.
    Log(Arc<TxnLogEntry>),
    /// Make the log durable.
    Fsync,
    /// Apply it to the tree, and add it to the committed log.
    Apply(Arc<TxnLogEntry>),
    /// After this transaction the tree must have this digest. Compare now if it is the last one,
    /// otherwise when it is applied. With the version [`TreeDigest::NOT_COMPARED`] the leader only
    /// tells whether its tree is confirmed.
    CompareTree(TreeDigest),
    /// Write a durable snapshot of the tree. The log continues in a new file after it.
    WriteSnapshot,
    /// Write a durable snapshot of the tree that replaces all logs and snapshots. They move to a
    /// place where recovery does not look. If the process dies, either the old files or the
    /// snapshot are in effect.
    ReplaceFiles,
    /// Write the file `currentEpoch`, durably.
    WriteCurrentEpoch(Epoch),
    /// Send ACK.
    SendAck(Zxid),
    /// Store the leader's last proposed configuration (`setLastSeenQuorumVerifier`), which may be older
    /// than the one stored.
    SeeConfig {
        /// Its text.
        config: Arc<[u8]>,
        /// Whether its transaction is in the log before anything after it is acknowledged. It is
        /// not if the configuration came with NEWLEADER, or if this server keeps no log.
        is_logged: bool,
    },
    /// Activate the configuration that the tree has (`/zookeeper/config`), if a transaction put it
    /// there and it is newer than the active one. It is committed, because the leader has proposed
    /// another one since. Never comes after `StartServing`.
    ActivateTreeConfig,
    /// Activate a configuration (`processReconfig`), durably. Comes before the `Apply` or `Commit`
    /// of its transaction. The options are `None` if it came with NEWLEADER.
    ActivateConfig {
        /// Its text.
        config: Arc<[u8]>,
        designated_leader: Option<ServerId>,
        /// The transaction that contained it.
        zxid: Option<Zxid>,
    },
    /// Start the server on the current tree and let clients in. The vote's epoch becomes this one.
    StartServing(Epoch),
    /// Pass it to the logging thread. A follower acknowledges it when it is durable. Never comes
    /// before `StartServing`.
    LogProposal(Arc<TxnLogEntry>),
    /// Pass it to the applying thread, in order. Never comes before `StartServing`.
    Commit(Arc<TxnLogEntry>),
    /// Answer a PING with this zxid and the active sessions.
    AnswerPing(Zxid),
    /// Deliver the leader's answer about a session.
    FinishRevalidation {
        session: SessionId,
        /// The transaction that has moved it here, or -1 if none was made. `None` if it has expired.
        moved_at: Option<Zxid>,
    },
    /// Answer the oldest pending sync, after all commits so far.
    CommitSync,
    /// Only write this line to the log.
    Note(&'static str),
}

/// The leader violates the protocol, or must not be followed. Close the connection and start a new
/// election.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LearnerSyncError {
    /// The leader has been superseded.
    #[error("Leaders epoch, {epoch} is less than accepted epoch, {accepted}")]
    EpochTooLow {
        /// The leader's epoch.
        epoch: Epoch,
        /// The epoch that this server has accepted.
        accepted: Epoch,
    },
    /// There was no LEADERINFO, or one of a version before ZAB 1.0.
    #[error("leader does not support ZAB 1.0 (protocol version {0:?})")]
    ProtocolVersion(Option<i32>),
    /// A packet is not allowed in this phase.
    #[error("unexpected {packet} while {phase}")]
    Unexpected {
        /// Its name.
        packet: &'static str,
        phase: &'static str,
    },
    /// A hole in the history.
    #[error("got proposal {found}, last queued {last}, expected {}", last.next())]
    Gap {
        /// The last transaction.
        last: Zxid,
        /// The received one.
        found: Zxid,
    },
    /// A transaction is from an epoch that this leader does not lead.
    #[error("got proposal {zxid} from the leader of epoch {epoch}")]
    ForeignEpoch {
        /// The transaction.
        zxid: Zxid,
        /// The leader's epoch.
        epoch: Epoch,
    },
    /// A commit names another transaction than the oldest proposal (ZOOKEEPER-4394).
    #[error("Committing {zxid} but next proposal is {next:?}")]
    UnmatchedCommit {
        /// The committed transaction.
        zxid: Zxid,
        /// The oldest proposal.
        next: Option<Zxid>,
    },
    /// NEWLEADER has another epoch than LEADERINFO.
    #[error("NEWLEADER {zxid} from the leader of epoch {epoch}")]
    NewLeaderEpoch {
        /// The zxid in the packet.
        zxid: Zxid,
        /// The agreed epoch.
        epoch: Epoch,
    },
    /// The connection had failed before.
    #[error("the connection has failed before")]
    Failed,
}

/// The source of a synchronisation (`QuorumPeer.SyncMode`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SyncMode {
    /// DIFF or TRUNC: the disk has everything up to the first packet.
    Log,
    /// SNAP of this transaction. Until a snapshot is written the disk has another history.
    Snap { base: Zxid },
}

/// The progress of a learner.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Phase {
    Discovery,
    /// LEADERINFO is answered. DIFF, TRUNC or SNAP comes next.
    Choice,
    /// The history is arriving.
    Synchronization(SyncMode),
    /// NEWLEADER is acknowledged. `committed` is the number of committed transactions in `pending`.
    Acknowledged {
        config: Option<Arc<[u8]>>,
        committed: usize,
    },
    Broadcast,
    Failed,
}

impl Phase {
    fn name(&self) -> &'static str {
        match self {
            Phase::Discovery => "waiting for LEADERINFO",
            Phase::Choice => "waiting for DIFF, TRUNC or SNAP",
            Phase::Synchronization(_) => "synchronizing",
            Phase::Acknowledged { .. } => "waiting for UPTODATE",
            Phase::Broadcast => "serving",
            Phase::Failed => "closing",
        }
    }
}

/// A learner's connection to a leader, from the first packet to the last.
#[derive(Debug)]
pub struct LearnerSync {
    start: LearnerStart,
    phase: Phase,
    /// The leader's epoch, when it is known.
    epoch: Epoch,
    /// The epoch in the file `currentEpoch`.
    current_epoch: Epoch,
    /// Whether the learner has told the leader that it has no history.
    has_asked_for_snapshot: bool,
    cut: HistoryCut,
    /// Whether the leader's history does not continue this one.
    has_refused_history: bool,
    /// Whether the tree was never replaced by a snapshot.
    is_own_tree: bool,
    /// Whether the leader has sent the digest of its tree.
    is_told_digest: bool,
    /// The last transaction of this learner, logged or pending.
    last_queued: Zxid,
    /// The last transaction that is known to be committed, or was there when the connection began.
    last_committed: Zxid,
    /// Proposals in order: before `Broadcast` those that were not passed on yet, then those that
    /// are logged and not committed.
    pending: VecDeque<Arc<TxnLogEntry>>,
    /// The last reconfiguration that this leader has sent.
    last_reconfig: Option<Zxid>,
}

type Outcome = Result<(), LearnerSyncError>;

impl LearnerSync {
    /// Starts a new connection. `actions` receives the first packet to send.
    pub fn new(start: LearnerStart, actions: &mut Vec<LearnerAction>) -> LearnerSync {
        actions.push(LearnerAction::SendInfo(Zxid::new(start.accepted_epoch, 0)));
        LearnerSync {
            start,
            phase: Phase::Discovery,
            epoch: start.accepted_epoch,
            current_epoch: start.current_epoch,
            has_asked_for_snapshot: false,
            cut: HistoryCut::default(),
            has_refused_history: false,
            is_own_tree: false,
            is_told_digest: false,
            last_queued: start.last_logged_zxid,
            last_committed: start.last_logged_zxid,
            pending: VecDeque::new(),
            last_reconfig: None,
        }
    }

    /// Whether UPTODATE has arrived.
    pub fn is_serving(&self) -> bool {
        self.phase == Phase::Broadcast
    }

    /// Whether a quorum has promised the leader's epoch, so that the history comes.
    pub fn has_leader_quorum(&self) -> bool {
        !matches!(self.phase, Phase::Discovery | Phase::Choice)
    }

    /// Whether NEWLEADER is acknowledged. From then on the shorter time limit of a synchronised
    /// learner applies.
    pub fn has_acknowledged(&self) -> bool {
        matches!(self.phase, Phase::Acknowledged { .. } | Phase::Broadcast)
    }

    /// After an error: whether the leader's history does not continue this one. The leader would
    /// send the same again, so only a snapshot helps ([`LearnerStart::wants_snapshot`]).
    pub fn has_refused_history(&self) -> bool {
        self.has_refused_history
    }

    /// Whether only transactions have changed the tree, and no snapshot has replaced it.
    pub fn is_own_tree(&self) -> bool {
        self.is_own_tree
    }

    /// Whether the leader has sent the digest of its tree.
    pub fn is_told_digest(&self) -> bool {
        self.is_told_digest
    }

    /// Handles a packet of the leader. After an error close the connection, but first carry out the
    /// actions that were added before it.
    pub fn on_packet(&mut self, packet: LeaderPacket, actions: &mut Vec<LearnerAction>) -> Outcome {
        let outcome = match &self.phase {
            Phase::Discovery => self.discover(&packet, actions),
            Phase::Choice => self.choose(&packet, actions),
            Phase::Synchronization(_) | Phase::Acknowledged { .. } => {
                self.synchronize(packet, actions)
            }
            Phase::Broadcast => self.broadcast(packet, actions),
            Phase::Failed => Err(LearnerSyncError::Failed),
        };
        if let Err(error) = &outcome {
            let is_synchronizing =
                matches!(self.phase, Phase::Synchronization(_) | Phase::Acknowledged { .. });
            let is_history = matches!(
                error,
                LearnerSyncError::Gap { .. } | LearnerSyncError::UnmatchedCommit { .. }
            );
            self.has_refused_history |= is_synchronizing && is_history;
            self.phase = Phase::Failed;
        }
        outcome
    }

    /// The action when this proposal has become durable. Observers do nothing.
    pub fn on_logged(kind: LearnerKind, zxid: Zxid) -> Option<LearnerAction> {
        kind.is_follower().then_some(LearnerAction::SendAck(zxid))
    }

    fn discover(&mut self, packet: &LeaderPacket, actions: &mut Vec<LearnerAction>) -> Outcome {
        let LeaderPacket::LeaderInfo { zxid, version } = packet else {
            return Err(match packet {
                LeaderPacket::NewLeader { .. } => LearnerSyncError::ProtocolVersion(None),
                _ => self.unexpected(packet),
            });
        };
        if version.is_none_or(|version| version < PROTOCOL_VERSION) {
            return Err(LearnerSyncError::ProtocolVersion(*version));
        }
        let (epoch, accepted) = (zxid.epoch(), self.start.accepted_epoch);
        if epoch < accepted {
            return Err(LearnerSyncError::EpochTooLow { epoch, accepted });
        }
        let current_epoch = if epoch > accepted {
            actions.push(LearnerAction::WriteAcceptedEpoch(epoch));
            // Compat: the packet has an int (`registerWithLeader`).
            self.start.current_epoch.0 as i32
        } else {
            // The epoch was accepted before, so this answer must not count again.
            -1
        };
        // A promise that counts must not hide that this server has more than the leader. The
        // promises of other servers elect nobody.
        let is_lagging = !self.start.is_ahead_of_leader();
        self.has_asked_for_snapshot =
            self.start.wants_snapshot && (is_lagging || current_epoch == -1);
        let last_zxid = match self.has_asked_for_snapshot {
            true => Zxid(0),
            false => self.start.last_logged_zxid,
        };
        actions.push(LearnerAction::SendAckEpoch { last_zxid, current_epoch });
        self.epoch = epoch;
        self.phase = Phase::Choice;
        Ok(())
    }

    fn choose(&mut self, packet: &LeaderPacket, actions: &mut Vec<LearnerAction>) -> Outcome {
        let (base, mode) = match *packet {
            LeaderPacket::Diff(_) if self.has_asked_for_snapshot => {
                // The leader's history is so short that it sends all of it.
                actions.push(LearnerAction::LoadNothing);
                (Zxid(0), SyncMode::Snap { base: Zxid(0) })
            }
            // A learner that was told that it has no history cannot cut any off.
            LeaderPacket::Trunc(_) if self.has_asked_for_snapshot => {
                return Err(self.unexpected(packet));
            }
            LeaderPacket::Diff(_) => (self.start.last_logged_zxid, SyncMode::Log),
            LeaderPacket::Trunc(zxid) => {
                self.cut.ask(zxid);
                (zxid, SyncMode::Log)
            }
            LeaderPacket::Snap(zxid) => {
                actions.push(LearnerAction::LoadSnapshot(zxid));
                (zxid, SyncMode::Snap { base: zxid })
            }
            _ => return Err(self.unexpected(packet)),
        };
        self.is_own_tree = mode == SyncMode::Log;
        self.last_queued = base;
        self.last_committed = base;
        self.phase = Phase::Synchronization(mode);
        Ok(())
    }

    fn synchronize(&mut self, packet: LeaderPacket, actions: &mut Vec<LearnerAction>) -> Outcome {
        let cut = match &packet {
            LeaderPacket::Proposal(entry)
            | LeaderPacket::Inform(entry)
            | LeaderPacket::InformAndActivate { entry, .. } => self.cut.before(entry.zxid()),
            LeaderPacket::TreeDigest(_) | LeaderPacket::NewLeader { .. } => self.cut.at_the_end(),
            _ => None,
        };
        actions.extend(cut.map(LearnerAction::Truncate));
        match packet {
            LeaderPacket::Proposal(entry) => {
                self.queue(entry, actions)?;
            }
            LeaderPacket::Commit(zxid) => self.commit(zxid, None, actions)?,
            LeaderPacket::CommitAndActivate { zxid, designated_leader } => {
                self.commit(zxid, Some(designated_leader), actions)?;
            }
            LeaderPacket::Inform(entry) => self.inform(entry, None, actions)?,
            LeaderPacket::InformAndActivate { entry, designated_leader } => {
                self.inform(entry, Some(designated_leader), actions)?;
            }
            LeaderPacket::TreeDigest(digest) => self.compare_tree(digest, actions),
            LeaderPacket::NewLeader { zxid, config } => self.end_history(zxid, config, actions)?,
            LeaderPacket::UpToDate => self.serve(actions)?,
            LeaderPacket::LeaderInfo { .. }
            | LeaderPacket::Diff(_)
            | LeaderPacket::Trunc(_)
            | LeaderPacket::Snap(_) => return Err(self.unexpected(&packet)),
            // Every leader pings from NEWLEADER on. Java's loop has no answer to that.
            LeaderPacket::Ping(_) => {}
            LeaderPacket::Revalidate { .. } | LeaderPacket::Sync | LeaderPacket::Unknown(_) => {
                actions.push(LearnerAction::Note("ignored a packet while synchronizing"));
            }
        }
        Ok(())
    }

    fn compare_tree(&mut self, digest: TreeDigest, actions: &mut Vec<LearnerAction>) {
        let zxid = match self.phase {
            _ if digest.version == TreeDigest::NOT_COMPARED => digest.zxid,
            // The snapshot may have parts of later transactions, up to this one.
            Phase::Synchronization(SyncMode::Snap { base }) if base != Zxid(0) => digest.zxid,
            // The leader may name the start of its epoch where this learner has a transaction.
            Phase::Synchronization(_) => self.last_committed,
            _ => return actions.push(LearnerAction::Note("ignored a digest after NEWLEADER")),
        };
        self.is_told_digest = true;
        actions.push(LearnerAction::CompareTree(TreeDigest { zxid, ..digest }));
    }

    /// NEWLEADER: makes everything durable, then the epoch, and then acknowledges it.
    fn end_history(
        &mut self,
        zxid: Zxid,
        config: Option<Arc<[u8]>>,
        actions: &mut Vec<LearnerAction>,
    ) -> Outcome {
        let Phase::Synchronization(mode) = self.phase else {
            return Err(self.unexpected(&LeaderPacket::NewLeader { zxid, config }));
        };
        if zxid.epoch() != self.epoch {
            return Err(LearnerSyncError::NewLeaderEpoch { zxid, epoch: self.epoch });
        }
        // A leader that serves already sends the active configuration. A pending one is among its
        // proposals.
        if let Some(config) = &config
            && self.last_reconfig.is_none_or(|last| last <= QuorumVerifier::version_in(config))
        {
            let config = Arc::clone(config);
            actions.push(LearnerAction::SeeConfig { config, is_logged: false });
        }
        let has_log = self.start.kind.has_log();
        let is_on_disk = match mode {
            SyncMode::Snap { .. } => {
                // Files of another history must not be replayed over the snapshot.
                actions.push(LearnerAction::ReplaceFiles);
                true
            }
            SyncMode::Log => {
                if has_log {
                    actions.push(LearnerAction::Fsync);
                }
                if self.start.must_write_snapshot {
                    actions.push(LearnerAction::WriteSnapshot);
                }
                has_log || self.start.must_write_snapshot
            }
        };
        if is_on_disk {
            self.write_current_epoch(self.epoch, actions);
        }
        actions.push(LearnerAction::SendAck(Zxid::new(self.epoch, 0)));
        self.phase = Phase::Acknowledged { config, committed: 0 };
        Ok(())
    }

    /// UPTODATE: proposals that arrived since the end of the history now take their normal way.
    fn serve(&mut self, actions: &mut Vec<LearnerAction>) -> Outcome {
        let Phase::Acknowledged { config, committed } = &mut self.phase else {
            return Err(self.unexpected(&LeaderPacket::UpToDate));
        };
        let (config, committed) = (config.take(), *committed);
        if let Some(config) = config {
            actions.push(if self.is_committed(QuorumVerifier::version_in(&config)) {
                LearnerAction::ActivateConfig { config, designated_leader: None, zxid: None }
            } else {
                LearnerAction::ActivateTreeConfig
            });
        }
        actions.push(LearnerAction::SendAck(Zxid::new(self.epoch, 0)));
        actions.push(LearnerAction::StartServing(self.epoch));
        if self.start.kind.has_log() {
            actions.extend(self.pending.iter().cloned().map(LearnerAction::LogProposal));
        }
        actions.extend(self.pending.drain(..committed).map(LearnerAction::Commit));
        self.phase = Phase::Broadcast;
        Ok(())
    }

    /// After UPTODATE: whether the configuration from NEWLEADER, of this version, is committed. The
    /// whole history before the leader's epoch is. So is a version with counter 0, which a leader gives
    /// to the members of the configuration files before
    /// it serves.
    fn is_committed(&self, version: Zxid) -> bool {
        version.counter() == 0 || version.epoch() < self.epoch || version <= self.last_committed
    }

    fn broadcast(&mut self, packet: LeaderPacket, actions: &mut Vec<LearnerAction>) -> Outcome {
        match packet {
            LeaderPacket::Ping(zxid) => actions.push(LearnerAction::AnswerPing(zxid)),
            LeaderPacket::Revalidate { session, moved_at } => {
                actions.push(LearnerAction::FinishRevalidation { session, moved_at });
            }
            LeaderPacket::Sync => actions.push(LearnerAction::CommitSync),
            LeaderPacket::Proposal(entry) if self.start.kind.is_follower() => {
                if self.queue(Arc::clone(&entry), actions)? {
                    actions.push(LearnerAction::LogProposal(entry));
                }
            }
            LeaderPacket::Commit(zxid) if self.start.kind.is_follower() => {
                self.commit(zxid, None, actions)?;
            }
            LeaderPacket::CommitAndActivate { zxid, designated_leader }
                if self.start.kind.is_follower() =>
            {
                self.commit(zxid, Some(designated_leader), actions)?;
            }
            LeaderPacket::Inform(entry) if !self.start.kind.is_follower() => {
                self.inform(entry, None, actions)?;
            }
            LeaderPacket::InformAndActivate { entry, designated_leader }
                if !self.start.kind.is_follower() =>
            {
                self.inform(entry, Some(designated_leader), actions)?;
            }
            LeaderPacket::TreeDigest(digest) if digest.version == TreeDigest::NOT_COMPARED => {
                self.compare_tree(digest, actions);
            }
            LeaderPacket::Proposal(_) => actions.push(LearnerAction::Note("Ignoring proposal")),
            LeaderPacket::Commit(_) => actions.push(LearnerAction::Note("Ignoring commit")),
            LeaderPacket::UpToDate => {
                actions.push(LearnerAction::Note("Received an UPTODATE message after it started"));
            }
            LeaderPacket::CommitAndActivate { .. }
            | LeaderPacket::Inform(_)
            | LeaderPacket::InformAndActivate { .. }
            | LeaderPacket::TreeDigest(_)
            | LeaderPacket::Unknown(_) => {
                actions.push(LearnerAction::Note("Unknown packet type"));
            }
            LeaderPacket::LeaderInfo { .. }
            | LeaderPacket::NewLeader { .. }
            | LeaderPacket::Diff(_)
            | LeaderPacket::Trunc(_)
            | LeaderPacket::Snap(_) => return Err(self.unexpected(&packet)),
        }
        Ok(())
    }

    /// Queues a proposal. Returns false if this learner has it already.
    fn queue(
        &mut self,
        entry: Arc<TxnLogEntry>,
        actions: &mut Vec<LearnerAction>,
    ) -> Result<bool, LearnerSyncError> {
        let (zxid, last) = (entry.zxid(), self.last_queued);
        if zxid <= last {
            // It was sent twice, or is from before the loaded snapshot. Java's leaders send the
            // error of an undecodable request with a zxid that is in use.
            actions.push(LearnerAction::Note("skipped a proposal that is there already"));
            return Ok(false);
        }
        if zxid.epoch() > self.epoch {
            return Err(LearnerSyncError::ForeignEpoch { zxid, epoch: self.epoch });
        }
        if !zxid.follows(last) {
            return Err(LearnerSyncError::Gap { last, found: zxid });
        }
        if let Some(config) = reconfiguration(&entry) {
            self.last_reconfig = Some(zxid);
            let is_logged = self.start.kind.has_log();
            actions.push(LearnerAction::SeeConfig { config, is_logged });
        }
        self.last_queued = zxid;
        self.pending.push_back(entry);
        Ok(true)
    }

    /// Handles the COMMIT of the oldest uncommitted proposal.
    fn commit(
        &mut self,
        zxid: Zxid,
        designated_leader: Option<ServerId>,
        actions: &mut Vec<LearnerAction>,
    ) -> Outcome {
        if zxid <= self.last_committed {
            actions.push(LearnerAction::Note(
                "skipped a commit of a transaction that is there already",
            ));
            return Ok(());
        }
        let already = match &self.phase {
            Phase::Acknowledged { committed, .. } => *committed,
            _ => 0,
        };
        let next = self.pending.get(already).map(|entry| entry.zxid());
        if next != Some(zxid) {
            return Err(LearnerSyncError::UnmatchedCommit { zxid, next });
        }
        self.last_committed = zxid;
        if let (Some(leader), Some(entry)) = (designated_leader, self.pending.get(already))
            && let Some(config) = reconfiguration(entry)
        {
            actions.push(LearnerAction::ActivateConfig {
                config,
                designated_leader: Some(leader),
                zxid: Some(zxid),
            });
        }
        if let Phase::Acknowledged { committed, .. } = &mut self.phase {
            *committed += 1;
            return Ok(());
        }
        let Some(entry) = self.pending.pop_front() else { return Ok(()) };
        if self.phase == Phase::Broadcast {
            actions.push(LearnerAction::Commit(entry));
            return Ok(());
        }
        // Until a snapshot is written, the disk lacks its base, so nothing can be logged on top of
        // it.
        if designated_leader.is_none() && reconfiguration(&entry).is_some() {
            // If the process dies before UPTODATE, this one is pending. The one before it must be
            // in effect then, because its quorum may have gone on without this history.
            actions.push(LearnerAction::ActivateTreeConfig);
        }
        let is_logged = self.phase == Phase::Synchronization(SyncMode::Log);
        if is_logged && self.start.kind.has_log() {
            if zxid.epoch() > self.current_epoch {
                // The transactions logged so far are the whole history that this epoch began with.
                actions.push(LearnerAction::Fsync);
                self.write_current_epoch(zxid.epoch(), actions);
            }
            actions.push(LearnerAction::Log(Arc::clone(&entry)));
        }
        actions.push(LearnerAction::Apply(entry));
        Ok(())
    }

    fn write_current_epoch(&mut self, epoch: Epoch, actions: &mut Vec<LearnerAction>) {
        if self.current_epoch != epoch {
            self.current_epoch = epoch;
            actions.push(LearnerAction::WriteCurrentEpoch(epoch));
        }
    }

    /// Handles INFORM, which is PROPOSAL and COMMIT in one.
    fn inform(
        &mut self,
        entry: Arc<TxnLogEntry>,
        designated_leader: Option<ServerId>,
        actions: &mut Vec<LearnerAction>,
    ) -> Outcome {
        let zxid = entry.zxid();
        let is_new = self.queue(Arc::clone(&entry), actions)?;
        if is_new && self.phase == Phase::Broadcast && self.start.kind.has_log() {
            actions.push(LearnerAction::LogProposal(entry));
        }
        self.commit(zxid, designated_leader, actions)
    }

    fn unexpected(&self, packet: &LeaderPacket) -> LearnerSyncError {
        let packet = match packet {
            LeaderPacket::LeaderInfo { .. } => "LEADERINFO",
            LeaderPacket::Diff(_) => "DIFF",
            LeaderPacket::Trunc(_) => "TRUNC",
            LeaderPacket::Snap(_) => "SNAP",
            LeaderPacket::Proposal(_) => "PROPOSAL",
            LeaderPacket::Commit(_) => "COMMIT",
            LeaderPacket::CommitAndActivate { .. } => "COMMITANDACTIVATE",
            LeaderPacket::Inform(_) => "INFORM",
            LeaderPacket::InformAndActivate { .. } => "INFORMANDACTIVATE",
            LeaderPacket::TreeDigest(_) => "digest of a tree",
            LeaderPacket::NewLeader { .. } => "NEWLEADER",
            LeaderPacket::UpToDate => "UPTODATE",
            LeaderPacket::Ping(_) => "PING",
            LeaderPacket::Revalidate { .. } => "REVALIDATE",
            LeaderPacket::Sync => "SYNC",
            LeaderPacket::Unknown(_) => "packet of unknown type",
        };
        LearnerSyncError::Unexpected { packet, phase: self.phase.name() }
    }
}

/// The configuration in a transaction.
fn reconfiguration(entry: &TxnLogEntry) -> Buffer {
    match &entry.txn {
        crate::proto::Txn::Reconfig(txn) => txn.data.clone(),
        _ => None,
    }
}
