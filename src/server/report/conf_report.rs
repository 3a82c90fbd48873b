//! The settings and directories of a server (`ZooKeeperServer.getConf`, `DirsCommand`).

use std::path::Path;

use super::QuorumConf;
use crate::proto::ServerId;
use crate::state::zookeeper_server::ZooKeeperServer;

/// The settings, for `conf`. Sizes are in bytes, times in milliseconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfReport {
    pub client_port: u16,
    pub secure_client_port: Option<u16>,
    pub data_dir: String,
    pub data_log_dir: String,
    pub sizes: DirectorySizes,
    pub tick_time_ms: i32,
    pub max_client_cnxns: i32,
    pub min_session_timeout_ms: i32,
    pub max_session_timeout_ms: i32,
    pub client_port_listen_backlog: i32,
    pub server_id: ServerId,
    /// `None` for a standalone server.
    pub quorum: Option<QuorumConf>,
}

impl ConfReport {
    /// The settings of `server`.
    pub fn new(server: &ZooKeeperServer) -> ConfReport {
        let (config, live) = (server.config(), server.live_settings());
        ConfReport {
            client_port: server.client_port(),
            secure_client_port: server.secure_client_port(),
            data_dir: absolute_path(server.snap_dir()),
            data_log_dir: absolute_path(server.log_dir()),
            sizes: DirectorySizes::new(server.snap_dir(), server.log_dir()),
            tick_time_ms: config.sessions.tick_time_ms,
            max_client_cnxns: live.max_client_cnxns.int(),
            min_session_timeout_ms: live.min_session_timeout_ms.int(),
            max_session_timeout_ms: live.max_session_timeout_ms.int(),
            client_port_listen_backlog: config.listeners.client_port_listen_backlog,
            server_id: server.role().server_id(),
            quorum: server.role().quorum_conf(),
        }
    }
}

/// The disk usage in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DirectorySizes {
    /// The directory of the snapshots.
    pub data: u64,
    /// The directory of the logs.
    pub log: u64,
}

impl DirectorySizes {
    /// Measures the directory of the snapshots and that of the logs.
    pub fn new(snap_dir: &Path, log_dir: &Path) -> DirectorySizes {
        DirectorySizes { data: directory_size(snap_dir), log: directory_size(log_dir) }
    }
}

/// `File.getAbsolutePath`: prepends the working directory, and keeps `.` and `..`.
fn absolute_path(path: &Path) -> String {
    let absolute = std::env::current_dir().unwrap_or_default().join(path).display().to_string();
    let names = absolute.split('/').filter(|name| !name.is_empty());
    names.fold(String::new(), |path, name| path + "/" + name)
}

/// The total size of all files below. Files that vanish meanwhile count 0.
fn directory_size(directory: &Path) -> u64 {
    let Ok(entries) = std::fs::read_dir(directory) else { return 0 };
    entries
        .filter_map(Result::ok)
        .map(|entry| match entry.metadata() {
            Ok(metadata) if metadata.is_dir() => directory_size(&entry.path()),
            Ok(metadata) => metadata.len(),
            Err(_) => 0,
        })
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_absolute_as_java_prints_them() {
        let here = std::env::current_dir().unwrap();
        for (path, expected) in [
            ("/a//b/../c/", "/a/b/../c".to_owned()),
            ("./d/version-2", format!("{}/./d/version-2", here.display())),
            ("d", format!("{}/d", here.display())),
        ] {
            assert_eq!(absolute_path(Path::new(path)), expected);
        }
    }
}
