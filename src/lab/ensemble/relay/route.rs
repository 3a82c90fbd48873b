//! The ways through the relay, and the addresses at their ends.

use std::fmt;
use std::fs;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

/// A way through the relay. It is displayed as the line that [`Route::parse`] reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Route {
    pub listen: SocketAddrV4,
    pub target: SocketAddrV4,
    pub kind: RouteKind,
    pub flow: Flow,
    /// The caller and the target, if the relay decodes their messages.
    pub traced: Option<(u16, u16)>,
}

/// The port that a route leads to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RouteKind {
    /// It opens only after an election.
    Quorum,
    Election,
    Client,
}

/// What becomes of the bytes on a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flow {
    Open,
    /// As on a network that drops packets. New connections get no answer. On open ones nothing arrives,
    /// not even their end, until the route is open again.
    Cut,
    /// Connections end, new ones too.
    Closed,
    /// As at a proxy that hangs. It accepts connections, and their end passes, but bytes wait.
    Frozen,
    /// The same only for the caller's bytes, and only for the target's.
    FrozenThere,
    FrozenBack,
}

const FLOWS: [(Flow, &str); 6] = [
    (Flow::Open, "open"),
    (Flow::Cut, "cut"),
    (Flow::Closed, "closed"),
    (Flow::Frozen, "frozen"),
    (Flow::FrozenThere, "frozen-there"),
    (Flow::FrozenBack, "frozen-back"),
];

const KINDS: [(RouteKind, &str); 3] = [
    (RouteKind::Quorum, "quorum"),
    (RouteKind::Election, "election"),
    (RouteKind::Client, "client"),
];

impl Route {
    /// From the member with the address `from` to the quorum port and the election port of another.
    pub fn between(from: Ipv4Addr, to: Ipv4Addr, [quorum, election]: [u16; 2]) -> [Route; 2] {
        let ports = [(quorum, RouteKind::Quorum), (election, RouteKind::Election)];
        ports.map(|(port, kind)| Route::open(from, to, port, kind))
    }

    /// From a port of 127.0.0.1 to the same port of the member `id`, at [`behind_relay`].
    pub fn for_clients(id: u16, port: u16) -> Route {
        Route::open(Ipv4Addr::LOCALHOST, behind_relay(id), port, RouteKind::Client)
    }

    fn open(from: Ipv4Addr, to: Ipv4Addr, port: u16, kind: RouteKind) -> Route {
        let listen = SocketAddrV4::new(from, port);
        Route { listen, target: SocketAddrV4::new(to, port), kind, flow: Flow::Open, traced: None }
    }

    pub fn parse(line: &str) -> Option<Route> {
        let mut cells = line.split(' ');
        Some(Route {
            listen: cells.next()?.parse().ok()?,
            target: cells.next()?.parse().ok()?,
            kind: named(&KINDS, cells.next()?)?,
            flow: named(&FLOWS, cells.next()?)?,
            traced: match cells.next() {
                Some(from) => Some((from.parse().ok()?, cells.next()?.parse().ok()?)),
                None => None,
            },
        })
    }
}

impl fmt::Display for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = name_of(&KINDS, self.kind);
        write!(f, "{} {} {kind} {}", self.listen, self.target, name_of(&FLOWS, self.flow))?;
        self.traced.map_or(Ok(()), |(from, to)| write!(f, " {from} {to}"))
    }
}

/// The `clientPortAddress` of a member whose clients pass the relay. Its line among the members must not
/// name that address, because Curator reads those lines, and would then connect directly.
pub fn behind_relay(id: u16) -> Ipv4Addr {
    let [high, low] = id.to_be_bytes();
    Ipv4Addr::new(127, 3, high, low)
}

/// Writes the hosts file of the member in `dir`. A JVM also looks up the name of its machine.
pub fn write_hosts(dir: &Path, address: Ipv4Addr) -> Result<PathBuf> {
    let system = rustix::system::uname();
    let machine = system.nodename().to_string_lossy();
    let mut text = format!("{address} localhost\n");
    if !machine.eq_ignore_ascii_case("localhost") {
        text += &format!("127.0.0.1 {machine}\n");
    }
    let path = dir.join("hosts");
    fs::write(&path, text).with_context(|| path.display().to_string())?;
    Ok(path)
}

fn named<T: Copy>(table: &[(T, &str)], name: &str) -> Option<T> {
    table.iter().find(|row| row.1 == name).map(|row| row.0)
}

fn name_of<T: PartialEq>(table: &[(T, &'static str)], value: T) -> &'static str {
    table.iter().find(|row| row.0 == value).map_or("", |row| row.1)
}
