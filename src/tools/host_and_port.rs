//! Reads the address of a server from a command line.

use crate::common::net::net_utils::HostPort;

/// `HOST:PORT`, with an IPv6 address in brackets.
pub(super) fn host_and_port(text: &str) -> Result<HostPort, &'static str> {
    let parts = text.trim().rsplit_once(':').filter(|_| !text.contains('/'));
    let parts = parts.and_then(|(host, port)| Some((host, port.parse().ok()?)));
    let (host, port) = parts.ok_or("expected HOST:PORT, without a scheme or a path")?;
    Ok(HostPort::new(host.trim_start_matches('[').trim_end_matches(']'), port))
}
