//! `ZooKeeperServerMain`: a standalone server.

use std::sync::Arc;

use super::reload::Reloader;
use super::server_process::{ProcessResources, Serving};
use super::service::serve;
use super::start_failure::{StartFailure, admin_failure, persistence_failure, unexpected};
use super::temporary::Temporary;
use crate::admin::Agent;
use crate::common::config::ServerConfig;
use crate::common::os::exit_code::ExitCode;
use crate::server::server_cnxn_factory::ServerCnxnFactory;
use crate::server::standalone::{self, StandaloneServer, StartError};

/// Runs a server until it is told to stop or fails.
pub(super) fn run(
    config: &Arc<ServerConfig>,
    reloader: Reloader,
    agents: Vec<Agent>,
    temporary: Option<Arc<Temporary>>,
) -> ExitCode {
    log::info!("Starting server");
    serve(config, reloader, agents, temporary, true, start)
}

impl Serving for StandaloneServer {
    fn shutdown(self, factory: &mut ServerCnxnFactory) {
        self.close_clients();
        // New clients are refused now, and do not wait.
        factory.stop_accepting();
        StandaloneServer::shutdown(self);
    }
}

/// Starts the server. Clients are accepted after the data is loaded.
fn start(process: ProcessResources<'_>) -> Result<StandaloneServer, StartFailure> {
    let ProcessResources { snap_log, acl_policy, auth_helper, factory, admin, .. } = process;
    // It answers while the data is loaded, as in Java.
    admin.start(process.config).map_err(admin_failure)?;
    for listener in &process.client_listeners {
        listener.announce(factory.slot()).map_err(unexpected)?;
    }
    let slot = factory.slot();
    let current = &admin.process.current_server;
    let started =
        standalone::start(slot, current, snap_log, acl_policy, auth_helper, process.listener);
    let server = started.map_err(|error| match error {
        StartError::Persistence(error) => persistence_failure(error, process.config),
        StartError::Io(error) => unexpected(error),
    })?;
    admin.process.data_is_loaded();
    for listener in process.client_listeners {
        factory.listen(listener).map_err(unexpected)?;
    }
    Ok(server)
}
