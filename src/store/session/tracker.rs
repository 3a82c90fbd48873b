//! `SessionTracker`: the table of sessions, for any role.
//!
//! Standalone servers and leaders keep and expire sessions (`SessionTrackerImpl` and its wrappers).
//! A learner keeps the table that results from the leader's transactions, and its own local
//! sessions. Requests do not come here: a connection holds its `Arc<Session>` and touches that.

use std::sync::Arc;

use super::{Owner, Session, SessionsReport};
use crate::proto::{Code, SessionId, Zxid};

/// The sessions of a server. Any thread may call these methods. They block only on the tracker's
/// own lock (rank `Sessions`).
///
/// Java's `createSession` and `touchSession` return numbers and booleans. These return the shared
/// [`Session`], which the connection keeps.
pub trait SessionTracker: Send + Sync {
    /// Creates a session with this server's id (`createSession`), a local one if the tracker uses
    /// local sessions. Other servers learn of it when its createSession is applied.
    fn create_session(&self, timeout_ms: i32) -> Arc<Session>;

    /// The session, if this server knows it. It may be closing. A learner creates the object for a
    /// committed global session when the first connection asks for it.
    fn session(&self, id: SessionId) -> Option<Arc<Session>>;

    /// Adds a global session if it is unknown, and extends it (`trackSession`). Called while its
    /// createSession is prepared. Returns true if it was unknown.
    fn track_session(&self, id: SessionId, timeout_ms: i32) -> bool;

    /// Called when a createSession was applied (`commitSession`). Returns true if the session was
    /// not committed before.
    fn commit_session(&self, id: SessionId, timeout_ms: i32) -> bool;

    /// Sets the timeout of a session and extends it (`touchSession`), because its client has
    /// reconnected or a learner reports it alive. Returns false if the session is unknown or
    /// closing.
    fn touch_session(&self, id: SessionId, timeout_ms: i32) -> bool;

    /// Checks whether requests through `owner` may be executed (`checkSession`). Errors:
    /// `UnknownSession`, `SessionExpired` if it is closing, `SessionMoved` if another owner has it.
    /// Claims an unclaimed session for `owner`. [`Owner::Unclaimed`] skips the check of the owner.
    fn check_session(&self, id: SessionId, owner: Owner) -> Result<(), Code>;

    /// Like [`SessionTracker::check_session`], but returns `SessionExpired` unless it is a known
    /// global session (`checkGlobalSession`). Only those may own ephemeral nodes.
    fn check_global_session(&self, id: SessionId, owner: Owner) -> Result<(), Code>;

    /// Passes the session to `owner` (`setOwner`). `SessionExpired` if it is unknown or closing.
    fn set_owner(&self, id: SessionId, owner: Owner) -> Result<(), Code>;

    /// Carries out the oldest waiting move of the session, as the transaction `zxid`. Only a leader
    /// has such moves. `SessionExpired` if the session is unknown or closing.
    fn move_session(&self, _id: SessionId, _zxid: Zxid) -> Result<(), Code> {
        Err(Code::Unimplemented)
    }

    /// Makes the server refuse all further requests of the session (`setSessionClosing`).
    fn set_session_closing(&self, id: SessionId);

    /// Called when a closeSession was applied (`removeSession`). Other holders of the session then
    /// see it closing.
    fn remove_session(&self, id: SessionId);

    /// Takes over the session of a connection that the last role has held, before this one serves.
    /// Returns false if it cannot.
    fn adopt_session(&self, _session: &Arc<Session>, _is_global: bool) -> bool {
        false
    }

    /// Whether the session is known (`isTrackingSession`).
    fn is_tracking_session(&self, id: SessionId) -> bool;

    /// Whether all servers of the ensemble know the session.
    fn is_global_session(&self, id: SessionId) -> bool {
        self.is_tracking_session(id)
    }

    /// Whether only this server knows the session.
    fn is_local_session(&self, _id: SessionId) -> bool {
        false
    }

    /// Whether new sessions are local (`isLocalSessionsEnabled`).
    fn is_local_sessions_enabled(&self) -> bool {
        false
    }

    /// The ids of the global sessions, in order.
    fn global_sessions(&self) -> Vec<SessionId>;

    /// The ids of the local sessions, in order.
    fn local_sessions(&self) -> Vec<SessionId> {
        Vec::new()
    }

    /// The number of local sessions (metric `local_sessions`).
    fn local_session_count(&self) -> usize {
        self.local_sessions().len()
    }

    /// All sessions, for the four letter word `dump` (`dumpSessions`).
    fn report(&self) -> SessionsReport;
}
