//! `ServerProcess`: the process of a standalone server or a member of an ensemble. It owns
//! everything that exists once and outlives a change of role: the listeners for clients, and a few
//! timers.
//!
//! The start: the data directory, authentication, the port for clients, then the server or member,
//! then the timers. (One of them reads whole snapshots, when the start no longer needs the disk.)
//! The shutdown: the server or member, then the listeners with their threads, which send the last
//! replies, then the timers. A failed start ends in the same way.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use super::certificate_gauge;
use super::data_dir::{cleanup_manager, open_data_dir};
use super::metrics_page;
use super::service_manager::ServiceManager;
use super::start_failure::{StartFailure, auth_failure, tls_failure, unexpected};
use super::super_digest::SuperDigest;
use crate::admin::{AdminServer, Agent, JmxNames, ProcessView};
use crate::auth::{AclPolicy, AuthenticationHelper, ProviderRegistry};
use crate::common::config::ServerConfig;
use crate::common::thread::ServerListener;
use crate::metrics::ServerMetrics;
use crate::persistence::FileTxnSnapLog;
use crate::server::audit::ZkAuditProvider;
use crate::server::cnxn::accept_thread::{ClientListener, bind_client_ports};
use crate::server::cnxn::client_tls::ClientTls;
use crate::server::running_server::Service;
use crate::server::server_cnxn_factory::ServerCnxnFactory;
use crate::server::timers::datadir_cleanup_manager::DatadirCleanupManager;
use crate::server::timers::pause_monitor::PauseMonitor;

/// The serving part of a process: a standalone server, or a member with its roles.
pub(super) trait Serving: Sized {
    /// Called before a stop that an operator has asked for, while everything still runs.
    fn prepare_stop(&self) {}

    /// Shuts it down in order and joins its threads. The listeners of `factory` end after it.
    fn shutdown(self, factory: &mut ServerCnxnFactory);
}

/// The parts of the process that it uses.
pub(super) struct ProcessResources<'a> {
    pub(super) config: &'a Arc<ServerConfig>,
    pub(super) metrics: Arc<ServerMetrics>,
    pub(super) listener: &'a Arc<dyn ServerListener>,
    pub(super) snap_log: FileTxnSnapLog,
    pub(super) acl_policy: AclPolicy,
    pub(super) auth_helper: AuthenticationHelper,
    pub(super) factory: &'a mut ServerCnxnFactory,
    pub(super) admin: &'a mut Admin,
    /// The bound ports for clients. Early clients wait in the backlog until `factory` listens.
    pub(super) client_listeners: Vec<ClientListener>,
}

/// A serving process, from its start to its exit code.
pub(super) struct ServerProcess<S> {
    serving: S,
    factory: ServerCnxnFactory,
    pub(super) admin: Admin,
    service_manager: Option<ServiceManager>,
    services: Vec<Service>,
}

/// The admin server, and its view of this process.
pub(super) struct Admin {
    pub(super) process: Arc<ProcessView>,
    pub(super) super_digest: SuperDigest,
    metrics: Arc<ServerMetrics>,
    server: Option<AdminServer>,
}

impl Admin {
    /// Starts it, unless it is turned off. Errors: the port cannot be bound, or the keys of TLS
    /// cannot be used.
    pub(super) fn start(&mut self, config: &Arc<ServerConfig>) -> io::Result<()> {
        self.server = AdminServer::start(config, &self.metrics, &self.process)?;
        let listener = self.server.as_ref().map(|server| Arc::new(server.listener()));
        self.process.live_settings().admin_listener.store(listener);
        Ok(())
    }

    pub(super) fn is_running(&self) -> bool {
        self.server.is_some()
    }

    /// Starts or ends it, by the admin settings of `new`.
    pub(super) fn switch(&mut self, new: &ServerConfig) -> Result<(), String> {
        let config = ServerConfig {
            admin: new.admin.clone(),
            admin_tls: new.admin_tls.clone(),
            ..self.process.config().clone()
        };
        self.start(&Arc::new(config)).map_err(|error| error.to_string())?;
        if new.admin.is_enabled && self.server.is_none() {
            return Err(format!("the admin port {} is taken", new.admin.server_port));
        }
        self.server.iter().for_each(AdminServer::warn_if_open);
        Ok(())
    }
}

impl<S: Serving> ServerProcess<S> {
    /// Starts everything. `is_lost_tail_fatal` is the field of
    /// [`SnapLogOptions`](crate::persistence::SnapLogOptions) with this name.
    pub(super) fn start(
        config: &Arc<ServerConfig>,
        agents: Vec<Agent>,
        is_lost_tail_fatal: bool,
        listener: &Arc<dyn ServerListener>,
        audit: Option<&Arc<ZkAuditProvider>>,
        serve: impl FnOnce(ProcessResources<'_>) -> Result<S, StartFailure>,
    ) -> Result<ServerProcess<S>, StartFailure> {
        let metrics = Arc::new(ServerMetrics::default());
        let mut services: Vec<Service> = Vec::new();
        let jmx_names = Arc::new(OnceLock::new());
        if let Some(settings) = &config.prometheus {
            let tick_time_ms = config.sessions.tick_time_ms;
            let page = metrics_page::start(settings, tick_time_ms, &metrics, &jmx_names).map_err(
                |error| {
                    let class = &config.metrics_provider_class_name;
                    unexpected(format!("Cannot boot MetricsProvider {class}: {error}"))
                },
            )?;
            services.push(Box::new(page));
        }
        let snap_log = open_data_dir(config, is_lost_tail_fatal)?;
        let cleanup = cleanup_manager(&config.purge, &snap_log);
        let providers = ProviderRegistry::new(&config.auth, &metrics).map_err(unexpected)?;
        let super_digest = SuperDigest::apply(providers.digest(), &config.auth);
        let providers = Arc::new(providers);
        let auth_helper =
            AuthenticationHelper::new(&config.enforce_auth, &providers).map_err(auth_failure)?;
        let tls = ClientTls::load(config).map_err(tls_failure)?;
        let client_listeners = bind_client_ports(config).map_err(unexpected)?;
        let mut factory = ServerCnxnFactory::new(config, &metrics).map_err(unexpected)?;
        if let Some(audit) = audit {
            if let Some(principal) = factory.slot().sasl().and_then(|sasl| sasl.principal()) {
                audit.set_login_user(principal);
            }
            factory.slot().set_audit(Arc::clone(audit));
        }
        if let Some(tls) = tls {
            factory.slot().set_tls(tls);
        }
        let acl_policy = AclPolicy::new(providers, config.auth.skip_acl);
        let live = factory.slot().live_settings();
        let view = ProcessView::new(config, live, acl_policy.clone(), auth_helper.clone());
        let mut admin = Admin {
            process: Arc::new(view),
            super_digest,
            metrics: Arc::clone(&metrics),
            server: None,
        };
        if config.prometheus.as_ref().is_some_and(|settings| settings.has_jmx_names) {
            jmx_names.get_or_init(|| JmxNames::new(&admin.process));
        }
        let agents = agents.into_iter().filter_map(|agent| agent.start(config, &admin.process));
        services.push(Box::new(Vec::from_iter(agents)));
        let service_manager = ServiceManager::start(&admin.process).map_err(unexpected)?;
        let serving = serve(ProcessResources {
            config,
            metrics: Arc::clone(&metrics),
            listener,
            snap_log,
            acl_policy,
            auth_helper,
            factory: &mut factory,
            admin: &mut admin,
            client_listeners,
        })?;
        if let Some(server) = &admin.server {
            server.warn_if_open();
        }
        if config.prometheus.is_some() {
            certificate_gauge::register(factory.slot(), &admin.process);
        }
        let mut process = ServerProcess { serving, factory, admin, service_manager, services };
        match process.start_services(cleanup, config, &metrics) {
            Ok(()) => Ok(process),
            Err(error) => {
                process.shutdown();
                Err(unexpected(error))
            }
        }
    }

    /// Starts the services that live as long as the process. To add one, start it here.
    fn start_services(
        &mut self,
        mut cleanup: DatadirCleanupManager,
        config: &ServerConfig,
        metrics: &Arc<ServerMetrics>,
    ) -> io::Result<()> {
        self.services.push(Box::new(PauseMonitor::start(&config.pause, metrics)?));
        cleanup.start()?;
        self.services.push(Box::new(cleanup));
        Ok(())
    }

    /// The port for clients, and the address of the admin server.
    pub(super) fn ports(&self) -> (u16, Option<SocketAddr>) {
        (self.factory.slot().client_port(), self.admin.server.as_ref().map(AdminServer::address))
    }

    /// Reports "not ready", and lets other members take over the work of this one.
    pub(super) fn prepare_stop(&self) {
        self.admin.process.shutdown_begins();
        self.serving.prepare_stop();
    }

    /// Shuts everything down.
    pub(super) fn shutdown(mut self) {
        log::info!("Shutting down");
        self.admin.process.shutdown_begins();
        drop(self.service_manager);
        self.serving.shutdown(&mut self.factory);
        // Its commands now end soon, also one that was waiting for a snapshot.
        drop(self.admin);
        self.factory.shutdown();
        self.services.clear();
    }
}
