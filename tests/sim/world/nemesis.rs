//! Chooses the faults. Each seed uses only some kinds, so that a rare kind is not always hidden by
//! the others.
//!
//! Some faults aim at short moments: a pending reconfiguration, a synchronisation, a long write that is
//! being synced, a leader that is replaced without noticing, an observer of a follower that has just
//! joined, and one that hears of its promotion late. Others come in twos and threes, each at a step of
//! the protocol that a log line marks.

use zabkeeper::client::four_letter_word;

use super::ensemble::{Ensemble, background};
use super::fault::{CLIENTS, Fault};
use super::members::Sid;
use super::{log, probe, progress};
use crate::kernel::host::PlannedCrash;
use crate::kernel::rng::Rng;
use crate::kernel::trace::{await_line, count, note};
use crate::kernel::{self, Nanos, SECOND, duration};

/// Does something to a server, for a time.
pub type Kind = fn(&mut Ensemble, Sid, Nanos);

const KINDS: &[Kind] = &[
    tear_a_write,
    ask_everything,
    |ensemble, sid, time| ensemble.inject(Fault::Killed(sid), time),
    |ensemble, sid, time| ensemble.inject(Fault::Terminated(sid), time),
    |ensemble, sid, time| ensemble.inject(Fault::PowerOff(sid), time),
    pause,
    cut_all_power,
    crash_later,
    crash_while_joining,
    reset_while_joining,
    isolate,
    |ensemble, sid, _| replace_leader(ensemble, sid),
    partition,
    cut_one_link,
    slow_link,
    reset_connections,
    slow_disk,
    stuck_disk,
    close_ports,
    full_disk,
    failing_disk,
    jump_clock,
    break_dns,
    rejoin_with_writes_in_flight,
    rejoin_with_writes_in_flight,
    restart_all_twice,
];

/// Those that keep a reconfiguration pending, or its commit from a server.
const DELAYS: &[Kind] =
    &[slow_other_disks, slow_other_disks, slow_other_disks, slow_link, isolate, pause, pause];

/// Those that make servers come back meanwhile.
const INTERRUPTIONS: &[Kind] =
    &[|_, _, _| {}, restart, restart, reset_connections, restart_all_twice];

/// Those that only disturb the links between servers.
const LINKS: &[Kind] = &[
    cut_from_servers,
    cut_from_servers,
    slow_link,
    |ensemble, sid, _| reset_links(ensemble, sid),
    keep_from_joining,
];

/// The faults that are aimed at steps of the protocol.
const AIMED: &[Kind] = &[
    restart,
    restart,
    |ensemble, sid, time| ensemble.inject(Fault::Killed(sid), time),
    |ensemble, sid, time| ensemble.inject(Fault::PowerOff(sid), time / 8),
    pause,
    cut_from_servers,
    cut_one_link,
    |ensemble, sid, _| reset_links(ensemble, sid),
    stuck_disk,
];

/// Parts of the log lines of those steps.
const STEPS: &[&str] = &[
    "New election",
    "Notification: my state",
    "About to leave FLE",
    "Follower sid",
    "leading - synchronization",
    "Getting a",
    "Truncating log",
    "Learner received NEWLEADER",
    "Have quorum of supporters",
    "Learner received UPTODATE",
    "Revalidating client",
    "Expiring session",
    "has been silent for",
];

pub struct Nemesis {
    kinds: Vec<Kind>,
}

impl Nemesis {
    /// `frequent` are further kinds, which count three times.
    pub fn new(rng: &mut Rng, frequent: &[Kind]) -> Nemesis {
        let mut kinds = [KINDS, &frequent.repeat(3)].concat();
        rng.shuffle(&mut kinds);
        kinds.truncate(rng.pick(&[1, 2, 3, 3, 5, 8, KINDS.len()]));
        Nemesis { kinds }
    }

    pub fn strike(&self, ensemble: &mut Ensemble) {
        let leader = ensemble.rng.is_one_in(2).then(|| probe::leader(ensemble)).flatten();
        let sid = leader.unwrap_or_else(|| any_server(ensemble));
        let settings = &ensemble.settings;
        let times =
            [settings.tick / 4, settings.ticks(settings.sync_limit + 2), settings.ticks(20)];
        let most = ensemble.rng.pick(&times);
        let time = ensemble.rng.below(most);
        ensemble.rng.pick(&self.kinds)(ensemble, sid, time);
    }
}

/// Two or three faults. Each later one comes at a step of the protocol, to that server or another one.
pub fn strike_at_steps(ensemble: &mut Ensemble) {
    let limit = ensemble.settings.ticks(ensemble.settings.sync_limit);
    let mut target = probe::leader(ensemble);
    for number in 0..ensemble.rng.between(2, 3) {
        if number > 0 {
            let (step, timeout) =
                (ensemble.rng.pick(STEPS), ensemble.rng.below(limit.min(3 * SECOND)));
            target = (0..8).find_map(|_| {
                ensemble.wait(0);
                await_line(step, timeout / 8).map(|host| host as Sid)
            });
            target.inspect(|_| count("faults at a step of the protocol"));
        }
        let sid =
            target.filter(|_| ensemble.rng.is_one_in(2)).unwrap_or_else(|| any_server(ensemble));
        let time = ensemble.rng.below(limit);
        ensemble.rng.pick(AIMED)(ensemble, sid, time);
    }
}

/// A fault that ends within `syncLimit`, so that sessions and most connections outlive it.
pub fn strike_at_links(ensemble: &mut Ensemble) {
    let (sid, tick) = (any_server(ensemble), ensemble.settings.tick);
    let time = ensemble.rng.below(ensemble.settings.ticks(ensemble.settings.sync_limit));
    ensemble.rng.pick(LINKS)(ensemble, sid, time);
    ensemble.wait(time + tick);
}

/// It loses its leader, and then reaches only the other members.
fn keep_from_joining(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    if let Some(leader) = probe::leader(ensemble).filter(|leader| *leader != sid) {
        reset_links(ensemble, sid);
        cut_both_ways(ensemble, sid, leader, time);
    }
}

/// A reconfiguration is pending only for a moment, which faults at random times hardly ever hit.
pub fn strike_at_reconfig(ensemble: &mut Ensemble, leader: Option<Sid>) {
    count("faults at a reconfiguration");
    let tick = ensemble.settings.tick;
    let mut sid =
        leader.filter(|_| ensemble.rng.is_one_in(3)).unwrap_or_else(|| any_server(ensemble));
    let time = ensemble.rng.between(tick, 4 * tick);
    ensemble.rng.pick(DELAYS)(ensemble, sid, time);
    let pause = ensemble.rng.between(tick / 4, tick);
    ensemble.wait(pause);
    if ensemble.rng.is_one_in(4) {
        sid = any_server(ensemble);
    }
    ensemble.rng.pick(INTERRUPTIONS)(ensemble, sid, time);
    ensemble.wait(time);
}

/// A short moment is disturbed in one of several ways.
pub fn interrupt(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    let kinds: &[Kind] = &[restart, pause, isolate, reset_connections, crash_later, slow_disk];
    ensemble.rng.pick(kinds)(ensemble, sid, time);
}

pub fn cut_from_servers(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    cut_off(ensemble, &[sid], time);
}

/// No packet passes between these servers and the others.
pub fn cut_off(ensemble: &mut Ensemble, sids: &[Sid], time: Nanos) {
    for other in (1..=ensemble.settings.last_sid).filter(|other| !sids.contains(other)) {
        sids.iter().for_each(|sid| cut_both_ways(ensemble, *sid, other, time));
    }
}

pub fn reset_links(ensemble: &mut Ensemble, sid: Sid) {
    note!("FAULT resets the connections between zk{sid} and the other servers");
    let host = ensemble.servers[&sid].host;
    for other in ensemble.servers.values().map(|it| it.host).filter(|other| *other != host) {
        kernel::with(|kernel| kernel.reset_between(host, other));
    }
}

fn any_server(ensemble: &mut Ensemble) -> Sid {
    let enabled = ensemble.enabled();
    ensemble.rng.pick(&enabled)
}

fn pause(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    ensemble.inject(Fault::Paused(sid), time);
}

fn restart(ensemble: &mut Ensemble, sid: Sid, _: Nanos) {
    ensemble.inject(Fault::Killed(sid), 0);
}

fn cut_all_power(ensemble: &mut Ensemble, _: Sid, time: Nanos) {
    for sid in ensemble.enabled() {
        let time = ensemble.rng.below(time);
        ensemble.inject(Fault::PowerOff(sid), time);
    }
}

fn crash_later(ensemble: &mut Ensemble, sid: Sid, _: Nanos) {
    let rng = &mut ensemble.rng;
    let crash = PlannedCrash {
        calls_left: rng.below(40),
        counts_sends: rng.is_one_in(2),
        cuts_power: !rng.is_one_in(3),
    };
    ensemble.inject(Fault::Crash(sid, crash), ensemble.settings.ticks(20));
}

/// Most of Java's lost writes came from a crash during a synchronisation.
fn crash_while_joining(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    ensemble.inject(Fault::Killed(sid), time / 4);
    for sid in ensemble.enabled() {
        if ensemble.rng.is_one_in(2) {
            crash_later(ensemble, sid, time);
        }
    }
}

/// Unlike a crash, this leaves half a synchronisation in memory.
fn reset_while_joining(ensemble: &mut Ensemble, sid: Sid, _: Nanos) {
    // A leader that was cut off has proposals that the others lack, and so gets no DIFF.
    let (sid, settings) = (probe::leader(ensemble).unwrap_or(sid), &ensemble.settings);
    let time = settings.ticks(settings.sync_limit + 2);
    isolate(ensemble, sid, time);
    let line = ensemble.rng.pick(&["Getting a snapshot", "Getting a"]);
    ensemble.inject(Fault::ResetAt(sid, line), 3 * time);
    ensemble.wait(time);
}

fn cut_both_ways(ensemble: &mut Ensemble, one: Sid, other: Sid, time: Nanos) {
    ensemble.inject(Fault::Cut(one, other), time);
    ensemble.inject(Fault::Cut(other, one), time);
}

/// From the other servers, and at times from the clients too.
fn isolate(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    cut_from_servers(ensemble, sid, time);
    if ensemble.rng.is_one_in(4) {
        cut_both_ways(ensemble, sid, CLIENTS, time);
    }
}

/// The others restart and elect at once, while the leader waits for `syncLimit`. So there are two.
pub fn replace_leader(ensemble: &mut Ensemble, leader: Sid) {
    let time = ensemble.settings.ticks(ensemble.settings.sync_limit + 1);
    for other in ensemble.enabled().into_iter().filter(|other| *other != leader) {
        cut_both_ways(ensemble, leader, other, time);
        restart(ensemble, other, 0);
    }
}

fn partition(ensemble: &mut Ensemble, _: Sid, time: Nanos) {
    let (left, right): (Vec<Sid>, Vec<Sid>) =
        ensemble.enabled().into_iter().partition(|_| ensemble.rng.is_one_in(2));
    for one in left {
        right.iter().for_each(|other| cut_both_ways(ensemble, one, *other, time));
    }
}

/// Another server, or the clients.
fn peer_of(ensemble: &mut Ensemble, sid: Sid) -> Sid {
    Some(any_server(ensemble)).filter(|other| *other != sid).unwrap_or(CLIENTS)
}

fn cut_one_link(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    let other = peer_of(ensemble, sid);
    match ensemble.rng.below(3) {
        0 => ensemble.inject(Fault::Cut(sid, other), time),
        1 => ensemble.inject(Fault::Cut(other, sid), time),
        _ => cut_both_ways(ensemble, sid, other, time),
    }
}

fn slow_link(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    let (other, delay) = (peer_of(ensemble, sid), ensemble.rng.below(ensemble.settings.tick));
    let (from, to) = ensemble.rng.pick(&[(sid, other), (other, sid)]);
    ensemble.inject(Fault::SlowLink(from, to, delay), time);
}

fn reset_connections(ensemble: &mut Ensemble, sid: Sid, _: Nanos) {
    note!("FAULT resets connections of zk{sid}");
    count("faults: reset connections");
    let (host, odds) = (ensemble.servers[&sid].host, ensemble.rng.between(1, 4));
    kernel::with(|kernel| kernel.reset_connections(host, odds));
}

fn slow_disk(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    let sync_time = ensemble.rng.below(ensemble.settings.tick);
    ensemble.inject(Fault::SlowDisk(sid, sync_time), 2 * time);
}

/// It crawls, or hangs.
fn stuck_disk(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    let crawling = ensemble.rng.between(ensemble.settings.tick, ensemble.settings.ticks(12));
    let sync_time = ensemble.rng.pick(&[crawling, 3600 * SECOND]);
    ensemble.inject(Fault::StuckDisk(sid, sync_time), time.saturating_mul(2));
}

/// The port for learners, that for elections, or both.
fn close_ports(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    let Some(line) = ensemble.members.lines.get(&sid).copied() else { return };
    let ports = [line.quorum_port, line.election_port];
    for port in ensemble.rng.pick(&[&ports[..1], &ports[1..], &ports[..]]) {
        ensemble.inject(Fault::ClosedPort(sid, *port), 2 * time);
    }
}

/// Proposals then stay in flight, although `sid` has acknowledged them.
fn slow_other_disks(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    for other in ensemble.enabled().into_iter().filter(|other| *other != sid) {
        let sync_time = ensemble.rng.between(ensemble.settings.tick / 2, ensemble.settings.tick);
        ensemble.inject(Fault::SlowDisk(other, sync_time), time);
    }
}

fn rejoin_with_writes_in_flight(ensemble: &mut Ensemble, sid: Sid, _: Nanos) {
    let tick = ensemble.settings.tick;
    // Its own log is then ahead of the commits, or behind them.
    let slow_down: Kind = ensemble.rng.pick(&[slow_other_disks, slow_other_disks, slow_disk]);
    slow_down(ensemble, sid, 4 * tick);
    for _ in 0..4 {
        let pause = ensemble.rng.below(tick);
        ensemble.wait(pause);
        reset_connections(ensemble, sid, 0);
        // An observer may then choose this follower, which has only just begun to serve.
        for observer in ensemble.members.observers() {
            ensemble.wait(tick / 8);
            reset_connections(ensemble, observer, 0);
        }
    }
}

/// An observer chooses a follower that has just begun to serve, and whose first proposals are still
/// in flight.
pub fn observe_a_new_follower(ensemble: &mut Ensemble) {
    let (tick, mut followers) = (ensemble.settings.tick, ensemble.members.voters());
    let Some(observer) = ensemble.members.observers().pop() else { return };
    if followers.len() < 3 {
        return;
    }
    progress::check_all(ensemble);
    let Some(leader) = probe::leader(ensemble) else { return };
    followers.retain(|sid| *sid != leader);
    count("faults: an observer of a new follower");
    let master = ensemble.rng.pick(&followers);
    for sid in followers.iter().chain([&leader]).filter(|sid| **sid != master) {
        ensemble.inject(Fault::SlowDisk(*sid, tick), 4 * tick);
    }
    ensemble.wait(tick / 2);
    if !reset_until(ensemble, master, "Peer state changed: following - broadcast", 2 * tick) {
        return;
    }
    // It tries the followers in turn, each after `observer.election.DelayMs`.
    let choice = format!("Observing new leader sid={master} ");
    followers.iter().any(|_| reset_until(ensemble, observer, &choice, SECOND / 4));
}

/// Resets all connections of `sid`, and waits for a line of its log. Returns false if none comes.
fn reset_until(ensemble: &mut Ensemble, sid: Sid, line: &str, timeout: Nanos) -> bool {
    note!("FAULT resets all connections of zk{sid}");
    let (host, start) = (ensemble.servers[&sid].host, kernel::now());
    kernel::with(|kernel| kernel.reset_connections(host, 1));
    while kernel::now() < start + timeout {
        ensemble.wait(ensemble.settings.tick / 32);
        if log::has_logged(sid, start, line) {
            return true;
        }
    }
    false
}

/// The second start finds what the first has left, mostly without a leader in between.
fn restart_all_twice(ensemble: &mut Ensemble, _: Sid, _: Nanos) {
    for _ in 0..2 {
        ensemble.enabled().into_iter().for_each(|sid| ensemble.inject(Fault::Killed(sid), 0));
        let pause = ensemble.rng.below(ensemble.settings.tick / 4);
        ensemble.wait(pause);
    }
}

fn full_disk(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    let free_bytes = ensemble.rng.skewed(16 << 10);
    ensemble.inject(Fault::FullDisk(sid, free_bytes), 2 * time);
}

fn failing_disk(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    let calls = ensemble.rng.below(30);
    ensemble.inject(Fault::FailingDisk(sid, calls), 2 * time);
}

fn jump_clock(ensemble: &mut Ensemble, sid: Sid, _: Nanos) {
    let jump = ensemble.rng.skewed(1 << 26) as i64 * ensemble.rng.pick(&[-1, 1]);
    note!("FAULT moves the clock of zk{sid} by {jump} s");
    count("faults: jump of a clock");
    let host = ensemble.servers[&sid].host;
    kernel::with(|kernel| {
        let start = &mut kernel.hosts[host].wall_start;
        *start = start.saturating_add_signed(jump * SECOND as i64);
    });
}

fn break_dns(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    let delay = ensemble.rng.below(ensemble.settings.ticks(2));
    let fault =
        ensemble.rng.pick(&[Fault::UnknownName(sid), Fault::NoDns(delay), Fault::SlowDns(delay)]);
    ensemble.inject(fault, 2 * time);
}

/// The power fails during the sync of records that span many sectors.
fn tear_a_write(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    count("faults: power failure during a long write");
    let (tick, server) = (ensemble.settings.tick, any_server(ensemble));
    let (server, data) = (ensemble.servers[&server].address(), vec![7; ensemble.rng.index(6000)]);
    let victims = if ensemble.rng.is_one_in(2) { vec![sid] } else { ensemble.enabled() };
    let Ok(mut client) = ensemble.run(move || probe::session(server, duration(tick))) else {
        return;
    };
    victims.iter().for_each(|sid| ensemble.inject(Fault::SlowDisk(*sid, tick), tick / 4));
    let write = background(move || client.set("/", Some(&data), -1).is_ok());
    ensemble.wait(tick / 5);
    victims.iter().for_each(|sid| ensemble.inject(Fault::PowerOff(*sid), time / 4));
    ensemble.run(|| write.join().unwrap());
}

/// No fault, but the reports take the locks of a server in whatever state it is.
fn ask_everything(ensemble: &mut Ensemble, sid: Sid, time: Nanos) {
    count("rounds of four letter words");
    let (server, tick) = (ensemble.servers[&sid].address(), ensemble.settings.tick);
    background(move || {
        for word in ["conf", "cons", "dump", "mntr", "stat", "wchc", "wchp", "dirs", "isro"] {
            let _ = four_letter_word(server, word, duration(tick)); // It may be down.
            kernel::scheduler::sleep(time / 32);
        }
    });
}
