//! One member is sick and nothing else is wrong, so the others serve within seconds, and no session expires
//! earlier than with Java. [`progress::bound`] would hide a wait for `syncLimit` or `initLimit`.

use std::collections::BTreeSet;

use zabkeeper::proto::{Acl, CreateMode, Epoch};

use super::ensemble::Ensemble;
use super::fault::Fault;
use super::members::Sid;
use super::settings::SETTLE_TICKS;
use super::{nemesis, probe, progress, starts};
use crate::kernel::trace::{count, fail};
use crate::kernel::{self, Nanos, SECOND, duration};

/// Far longer than any check.
const LASTING: Nanos = 100_000 * SECOND;

/// Whether any voter can be missed, and none has Java's timing.
pub fn fits(ensemble: &Ensemble) -> bool {
    let settings = &ensemble.settings;
    settings.members.voters().len() >= 3
        && settings.members.groups.is_empty()
        && !settings.has_javas_timing()
}

/// Call it before any other fault.
pub fn check(ensemble: &mut Ensemble) {
    progress::check_all(ensemble);
    let Some(leader) = probe::leader(ensemble) else { return };
    let followers = Vec::from_iter(without(ensemble, leader));
    match ensemble.rng.below(5) {
        _ if ensemble.settings.has_priorities => check_preferred(ensemble),
        0 | 1 => check_silent_leader(ensemble, leader),
        2 => check_stuck_log(ensemble, leader),
        3 => check_firewall(ensemble, leader, *followers.last().unwrap()),
        _ => check_dns(ensemble, leader),
    }
    ensemble.repair(|_, _| true);
    progress::check_all(ensemble);
}

/// It is replaced. While it is missing, the session of its client lives as long as with Java.
fn check_silent_leader(ensemble: &mut Ensemble, leader: Sid) {
    count("checked silent leaders");
    let settings = ensemble.settings.clone();
    let (server, timeout) = (ensemble.servers[&leader].address(), settings.ticks(4));
    // A lock that an earlier check has abandoned would forbid an early failover.
    let _mostly_missing = ensemble
        .run(move || probe::in_session(server, duration(timeout), |it| it.delete("/quiet", -1)));
    // The leader looks at the locks each half tick, and all learners must have answered a heartbeat.
    ensemble.wait(settings.tick / 2 + SECOND / 2);
    let Ok(_holder) = ensemble.run(move || {
        let mut client = probe::session(server, duration(timeout))?;
        client.create("/silent", None, &Acl::open_unsafe(), CreateMode::Ephemeral).map(|_| client)
    }) else {
        return;
    };
    match ensemble.rng.below(3) {
        0 => ensemble.inject(Fault::Paused(leader), LASTING),
        1 => ensemble.inject(Fault::PowerOff(leader), LASTING),
        _ => nemesis::cut_from_servers(ensemble, leader, LASTING),
    }
    let others = without(ensemble, leader);
    if settings.lacks_heartbeats() {
        return progress::expect_write(ensemble, &others);
    }
    starts::expect_soon(ensemble, "silent-leader", others);
    // The monitor checks when its session expires.
    ensemble.wait(settings.ticks(settings.sync_limit) + timeout);
}

/// The others write at once, and another one leads within `syncLimit`.
fn check_stuck_log(ensemble: &mut Ensemble, leader: Sid) {
    count("checked stuck logs of leaders");
    let (settings, others) = (ensemble.settings.clone(), without(ensemble, leader));
    let (before, since) = (epoch(ensemble, &others), kernel::now());
    ensemble.inject(Fault::StuckDisk(leader, LASTING), LASTING);
    starts::expect_soon(ensemble, "stuck-log", others.clone());
    ensemble.wait(
        (since + settings.ticks(settings.sync_limit + 2) + 2 * SECOND)
            .saturating_sub(kernel::now()),
    );
    starts::expect_soon(ensemble, "stuck-log", others.clone());
    if before.is_some() && epoch(ensemble, &others) == before {
        fail("stuck-log", &format!("zk{leader} still leads"));
    }
}

/// The voter with the best id cannot be followed.
fn check_firewall(ensemble: &mut Ensemble, leader: Sid, hidden: Sid) {
    count("checked firewalls");
    let port = ensemble.members.lines[&hidden].quorum_port;
    ensemble.inject(Fault::ClosedPort(hidden, port), LASTING);
    ensemble.inject(Fault::Killed(leader), LASTING);
    starts::expect_soon(ensemble, "hidden-voter", without(ensemble, leader));
}

fn check_dns(ensemble: &mut Ensemble, leader: Sid) {
    count("checked outages of DNS");
    let delay = ensemble.rng.pick(&[1, 20 * SECOND]);
    ensemble.inject(Fault::NoDns(delay), LASTING);
    ensemble.inject(Fault::Killed(leader), LASTING);
    starts::expect_soon(ensemble, "last-known-address", without(ensemble, leader));
}

/// A preferred voter that has just returned does not take over.
fn check_preferred(ensemble: &mut Ensemble) {
    let priority = |sid: &Sid| ensemble.servers[sid].priority;
    let voters = ensemble.members.voters();
    let preferred =
        Vec::from_iter(voters.iter().copied().filter(|sid| priority(sid) == "preferred"));
    let has_normal = voters.iter().any(|sid| priority(sid) == "normal");
    let is_at_once = ensemble.settings.options.iter().any(|line| line.ends_with("settleTime=0"));
    let (&[preferred], true, false) = (&preferred[..], has_normal, is_at_once) else { return };
    count("checked returns of preferred voters");
    let others = without(ensemble, preferred);
    ensemble.inject(Fault::Killed(preferred), LASTING);
    progress::expect_write(ensemble, &others);
    // A leader of last resort hands over first.
    ensemble.wait(ensemble.settings.ticks(2) + SECOND);
    if probe::leader(ensemble).is_none_or(|leader| ensemble.servers[&leader].priority != "normal") {
        return;
    }
    ensemble.repair(|_, _| true);
    ensemble.wait(ensemble.settings.ticks(SETTLE_TICKS - 1));
    if probe::leader(ensemble) == Some(preferred) {
        fail("preferred-settles", &format!("zk{preferred} leads right after its start"));
    }
}

/// The epoch of a write through the first of these.
fn epoch(ensemble: &mut Ensemble, sids: &BTreeSet<Sid>) -> Option<Epoch> {
    let (server, timeout) = (ensemble.servers[sids.first()?].address(), ensemble.settings.ticks(4));
    let written = ensemble
        .run(move || probe::in_session(server, duration(timeout), |it| it.set("/", None, -1)));
    written.ok().map(|stat| stat.mzxid.epoch())
}

fn without(ensemble: &Ensemble, sid: Sid) -> BTreeSet<Sid> {
    ensemble.members.voters().into_iter().filter(|other| *other != sid).collect()
}
