//! Questions to the servers, asked as any client would.

use std::net::SocketAddr;
use std::time::Duration;

use zabkeeper::client::{ClientError, SessionCredentials, ZooKeeper, four_letter_word};
use zabkeeper::proto::{Acl, CreateMode, SessionId, Zxid};

use super::ensemble::Ensemble;
use super::members::Sid;
use super::progress;
use crate::kernel::trace::fail;
use crate::kernel::{MILLISECOND, Nanos, duration};

/// What a client needs to connect again.
pub struct Session {
    credentials: SessionCredentials,
    timeout_ms: i32,
    pub last_zxid: Zxid,
}

impl Session {
    pub fn of(zk: &ZooKeeper) -> Session {
        let timeout_ms = zk.connect_response().timeout_ms;
        Session { credentials: zk.credentials(), timeout_ms, last_zxid: zk.last_zxid() }
    }

    /// `wait` applies to the handshake, and to each call.
    pub fn move_to(&self, server: SocketAddr, wait: Nanos) -> Result<ZooKeeper, ClientError> {
        ZooKeeper::reattach(
            server,
            self.timeout_ms,
            &self.credentials,
            self.last_zxid,
            duration(wait),
        )
    }
}

/// A server that says that it leads. One that does not answer quickly is left out.
pub fn leader(ensemble: &Ensemble) -> Option<Sid> {
    let timeout = duration(ensemble.settings.tick / 10);
    ensemble.enabled().into_iter().find(|sid| {
        let answer = four_letter_word(ensemble.servers[sid].address(), "srvr", timeout);
        answer.is_ok_and(|text| text.contains("Mode: leader"))
    })
}

/// `timeout` applies to the session, and to each call.
pub fn session(server: SocketAddr, timeout: Duration) -> Result<ZooKeeper, ClientError> {
    ZooKeeper::connect(server, timeout.as_millis() as i32, timeout)
}

/// A session with an ephemeral znode, which makes it a global one.
pub fn lock_holder(ensemble: &Ensemble, sid: Sid, timeout: Nanos) -> ZooKeeper {
    let (server, wait) = (ensemble.servers[&sid].address(), progress::bound(&ensemble.settings));
    let connected = ZooKeeper::connect(server, (timeout / MILLISECOND) as i32, duration(wait));
    let holder = connected.and_then(|mut zk| {
        let path = format!("/lock-{}", zk.session_id());
        zk.create(&path, None, &Acl::open_unsafe(), CreateMode::Ephemeral).map(|_| zk)
    });
    holder.unwrap_or_else(|error| fail("progress", &format!("no lock at zk{sid}: {error}")))
}

/// Whether the znode of a [`lock_holder`] exists.
pub fn has_lock(ensemble: &Ensemble, sid: Sid, holder: SessionId) -> bool {
    let (server, wait) = (ensemble.servers[&sid].address(), progress::bound(&ensemble.settings));
    in_session(server, duration(wait), |zk| zk.exists(&format!("/lock-{holder}"), false))
        .unwrap_or_else(|error| fail("progress", &format!("no read at zk{sid}: {error}")))
        .is_some()
}

/// Runs `work` in a session of its own.
pub fn in_session<T>(
    server: SocketAddr,
    timeout: Duration,
    work: impl FnOnce(&mut ZooKeeper) -> Result<T, ClientError>,
) -> Result<T, ClientError> {
    let mut client = session(server, timeout)?;
    let result = work(&mut client)?;
    let _ = client.close(); // Otherwise it expires.
    Ok(result)
}

pub fn write(server: SocketAddr, timeout: Duration) -> Result<(), ClientError> {
    in_session(server, timeout, |client| client.set("/", None, -1)).map(drop)
}
