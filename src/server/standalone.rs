//! The standalone role: its data, and its chain Prep → Sync → Final.

use std::io;
use std::sync::Arc;

use super::chain::final_request_processor::FinalRequestProcessor;
use super::chain::log_stage;
use super::chain::prep_request_processor;
use super::chain::request_processor::RequestProcessor;
use super::chain::stage::Stage;
use super::cnxn::server_slot::ServerSlot;
use super::prep::{PrepOptions, PrepState};
use super::running_server::{Chain, RunningServer};
use super::state::intake::FirstStage;
use super::state::restore::{self, Restored};
use super::state::server_role::ServerRole;
use super::state::snapshot_taker::take_snapshot;
use super::state::zk_database::ZkDatabase;
use super::state::zookeeper_server::{CurrentServer, Parts, ZooKeeperServer};
use crate::auth::{AclPolicy, AuthenticationHelper};
use crate::common::thread::ServerListener;
use crate::persistence::{FileTxnSnapLog, PersistenceError};
use crate::proto::ServerId;
use crate::session::{
    SessionExpirer, SessionTrackerImpl, SessionTrackerSettings, SessionTrackerThread,
};

/// The server's id in session ids. Java uses 0 in names of threads and in `conf`.
const SESSION_SERVER_ID: ServerId = ServerId(1);

/// A standalone server.
pub type StandaloneServer = RunningServer<StandaloneChain>;

/// The reason why a server does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The data directory cannot be read.
    #[error("{0}")]
    Persistence(#[from] PersistenceError),
    /// A thread could not be started.
    #[error("{0}")]
    Io(#[from] io::Error),
}

/// Loads the data and starts a server, which serves the clients of `slot`.
pub fn start(
    slot: &Arc<ServerSlot>,
    current: &Arc<CurrentServer>,
    mut snap_log: FileTxnSnapLog,
    acl_policy: AclPolicy,
    auth_helper: AuthenticationHelper,
    listener: &Arc<dyn ServerListener>,
) -> Result<StandaloneServer, StartError> {
    let (config, metrics) = (slot.config(), slot.metrics_arc());
    let Restored { tree, sessions, has_whole_snapshot, has_removed_ephemerals } =
        restore::restore(&mut snap_log, &config.data, &metrics)?;
    if !snap_log.is_new() && snap_log.lacks_logs()? {
        log::warn!("{}", restore::describe_missing_logs(&snap_log));
    } else {
        snap_log.mark_logs_complete()?;
    }
    let tracker = Arc::new(SessionTrackerImpl::new(
        SessionTrackerSettings {
            tick_time_ms: config.sessions.tick_time_ms,
            server_id: SESSION_SERVER_ID,
        },
        sessions.iter().map(|(id, timeout_ms)| (*id, *timeout_ms)),
        Arc::clone(&metrics),
    ));
    let last_zxid = tree.last_processed_zxid();
    let db = Arc::new(ZkDatabase::new(tree, sessions));
    if has_removed_ephemerals {
        // No log has this removal. Without a snapshot a replay could take a later transaction, for
        // example the creation of the same node, for one that was applied before.
        take_snapshot(&db, snap_log.snap_log(), &config.storage, &metrics)?;
        snap_log.begin_snapshot();
    }
    // The SyncThread starts one as well, but only for transactions that the newest one lacks.
    let needs_snapshot = !has_whole_snapshot && !has_removed_ephemerals && last_zxid.0 >= 0;
    if needs_snapshot {
        snap_log.begin_snapshot();
    }
    let parts = Parts {
        slot: Arc::clone(slot),
        current: Arc::clone(current),
        role: Arc::new(Standalone { tracker: Arc::clone(&tracker) }),
        snap: Arc::clone(snap_log.snap_log()),
        log_dir: snap_log.data_log_dir().to_owned(),
        db,
        tracker,
        acl_policy,
        auth_helper,
        listener: Arc::clone(listener),
    };
    let started = RunningServer::start(parts, Some(snap_log), |server, log| {
        if needs_snapshot {
            // Java writes it before it serves. Until it is complete the logs hold the same data.
            server.snapshots().start();
        }
        let last = Arc::new(FinalRequestProcessor::new(Arc::clone(server)));
        let sync = log_stage::start(server, log, last)?;
        let options = PrepOptions::new(
            &config.data,
            &config.packets,
            &config.containers,
            config.reconfig_enabled,
        );
        let state = PrepState::new(last_zxid, options);
        let first = prep_request_processor::start(server, state, sync)?;
        Ok(StandaloneChain { server: Arc::clone(server), first })
    });
    started.map_err(|failed| failed.error.into())
}

/// The processors of a standalone server.
pub struct StandaloneChain {
    server: Arc<ZooKeeperServer>,
    first: Stage,
}

impl Chain for StandaloneChain {
    fn first(&self) -> Box<dyn FirstStage> {
        self.first.sender()
    }

    /// Everything in the log is committed here, so let the current snapshot finish.
    fn end(&self) {
        self.server.db().shutdown().stop();
        self.first.shutdown();
        self.server.snapshots().wait();
    }
}

/// The role of a standalone server.
struct Standalone {
    tracker: Arc<SessionTrackerImpl>,
}

impl ServerRole for Standalone {
    fn state(&self) -> &'static str {
        "standalone"
    }

    fn start_session_tracker(
        &self,
        server: Arc<dyn SessionExpirer>,
        listener: &Arc<dyn ServerListener>,
    ) -> io::Result<Vec<SessionTrackerThread>> {
        Ok(vec![self.tracker.start(server, listener)?])
    }
}
