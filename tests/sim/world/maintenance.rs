//! Hand-overs, drains and held connections: as faults, and with the promises of the manual checked
//! while nothing else goes wrong.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::proto::{Acl, CreateMode};

use super::ensemble::{Ensemble, background};
use super::fault::Fault;
use super::members::Sid;
use super::{admin, log, nemesis, probe, progress, starts};
use crate::kernel::trace::{count, fail, note};
use crate::kernel::{self, MILLISECOND, Nanos, duration, scheduler};

/// With these, connections are closed on purpose, or an observer may take too long to return.
const CLOSING_OPTIONS: [&str; 5] = [
    "leaderChange.holdTime",
    "shutdown.drainTime",
    "forceSnapshotSync",
    "leader.maxConcurrentDiffSyncs",
    "observer.reconnectDelayMs",
];
const SESSION_TICKS: u64 = 20;

/// Whether the steps of a hand-over end well within their timeouts, which do not grow with the ticks
/// as the simulated delays do.
pub fn fits(ensemble: &Ensemble) -> bool {
    let settings = &ensemble.settings;
    settings.has_admin_server
        && settings.members.voters().len() > 1
        && settings.tick <= 500 * MILLISECOND
        && !settings.has_javas_timing()
        && !settings.has_priorities
        && !CLOSING_OPTIONS.iter().any(|key| settings.has_option(key))
}

/// Call it before any other fault.
pub fn check(ensemble: &mut Ensemble) {
    progress::check_all(ensemble);
    let Some(leader) = probe::leader(ensemble) else { return };
    let others = ensemble.members.voters().into_iter().filter(|sid| *sid != leader).collect();
    match ensemble.rng.below(if ensemble.is_quorum(&others) { 4 } else { 2 }) {
        0 => check_hand_over(ensemble, leader),
        1 => check_isolation(ensemble),
        2 => check_stop(ensemble, leader),
        _ => check_crash(ensemble, leader),
    }
    progress::check_all(ensemble);
}

/// No client of any member notices. After a restart the old leader finds the new one at once.
fn check_hand_over(ensemble: &mut Ensemble, leader: Sid) {
    count("checked hand-overs");
    let clients = Clients::start(ensemble, true);
    let mut voters = ensemble.members.voters();
    voters.retain(|sid| *sid != leader);
    let (server, to) = (admin::Admin::of(ensemble, leader), ensemble.rng.pick(&voters));
    if let Err(why) = ensemble.run(move || server.transfer_leadership(Some(to))) {
        fail("hand-over", &format!("from zk{leader} to zk{to}: {why}"));
    }
    for client in clients.finish(ensemble) {
        client.expect_no_error("hand-over-unnoticed");
    }
    let others = ensemble.members.voters().into_iter().filter(|sid| *sid != leader).collect();
    if ensemble.is_quorum(&others) {
        ensemble.inject(Fault::Killed(leader), Nanos::MAX);
        expect_return(ensemble, leader);
    }
}

/// Starts the stopped server again. The votes that once elected it must not make it lead.
fn expect_return(ensemble: &mut Ensemble, old_leader: Sid) {
    let deadline = kernel::now() + progress::bound(&ensemble.settings);
    while ensemble.servers[&old_leader].process.is_some() {
        if kernel::now() > deadline {
            fail("stop", &format!("zk{old_leader} does not end"));
        }
        ensemble.wait(ensemble.settings.tick / 4);
    }
    ensemble.repair(|_, _| true);
    starts::expect_soon(ensemble, "return-after-hand-over", [old_leader].into());
}

/// Only the clients of the leader that stops notice, and they know what became of each write.
fn check_stop(ensemble: &mut Ensemble, leader: Sid) {
    count("checked stops of leaders");
    let clients = Clients::start(ensemble, true);
    ensemble.inject(Fault::Terminated(leader), Nanos::MAX);
    let clients = clients.finish(ensemble);
    expect_return(ensemble, leader);
    progress::check_all(ensemble);
    for client in clients {
        let (server, path) = (ensemble.servers[&leader].address(), path_of(client.sid));
        if client.sid != leader {
            // The old leader follows for a moment, and may be chosen as an observer master.
            let has_master = !ensemble.members.lines[&client.sid].is_voter
                && ensemble.settings.has_option("observerMasterPort");
            if !has_master {
                client.expect_no_error("hand-over-unnoticed");
            }
            continue;
        }
        let timeout = duration(ensemble.settings.ticks(SESSION_TICKS));
        let read = move |it: &mut ZooKeeper| it.sync(&path).and_then(|_| it.get(&path, false));
        let found = ensemble.run(move || probe::in_session(server, timeout, read));
        if found.is_ok_and(|(_, stat)| stat.version != client.writes) {
            fail("drain-answers-all", &format!("a write to zk{leader} has got no answer"));
        }
    }
}

/// A follower's client that only syncs and reads stays.
fn check_crash(ensemble: &mut Ensemble, leader: Sid) {
    count("checked crashes of leaders");
    let (clients, since) = (Clients::start(ensemble, false), kernel::now());
    ensemble.inject(Fault::Killed(leader), Nanos::MAX);
    let clients = clients.finish(ensemble);
    if ensemble.settings.has_option("request_throttle_max_requests") {
        return;
    }
    // The last createSession may have reached only some members.
    let cuts = log::logged_since(since, "Truncating log");
    for client in clients.iter().filter(|it| it.sid != leader) {
        if ensemble.members.lines[&client.sid].is_voter && cuts.iter().all(|it| it.0 != client.sid)
        {
            client.expect_no_error("reader-outlives-leader");
        }
    }
}

/// The client of a member without a quorum loses its connection before its session.
fn check_isolation(ensemble: &mut Ensemble) {
    count("checked isolations");
    let sid = ensemble.rng.pick(&ensemble.members.ids());
    let (clients, time) = (Clients::start(ensemble, false), ensemble.settings.ticks(SESSION_TICKS));
    nemesis::cut_from_servers(ensemble, sid, 2 * time);
    let others = ensemble.members.voters().into_iter().filter(|other| *other != sid).collect();
    let is_replaced = ensemble.is_quorum(&others);
    ensemble.wait(time / 2 + ensemble.settings.ticks(2));
    let is_waiting = clients.threads.iter().any(|(at, thread)| *at == sid && !thread.is_finished());
    if is_replaced && is_waiting {
        fail("told-before-expiry", &format!("zk{sid} still holds its client"));
    }
    ensemble.repair(|_, _| true);
    clients.finish(ensemble);
}

/// As a fault: at any moment, and perhaps with another one in its middle.
pub fn hand_over(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    let leader = probe::leader(ensemble).unwrap_or(sid);
    let to = Some(ensemble.rng.between(0, ensemble.settings.last_sid.into()) as Sid);
    let to = to.filter(|to| ensemble.servers.contains_key(to));
    if ensemble.settings.has_admin_server && !ensemble.rng.is_one_in(4) {
        note!("FAULT asks zk{leader} to hand over to {to:?}");
        count("faults: hand-over");
        let server = admin::Admin::of(ensemble, leader);
        background(move || server.transfer_leadership(to));
    } else {
        ensemble.inject(Fault::Terminated(leader), time);
    }
    if ensemble.rng.is_one_in(2) {
        let pause = ensemble.rng.skewed(ensemble.settings.tick / 4);
        ensemble.wait(pause);
        let victim = ensemble.rng.pick(&[leader, to.unwrap_or(sid), sid]);
        nemesis::interrupt(ensemble, victim, time);
    }
}

/// One client at each member, on a node of its own.
struct Clients {
    stop: Arc<AtomicBool>,
    threads: Vec<(Sid, JoinHandle<Client>)>,
}

/// What a client has experienced.
struct Client {
    sid: Sid,
    /// Those that were answered.
    writes: i32,
    error: Option<ClientError>,
}

impl Clients {
    fn start(ensemble: &mut Ensemble, writes: bool) -> Clients {
        let (stop, settings) = (Arc::<AtomicBool>::default(), ensemble.settings.clone());
        let session_ms = (settings.ticks(SESSION_TICKS) / MILLISECOND) as i32;
        let (timeout, mut threads) = (duration(progress::bound(&settings)), Vec::new());
        for sid in ensemble.members.ids() {
            let (server, path) = (ensemble.servers[&sid].address(), path_of(sid));
            let connected = ensemble.run(move || {
                let mut zk = ZooKeeper::connect(server, session_ms, timeout)?;
                zk.create(&path, None, &Acl::open_unsafe(), CreateMode::Persistent).map(|_| zk)
            });
            let zk =
                connected.unwrap_or_else(|error| fail("progress", &format!("zk{sid}: {error}")));
            let (stop, pause) = (Arc::clone(&stop), settings.tick / ensemble.rng.pick(&[4, 16]));
            threads.push((sid, background(move || Client::run(sid, zk, writes, pause, &stop))));
        }
        Clients { stop, threads }
    }

    /// Lets them go on for a moment.
    fn finish(self, ensemble: &mut Ensemble) -> Vec<Client> {
        ensemble.wait(ensemble.settings.tick);
        self.stop.store(true, Ordering::Relaxed);
        ensemble
            .run(|| self.threads.into_iter().map(|(_, thread)| thread.join().unwrap()).collect())
    }
}

impl Client {
    fn run(sid: Sid, mut zk: ZooKeeper, writes: bool, pause: Nanos, stop: &AtomicBool) -> Client {
        let (mut client, path) = (Client { sid, writes: 0, error: None }, path_of(sid));
        while client.error.is_none() && !stop.load(Ordering::Relaxed) {
            scheduler::sleep(pause);
            client.error = match writes {
                true => zk.set(&path, None, client.writes).map(|_| client.writes += 1).err(),
                false => zk.sync(&path).and_then(|_| zk.get(&path, false)).err(),
            };
        }
        let _ = zk.close(); // Otherwise it expires.
        client
    }

    fn expect_no_error(&self, rule: &str) {
        if let Some(error) = &self.error {
            fail(rule, &format!("the client of zk{} has got: {error}", self.sid));
        }
    }
}

fn path_of(sid: Sid) -> String {
    format!("/maintenance-{sid}")
}
