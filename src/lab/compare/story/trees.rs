//! Reads a server's tree as the super user.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use super::client::{SESSION_TIMEOUT_MS, open};
use super::writer;
use crate::client::{ClientError, ZooKeeper};
use crate::compare::launch::SUPER_TOKEN;
use crate::compare::script::{acl_text, data_text};
use crate::ensemble::tree;
use crate::proto::Acl;

const SHOWN_DATA_BYTES_MAX: usize = 100;
/// Each server has them.
const HIDDEN: [&str; 3] = ["/zookeeper", "/zookeeper/config", "/zookeeper/quota"];

type Result<T> = std::result::Result<T, ClientError>;

pub(super) fn open_as_super(addr: SocketAddr, timeout: Duration) -> Result<ZooKeeper> {
    let mut zk = open(addr, SESSION_TIMEOUT_MS, timeout)?;
    zk.auth("digest", SUPER_TOKEN.as_bytes())?;
    Ok(zk)
}

/// A line for each znode. Zxids and times are left out, because they differ between runs.
pub(super) fn read(zk: &mut ZooKeeper, timeout: Duration) -> Result<String> {
    let deadline = Instant::now() + timeout;
    let mut paths = tree::paths(zk, "/", deadline)?;
    paths.retain(|path| !HIDDEN.contains(&path.as_str()) && !writer::owns(path));
    let mut lines = Vec::new();
    for path in paths {
        if Instant::now() > deadline {
            return Err(ClientError::Timeout);
        }
        lines.push(line(zk, &path)?);
    }
    Ok(lines.join("\n"))
}

fn line(zk: &mut ZooKeeper, path: &str) -> Result<String> {
    let (data, stat) = zk.get(path, false)?;
    let data = match data.as_deref().filter(|bytes| bytes.len() > SHOWN_DATA_BYTES_MAX) {
        Some(bytes) => format!("({} bytes, CRC {:08x})", bytes.len(), crc32fast::hash(bytes)),
        None => data_text(&data),
    };
    let mut line = format!("{path} {data} version={}", stat.version);
    if stat.ephemeral_owner != 0 {
        line += " ephemeral";
    }
    let (acl, _) = zk.acl(path)?;
    if acl != Acl::open_unsafe() {
        line += &format!(" {}", acl_text(&acl));
    }
    Ok(line)
}
