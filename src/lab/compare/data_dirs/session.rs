//! Opens the sessions of the comparison itself.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context;

use crate::client::{ClientError, ZooKeeper, resume_request};
use crate::proto::messages::ConnectResponse;

/// How long to wait for a reply.
const TIMEOUT: Duration = Duration::from_secs(20);

pub(super) fn open(addr: SocketAddr, timeout_ms: i32) -> anyhow::Result<ZooKeeper> {
    ZooKeeper::connect(addr, timeout_ms, TIMEOUT).with_context(|| format!("a session at {addr}"))
}

/// Reconnects to the session that was granted with `of`; `None` if the server refuses it.
pub(super) fn resume(addr: SocketAddr, of: &ConnectResponse) -> anyhow::Result<Option<ZooKeeper>> {
    let request = resume_request(of.session_id, &of.passwd, of.timeout_ms);
    match ZooKeeper::connect_with(addr, &request, TIMEOUT) {
        Err(ClientError::SessionExpired) => Ok(None),
        result => result.map(Some).with_context(|| format!("a session at {addr}")),
    }
}
