//! `LocalSessionTracker`: the sessions that only this server knows. They cost the ensemble no
//! write, own no ephemeral nodes, and end with their connection to this server.

use std::io;
use std::sync::Arc;

use crate::common::thread::ServerListener;
use crate::metrics::ServerMetrics;
use crate::proto::SessionId;
use zabkeeper_store::session::{
    Session, SessionExpirer, SessionTracker, SessionTrackerImpl, SessionTrackerSettings,
    SessionTrackerThread,
};

/// A tracker for local sessions.
pub struct LocalSessionTracker(Arc<SessionTrackerImpl>);

impl LocalSessionTracker {
    /// Starts empty, because no file has local sessions.
    #[must_use]
    pub fn new(settings: SessionTrackerSettings, metrics: Arc<ServerMetrics>) -> Self {
        LocalSessionTracker(Arc::new(SessionTrackerImpl::new(settings, [], metrics)))
    }

    /// Starts the thread that expires them.
    pub fn start(
        &self,
        expirer: Arc<dyn SessionExpirer>,
        listener: &Arc<dyn ServerListener>,
    ) -> io::Result<SessionTrackerThread> {
        self.0.start(expirer, listener)
    }

    /// The underlying tracker.
    pub fn tracker(&self) -> &SessionTrackerImpl {
        &self.0
    }

    /// Whether the session is local.
    #[must_use]
    pub fn is_local_session(&self, id: SessionId) -> bool {
        self.0.is_tracking_session(id)
    }

    /// Removes a session that becomes global. Its connection keeps using it.
    pub fn release(&self, id: SessionId) -> Option<Arc<Session>> {
        self.0.release(id)
    }

    /// The ids, in order.
    #[must_use]
    pub fn local_sessions(&self) -> Vec<SessionId> {
        self.0.global_sessions()
    }
}
