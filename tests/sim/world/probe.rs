//! Questions to the servers, asked as any client would.

use std::net::SocketAddr;
use std::time::Duration;

use zabkeeper::client::{ClientError, ZooKeeper, four_letter_word};

use super::ensemble::Ensemble;
use super::members::Sid;
use crate::kernel::duration;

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
