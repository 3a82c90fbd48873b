//! The table of commands, and the simple ones (`Commands`).

use std::collections::BTreeMap;

use super::json::Json;
use super::{connections, ensemble, redaction, statistics, watches};
use crate::common::config::SystemProperties;
use crate::common::text::java_number::parse_long;
use crate::server::command::four_letter_commands::{set_trace_mask, trace_mask};
use crate::server::report::{ConfReport, DirectorySizes, environment};
use crate::server::state::zookeeper_server::ZooKeeperServer;

macro_rules! commands {
    ($($name:ident = $first:literal $(| $other:literal)*;)*) => {
        /// A command.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(super) enum Command { $($name,)* }

        impl Command {
            /// All commands, by their names.
            pub(super) const ALL: &[Command] = &[$(Command::$name,)*];

            /// Finds a command by any of its names.
            pub(super) fn find(name: &str) -> Option<Command> {
                match name { $($first $(| $other)* => Some(Command::$name),)* _ => None }
            }

            /// The first name.
            pub(super) fn name(self) -> &'static str {
                match self { $(Command::$name => $first,)* }
            }
        }
    };
}

commands! {
    Configuration = "configuration" | "conf" | "config";
    ConnectionStatReset = "connection_stat_reset" | "crst";
    Connections = "connections" | "cons";
    Dirs = "dirs";
    Dump = "dump";
    Environment = "environment" | "env" | "envi";
    GetTraceMask = "get_trace_mask" | "gtmk";
    Hash = "hash";
    InitialConfiguration = "initial_configuration" | "icfg";
    IsReadOnly = "is_read_only" | "isro";
    LastSnapshot = "last_snapshot" | "lsnp";
    Leader = "leader" | "lead";
    LogLevel = "log_level";
    Monitor = "monitor" | "mntr";
    ObserverConnectionStatReset = "observer_connection_stat_reset" | "orst";
    Observers = "observers" | "obsr";
    Restore = "restore" | "rest";
    Ruok = "ruok";
    ServerStats = "server_stats" | "srvr";
    SetTraceMask = "set_trace_mask" | "stmk";
    ShedConnections = "shed_connections" | "shed";
    Snapshot = "snapshot" | "snap";
    StatReset = "stat_reset" | "srst";
    Stats = "stats" | "stat";
    SystemProperties = "system_properties" | "sysp";
    VotingView = "voting_view";
    WatchSummary = "watch_summary" | "wchs";
    Watches = "watches" | "wchc";
    WatchesByPath = "watches_by_path" | "wchp";
    Zabstate = "zabstate";
}

impl Command {
    /// Whether it can be answered only while a server is running.
    pub(super) fn needs_server(self) -> bool {
        !matches!(
            self,
            Command::Environment
                | Command::GetTraceMask
                | Command::LogLevel
                | Command::SetTraceMask
                | Command::SystemProperties
                | Command::Zabstate
        )
    }

    /// Whether the client must have all permissions on `/`.
    pub(super) fn needs_authorization(self) -> bool {
        matches!(
            self,
            Command::LogLevel | Command::Restore | Command::ShedConnections | Command::Snapshot
        )
    }

    /// Whether its work and its answer grow with the number of clients, nodes or watches.
    pub(super) fn is_long(self) -> bool {
        matches!(
            self,
            Command::Connections
                | Command::Dump
                | Command::Stats
                | Command::Watches
                | Command::WatchesByPath
        )
    }

    /// The method that it answers.
    pub(super) fn method(self) -> &'static str {
        let is_post =
            matches!(self, Command::LogLevel | Command::Restore | Command::ShedConnections);
        if is_post { "POST" } else { "GET" }
    }

    /// Answers a command that needs no server. An error is the text for the client.
    pub(super) fn run_without(
        self,
        properties: &SystemProperties,
        argument: &dyn Fn(&str) -> Option<String>,
        json: &mut Json,
    ) -> Result<(), String> {
        match self {
            Command::Environment => {
                environment().iter().for_each(|(key, value)| json.key(key).text(value));
            }
            Command::GetTraceMask => json.key("tracemask").integer(trace_mask()),
            Command::SetTraceMask => {
                let mask = new_trace_mask(argument("traceMask"))?;
                set_trace_mask(mask);
                json.key("tracemask").integer(mask);
            }
            Command::SystemProperties => system_properties(properties, json),
            _ => {
                json.key("voting").boolean(false);
                json.key("zabstate").text("");
            }
        }
        Ok(())
    }

    /// Answers a command with the facts of `server`. An error is the text for the client.
    pub(super) fn run(
        self,
        server: &ZooKeeperServer,
        argument: &dyn Fn(&str) -> Option<String>,
        json: &mut Json,
    ) -> Result<(), String> {
        match self {
            // `maintenance` answers these.
            Command::Ruok
            | Command::LogLevel
            | Command::Restore
            | Command::ShedConnections
            | Command::Snapshot => {}
            Command::Configuration => configuration(&ConfReport::new(server), json),
            Command::InitialConfiguration => {
                let text = String::from_utf8_lossy(server.config().initial_config.bytes());
                json.key("initial_configuration").text(&redaction::configuration(&text));
            }
            Command::Dirs => {
                let sizes = DirectorySizes::new(server.snap_dir(), server.log_dir());
                json.key("datadir_size").integer(sizes.data);
                json.key("logdir_size").integer(sizes.log);
            }
            Command::LastSnapshot => {
                let last = server.snapshots().last();
                let (zxid, timestamp_s) = last.map_or((-1, -1), |l| (l.zxid.0, l.timestamp_s));
                json.key("zxid").text(&format!("{zxid:x}"));
                json.key("timestamp").integer(timestamp_s);
            }
            Command::IsReadOnly => json.key("read_only").boolean(server.role().is_read_only()),
            Command::Connections => connections::connections(server.cnxns(), false, json),
            Command::ConnectionStatReset => {
                server.cnxns().all().iter().for_each(|cnxn| cnxn.reset_stats());
            }
            Command::Dump => connections::dump(&**server.tracker(), server.db(), json),
            Command::Hash => statistics::digests(server.db(), json),
            Command::Monitor => {
                statistics::monitor(&**server.role(), server.shown_metrics(), json);
            }
            Command::ServerStats => statistics::server_stats(server, json),
            Command::Stats => {
                statistics::server_stats(server, json);
                connections::connections(server.cnxns(), true, json);
            }
            Command::StatReset => server.stats().reset(),
            Command::Leader => return ensemble::leader(server.role().member_report(), json),
            Command::Observers => ensemble::observers(&server.role().observers(), json),
            Command::ObserverConnectionStatReset => server.role().reset_observer_stats(),
            Command::VotingView => {
                let member = server.role().member_report();
                ensemble::voting_view(&member.map(|one| one.voters).unwrap_or_default(), json);
            }
            Command::Zabstate => match server.role().member_report() {
                Some(member) => {
                    let last = server.db().last_processed_zxid();
                    ensemble::zab_state(&member, server.role().server_id(), last, json);
                }
                None => {
                    return self.run_without(&server.config().system_properties, argument, json);
                }
            },
            Command::Watches => watches::by_session(server.db(), server.cnxns(), json),
            Command::WatchesByPath => watches::by_path(server.db(), server.cnxns(), json),
            Command::WatchSummary => watches::summary(server.db(), json),
            Command::Environment
            | Command::GetTraceMask
            | Command::SetTraceMask
            | Command::SystemProperties => {
                return self.run_without(&server.config().system_properties, argument, json);
            }
        }
        Ok(())
    }
}

fn new_trace_mask(argument: Option<String>) -> Result<i64, String> {
    const WRONG: &str = "setTraceMask requires long traceMask argument";
    let text = argument.ok_or(WRONG)?;
    parse_long(&text).ok_or_else(|| format!("{WRONG}, got {text}"))
}

/// The properties that are set, and those of a JVM that have an equivalent here, sorted.
fn system_properties(properties: &SystemProperties, json: &mut Json) {
    let environment = environment();
    let of_java =
        environment.iter().map(|(key, value)| (*key, value.as_str())).filter(|(key, _)| {
            ["java.", "os.", "user."].iter().any(|start| key.starts_with(start))
                && !key.starts_with("os.memory.")
        });
    let given = properties.iter();
    let given = given.map(|(name, value)| (name, redaction::property(name, value)));
    let all: BTreeMap<&str, &str> = of_java.chain(given).collect();
    all.into_iter().for_each(|(name, value)| json.key(name).text(value));
}

/// `ZooKeeperServerConf.toMap`.
fn configuration(conf: &ConfReport, json: &mut Json) {
    json.key("client_port").integer(conf.client_port);
    json.key("data_dir").text(&conf.data_dir);
    json.key("data_log_dir").text(&conf.data_log_dir);
    json.key("tick_time").integer(conf.tick_time_ms);
    json.key("max_client_cnxns").integer(conf.max_client_cnxns);
    json.key("min_session_timeout").integer(conf.min_session_timeout_ms);
    json.key("max_session_timeout").integer(conf.max_session_timeout_ms);
    json.key("server_id").integer(conf.server_id.0);
    json.key("client_port_listen_backlog").integer(conf.client_port_listen_backlog);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_sorted_and_found_by_all_names() {
        assert!(Command::ALL.is_sorted_by_key(|command| command.name()));
        assert_eq!(Command::find("config"), Some(Command::Configuration));
        assert_eq!(Command::find("RUOK"), None);
    }
}
