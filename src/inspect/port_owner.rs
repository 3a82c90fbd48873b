//! Finds the process that has a port, in `/proc`. Only root sees the sockets of other users'
//! processes; other users learn only the owner.

use std::collections::BTreeSet;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;

use crate::common::os::procfs::{self, Process};

/// The process that has a port, or its user.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Owner {
    /// A process, with its name.
    Process(u32, String),
    /// A process of this user, which cannot be seen.
    User(u32),
    /// No process: the system still keeps the port for a connection that has ended.
    EndedConnection,
}

/// The state of a socket that listens.
const LISTENS: &str = "0A";

/// The process that keeps others from listening at this address. `None` if the system does not tell.
pub(super) fn port_owner(address: SocketAddr) -> Option<Owner> {
    let tables = ["net/tcp", "net/tcp6"].map(|table| procfs::text(&procfs::path(table)));
    let mut sockets: Vec<Socket> =
        tables.iter().flat_map(|table| sockets_at(table, address)).collect();
    if sockets.iter().any(|socket| socket.listens) {
        sockets.retain(|socket| socket.listens);
    } else if !sockets.is_empty() {
        // A client may have the port for a connection of its own.
        sockets.retain(|socket| socket.inode != 0);
        if sockets.is_empty() {
            return Some(Owner::EndedConnection);
        }
    }
    let links: Vec<PathBuf> =
        sockets.iter().map(|socket| format!("socket:[{}]", socket.inode).into()).collect();
    let owner = procfs::processes().find(|(_, process)| {
        let files = process.descriptors().into_iter().flatten();
        files.filter_map(|file| fs::read_link(file).ok()).any(|link| links.contains(&link))
    });
    let Some((id, process)) = owner else { return Some(Owner::User(sockets.first()?.user)) };
    Some(Owner::Process(id, process.name()))
}

/// The addresses at which a process listens; none if it is hidden. All addresses count as `0.0.0.0`.
pub(super) fn listening_addresses(process: &Process) -> BTreeSet<SocketAddr> {
    let links =
        BTreeSet::from_iter(process.descriptors().into_iter().flatten().flat_map(fs::read_link));
    let tables = ["net/tcp", "net/tcp6"].map(|table| process.text(table));
    let is_own =
        |socket: &Socket| links.contains(&PathBuf::from(format!("socket:[{}]", socket.inode)));
    let listening = tables.iter().flat_map(|table| sockets(table)).filter(|socket| socket.listens);
    listening.filter(is_own).map(|socket| socket.address).collect()
}

/// A socket in a table of the kernel.
#[derive(Debug, PartialEq, Eq)]
struct Socket {
    address: SocketAddr,
    listens: bool,
    user: u32,
    /// 0 if no process has it any more.
    inode: u64,
}

/// The sockets with the port of this address, and at the same or at all addresses.
fn sockets_at(table: &str, address: SocketAddr) -> impl Iterator<Item = Socket> {
    let wanted = address.ip().to_canonical();
    sockets(table).filter(move |socket| {
        let ip = socket.address.ip();
        let is_here = ip == wanted || ip.is_unspecified() || wanted.is_unspecified();
        is_here && socket.address.port() == address.port()
    })
}

fn sockets(table: &str) -> impl Iterator<Item = Socket> {
    table.lines().skip(1).filter_map(|line| {
        let fields: Vec<&str> = line.split_ascii_whitespace().collect();
        let (ip, port) = fields.get(1)?.split_once(':')?;
        let ip = parse_ip(ip)?;
        let ip = if ip.is_unspecified() { Ipv4Addr::UNSPECIFIED.into() } else { ip };
        Some(Socket {
            address: SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?),
            listens: *fields.get(3)? == LISTENS,
            user: fields.get(7)?.parse().ok()?,
            inode: fields.get(9)?.parse().ok()?,
        })
    })
}

/// An address as the kernel shows it: 32-bit groups in native byte order.
fn parse_ip(text: &str) -> Option<IpAddr> {
    let group = |at: usize| {
        let group = u32::from_str_radix(text.get(8 * at..8 * at + 8)?, 16).ok()?;
        Some(u128::from(u32::from_be_bytes(group.to_ne_bytes())))
    };
    if text.len() == 8 {
        return Some(Ipv4Addr::from(group(0)? as u32).into());
    }
    let bits = group(0)? << 96 | group(1)? << 64 | group(2)? << 32 | group(3)?;
    Some(IpAddr::from(Ipv6Addr::from(bits)).to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn inodes(table: &str, address: &str) -> Vec<u64> {
        let sockets = sockets_at(table, address.parse().unwrap());
        sockets.filter(|socket| socket.listens).map(|socket| socket.inode).collect()
    }

    #[test]
    fn only_sockets_that_listen_there_count() {
        let line = |local: &str, state: &str, inode: u32| {
            format!(" 0: {local} 00000000:0000 {state} 0:0 00:0 0 77 0 {inode} 1\n")
        };
        let table = [
            "  sl  local_address rem_address   st\n".to_owned(),
            line("0100007F:0885", "0A", 1),
            line("0100007F:0885", "01", 2),
            line("0200007F:0885", "0A", 3),
            line("00000000:0886", "0A", 4),
        ];
        let table = table.concat();
        assert_eq!(inodes(&table, "127.0.0.1:2181"), [1]);
        assert_eq!(inodes(&table, "0.0.0.0:2181"), [1, 3]);
        assert_eq!(inodes(&table, "10.0.0.1:2182"), [4]);
        assert_eq!(sockets_at(&table, "10.0.0.1:2182".parse().unwrap()).next().unwrap().user, 77);
        let table = [
            "header\n".to_owned(),
            line("00000000000000000000000000000000:0885", "0A", 5),
            line("0000000000000000FFFF00000100007F:0886", "0A", 6),
            line("00000000000000000000000001000000:0887", "0A", 7),
        ];
        let table = table.concat();
        assert_eq!(inodes(&table, "127.0.0.1:2181"), [5]);
        assert_eq!(inodes(&table, "127.0.0.1:2182"), [6]);
        assert_eq!(inodes(&table, "[::1]:2183"), [7]);
        assert!(inodes("broken\nline\n0: x:y z 0A", "127.0.0.1:2181").is_empty());
    }
}
