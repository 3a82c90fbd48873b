//! `QuorumPeerMain`: `zabkeeper server CONF` or `zabkeeper server PORT DATADIR [TICKTIME
//! [MAXCNXNS]]`, with `-Dname=value` anywhere. Runs a member of an ensemble, or a standalone server
//! if the configuration has no ensemble.
//!
//! Clients can connect before the data is loaded. Until a role serves, the process only answers
//! four letter words, and closes other connections, as in Java.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::quorum_roles::QuorumRoles;
use super::reload::Reloader;
use super::server_process::{ProcessResources, Serving};
use super::service::{raise_open_files_limit, serve, start_audit};
use super::start_failure::{
    StartFailure, persistence_failure, tls_failure, unexpected, with_doctor,
};
use super::temporary::Temporary;
use super::zookeeper_server_main;
use crate::admin::Agent;
use crate::common::config::{
    AuditSettings, ConfigError, Configuration, LoggingSettings, QuorumSettings, SystemProperties,
};
use crate::common::log::logging;
use crate::common::os::allocator::refuse_huge_pages;
use crate::common::os::console;
use crate::common::os::exit_code::ExitCode;
use crate::common::text::krb5_conf;
use crate::common::thread::OwnedThread;
use crate::inspect::command_line::CommandLine;
use crate::inspect::config_check;
use crate::quorum::auth::QuorumAuth;
use crate::quorum::links::link_security::LinkSecurity;
use crate::quorum::membership::{CurrentMembership, verifier_options};
use crate::quorum::peer::quorum_peer::{QuorumPeer, QuorumPeerParts};
use crate::quorum::peer::quorum_peer_thread::{self, Roles};
use crate::quorum::storage::guards::start_members::{MemberFiles, StartMembers, StartMembersError};
use crate::quorum::storage::lost_logs::load_epochs;
use crate::quorum::storage::quorum_database::{QuorumDatabase, is_lost_tail_fatal};
use crate::quorum::verifier::QuorumVerifier;
use crate::server::cnxn::drain::drain;
use crate::server::report::environment;
use crate::server::server_cnxn_factory::ServerCnxnFactory;

/// The syntax and its errors are Java's, so clap has no part in them.
const HELP: &str = "\
Runs a server in the foreground: a member of an ensemble if CONF lists one, else a standalone server.

Usage: zabkeeper server CONF [-Dname=value]...
       zabkeeper server PORT DATADIR [TICKTIME [MAXCNXNS]] [-Dname=value]...
       zabkeeper server --temporary [-Dname=value]...

Arguments:
  CONF          A zoo.cfg, as for Java's server; zabkeeper check-config CONF checks it
  PORT          The port for clients
  DATADIR       The directory of the snapshots and transaction logs
  TICKTIME      The length of a tick in milliseconds
  MAXCNXNS      The most connections from one address; 0 for no limit

Options:
  -Dname=value  A system property, also from SERVER_JVMFLAGS and JVMFLAGS
  --temporary   For tests: free ports on 127.0.0.1, and a temporary directory. Prints one line of JSON
                when it serves. Ends and removes its data when its standard input closes
  -h, --help    Print help
With -javaagent for jmx_exporter or Jolokia, it serves that agent's port. Other flags count as
flags for a JVM, and are ignored.

Examples:
  zabkeeper server conf/zoo.cfg
  zabkeeper server 2181 ./data -Dzookeeper.admin.enableServer=false

Exit codes:
  0   stopped in good order
  1   an unexpected error, such as damaged data or a client port in use
  2   wrong arguments, or an invalid configuration
  3   the data directory cannot be used
  4   the admin server cannot be started
  14  the election port cannot be bound
";

/// Runs a server until it is told to stop or cannot go on.
pub fn run(args: impl IntoIterator<Item = String>) -> ExitCode {
    let args = Vec::from_iter(args);
    if args.iter().any(|arg| arg == "--help" || arg == "-h") {
        return console::finish(HELP, ExitCode::ExecutionFinished);
    }
    let code = initialize_and_run(args);
    logging::flush();
    code
}

fn initialize_and_run(args: impl IntoIterator<Item = String>) -> ExitCode {
    let mut line = CommandLine::read(args);
    let temporary = match Temporary::if_asked(&mut line) {
        Ok(temporary) => temporary.map(Arc::new),
        Err((code, error)) => return console::fail(error, code),
    };
    refuse_huge_pages();
    let system = &line.system;
    let args: Vec<_> = line.arguments.iter().filter(|arg| !arg.starts_with('-')).cloned().collect();
    let krb5_conf = krb5_conf::set_environment(system);
    logging::init(&LoggingSettings::of_properties(system));
    // The file may choose the format of the log, so it is read before the first line.
    let configuration = match (&line.refusal, &temporary) {
        (Some(error), _) => Err(error.clone()),
        (None, Some(temporary)) => temporary.configuration(system),
        (None, None) => Configuration::from_args(&args, system),
    };
    if let Ok(configuration) = &configuration {
        logging::configure(&configuration.server.logging);
    }
    if let Err(error) = krb5_conf {
        log::warn!("Cannot pass java.security.krb5.conf on to the Kerberos library: {error}");
    }
    if !line.ignored.is_empty() {
        let names: Vec<_> = line.ignored.iter().map(|flag| flag_name(flag)).collect();
        log::info!("Ignoring flags that are for a Java machine: {}", names.join(" "));
    }
    line.log_places();
    let configuration = match configuration {
        Ok(configuration) => configuration,
        Err(error) => return refuse(&error, system),
    };
    if let Some(error) = configuration.refused_jvm_properties().first() {
        return refuse(error, system);
    }
    if let Some(id) = configuration.server_id {
        logging::set_my_id(id);
    }
    for (level, note) in &configuration.notes {
        log::log!(*level, "{note}");
    }
    config_check::log_warnings(&configuration, &args, &line);
    for (key, value) in environment() {
        log::info!("Server environment:{key}={value}");
    }
    raise_open_files_limit();
    let config = Arc::new(configuration.server);
    let reloader = Reloader::new(&args, system, &config);
    let conf = if let [file] = args.as_slice() { Some(Path::new(file)) } else { None };
    let agents = line.agents.iter().map(|flag| Agent::read(flag, Path::new(""), conf)).collect();
    match configuration.quorum {
        Some(settings) => {
            let membership = match CurrentMembership::configured(&settings) {
                Ok(membership) => membership,
                Err(error) => return refuse(&error, &config.system_properties),
            };
            log::info!("Starting quorum peer, myid={}", settings.server_id);
            serve(
                &config,
                reloader,
                agents,
                None,
                is_lost_tail_fatal(&membership.load()),
                |process| start(process, settings, membership),
            )
        }
        None => {
            if temporary.is_none() {
                log::warn!(
                    "Either no config or no quorum defined in config, running in standalone mode"
                );
            }
            zookeeper_server_main::run(&config, reloader, agents, temporary)
        }
    }
}

/// The part of a flag that may be logged. Leaves out values, which may hold a password
/// (`-javaagent:agent.jar=password=…`), even in a separate argument.
fn flag_name(flag: &str) -> &str {
    let end = match flag.strip_prefix('-') {
        None => return "…",
        Some(rest) if rest.starts_with("XX:") => flag.find('='),
        Some(_) => flag.find([':', '=']),
    };
    end.and_then(|end| flag.get(..end)).unwrap_or(flag)
}

/// Reports to the log and to standard error why a configuration is refused.
fn refuse(error: &ConfigError, system: &SystemProperties) -> ExitCode {
    log::error!("{}: {error}", error.headline());
    if let Some(line) = error.stderr_line() {
        logging::write_to_stderr(&format!("{line}: {error}"));
    }
    // The file may be unreadable, so only the command line can have switched it on.
    let audit = AuditSettings::of_properties(system);
    let audit = audit.and_then(|settings| start_audit(&settings, system).ok().flatten());
    if let Some(audit) = audit {
        audit.server_started(false);
        audit.flush();
    }
    error.exit_code()
}

/// A member of an ensemble.
struct Member {
    peer: Arc<QuorumPeer>,
    roles: Arc<QuorumRoles>,
    thread: OwnedThread,
}

impl Serving for Member {
    fn prepare_stop(&self) {
        let slot = self.peer.server_slot();
        let drain_ms = self.peer.settings().maintenance.drain_time_ms;
        self.peer.current_server().inspect(|server| server.role().await_delayed_expiries());
        slot.refuse_new_clients();
        let leading = self.peer.current_server().filter(|it| it.role().makes_transactions());
        leading.inspect(|server| server.role().prepare_stop());
        drain(slot.cnxns(), Duration::from_millis(drain_ms.unsigned_abs().into()));
        // It may have observers, or have become the leader meanwhile.
        self.peer.current_server().inspect(|server| server.role().prepare_stop());
    }

    /// The role itself ends its server.
    fn shutdown(self, _factory: &mut ServerCnxnFactory) {
        self.peer.shutdown().stop();
        self.roles.stop_election();
        self.thread.join();
        // Between two roles there may be held connections.
        self.peer.server_slot().clear();
    }
}

fn start(
    process: ProcessResources<'_>,
    settings: QuorumSettings,
    membership: CurrentMembership,
) -> Result<Member, StartFailure> {
    let ProcessResources { config, metrics, factory, admin, .. } = process;
    let quorum_auth = QuorumAuth::load(&settings.auth, &config.sasl, &config.system_properties);
    let quorum_auth = quorum_auth.map_err(unexpected)?;
    let link_security = LinkSecurity::load(&settings).map_err(tls_failure)?;
    for listener in process.client_listeners {
        factory.listen(listener).map_err(unexpected)?;
    }
    if config.listeners.client_port.is_none() {
        // The name in its own line may have had no address yet when the configuration was read.
        let membership = membership.load();
        factory.client_ports().move_to(membership.me().and_then(|me| me.client_addr.clone()));
    }
    // The ensemble needs this member more than its operators need the commands. Java starts it when the
    // data is loaded, and so cannot answer probes before.
    if let Err(error) = admin.start(config) {
        log::warn!("Problem starting AdminServer: {error}");
    }
    let database = QuorumDatabase::load(process.snap_log, config, &metrics, &membership)
        .inspect_err(|error| log::error!("Unable to load database on disk: {error}"))
        .map_err(|error| persistence_failure(error, config))?;
    admin.process.current_server.remember_root_acl(&database.db);
    let last_logged_zxid = database.last_logged_zxid();
    let epochs = load_epochs(&database.snap_log, last_logged_zxid)
        .map_err(|error| unexpected(with_doctor(error, config)))?;
    let active = match config.reconfig_enabled {
        true => find_members(&settings, &membership, &database)?,
        false => None,
    };
    let peer = QuorumPeer::new(QuorumPeerParts {
        config: Arc::clone(config),
        settings,
        membership,
        epochs,
        last_logged_zxid,
        metrics: Arc::clone(&metrics),
        listener: Arc::clone(process.listener),
        server_slot: Arc::clone(factory.slot()),
        client_ports: factory.client_ports(),
        current_server: Arc::clone(&admin.process.current_server),
        acl_policy: process.acl_policy,
        auth_helper: process.auth_helper,
        quorum_auth,
        link_security,
    });
    peer.reconfiguration().start(peer.settings().dynamic_config_file.is_none());
    if let Some(active) = &active {
        let _ = peer.reconfiguration().activate(active); // It is newer.
    }
    peer.take_logged_config(&database);
    if let Some(why) = &peer.settings().not_a_member
        && !peer.membership().is_member(peer.my_id())
    {
        log::error!("{why}");
        return Err(unexpected(why));
    }
    if config.listeners.client_port.is_none() {
        // Only the pending configuration may name this server.
        factory
            .client_ports()
            .move_to(peer.membership().home().and_then(|me| me.client_addr.clone()));
    }
    admin.process.set_member(Arc::clone(&peer) as _, factory.listeners());
    admin.process.data_is_loaded();
    let roles = Arc::new(QuorumRoles::start(&peer).map_err(unexpected)?);
    let election = Arc::downgrade(&roles);
    peer.reconfiguration().set_on_reconfigured(Box::new(move || {
        if let Some(roles) = election.upgrade() {
            roles.reconfigured();
        }
    }));
    let thread = quorum_peer_thread::start(&peer, database, Arc::clone(&roles) as Arc<dyn Roles>)
        .map_err(unexpected)?;
    Ok(Member { peer, roles, thread })
}

/// Decides which members in the data count, and records that. Returns the active ones, if they are
/// newer than the configuration files.
fn find_members(
    settings: &QuorumSettings,
    membership: &CurrentMembership,
    database: &QuorumDatabase,
) -> Result<Option<Arc<QuorumVerifier>>, StartFailure> {
    let files = MemberFiles {
        config_file: &settings.config_file,
        snap_dir: database.snap_log.snap_dir().to_owned(),
        options: verifier_options(settings),
    };
    let logged = database.logged_config(&files.options);
    let found = StartMembers::read(&files, &membership.load(), logged.as_ref());
    let StartMembers { active, record, foreign } = found.map_err(|error| match error {
        StartMembersError::Undecided(text) => (ExitCode::InvalidInvocation, text),
        StartMembersError::File(error) => unexpected(error),
    })?;
    if let Some(version) = foreign {
        log::warn!(
            "Ignoring the members of version {version:x} in the log: the configuration lists none of \
             them, so the data were copied from another ensemble. If they were not, stop this server \
             and run `zabkeeper membership choose {} data`",
            files.config_file.display()
        );
    }
    membership.update(|membership| Some(membership.ignoring_up_to(record.ignored_up_to)));
    if logged.is_some_and(|logged| logged.version() <= record.ignored_up_to) {
        database.show_config();
    }
    if let Err(error) = record.write(&files.snap_dir) {
        // The next start decides again, with the older record.
        log::warn!("Cannot record the members of the configuration: {error}");
    }
    Ok(active)
}

#[cfg(test)]
mod tests {
    use super::flag_name;

    #[test]
    fn flags_are_named_without_their_values() {
        for (flag, name) in [
            ("-javaagent:/opt/agent.jar=port=1,password=secret", "-javaagent"),
            ("-agentlib:jdwp=transport=dt_socket", "-agentlib"),
            ("-XX:OnOutOfMemoryError=curl -u me:secret", "-XX:OnOutOfMemoryError"),
            ("-XX:+UseG1GC", "-XX:+UseG1GC"),
            ("--password=secret", "--password"),
            ("-Xmx1g", "-Xmx1g"),
            ("secret", "…"),
            ("", "…"),
        ] {
            assert_eq!(flag_name(flag), name, "{flag}");
        }
    }
}
