//! `Ensemble`: members on this machine that end with this process, and the network between them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::Permissions;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rustix::process::Signal;

use super::implementation::{Implementation, QUICK_START};
use super::member::Member;
use super::peer::Peers;
use super::relay::{ClientFault, Closers, Flow, RelayThread, Route, behind_relay, write_hosts};
use super::roles::{self, ASK_TIMEOUT, Srvr};
use crate::client::{Endpoint, Security};
use crate::common::net::reserved_port::Port;
use crate::common::os::watchdog::Watchdog;
use crate::proto::SessionId;
use crate::trace::Message;

/// The second try is for a server that was still writing when its own watchdog killed it.
const REMOVAL: &str =
    r#"rm -rf "$1" 2>/dev/null || { sleep 1; chmod -R u+rwx "$1"; rm -rf "$1"; }"#;

/// What passes the relay. By default nothing does.
#[derive(Debug, Clone, Copy, Default)]
pub struct Relaying {
    /// The members' traffic, if their host is `localhost`. Ensembles that share their ports need different
    /// numbers.
    pub network: Option<u8>,
    /// Whether the relay records the members' messages.
    pub is_traced: bool,
    pub has_clients: bool,
}

/// Dropping it kills the members, and removes a temporary directory. So does the end of this process,
/// even by a kill.
pub struct Ensemble {
    pub nodes: BTreeMap<u16, Node>,
    /// The ports of all members that it may have.
    pub ports: Peers,
    pub dir: PathBuf,
    /// The settings with which this program connects to the members that are created next.
    pub security: Security,
    pub(crate) relay: RelayThread,
    relaying: Relaying,
    /// The pairs of members that cannot reach each other, in both orders.
    cuts: BTreeSet<(u16, u16)>,
    _removal: Option<Watchdog>,
}

/// A member with its port for clients.
pub struct Node {
    pub member: Member,
    client_port: Port,
    client_address: Ipv4Addr,
    security: Security,
}

impl Ensemble {
    /// An ensemble without members, in the folder `keep` or else in a private temporary one.
    pub fn new(keep: Option<&Path>, ports: Peers, relaying: Relaying) -> Result<Ensemble> {
        let mut removal = None;
        let dir = match keep {
            Some(dir) => std::path::absolute(dir)?,
            None => {
                let mut builder = tempfile::Builder::new();
                builder.prefix("zabkeeper-ensemble-").permissions(Permissions::from_mode(0o700));
                let dir = std::path::absolute(builder.tempdir()?.keep())?;
                removal =
                    Some(Watchdog::start(Watchdog::command(REMOVAL).arg(&dir).process_group(0))?);
                dir
            }
        };
        Ok(Ensemble {
            nodes: BTreeMap::new(),
            ports,
            dir,
            security: Security::default(),
            relay: RelayThread::start()?,
            relaying,
            cuts: BTreeSet::new(),
            _removal: removal,
        })
    }

    /// Creates the files of a server that knows these `members`; without any it is standalone. Its
    /// `zoo.cfg` has `dataDir` and the port for clients, and then the lines of `settings`.
    pub fn create(&mut self, id: u16, members: &Peers, settings: &str) -> Result<&mut Node> {
        let dir = self.dir.join(id.to_string());
        let client_port = Port::claim()?;
        let client_address =
            if self.relaying.has_clients { behind_relay(id) } else { Ipv4Addr::LOCALHOST };
        let conf = format!(
            "dataDir=./data\nclientPort={}\nclientPortAddress={client_address}\n{settings}",
            client_port.number()
        );
        let created = members.create_member(id, &dir, &dir.join("data"), &conf);
        let mut member = created.with_context(|| dir.display().to_string())?;
        // `ZK_JAVA` may be a script that forks.
        member.is_group = true;
        if let Some(network) = self.relaying.network {
            write_hosts(&dir, address(network, id))?;
        }
        let node = Node { member, client_port, client_address, security: self.security.clone() };
        self.nodes.insert(id, node);
        self.update_routes()?;
        self.node_mut(id)
    }

    pub fn node(&self, id: u16) -> Result<&Node> {
        self.nodes.get(&id).with_context(|| format!("there is no server {id}"))
    }

    pub fn node_mut(&mut self, id: u16) -> Result<&mut Node> {
        self.nodes.get_mut(&id).with_context(|| format!("there is no server {id}"))
    }

    /// Starts a stopped member, and does not wait for it. `properties` are `key=value`.
    pub fn start(
        &mut self,
        id: u16,
        program: &Implementation,
        properties: &[String],
    ) -> Result<()> {
        let hosts = self.relaying.network.map(|_| "jdk.net.hosts.file=hosts".to_owned());
        let properties = Vec::from_iter(hosts.into_iter().chain(properties.iter().cloned()));
        let conf = self.node(id)?.member.conf_path();
        let mut command = program.command(&conf, &QUICK_START.map(str::to_owned), &properties);
        self.set_routes(Some(id))?;
        let started = self.node_mut(id)?.member.spawn(&mut command);
        started.with_context(|| format!("the start of {program}"))
    }

    /// Sends SIGTERM, and does not wait.
    pub fn terminate(&mut self, id: u16) -> Result<()> {
        let member = &mut self.node_mut(id)?.member;
        if member.is_running() {
            member.signal(Signal::TERM)?;
            // A paused process handles the first signal only after this one.
            member.signal(Signal::CONT)?;
        }
        Ok(())
    }

    /// Kills all at once, so that none of them reacts to the end of another.
    pub fn kill(&mut self, ids: &[u16]) -> Result<()> {
        for id in ids {
            self.node(*id)?.member.signal(Signal::KILL)?;
        }
        for id in ids {
            self.node_mut(*id)?.member.kill();
        }
        self.update_routes()
    }

    /// Replaces all cuts between members. Those that are not named form one more side.
    pub fn partition(&mut self, sides: &[Vec<u16>]) -> Result<()> {
        let side = |id: &u16| sides.iter().position(|side| side.contains(id));
        let ids = || self.ports.peers.iter().map(|peer| peer.id);
        let pairs = ids().flat_map(|one| ids().map(move |other| (one, other)));
        self.cuts = pairs.filter(|(one, other)| side(one) != side(other)).collect();
        self.update_routes()
    }

    /// Cuts the link between two members, until the next [`partition`](Self::partition).
    pub fn cut_link(&mut self, one: u16, other: u16) -> Result<()> {
        self.cuts.extend([(one, other), (other, one)]);
        self.update_routes()
    }

    pub fn is_cut(&self, one: u16, other: u16) -> bool {
        self.cuts.contains(&(one, other))
    }

    /// Removes the routes to members whose end has been noticed, so that their ports refuse other
    /// members, as without a relay.
    pub fn update_routes(&mut self) -> Result<()> {
        self.set_routes(None)
    }

    /// Waits until `is_done` with the answers of these members. Fails early if one of them ends.
    pub fn await_roles(
        &mut self,
        ids: &[u16],
        timeout: Duration,
        is_done: impl Fn(&[Srvr]) -> bool,
    ) -> Result<()> {
        let ask = |id| {
            let node = self.node_mut(id)?;
            if !node.member.is_running() {
                bail!("server {id} has ended; {}", node.member.log_tail());
            }
            Ok(node.srvr())
        };
        roles::await_answers(ids, timeout, "the roles are not as expected", ask, is_done)
    }

    pub fn await_serving(&mut self, ids: &[u16], timeout: Duration) -> Result<()> {
        self.await_roles(ids, timeout, roles::all_serve)
    }

    /// See [`roles::leader`].
    pub fn leader(&self) -> Option<u16> {
        roles::leader(self.nodes.iter().map(|(id, node)| (*id, node.srvr())))
    }

    /// The traced messages since the last call.
    pub fn take_messages(&self) -> Vec<Message> {
        std::mem::take(&mut *self.relay.messages.lock())
    }

    /// Fails if traced messages have been lost.
    pub fn check_room(&self) -> Result<()> {
        self.relay.check_room()
    }

    /// Returns when the fault is in place.
    pub fn client_fault(&self, session: SessionId, fault: ClientFault) -> Result<()> {
        ensure!(self.relaying.has_clients, "the clients of this ensemble do not pass the relay");
        let active = || self.nodes.values().filter(|node| node.member.is_active());
        let ports = || active().map(|node| node.client_port.number()).collect();
        let closers = Closers { security: &self.security, ports: &ports };
        self.relay.control.cause(fault, &session.to_string(), &closers)
    }

    /// Ends the faults of all clients. Returns whether there was one.
    pub fn heal_clients(&self) -> Result<bool> {
        self.relay.control.heal_all()
    }

    fn set_routes(&mut self, starting: Option<u16>) -> Result<()> {
        let of_clients = self.nodes.iter().filter(|_| self.relaying.has_clients);
        let mut routes = Vec::from_iter(
            of_clients.map(|(id, node)| Route::for_clients(*id, node.client_port.number())),
        );
        if let Some(network) = self.relaying.network {
            routes.extend(self.routes_of_members(network, starting));
        }
        self.relay.set_routes(routes)
    }

    fn routes_of_members(&self, network: u8, starting: Option<u16>) -> Vec<Route> {
        let runs =
            |id| starting == Some(id) || self.node(id).is_ok_and(|it| it.member.pid().is_some());
        let running = || self.ports.peers.iter().filter(|peer| runs(peer.id));
        let mut routes = Vec::new();
        for to in running() {
            for from in running().filter(|from| from.id != to.id) {
                let flow = Flow::cut_if(self.is_cut(from.id, to.id));
                let traced = self.relaying.is_traced.then_some((from.id, to.id));
                let ports = [to.quorum_port, to.election_port];
                let both =
                    Route::between(address(network, from.id), address(network, to.id), ports);
                routes.extend(both.map(|route| Route { flow, traced, ..route }));
            }
        }
        routes
    }
}

impl Node {
    /// The address for clients.
    pub fn addr(&self) -> SocketAddr {
        self.client_port.addr()
    }

    /// The address at which the server itself listens. It differs if the clients pass the relay.
    pub fn direct_addr(&self) -> SocketAddr {
        (self.client_address, self.client_port.number()).into()
    }

    /// The address for clients, with the settings that they need.
    pub fn endpoint(&self) -> Endpoint {
        Endpoint::from(self.addr()).with(&self.security)
    }

    pub fn srvr(&self) -> Srvr {
        Srvr::of(self.endpoint(), ASK_TIMEOUT)
    }
}

fn address(network: u8, id: u16) -> Ipv4Addr {
    Ipv4Addr::new(127, 2, network, id as u8)
}
