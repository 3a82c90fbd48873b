//! The servers of a trial, and what each fault does to them.

use std::collections::btree_map::{Values, ValuesMut};
use std::fs;
use std::net::Ipv4Addr;
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context;
use rustix::process::Signal;

use super::removals::remove_files;
use crate::compare::faults::case::{Case, Kind};
use crate::compare::faults::settings::Settings;
use crate::ensemble::{Ensemble, Implementation, Node, Peer, Peers, Relaying, write_myid};
use crate::fault::{CLIENTS, Disks, Host, Loss, Network, Proxy};

const CLIENT_PORT: u16 = 2181;
const QUORUM_PORT: u16 = 2888;
const ELECTION_PORT: u16 = 3888;
const PROXY_CLOSE_DELAY: Duration = Duration::from_secs(3);
const ASK_TIMEOUT: Duration = Duration::from_secs(1);
const REMOVAL_INTERVAL: Duration = Duration::from_secs(1);
/// With this `snapCount`, the clients cause a snapshot about every two seconds.
const FREQUENT_SNAP_COUNT: u32 = 60;

pub(super) struct Members {
    pub ensemble: Ensemble<Member>,
    network: Network,
    disks: Disks,
    has_proxies: bool,
    has_had_fault: bool,
}

pub(super) struct Member {
    pub host: Host,
    /// Whether it is kept from starting, apart from the faults.
    pub is_down: bool,
    pub fsync: Duration,
    /// The faults that it has now.
    pub faults: Vec<Kind>,
    /// Whether it has ended by itself. It is not started again.
    pub has_crashed: bool,
    implementation: Implementation,
    node: Node,
    /// `dataLogDir`.
    txn_log_dir: PathBuf,
    /// When its faults remove files again.
    next_removal: Instant,
    /// Whether the process was told to end.
    is_ending: bool,
    /// What its name resolves to for the others.
    published: Ipv4Addr,
    proxy: Proxy,
}

impl Members {
    /// Makes the hosts and the directories. All members are down. The last one is to lead.
    pub(super) fn new(
        case: &Case,
        settings: &Settings,
        [leader, follower]: [Implementation; 2],
        dir: &Path,
        logs: Option<&Path>,
    ) -> anyhow::Result<Members> {
        let (network, hosts) = Network::new(case.voters, case.round_trip)?;
        let has_proxies = case.has(Kind::Proxy);
        // Java 8 reads no hosts file. With addresses it can run all other cases.
        let has_names = has_proxies || case.has(Kind::StaleDns) || case.has(Kind::NoDns);
        let mut conf = settings.text();
        let txn_log_dir = if case.has(Kind::EmptyLogDisk) { "txnlog" } else { "data" };
        conf += &format!("dataLogDir=./{txn_log_dir}\n");
        let needs_snapshots = case.faults.iter().any(|fault| fault.kind.needs_snapshots());
        if needs_snapshots && !settings.taken.contains_key("snapCount") {
            conf += &format!("snapCount={FREQUENT_SNAP_COUNT}\n");
        }
        let peers = Peers::of(hosts.iter().map(|host| {
            let name = if has_names { host_name(host) } else { host.member_address().to_string() };
            Peer::voter(host.id.into(), &name, [QUORUM_PORT, ELECTION_PORT])
        }));
        let mut ensemble = Ensemble::new(Some(dir), peers.clone(), Relaying::default())?;
        ensemble.noun = "member";
        for host in hosts {
            let mut node =
                ensemble.new_node(host.id.into(), (host.client_address(), CLIENT_PORT).into());
            let log_dir = logs.unwrap_or(dir).join(host.id.to_string());
            fs::create_dir_all(&log_dir).context("--logs")?;
            node.member.log_path = log_dir.join("log");
            // Signals and delays go to the group, since `ZK_JAVA` may be a script that forks.
            node.member.is_group = true;
            node.ask_timeout = ASK_TIMEOUT;
            let member = Member {
                is_down: true,
                fsync: Duration::ZERO,
                faults: Vec::new(),
                has_crashed: false,
                implementation: if host.id == case.voters { &leader } else { &follower }.clone(),
                txn_log_dir: node.member.dir.join(txn_log_dir),
                node,
                next_removal: Instant::now(),
                is_ending: false,
                published: host.member_address(),
                proxy: Proxy::default(),
                host,
            };
            member.create_data()?;
            // With `db.autocreate=false` only this file lets a new member vote.
            fs::write(member.txn_log_dir.join("initialize"), "")?;
            if has_proxies {
                member.start_proxy()?;
            }
            ensemble.add(member, &peers, &conf)?;
        }
        let disks = Disks::intercept()?;
        Ok(Members { ensemble, network, disks, has_proxies, has_had_fault: false })
    }

    pub(super) fn all(&self) -> Values<'_, u16, Member> {
        self.ensemble.nodes.values()
    }

    pub(super) fn all_mut(&mut self) -> ValuesMut<'_, u16, Member> {
        self.ensemble.nodes.values_mut()
    }

    /// The trial's own file system ends with it.
    pub(super) fn copy_logs(&self, to: &Path) -> anyhow::Result<()> {
        for member in self.all() {
            let dir = to.join(member.host.id.to_string());
            fs::create_dir_all(&dir)?;
            fs::copy(&member.node.member.log_path, dir.join("log"))?;
        }
        Ok(())
    }

    /// Begins a fault at these members.
    pub(super) fn begin(&mut self, kind: Kind, ids: &[u8]) -> anyhow::Result<()> {
        self.has_had_fault = true;
        for member in self.ensemble.nodes.values_mut().filter(|it| ids.contains(&it.host.id)) {
            member.faults.push(kind);
            match kind {
                Kind::Kill => member.kill(),
                Kind::Term => {
                    member.is_ending = true;
                    member.node.member.signal(Signal::TERM)?;
                }
                Kind::EmptyDisk => {
                    member.empty(&member.file("data"))?;
                    member.empty(&member.txn_log_dir.clone())?;
                }
                Kind::EmptyLogDisk => member.empty(&member.txn_log_dir.clone())?,
                Kind::RemovedLogs | Kind::RemovedSnapshots | Kind::Cleanup => {
                    member.remove_files()?
                }
                Kind::StaleDns => {
                    member.kill();
                    member.host.change_address()?;
                    if self.has_proxies {
                        member.start_proxy()?;
                    }
                }
                _ => {}
            }
        }
        self.apply()
    }

    /// Ends a fault at these members.
    pub(super) fn end(&mut self, kind: Kind, ids: &[u8]) -> anyhow::Result<()> {
        for member in self.all_mut() {
            let place = member.faults.iter().position(|fault| *fault == kind);
            if let Some(place) = place.filter(|_| ids.contains(&member.host.id)) {
                member.faults.remove(place);
            }
            // An empty member and one with old data are a quorum that lacks the latest writes.
            member.is_down &= !kind.loses_disk();
        }
        self.apply()
    }

    /// Makes the network, the names, the processes and the disks what the members' fields say.
    pub(super) fn apply(&mut self) -> anyhow::Result<()> {
        self.network.set_losses(self.losses());
        for member in self.all_mut() {
            member.is_unreachable = member.has(Kind::Pause) || member.has(Kind::Unplug);
            if !member.has(Kind::StaleDns) {
                member.published = member.host.member_address();
            }
        }
        for member in self.all() {
            fs::write(member.file("hosts.new"), self.hosts_file(member))?;
            fs::rename(member.file("hosts.new"), member.file("hosts"))?;
            // A proxy that closes can cost Java `initLimit` in each election, also in the first.
            if self.has_had_fault {
                let is_late = member.has(Kind::Proxy);
                member.proxy.set_close_delay(if is_late {
                    PROXY_CLOSE_DELAY
                } else {
                    Duration::ZERO
                });
            }
            member.apply_to_process(&self.disks)?;
        }
        self.supervise()
    }

    /// Notices processes that have ended, and starts those that should run.
    pub(super) fn supervise(&mut self) -> anyhow::Result<()> {
        for member in self.ensemble.nodes.values_mut() {
            if member.node.member.ended().is_some() {
                member.has_crashed = !member.is_ending;
            }
            if Instant::now() >= member.next_removal {
                member.remove_files()?;
            }
            if member.node.member.pid().is_none() && member.should_run() {
                member.start()?;
                member.apply_to_process(&self.disks)?;
            }
        }
        Ok(())
    }

    pub(super) fn leader(&self) -> Option<u8> {
        self.ensemble.leader().and_then(|id| id.try_into().ok())
    }

    fn losses(&self) -> Vec<Loss> {
        let mut losses = Vec::new();
        for (id, kind) in self.all().flat_map(|it| it.faults.iter().map(|kind| (it.host.id, kind)))
        {
            let members = self.all().map(|member| member.host.id);
            for other in members.chain((*kind == Kind::Unplug).then_some(CLIENTS)) {
                let inward = Loss { from: other, to: id, port: None };
                let outward = Loss { from: id, to: other, port: None };
                match kind {
                    Kind::Unplug | Kind::Cut => losses.extend([inward, outward]),
                    Kind::CutIn => losses.push(inward),
                    Kind::CutOut => losses.push(outward),
                    Kind::CutQuorumPort => losses.push(Loss { port: Some(QUORUM_PORT), ..inward }),
                    Kind::CutElectionPort => {
                        losses.push(Loss { port: Some(ELECTION_PORT), ..inward })
                    }
                    _ => {}
                }
            }
        }
        losses
    }

    /// The names as `viewer` resolves them. A JVM also looks up the name of its machine.
    fn hosts_file(&self, viewer: &Member) -> String {
        let machine = rustix::system::uname();
        let mut text = String::new();
        for member in self.all().filter(|_| !viewer.has(Kind::NoDns)) {
            let address = match member.host.id == viewer.host.id {
                true if self.has_proxies => Ipv4Addr::LOCALHOST,
                true => member.host.member_address(),
                false => member.published,
            };
            text += &format!("{address} {}\n", host_name(&member.host));
        }
        text + &format!("127.0.0.1 localhost {}\n", machine.nodename().to_string_lossy())
    }
}

impl Member {
    pub(super) fn should_run(&self) -> bool {
        let lacks_disk = self.faults.iter().any(|kind| kind.loses_disk());
        let is_stopped = self.has(Kind::Kill) || self.has(Kind::Term) || lacks_disk;
        !(is_stopped || self.is_down || self.has_crashed)
    }

    pub(super) fn kill(&mut self) {
        self.node.member.kill();
    }

    fn file(&self, name: &str) -> PathBuf {
        self.member.dir.join(name)
    }

    fn has(&self, kind: Kind) -> bool {
        self.faults.contains(&kind)
    }

    fn empty(&mut self, dir: &Path) -> anyhow::Result<()> {
        self.kill();
        fs::remove_dir_all(dir)?;
        Ok(self.create_data()?)
    }

    fn remove_files(&mut self) -> std::io::Result<()> {
        self.next_removal = Instant::now() + REMOVAL_INTERVAL;
        let log_dir = self.txn_log_dir.join("version-2");
        let snap_dir = self.file("data/version-2");
        self.faults.iter().try_for_each(|kind| remove_files(*kind, &log_dir, &snap_dir))
    }

    fn create_data(&self) -> std::io::Result<()> {
        fs::create_dir_all(self.txn_log_dir.join("version-2"))?;
        fs::create_dir_all(self.file("data/version-2"))?;
        write_myid(&self.file("data"), self.host.id.into())
    }

    fn start_proxy(&self) -> anyhow::Result<()> {
        let listen = |port| self.proxy.listen(self.host.member_address(), port);
        self.host.enter(|| Ok([QUORUM_PORT, ELECTION_PORT].into_iter().try_for_each(listen)?))
    }

    fn start(&mut self) -> anyhow::Result<()> {
        let properties = ["jdk.net.hosts.file=hosts".to_owned()];
        self.host.enter(|| self.node.start(&self.implementation, &properties))?;
        self.is_ending = false;
        Ok(())
    }

    fn apply_to_process(&self, disks: &Disks) -> anyhow::Result<()> {
        let Some(pid) = self.node.member.pid() else { return Ok(()) };
        disks.set_delay(pid, if self.has(Kind::StuckDisk) { Disks::STUCK } else { self.fsync });
        let signal = if self.has(Kind::Pause) { Signal::STOP } else { Signal::CONT };
        Ok(self.member.signal(signal)?)
    }
}

impl Deref for Member {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}

impl DerefMut for Member {
    fn deref_mut(&mut self) -> &mut Node {
        &mut self.node
    }
}

fn host_name(host: &Host) -> String {
    format!("zk{}.test", host.id)
}
