//! A whole ensemble in one thread: servers, clients and failures, all from one seed.
//!
//! A run has three parts. First there are failures for a while. Then everything is repaired, and
//! the ensemble has to elect, serve and commit within a limited time. Finally the clients stop, and
//! all servers must reach the same state. Some seeds test starts instead of failures: see `starts`.

mod starts;

use std::collections::BTreeSet;
use std::sync::Arc;

use zabkeeper::auth::{AclPolicy, ProviderRegistry};
use zabkeeper::common::config::{AuthSettings, ServerConfig};
use zabkeeper::metrics::ServerMetrics;
use zabkeeper::persistence::sim_disk::{SimDisk, Unsynced};
use zabkeeper::proto::{Epoch, ServerId, Zxid};
use zabkeeper::quorum::verifier::{QuorumVerifier, VerifierOptions};
use zabkeeper::server::state::restore::tree_options;
use zabkeeper::tree::DataTree;

use crate::check::{Checker, Counts, Violation};
use crate::client::Client;
use crate::members::MemberFiles;
use crate::mutants::Mutant;
use crate::names::Names;
use crate::net::{ConnId, Net, NodeIx, Port, Process};
use crate::node::Peer;
use crate::rng::Rng;
use crate::shared::{ConnectOutcome, CrashKind, Event, Settings, Shared, Step, Stop, Timer};
use crate::store::Store;
use crate::trace::Trace;
use crate::world::starts::Starts;

/// After the last fault so much time may pass until all serve, and again until all are equal.
const RECOVERY_MS_MAX: u64 = 60_000;

/// The settings of a run.
#[derive(Debug, Clone, Copy, Default)]
pub struct Options {
    pub is_traced: bool,
    pub mutant: Option<Mutant>,
    /// See [`Checker`].
    pub is_global_only: bool,
}

/// The result of a run.
#[derive(Debug, Clone)]
pub struct Outcome {
    pub violation: Option<Violation>,
    /// The last lines of the trace, if there was one.
    pub tail: Vec<String>,
    pub fingerprint: u64,
    pub lines: u64,
    pub actions: u64,
    pub crashes: u64,
    pub counts: Counts,
}

struct Node {
    disk: SimDisk,
    peer: Option<Box<Peer>>,
    incarnation: u32,
    paused_until: u64,
    /// Nothing gets onto its disk before.
    slow_disk_until: u64,
    /// Its disk has forgotten something.
    is_rotten: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Starts,
    Faults,
    Recovery,
    Rest,
}

pub struct World {
    nodes: Vec<Node>,
    clients: Vec<Client>,
    sh: Shared,
    part: Part,
    starts: Starts,
    names: Names,
    part_began: u64,
    crashes: u64,
    /// So many were committed when the failures ended.
    reconfigurations: u64,
    /// Longest pause of a client between two requests.
    client_pause_ms: u64,
    /// For disks that forget or are slow: the rest of the run begins the same without.
    disks: Rng,
    is_over: bool,
}

/// Runs one seed to its end.
pub fn run(seed: u64, options: Options) -> Outcome {
    let mut world = World::new(seed, options);
    while world.sh.check.violation().is_none() && !world.is_over {
        world.step();
    }
    let violation = world.sh.check.violation().cloned();
    if let Some(violation) = &violation {
        world.sh.trace.line(world.sh.now, "--", format_args!("VIOLATION: {violation}"));
    }
    let trace = &world.sh.trace;
    Outcome {
        tail: if violation.is_some() { trace.tail().map(str::to_owned).collect() } else { vec![] },
        violation,
        fingerprint: trace.fingerprint(),
        lines: trace.lines(),
        actions: world.sh.crash.actions,
        crashes: world.crashes,
        counts: world.sh.check.counts,
    }
}

impl World {
    fn new(seed: u64, options: Options) -> World {
        let mut rng = Rng::new(seed);
        let voters = rng.pick(&[3, 3, 3, 5, 5]);
        let observers = rng.pick(&[0, 0, 1, 2]);
        let is_hierarchical = voters == 5 && rng.is_one_in(3);
        let members = voters + observers;
        let has_reconfig = !rng.is_one_in(4) && !starts::is_about_starts(seed);
        // The others wait to join.
        let pool = if has_reconfig { rng.between(members as u64, 7) as usize } else { members };
        let text = ensemble(voters, observers, is_hierarchical);
        let verifier =
            Arc::new(QuorumVerifier::from_config_text(&text, &VerifierOptions::default()).unwrap());
        let settings = Settings {
            tick_ms: 200,
            init_limit: 10,
            sync_limit: 5,
            snap_count: rng.between(5, 40),
            stage_delay_ms_max: rng.pick(&[1, 4, 20]),
            do_observers_log: !rng.is_one_in(4),
            java: if has_reconfig && rng.is_one_in(4) { rng.below(1 << pool) as u32 } else { 0 },
            has_reconfig,
            has_observer_masters: (has_reconfig || observers > 0) && rng.is_one_in(3),
        };
        let starts = starts::settings(seed, voters, settings);
        let settings = starts.unwrap_or(settings);
        let net = Net::new(rng.pick(&[2, 10, 50]));
        let config =
            ServerConfig { reconfig_enabled: settings.has_reconfig, ..ServerConfig::default() };
        let config = Arc::new(config);
        let metrics = Arc::new(ServerMetrics::default());
        let providers = ProviderRegistry::new(&AuthSettings::default(), &metrics).unwrap();
        let empty = DataTree::new(tree_options(&config.data)).tree_digest();
        let mut trace = Trace::new(options.is_traced);
        trace.line(0, "--", format_args!("seed {seed}: {}", text.replace('\n', " ")));
        let clients = rng.between(1, 4) as usize;
        let window = rng.between(1, 5) as usize;
        let mut sh = Shared::new(
            rng,
            net,
            Checker::new(Arc::clone(&verifier), pool, empty, options.is_global_only),
            trace,
            options.mutant,
            settings,
            verifier,
            pool,
            config,
            metrics,
            AclPolicy::new(Arc::new(providers), true),
        );
        let node = |_| Node {
            disk: SimDisk::default(),
            peer: None,
            incarnation: 0,
            paused_until: 0,
            slow_disk_until: 0,
            is_rotten: false,
        };
        let nodes: Vec<Node> = (0..pool).map(node).collect();
        let client_pause_ms = 200;
        for index in 0..clients {
            sh.schedule(100, Event::Client(index));
        }
        let mut world = World {
            nodes,
            clients: (0..clients).map(|index| Client::new(index, window)).collect(),
            sh,
            part: Part::Faults,
            starts: Starts::default(),
            names: Names::default(),
            part_began: 0,
            crashes: 0,
            reconfigurations: 0,
            client_pause_ms,
            disks: Rng::new(!seed),
            is_over: false,
        };
        match starts {
            Some(_) => world.begin_starts(),
            None => world.begin_faults(),
        }
        world
    }

    fn begin_faults(&mut self) {
        let sh = &mut self.sh;
        sh.has_faults = true;
        for index in 0..self.nodes.len() {
            let delay = sh.rng.skewed(500);
            sh.schedule(delay, Event::Restart(index));
        }
        let calm = sh.rng.skewed(4000);
        sh.schedule(calm, Event::Fault);
        if sh.settings.has_reconfig {
            sh.schedule(calm, Event::Reconfig);
        }
        let faults = sh.rng.between(3000, 12_000);
        // With reconfigurations an ensemble may shrink to one voter, whose disk must be good.
        if !sh.settings.has_reconfig && self.disks.is_one_in(2) {
            let is_hidden = !self.disks.is_one_in(4);
            sh.schedule(self.disks.between(1000, faults), Event::Rot { is_hidden });
        } else if self.disks.is_one_in(3) {
            sh.schedule(self.disks.between(1000, 3000), Event::SlowDisks);
        }
        self.client_pause_ms = sh.rng.pick(&[40, 200, 400]);
        sh.schedule(faults, Event::Rest);
    }

    fn step(&mut self) {
        let Some(event) = self.sh.next_event() else {
            self.sh.check.fail(None, "nothing happens any more".to_owned());
            return;
        };
        match event {
            Event::Arrival(arrival) => {
                let Some(to) = self.sh.net.reader(arrival) else { return };
                if self.defers(to) {
                    let until = self.nodes[to].paused_until;
                    return self.sh.schedule_at(until, Event::Arrival(arrival));
                }
                let Some((to, from, item)) = self.sh.net.receive(self.sh.now, arrival) else {
                    return;
                };
                self.with_peer(to, |peer, sh| peer.on_item(sh, arrival.conn, from, item));
            }
            Event::Dial { from, to, port } => self.dial(from, to, port),
            Event::Timer(process, timer) => {
                if self.defers(process.node) {
                    let until = self.nodes[process.node].paused_until;
                    return self.sh.schedule_at(until, Event::Timer(process, timer));
                }
                let until = self.nodes[process.node].slow_disk_until;
                if until > self.sh.now && matches!(timer, Timer::Sync(_)) {
                    return self.sh.schedule_at(until, Event::Timer(process, timer));
                }
                self.with_peer(process, |peer, sh| peer.on_timer(sh, timer));
            }
            Event::Restart(node) => self.start(node),
            Event::Client(client) => self.client(client),
            Event::Reconfig => self.reconfig(),
            Event::Fault => self.fault(),
            Event::Heal => self.heal(),
            Event::Reset(conn) => self.reset(conn),
            Event::Rot { is_hidden } => self.rot(is_hidden),
            Event::SlowDisks => self.slow_disks(),
            Event::Rest => self.rest(),
        }
        for reply in std::mem::take(&mut self.sh.replies) {
            let client = &mut self.clients[reply.client];
            if client.connection.is_some_and(|(process, _)| process == reply.from) {
                client.replied(&reply);
            }
        }
    }

    fn defers(&self, node: NodeIx) -> bool {
        self.nodes[node].paused_until > self.sh.now
    }

    /// Lets a process do something, if it is still that process; it may die from it.
    fn with_peer(&mut self, process: Process, act: impl FnOnce(&mut Peer, &mut Shared) -> Step) {
        let node = &mut self.nodes[process.node];
        if node.incarnation != process.incarnation {
            return;
        }
        let Some(peer) = &mut node.peer else { return };
        if act(peer, &mut self.sh) == Err(Stop::Crash) {
            self.crash(process.node);
        }
    }

    fn process(&self, node: NodeIx) -> Process {
        Process { node, incarnation: self.nodes[node].incarnation }
    }

    fn start(&mut self, index: NodeIx) {
        if self.nodes[index].peer.is_some() {
            return;
        }
        let node = &mut self.nodes[index];
        node.incarnation += 1;
        let sh = &mut self.sh;
        let me = Process { node: index, incarnation: node.incarnation };
        if sh.is_mutant(Mutant::DamageIsCutOff) {
            Store::cut_damage_off(&node.disk);
        }
        let files = match MemberFiles::read(&node.disk, &sh.verifier) {
            Ok(files) => files,
            Err(error) => return sh.check.fail(index, format!("does not start: {error}")),
        };
        let membership = files.membership(ServerId(index as i64 + 1));
        let store = match Store::open(&node.disk, &sh.config, &sh.metrics, &membership) {
            Ok(store) => store,
            // As it must. It stays down until its operator knows that the others do without it.
            Err(error) if node.is_rotten => {
                return sh.trace(index, format_args!("does not start: {error}"));
            }
            Err(error) => return sh.check.fail(index, format!("does not start: {error}")),
        };
        match Peer::start(sh, me, store, membership, files.is_static) {
            Ok(peer) => node.peer = Some(Box::new(peer)),
            Err(_) => self.crash(index),
        }
    }

    /// The process dies, and is started again.
    fn crash(&mut self, index: NodeIx) {
        self.die(index);
        let down = if self.part == Part::Faults { self.sh.rng.skewed(6000) } else { 100 };
        self.sh.schedule(down, Event::Restart(index));
    }

    /// Ends the process. Its disk keeps all synced data, and some of the rest.
    fn die(&mut self, index: NodeIx) {
        self.crashes += 1;
        let me = self.process(index);
        let node = &mut self.nodes[index];
        node.peer = None;
        node.paused_until = 0;
        let sh = &mut self.sh;
        let (disk, what) = match sh.rng.below(6) {
            0 | 1 => (node.disk.after_kill(), "killed".to_owned()),
            other => {
                let unsynced = match other {
                    2 => Unsynced::Lost,
                    3 => Unsynced::Kept,
                    4 => Unsynced::Torn(sh.rng.below(1000) as u32),
                    _ => Unsynced::Holes(sh.rng.below(u64::MAX)),
                };
                (node.disk.after_power_loss(unsynced), format!("loses power, {unsynced:?}"))
            }
        };
        node.disk = disk;
        sh.trace(index, format_args!("{what}"));
        for conn in sh.net.conns_of(me) {
            sh.close(index, conn);
        }
    }

    fn dial(&mut self, from: Process, to: NodeIx, port: Port) {
        if self.defers(from.node) {
            let until = self.nodes[from.node].paused_until;
            return self.sh.schedule_at(until, Event::Dial { from, to, port });
        }
        if self.nodes[from.node].incarnation != from.incarnation {
            return;
        }
        let target = self.process(to);
        let initiator = self.nodes[from.node].peer.as_ref();
        let address = initiator.and_then(|peer| peer.address_of(to));
        let listener = self.nodes[to].peer.as_mut();
        let accepts = listener.is_some_and(|peer| peer.accepts(port, address.as_ref()));
        let is_reached = self.sh.net.can_connect(from.node, to)
            && self.names.is_known(self.sh.now, from.node, to);
        let dialled = match (is_reached, accepts) {
            (true, true) => ConnectOutcome::Connected(self.sh.net.connect(port, from, target)),
            (true, false) => ConnectOutcome::Refused,
            (false, _) => ConnectOutcome::Failed,
        };
        if let ConnectOutcome::Connected(conn) = dialled {
            self.with_peer(target, |peer, sh| {
                peer.on_accepted(sh, from.node, port, conn);
                Ok(())
            });
        }
        self.with_peer(from, |peer, sh| peer.on_dialled(sh, to, port, dialled));
    }

    // Clients.

    fn client(&mut self, index: usize) {
        let pause = self.sh.rng.between(1, self.client_pause_ms);
        self.sh.schedule(pause, Event::Client(index));
        if let Some((process, generation)) = self.clients[index].connection {
            let node = &mut self.nodes[process.node];
            let serving = node.peer.as_mut().and_then(|peer| peer.serving());
            if node.incarnation != process.incarnation || serving != Some(generation) {
                self.clients[index].disconnected();
            } else if self.sh.rng.is_one_in(200) {
                // It goes elsewhere with requests in flight.
                self.clients[index].disconnected();
            }
        }
        if self.clients[index].connection.is_none() {
            let at = self.sh.rng.below(self.nodes.len() as u64) as usize;
            let session = self.clients[index].session();
            let process = self.process(at);
            let Some(peer) = &mut self.nodes[at].peer else { return };
            let Some(generation) = peer.serving() else { return };
            let knows = peer.has_session(session);
            self.clients[index].connected((process, generation), knows);
        }
        let Some((process, _)) = self.clients[index].connection else { return };
        if self.defers(process.node) {
            return;
        }
        if let Some(request) = self.clients[index].next_request(&mut self.sh.rng) {
            self.with_peer(process, |peer, sh| peer.submit(sh, request));
        }
    }

    /// The operator does not know who leads, and so asks everybody.
    fn reconfig(&mut self) {
        if self.part == Part::Rest {
            return;
        }
        let pause = self.sh.rng.between(50, 1500);
        self.sh.schedule(pause, Event::Reconfig);
        for node in 0..self.nodes.len() {
            if !self.defers(node) {
                self.with_peer(self.process(node), |peer, sh| peer.reconfigure(sh));
            }
        }
    }

    // Failures.

    fn fault(&mut self) {
        if self.part != Part::Faults {
            return;
        }
        let pause = self.sh.rng.between(50, 1500);
        self.sh.schedule(pause, Event::Fault);
        let count = self.nodes.len() as u64;
        let node = self.sh.rng.below(count) as usize;
        match self.sh.rng.below(17) {
            0..6 => {
                let at = self.sh.crash.actions + self.sh.rng.skewed(300);
                let kind = match self.sh.rng.below(2) {
                    0 => CrashKind::BeforeAction,
                    _ => CrashKind::AtDiskCall(self.sh.rng.below(8)),
                };
                self.sh.crash.next = Some((at, kind));
            }
            6 => self.crash_if_running(node),
            7 => {
                if self.sh.rng.is_one_in(3) {
                    self.sh.trace.line(self.sh.now, "--", format_args!("all lose power"));
                    (0..self.nodes.len()).for_each(|node| self.crash_if_running(node));
                } else if self.sh.check.may_lose_disk(node) && self.sh.rng.is_one_in(2) {
                    self.crash_if_running(node);
                    self.nodes[node].disk = SimDisk::default();
                    self.sh.check.disk_lost(node);
                    self.sh.trace(node, format_args!("its disk is replaced by an empty one"));
                }
            }
            8 | 9 => self.partition(node),
            10 | 11 => {
                self.heal();
            }
            12 | 13 => {
                let ports = [Port::Election, Port::Quorum, Port::Quorum, Port::Observers];
                let port = self.sh.rng.pick(&ports);
                let conns = self.sh.net.all(port);
                let part = self.sh.rng.between(1, 3);
                for conn in conns {
                    if self.sh.rng.is_one_in(part) {
                        self.reset(conn);
                    }
                }
            }
            14 => {
                let pause = self.sh.rng.skewed(4000);
                self.nodes[node].paused_until = self.sh.now + pause;
                self.sh.trace(node, format_args!("pauses for {pause} ms"));
            }
            15 => self.move_hosts(node),
            _ => {
                let delay = self.sh.rng.pick(&[2, 10, 50, 300]);
                self.sh.net.set_delay_max(delay);
            }
        }
    }

    fn heal(&mut self) {
        let (now, rng) = (self.sh.now, &mut self.sh.rng);
        self.sh.net.heal(now, rng);
        self.sh.trace.line(now, "--", format_args!("links healed"));
    }

    fn reset(&mut self, conn: ConnId) {
        let now = self.sh.now;
        self.sh.net.reset(now, &mut self.sh.rng, conn);
        self.sh.trace.line(now, "--", format_args!("{conn:?} reset"));
    }

    /// This host gets another address, or all do. What was connected there is lost, and mostly the
    /// server starts again.
    fn move_hosts(&mut self, node: NodeIx) {
        let count = self.nodes.len();
        let hosts = if self.sh.rng.is_one_in(4) { 0..count } else { node..node + 1 };
        for host in hosts {
            self.names.host_moved(self.sh.now, &mut self.sh.rng, host, count);
            self.sh.trace(host, format_args!("has another address"));
            if self.sh.rng.is_one_in(3) {
                let conns = self.sh.net.conns_of(self.process(host));
                conns.into_iter().for_each(|conn| self.reset(conn));
            } else {
                self.crash_if_running(host);
            }
        }
    }

    /// One disk of all forgets a bit of an older log, while its server runs or is down.
    fn rot(&mut self, is_hidden: bool) {
        if self.part != Part::Faults {
            return;
        }
        let index = self.disks.below(self.nodes.len() as u64) as usize;
        let node = &mut self.nodes[index];
        match Store::rot(&node.disk, &mut self.disks, is_hidden) {
            Some(place) => {
                node.is_rotten = true;
                self.sh.trace(index, format_args!("its disk forgets a bit of {place}"));
                if self.disks.is_one_in(2) {
                    self.crash_if_running(index);
                }
            }
            None => self.sh.schedule(300, Event::Rot { is_hidden }),
        }
    }

    /// Only one server gets its log onto the disk for a while, and acknowledges alone. Then it loses
    /// its leader. When it is back, it has to cut off its log again that nobody else has.
    fn slow_disks(&mut self) {
        if self.part != Part::Faults {
            return;
        }
        let quick = self.disks.below(self.nodes.len() as u64) as usize;
        let until = self.sh.now + self.disks.between(400, 2000);
        for (index, node) in self.nodes.iter_mut().enumerate() {
            node.slow_disk_until = if index == quick { 0 } else { until };
        }
        let now = self.sh.now;
        let only = quick + 1;
        self.sh.trace.line(
            now,
            "--",
            format_args!("slow disks until {until}, but that of n{only}"),
        );
        let to_leaders = self.sh.net.all(Port::Quorum);
        let conns = self.sh.net.conns_of(self.process(quick));
        if let Some(conn) = conns.into_iter().find(|conn| to_leaders.contains(conn)) {
            self.sh.schedule(self.disks.between(50, 500), Event::Reset(conn));
        }
        self.sh.schedule(self.disks.between(1000, 4000), Event::SlowDisks);
    }

    /// The others serve, so a server that refuses to start because of damage gets an empty disk, as
    /// its error message advises.
    fn repair_rotten(&mut self) {
        let is_down = |node: &Node| node.is_rotten && node.peer.is_none();
        let Some(index) = self.nodes.iter().position(is_down) else { return };
        if self.do_all_serve(Some(index)) {
            let node = &mut self.nodes[index];
            (node.disk, node.is_rotten) = (SimDisk::default(), false);
            self.sh.check.disk_lost(index);
            self.sh.trace(index, format_args!("its files are moved away"));
            self.start(index);
        }
    }

    fn crash_if_running(&mut self, node: NodeIx) {
        if self.nodes[node].peer.is_some() {
            self.crash(node);
        }
    }

    fn partition(&mut self, node: NodeIx) {
        let count = self.nodes.len();
        let is_one_way = self.sh.rng.is_one_in(3);
        let mut side: Vec<bool> = (0..count).map(|_| self.sh.rng.is_one_in(2)).collect();
        if self.sh.rng.is_one_in(2) {
            side = (0..count).map(|other| other == node).collect();
        }
        for from in 0..count {
            for to in 0..count {
                if side[from] && !side[to] {
                    self.sh.net.cut(from, to);
                    if !is_one_way {
                        self.sh.net.cut(to, from);
                    }
                }
            }
        }
        let cut: Vec<usize> = (0..count).filter(|node| side[*node]).map(|node| node + 1).collect();
        self.sh.trace.line(
            self.sh.now,
            "--",
            format_args!("{cut:?} cut off{}", if is_one_way { ", one way" } else { "" }),
        );
    }

    // The end.

    fn rest(&mut self) {
        self.sh.schedule(50, Event::Rest);
        if matches!(self.part, Part::Recovery | Part::Rest) {
            self.repair_rotten();
        }
        match self.part {
            Part::Starts => self.watch_starts(),
            Part::Faults => {
                self.begin(Part::Recovery);
                (self.sh.has_faults, self.sh.crash.next) = (false, None);
                let (now, rng) = (self.sh.now, &mut self.sh.rng);
                self.sh.net.set_delay_max(10);
                self.sh.net.heal(now, rng);
                for index in 0..self.nodes.len() {
                    let node = &mut self.nodes[index];
                    (node.paused_until, node.slow_disk_until) = (0, 0);
                    self.sh.schedule(0, Event::Restart(index));
                }
                self.clients.iter_mut().for_each(|client| client.replies = 0);
                self.reconfigurations = self.sh.check.counts.reconfigurations;
            }
            Part::Recovery => {
                let have_written = self.clients.iter().all(|client| client.replies > 2);
                let has_reconfigured = !self.sh.settings.has_reconfig
                    || self.sh.check.counts.reconfigurations > self.reconfigurations;
                if have_written && has_reconfigured && self.do_all_serve(None) {
                    self.begin(Part::Rest);
                    self.clients.iter_mut().for_each(|client| client.is_stopped = true);
                } else {
                    if self.sh.now - self.part_began > RECOVERY_MS_MAX / 2 {
                        self.force_members();
                    }
                    self.give_up_late("no progress");
                }
            }
            Part::Rest => {
                if self.is_quiet() && self.do_all_serve(None) {
                    let trees = self.trees();
                    self.sh.check.at_rest(&trees);
                    self.is_over = true;
                } else {
                    self.give_up_late("does not come to rest");
                }
            }
        }
    }

    /// Gap: only Java's servers may have a configuration in effect that others have in their logs.
    /// Their claim proves nothing, and without them there may be no quorum of both configurations.
    /// Then an operator has to decide (`zabkeeper membership force`).
    fn force_members(&mut self) {
        let peers = || self.nodes.iter().filter_map(|node| node.peer.as_ref());
        let newest = peers().map(|peer| peer.committed()).max_by_key(|config| config.version());
        let Some(newest) = newest else { return };
        let has_newest = |peer: &Peer| peer.committed().version() == newest.version();
        // Java's servers prove nothing alone, and an ensemble may have one voter only. Then a server that
        // was removed while it was away does not believe that one. It needs the others in its `zoo.cfg`.
        let lost: Vec<NodeIx> = (0..self.nodes.len())
            .filter(|node| !newest.is_voter(ServerId(*node as i64 + 1)))
            .filter(|node| self.nodes[*node].peer.as_ref().is_some_and(|peer| !has_newest(peer)))
            .collect();
        let is_only_javas = peers().filter(|peer| has_newest(peer)).all(|peer| peer.is_java());
        let forced = match is_only_javas && !peers().all(|peer| has_newest(peer)) {
            true => (0..self.nodes.len()).collect(),
            false => lost,
        };
        self.sh.check.counts.forced += u64::from(!forced.is_empty());
        for node in forced {
            self.with_peer(self.process(node), |peer, sh| peer.force_members(sh, &newest));
        }
    }

    fn begin(&mut self, part: Part) {
        self.part = part;
        self.part_began = self.sh.now;
        self.sh.trace.line(self.sh.now, "--", format_args!("{part:?}"));
    }

    fn give_up_late(&mut self, what: &str) {
        if self.sh.now - self.part_began < RECOVERY_MS_MAX {
            return;
        }
        let states = self.states();
        self.sh.check.fail(None, format!("{what} after {RECOVERY_MS_MAX} ms: {states:?}"));
    }

    fn states(&self) -> Vec<String> {
        let state = |node: &Node| {
            node.peer.as_ref().map_or_else(|| "down".to_owned(), |peer| peer.describe(&self.sh))
        };
        self.nodes.iter().map(state).collect()
    }

    /// All but one, if one is left out.
    fn do_all_serve(&mut self, but: Option<NodeIx>) -> bool {
        let leading = |node: &Node| node.peer.as_ref().is_some_and(|peer| peer.is_leading());
        let Some(leader) = self.nodes.iter().find(|node| leading(node)) else { return false };
        let epoch = leader.peer.as_ref().map_or(Epoch(-1), |peer| peer.epoch());
        self.nodes.iter_mut().enumerate().all(|(index, node)| {
            let peer = node.peer.as_mut();
            but == Some(index)
                || peer.is_some_and(|peer| peer.serving().is_some() && peer.epoch() == epoch)
        })
    }

    fn trees(&self) -> Vec<(NodeIx, Zxid, u64)> {
        let running = self.nodes.iter().enumerate();
        running
            .filter_map(|(index, node)| {
                let (zxid, digest) = node.peer.as_ref()?.tree();
                Some((index, zxid, digest))
            })
            .collect()
    }

    /// One configuration is in effect everywhere, nothing is pending, and the files agree.
    fn have_same_config(&self) -> bool {
        let peers = self.nodes.iter().filter_map(|node| node.peer.as_ref());
        let versions = peers.flat_map(|peer| peer.config_versions(&self.sh));
        let versions: BTreeSet<Zxid> = versions.flatten().collect();
        versions.len() <= 1
    }

    /// Nothing is in progress, and all have the same.
    fn is_quiet(&mut self) -> bool {
        let are_idle =
            self.nodes.iter_mut().all(|node| node.peer.as_mut().is_some_and(|peer| peer.is_idle()));
        let trees = self.trees();
        let last = self.sh.check.last_committed();
        are_idle
            && self.have_same_config()
            && trees.iter().all(|(_, zxid, _)| self.sh.check.transaction(*zxid) == last)
    }
}

/// The configuration as text: voters first, then observers.
fn ensemble(voters: usize, observers: usize, is_hierarchical: bool) -> String {
    let line = |index: usize| {
        let role = if index < voters { "participant" } else { "observer" };
        format!("server.{0}=h{0}:2888:3888:{role}", index + 1)
    };
    let mut text: Vec<String> = (0..voters + observers).map(line).collect();
    if is_hierarchical {
        text.extend(["group.1=1:2:3", "group.2=4", "group.3=5"].map(str::to_owned));
        text.extend((1..=voters).map(|sid| format!("weight.{sid}=1")));
    }
    text.join("\n")
}
