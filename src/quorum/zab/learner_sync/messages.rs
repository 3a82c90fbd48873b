//! The input and the output of a [learner](super).

use std::sync::Arc;

use crate::proto::{Epoch, ServerId, SessionId, TxnLogEntry, Zxid};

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

impl LeaderPacket {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            LeaderPacket::LeaderInfo { .. } => "LEADERINFO",
            LeaderPacket::Diff(_) => "DIFF",
            LeaderPacket::Trunc(_) => "TRUNC",
            LeaderPacket::Snap(_) => "SNAP",
            LeaderPacket::Proposal(_) => "PROPOSAL",
            LeaderPacket::Commit(_) => "COMMIT",
            LeaderPacket::CommitAndActivate { .. } => "COMMITANDACTIVATE",
            LeaderPacket::Inform(_) => "INFORM",
            LeaderPacket::InformAndActivate { .. } => "INFORMANDACTIVATE",
            LeaderPacket::NewLeader { .. } => "NEWLEADER",
            LeaderPacket::UpToDate => "UPTODATE",
            LeaderPacket::Ping(_) => "PING",
            LeaderPacket::Revalidate { .. } => "REVALIDATE",
            LeaderPacket::Sync => "SYNC",
            LeaderPacket::Unknown(_) => "packet of unknown type",
        }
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
    /// Like `LoadSnapshot`, with an empty tree: the leader sends its whole history. Only the
    /// [guards](crate::guards::learner_sync) ask for this.
    LoadNothing,
    /// Append it to the log. The next `Fsync` makes it durable.
    Log(Arc<TxnLogEntry>),
    /// Make the log durable.
    Fsync,
    /// Apply it to the tree, and add it to the committed log.
    Apply(Arc<TxnLogEntry>),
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
