//! The commands about the session and the ensemble: close, config, reconfig, sync and version.

use std::path::Path;

use super::context::Context;
use super::failure::{CallError, Failure, KeeperException};
use super::nodes::path;
use super::texts;
use crate::common::config::QuorumServer;
use crate::common::text::properties;
use crate::common::text::text_file;
use crate::proto::messages::ReconfigRequest;
use crate::proto::{Code, ServerId, Zxid};
use crate::tools::default_parser::CommandLine;
use crate::tools::hash_order;

/// `CloseCommand`
pub(super) fn close(_: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    context.zk.close();
    Ok(())
}

/// `VersionCommand`
pub(super) fn version(_: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    context.out.println(format_args!("ZooKeeper CLI version: {}", context.version));
    Ok(())
}

/// `SyncCommand`
pub(super) fn sync(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    match context.zk.sync(path(line)) {
        Ok(()) => context.out.println(format_args!("Sync is OK")),
        Err(CallError::Keeper(KeeperException { code, .. })) => {
            // Compat: this does not count as a failure.
            context.out.println(format_args!("Sync has failed. rc={}", code.as_i32()));
        }
        Err(error) => return Err(error.into()),
    }
    Ok(())
}

/// `GetConfigCommand`
pub(super) fn config(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let (data, stat) = context.zk.config(line.has_option("w"))?;
    let text = String::from_utf8_lossy(data.as_deref().unwrap_or(b"null"));
    let text = if line.has_option("c") { client_config(&text) } else { text.into_owned() };
    context.out.println(format_args!("{text}"));
    if line.has_option("s") {
        context.out.print(format_args!("{}", texts::stat(&stat)));
    }
    Ok(())
}

/// The capacity of the table in a new `Properties`.
const PROPERTIES_CAPACITY: usize = 16;

/// `ConfigUtils.getClientConfigStr`: the version, and the addresses for clients in the order in which
/// Java's table has the servers. A server without one leaves an empty place.
fn client_config(text: &str) -> String {
    let mut entries: Vec<(String, String)> =
        properties::load_text(text).unwrap_or_default().into_iter().collect();
    hash_order::sort(&mut entries, PROPERTIES_CAPACITY, |(key, _)| hash_order::string_hash(key));
    let version = entries.iter().find(|(key, _)| key == "version");
    let version = version.map_or("", |(_, value)| value.trim());
    let servers = entries.iter().filter(|(key, _)| key.starts_with("server."));
    let servers = servers.filter_map(|(_, value)| {
        let server = QuorumServer::parse(ServerId(-1), value.trim(), true).ok()?;
        let address =
            server.client_addr.map(|address| format!("{}:{}", address.host, address.port));
        Some(address.unwrap_or_default())
    });
    format!("{version} {}", servers.collect::<Vec<_>>().join(","))
}

/// `ReconfigCommand`
pub(super) fn reconfig(line: &CommandLine, context: &mut Context<'_>) -> Result<(), Failure> {
    let request = reconfig_request(line)?;
    let (config, stat) = context.zk.reconfigure(&request)?;
    let config = String::from_utf8_lossy(config.as_deref().unwrap_or_default());
    context.out.println(format_args!("Committed new configuration:\n{config}"));
    if line.has_option("s") {
        context.out.print(format_args!("{}", texts::stat(&stat)));
    }
    Ok(())
}

fn reconfig_request(line: &CommandLine) -> Result<ReconfigRequest, Failure> {
    let [file, members, add, remove] =
        ["file", "members", "add", "remove"].map(|option| line.value(option));
    if [file, members, add, remove] == [None; 4] {
        return Err(Failure::new(
            "reconfig [-s] [-v version] [[-file path] | [-members \
             serverID=host:port1:port2;port3[,...]*]] | [-add \
             serverId=host:port1:port2;port3[,...]]* [-remove serverId[,...]*]",
        ));
    }
    let version = line.value("v").map_or(Some(Zxid::NONE), Zxid::from_hex);
    let cur_config_id = version
        .ok_or_else(|| Failure::new("-v must be followed by a long (configuration version)"))?;
    let is_whole = file.is_some() || members.is_some();
    if is_whole && (add.is_some() || remove.is_some()) {
        return Err(Failure::new(
            "Can't use -file or -members together with -add or -remove (mixing incremental and \
             non-incremental modes is not allowed)",
        ));
    }
    if file.is_some() && members.is_some() {
        return Err(Failure::new(
            "Can't use -file and -members together (conflicting non-incremental modes)",
        ));
    }
    let lower = |text: Option<&str>| text.map(str::to_lowercase);
    Ok(ReconfigRequest {
        joining_servers: lower(add),
        leaving_servers: lower(remove),
        new_members: match file {
            Some(file) => Some(read_members(file)?),
            None => lower(members),
        },
        cur_config_id,
    })
}

/// The lines of a file that describe members. The leader checks how they fit together.
fn read_members(file: &str) -> Result<String, Failure> {
    let wrong = |why: String| Failure::new(format!("Error processing {file}{why}"));
    let bytes = text_file::read_bytes(Path::new(file), text_file::BYTES_MAX).map_err(|error| {
        let why = error.cause.to_string();
        let why = why.split(" (os error").next().unwrap_or_default();
        wrong(format!("{file} ({why})"))
    })?;
    let members = properties::load(&bytes).map_err(|error| wrong(format!(": {error}")))?;
    let mut text = String::new();
    for (key, value) in &members {
        let value = value.trim();
        if key.starts_with("server.") {
            QuorumServer::parse(ServerId(-1), value, true)
                .map_err(|error| wrong(format!(": {key}: {error}")))?;
        }
        text.push_str(&format!("{key}={value}\n"));
    }
    if !members.keys().any(|key| key.starts_with("server.")) {
        return Err(wrong(": it names no server".to_owned()));
    }
    Ok(text)
}

/// A lost connection, as the shell reports it before it can do anything.
pub(super) fn connection_loss() -> Failure {
    Failure::new(KeeperException { code: Code::ConnectionLoss, path: None }.message())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_get_the_version_and_the_addresses() {
        let text = "server.1=a:1:2:participant;0.0.0.0:3\nserver.2=b:1:2\nversion=100000000";
        assert_eq!(client_config(text), "100000000 ,0.0.0.0:3");
        assert_eq!(client_config(""), " ");
    }
}
