//! Commands to the admin server of a member.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use super::ensemble::Ensemble;
use super::members::Sid;
use super::progress;
use super::settings::ADMIN_PORT;
use crate::kernel::duration;

pub struct Admin {
    address: SocketAddr,
    timeout: Duration,
}

impl Admin {
    pub fn of(ensemble: &Ensemble, sid: Sid) -> Admin {
        let address = (ensemble.servers[&sid].address().ip(), ADMIN_PORT).into();
        Admin { address, timeout: duration(progress::bound(&ensemble.settings)) }
    }

    /// The body of an answer with the status 200. Any other answer is the error.
    pub fn command(&self, method: &str, name: &str, body: &[u8]) -> Result<Vec<u8>, String> {
        let mut answer = self
            .exchange(method, &format!("/commands/{name}"), body)
            .map_err(|error| error.to_string())?;
        match answer.windows(4).position(|bytes| bytes == b"\r\n\r\n") {
            Some(end) if answer.get(9..12) == Some(b"200") => Ok(answer.split_off(end + 4)),
            _ => Err(String::from_utf8_lossy(&answer).into_owned()),
        }
    }

    pub fn transfer_leadership(&self, to: Option<Sid>) -> Result<(), String> {
        let query = to.map_or(String::new(), |to| format!("?to={to}"));
        self.command("POST", &format!("transfer_leadership{query}"), &[]).map(drop)
    }

    pub fn is_ready(&self) -> bool {
        self.exchange("GET", "/readyz", &[]).is_ok_and(|answer| answer.get(9..12) == Some(b"200"))
    }

    fn exchange(&self, method: &str, path: &str, body: &[u8]) -> io::Result<Vec<u8>> {
        let mut stream = TcpStream::connect_timeout(&self.address, self.timeout)?;
        stream.set_read_timeout(Some(self.timeout))?;
        let headers =
            format!("Authorization: digest super:secret\r\nContent-Length: {}", body.len());
        let head = format!("{method} {path} HTTP/1.0\r\n{headers}\r\n\r\n");
        stream.write_all(&[head.as_bytes(), body].concat())?;
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).map(|_| answer)
    }
}
