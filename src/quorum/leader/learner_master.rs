//! `LearnerMaster`: the server that learners follow, as a
//! [`LearnerHandler`](super::learner_handler) sees it. That is the leader, or a follower that serves
//! observers (`ObserverMaster`).
//!
//! Java has one interface. Here each part of the handler has its own.

use std::sync::Arc;

use super::failover::holds::Holds;
use super::forwarding::Forwarding;
use super::learner_link::LearnerLink;
use super::learner_sync_throttler::SyncThrottleError;
use super::learners::Learners;
use super::sync_source::SyncSource;
use crate::config::LearnerType;
use crate::jute::{JuteError, Limits};
use crate::peer::quorum_peer::QuorumPeer;
use crate::proto::{Epoch, ServerId, SessionId, Zxid};
use crate::zab::epoch::{EpochError, StateSummary};

/// The reason why a learner's connection ends.
#[derive(Debug, thiserror::Error)]
pub enum LearnerError {
    /// The connection or a disk failed.
    #[error("{0}")]
    Io(#[from] std::io::Error),
    /// The learner may not follow.
    #[error("{0}")]
    Epoch(#[from] EpochError),
    /// The leader was restored from a backup, and so many voters were not that it can get no quorum.
    #[error("too few voters were restored together with this server")]
    RestoredAlone,
    /// Too many synchronisations are in progress.
    #[error("{0}")]
    Throttled(#[from] SyncThrottleError),
    /// The learner sent an invalid packet.
    #[error("{0}")]
    Protocol(String),
    /// An expected event did not come in time.
    #[error("Timeout while waiting for {0}")]
    Timeout(&'static str),
    /// The leader cannot read a required part of its own history.
    #[error("history from {0} on cannot be sent")]
    History(Zxid),
    /// The role is ending.
    #[error("the leader is shutting down")]
    Stopped,
}

/// The error of a packet that cannot be decoded.
pub(crate) fn malformed(error: JuteError) -> LearnerError {
    LearnerError::Protocol(format!("malformed packet: {error}"))
}

/// A server that learners follow. Each part of a [`LearnerHandler`](super::learner_handler) takes
/// the trait that it uses.
pub(crate) trait LearnerMaster: SyncMaster + Send + Sync {
    /// The member itself, with its settings, membership and metrics.
    fn peer(&self) -> &Arc<QuorumPeer>;

    /// Whether learners of this type may follow this server.
    fn serves(&self, _learner_type: LearnerType) -> bool {
        true
    }

    /// False for a leader that would have no quorum without the followers that are about to stop.
    fn has_staying_quorum(&self) -> bool {
        true
    }

    /// The connected learners.
    fn learners(&self) -> &Learners;

    /// How long they may hold their clients.
    fn holds(&self) -> &Holds;

    /// Agrees with learners on the epoch.
    fn epochs(&self) -> &dyn EpochMaster;

    /// Handles the sessions of the learners' clients.
    fn sessions(&self) -> &dyn SessionMaster;

    /// Queues NEWLEADER with the configuration that the learner has to know.
    fn queue_new_leader(&self, link: &LearnerLink, zxid: Zxid);

    /// Called when a learner has these proposals on its disk.
    ///
    /// Errors: it cannot have one of them.
    fn process_acks(&self, link: &LearnerLink, zxids: &[Zxid]) -> Result<(), LearnerError>;

    /// Called when a learner has all of its history. Returns true if its acknowledgements may be
    /// processed. Otherwise keep those that are left in `waiting`, and call this again when more packets
    /// have come.
    ///
    /// Errors: it cannot have one of these proposals.
    fn follows(&self, _link: &LearnerLink, _waiting: &mut Vec<Zxid>) -> Result<bool, LearnerError> {
        Ok(true)
    }

    /// Called when a learner has answered a probe of [`LearnerLink::ask`].
    fn answered(&self, _link: &LearnerLink) {}

    /// Answers the moves of sessions that need not wait any longer.
    fn answer_moves(&self) {}

    /// Called when a learner has answered a heartbeat.
    fn heartbeat_answered(&self) {}

    /// Called when a handler ends.
    fn remove_learner_handler(&self, link: &LearnerLink);

    /// The current tick, for pings and deadlines.
    fn current_tick(&self) -> i32;
}

/// Agrees with learners on the epoch. Methods that wait do so no longer than `initLimit`.
pub(crate) trait EpochMaster {
    /// Called when a connection is accepted, before TLS and SASL, which may take seconds.
    fn connected(&self) {}

    /// Notes how a learner introduces itself, and the version of the configuration that it has in
    /// effect.
    fn learner(&self, _sid: ServerId, _learner_type: LearnerType, _config_version: Zxid) {}

    /// Waits until a quorum has connected. Returns the new epoch.
    fn get_epoch_to_propose(
        &self,
        sid: ServerId,
        accepted_epoch: Epoch,
    ) -> Result<Epoch, LearnerError>;

    /// Waits until a quorum has promised the epoch.
    fn wait_for_epoch_ack(&self, sid: ServerId, summary: StateSummary) -> Result<(), LearnerError>;

    /// Returns whether this observer must get a snapshot, because the epoch still needs its acknowledgement of
    /// NEWLEADER. If so, waits until the history is committed.
    fn wait_for_committed_history(&self, _observer: ServerId) -> Result<bool, LearnerError> {
        Ok(false)
    }

    /// Waits until a quorum has the history.
    fn wait_for_new_leader_ack(&self, sid: ServerId, zxid: Zxid) -> Result<(), LearnerError>;

    /// Waits until the server handles requests.
    fn wait_for_startup(&self) -> Result<(), LearnerError>;
}

/// Brings learners up to date.
pub(crate) trait SyncMaster {
    fn source(&self) -> &SyncSource;

    /// Called before a learner gets its history.
    fn admit(&self, _link: &Arc<LearnerLink>) -> Result<(), LearnerError> {
        Ok(())
    }

    fn forwarding(&self) -> Forwarding<'_>;

    /// The last transaction that is certainly committed.
    fn last_committed(&self) -> Zxid;
}

/// Handles the sessions of the learners' clients.
pub(crate) trait SessionMaster {
    /// Called when a learner's session was active.
    fn touch(&self, session: SessionId, timeout_ms: i32);

    /// Checks whether a learner's session is alive. The answer goes through the queue, perhaps
    /// later.
    fn revalidate_session(&self, link: &Arc<LearnerLink>, session: SessionId, timeout_ms: i32);

    /// Gives a learner the sessions in the data of its KeptSessions, unless they have moved since.
    fn claim_sessions(&self, link: &LearnerLink, claims: Vec<(SessionId, Zxid)>);

    /// Submits the REQUEST packets among the whole packets of a learner in `requests`. `limits` are
    /// those of strings and buffers.
    ///
    /// Errors: a packet is malformed.
    fn submit_learner_requests(
        &self,
        link: &Arc<LearnerLink>,
        requests: &[u8],
        limits: Limits,
    ) -> Result<(), LearnerError>;
}
