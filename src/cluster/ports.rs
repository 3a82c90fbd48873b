//! Ports for new nodes.

use std::collections::BTreeSet;
use std::fs;
use std::net::{Ipv4Addr, TcpListener};

use super::error::{Result, failed, refused};

/// Ports that nothing uses, in rising order from a random one. They begin below those that the system
/// gives to outgoing connections, so that a stopped node finds its ports free again.
pub(super) fn unused() -> Result<impl Iterator<Item = u16>> {
    let mut used = BTreeSet::new();
    // A kernel may lack IPv6. Without either table, the start of the node shows a collision.
    for table in ["/proc/net/tcp", "/proc/net/tcp6"].into_iter().flat_map(fs::read_to_string) {
        used.extend(table.lines().filter_map(local_port));
    }
    let mut random = [0; 2];
    getrandom::getrandom(&mut random).map_err(failed)?;
    let first = 10_000 + u16::from_ne_bytes(random) % 20_000;
    Ok((first..=u16::MAX).filter(move |port| !used.contains(port)))
}

/// Refuses a client port on which a node could not listen.
pub(super) fn check_free(port: u16) -> Result {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    listener.map(drop).map_err(|error| refused(format!("port {port} is not available: {error}")))
}

fn local_port(line: &str) -> Option<u16> {
    let (_, port) = line.split_whitespace().nth(1)?.split_once(':')?;
    u16::from_str_radix(port, 16).ok()
}
