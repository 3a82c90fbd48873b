//! `ServerSlot`: the listener's side of a server (`ServerCnxnFactory` and its `zkServer`).
//!
//! The listener lives as long as the process, a server only as long as its role. A connection is
//! served to its end by the server that was in the slot when it arrived. Without a server only
//! four-letter words are answered, as in Java. The slot owns the table of connections. So the
//! limits per address and in total hold across changes of the role, and no number of a connection
//! is used twice in a tree's watches.

use std::ops::Deref;
use std::sync::atomic::{AtomicU16, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::client_tls::ClientTls;
use super::cnxn_handler::CnxnHandler;
use super::cnxn_table::CnxnTable;
use super::selector_thread::SelectorHandle;
use crate::common::config::{ListenerSettings, ServerConfig};
use crate::common::log::rate_logger::RateLogger;
use crate::common::sync::{Mutex, Rank};
use crate::metrics::ServerMetrics;
use crate::sasl::ClientAuthentication;
use crate::server::audit::ZkAuditProvider;
use crate::server::live_settings::LiveSettings;
use crate::server::throttle::reply_limits::ReplyLimits;

/// The first pause before checking for connections that are still open. It doubles up to
/// [`CLOSE_AGAIN_MAX`], because each check visits all of them.
const CLOSE_AGAIN: Duration = Duration::from_micros(250);
const CLOSE_AGAIN_MAX: Duration = Duration::from_millis(16);

/// Connects the listener with the current server.
pub struct ServerSlot {
    config: Arc<ServerConfig>,
    live: Arc<LiveSettings>,
    metrics: Arc<ServerMetrics>,
    sasl: Option<Arc<ClientAuthentication>>,
    cnxns: Arc<CnxnTable>,
    accept_errors: RateLogger,
    ports: Arc<ClientPortNumbers>,
    /// TLS, if a port for clients takes it.
    tls: OnceLock<ClientTls>,
    /// The audit log, if it is on.
    audit: OnceLock<Arc<ZkAuditProvider>>,
    /// Serves connections while there is no server.
    no_role: Arc<CountedHandler>,
    /// Each accepted connection locks this for a moment.
    server: Mutex<Option<Arc<CountedHandler>>>,
}

/// The ports of the listeners, or the configured ones before they are bound. They may change at any
/// time. Relaxed: reports only show them.
pub struct ClientPortNumbers {
    plain: AtomicU16,
    /// `None`: there is no such port.
    secure: Option<AtomicU16>,
}

impl ClientPortNumbers {
    fn new(listeners: &ListenerSettings) -> ClientPortNumbers {
        ClientPortNumbers {
            plain: AtomicU16::new(listeners.client_port.unwrap_or(0)),
            secure: listeners.secure_client_port.map(AtomicU16::new),
        }
    }

    /// The port for clients; 0 without a listener.
    pub fn plain(&self) -> u16 {
        self.plain.load(Ordering::Relaxed)
    }

    /// The port for clients with TLS only; `None` if there is none.
    pub fn secure(&self) -> Option<u16> {
        self.secure.as_ref().map(|port| port.load(Ordering::Relaxed))
    }
}

/// A server, and the number of connections that it serves.
struct CountedHandler {
    handler: Arc<dyn CnxnHandler>,
    cnxns: AtomicUsize,
}

impl CountedHandler {
    fn new(handler: Arc<dyn CnxnHandler>) -> Arc<CountedHandler> {
        Arc::new(CountedHandler { handler, cnxns: AtomicUsize::new(0) })
    }
}

impl ServerSlot {
    /// Creates an empty slot. `no_role` answers connections without a server. One of the
    /// `selectors` sends the rest of a connection's unsent bytes. `sasl` is the login for clients,
    /// if there is one.
    pub fn new(
        config: Arc<ServerConfig>,
        metrics: Arc<ServerMetrics>,
        selectors: Vec<SelectorHandle>,
        no_role: Arc<dyn CnxnHandler>,
        sasl: Option<ClientAuthentication>,
    ) -> Arc<ServerSlot> {
        let replies = ReplyLimits::new(config.packets.reply_max_bytes);
        Arc::new(ServerSlot {
            ports: Arc::new(ClientPortNumbers::new(&config.listeners)),
            tls: OnceLock::new(),
            audit: OnceLock::new(),
            live: Arc::new(LiveSettings::new(&config)),
            config,
            metrics,
            sasl: sasl.map(Arc::new),
            cnxns: Arc::new(CnxnTable::new(replies, selectors)),
            accept_errors: RateLogger::default(),
            no_role: CountedHandler::new(no_role),
            server: Mutex::new(Rank::Leaf, None),
        })
    }

    /// The settings.
    pub fn config(&self) -> &Arc<ServerConfig> {
        &self.config
    }

    /// The settings that can change while the process runs.
    pub fn live_settings(&self) -> &Arc<LiveSettings> {
        &self.live
    }

    /// The metrics.
    pub fn metrics(&self) -> &ServerMetrics {
        &self.metrics
    }

    /// A shared handle of the metrics.
    pub fn metrics_arc(&self) -> Arc<ServerMetrics> {
        Arc::clone(&self.metrics)
    }

    /// The login for clients that authenticate by SASL.
    pub fn sasl(&self) -> Option<&Arc<ClientAuthentication>> {
        self.sasl.as_ref()
    }

    /// The connections of all servers that have been in the slot.
    pub fn cnxns(&self) -> &Arc<CnxnTable> {
        &self.cnxns
    }

    /// The log of refused connections, limited in rate.
    pub fn accept_errors(&self) -> &RateLogger {
        &self.accept_errors
    }

    /// The ports of the listeners.
    pub fn ports(&self) -> &Arc<ClientPortNumbers> {
        &self.ports
    }

    /// The port for clients; 0 without a listener.
    pub fn client_port(&self) -> u16 {
        self.ports.plain()
    }

    /// Called once the listener is bound.
    pub fn set_client_port(&self, port: u16) {
        self.ports.plain.store(port, Ordering::Relaxed);
    }

    /// The port for clients with TLS only; `None` if there is none.
    pub fn secure_client_port(&self) -> Option<u16> {
        self.ports.secure()
    }

    /// Called once that listener is bound.
    pub fn set_secure_client_port(&self, port: u16) {
        if let Some(secure) = &self.ports.secure {
            secure.store(port, Ordering::Relaxed);
        }
    }

    /// TLS, if a port for clients takes it.
    pub fn tls(&self) -> Option<&ClientTls> {
        self.tls.get()
    }

    /// Sets it, before the first listener starts.
    pub fn set_tls(&self, tls: ClientTls) {
        assert!(self.tls.set(tls).is_ok(), "the process sets up TLS once");
    }

    /// The audit log, if it is on.
    pub fn audit(&self) -> Option<&Arc<ZkAuditProvider>> {
        self.audit.get()
    }

    /// Sets it, before the first server.
    pub fn set_audit(&self, audit: Arc<ZkAuditProvider>) {
        assert!(self.audit.set(audit).is_ok(), "the process opens one audit log");
    }

    /// Whether there is no server.
    #[cfg(any(test, feature = "testing"))]
    pub fn is_empty(&self) -> bool {
        self.server.lock().is_none()
    }

    /// Makes `server` serve all new connections (`setZooKeeperServer`). Existing ones keep their
    /// server.
    pub fn set_server(&self, server: Arc<impl CnxnHandler + 'static>) {
        let earlier = self.server.lock().replace(CountedHandler::new(server));
        drop(earlier);
    }

    /// Removes the server, closes all connections, and waits until none is left
    /// (`closeAllConnections`). First set the server's state to stopping, and wake the threads that
    /// wait in it (`Admission::stop`).
    pub fn clear(&self) {
        let server = self.server.lock().take();
        self.cnxns.close_all();
        if let Some(server) = server {
            let mut pause = CLOSE_AGAIN;
            while server.cnxns.load(Ordering::Acquire) > 0 {
                std::thread::park_timeout(pause);
                pause = CLOSE_AGAIN_MAX.min(pause * 2);
                // The table may have lacked a connection that was accepted just now.
                self.cnxns.close_all();
            }
        }
    }

    /// The server for a new connection.
    pub fn enter(&self) -> Serving {
        let server = self.server.lock();
        let counted = server.as_ref().unwrap_or(&self.no_role);
        // Under the lock, so that a thread that removes the server afterwards waits for this one.
        counted.cnxns.fetch_add(1, Ordering::AcqRel);
        Serving(Arc::clone(counted))
    }
}

/// A connection's claim on its server. [`ServerSlot::clear`] waits until it is dropped.
pub struct Serving(Arc<CountedHandler>);

impl Serving {
    /// Whether both are claims on one server.
    pub fn is_same(&self, other: &Serving) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Deref for Serving {
    type Target = dyn CnxnHandler;

    fn deref(&self) -> &Self::Target {
        &*self.0.handler
    }
}

impl Drop for Serving {
    fn drop(&mut self) {
        self.0.cnxns.fetch_sub(1, Ordering::AcqRel);
    }
}
