//! Sessions move without waiting for a disk, keep their watches in a failover, and expire within a bound.

use super::{LASTING, LONG_TIMEOUT, Roles, settle, stop_disks};
use crate::kernel::rng::Rng;
use crate::kernel::trace::{count, fail};
use crate::kernel::{self, MILLISECOND, Nanos, SECOND, duration};
use crate::world::ensemble::{Ensemble, background};
use crate::world::fault::Fault;
use crate::world::probe::{self, Session};
use crate::world::procedures::steps;
use crate::world::settings::Settings;
use crate::world::{log, nemesis, rare};

/// A reconnection takes a few round trips.
const MOVE_MAX: Nanos = 300 * MILLISECOND;
/// The most that a leader adds to a timeout.
const EXTENSION_MAX: Nanos = 3 * SECOND;

pub fn reconnect_with_stuck_disks(ensemble: &mut Ensemble, roles: &Roles) {
    let (from, mut members) = (roles.followers[0], ensemble.members.ids());
    let mut zk = probe::lock_holder(ensemble, from, LONG_TIMEOUT);
    let mut writer = probe::lock_holder(ensemble, roles.leader, LONG_TIMEOUT);
    settle(ensemble);
    stop_disks(ensemble);
    if ensemble.rng.is_one_in(2) {
        ensemble.inject(Fault::Killed(from), LASTING);
        members.retain(|sid| *sid != from);
    }
    background(move || writer.set("/", None, -1).and_then(|_| writer.close()));
    for _ in 0..4 {
        let (to, pause) = (ensemble.rng.pick(&members), ensemble.rng.below(SECOND));
        ensemble.wait(pause);
        let moved = Session::of(&zk).move_to(ensemble.servers[&to].address(), MOVE_MAX);
        zk = moved.and_then(|mut zk| zk.get("/", false).map(|_| zk)).unwrap_or_else(|error| {
            fail("reconnection-needs-no-disk", &format!("at zk{to}: {error}"))
        });
    }
    ensemble.repair(|_, _| true);
    if let Err(error) = zk.set("/", None, -1) {
        fail("kept-connection-writes", &format!("after moves with stuck disks: {error}"));
    }
    // A member mostly catches up during a move, so the load hardly meets one that is behind.
    let (mut ahead, to) = (Session::of(&zk), ensemble.rng.pick(&members));
    ahead.last_zxid.0 += 100;
    if ahead.move_to(ensemble.servers[&to].address(), MOVE_MAX).is_ok() {
        fail("never-back-in-time", &format!("zk{to} takes a client that has seen a later zxid"));
    }
}

/// The old member of a session never hears of its move, and the leader dies before any disk has it.
/// The others have missed it too, or have it only in memory, or lose it with their power.
pub fn lose_a_move(ensemble: &mut Ensemble, Roles { leader, followers }: &Roles) {
    let members = ensemble.members.ids();
    let from = ensemble.rng.pick(&steps::without(&members, &[*leader]));
    let mut old = probe::lock_holder(ensemble, from, LONG_TIMEOUT);
    settle(ensemble);
    let others = steps::without(&members, &[from]);
    // The sync of this write keeps the move out of the logs.
    let mut writer = probe::lock_holder(ensemble, *leader, LONG_TIMEOUT);
    stop_disks(ensemble);
    background(move || writer.set("/", None, -1));
    ensemble.wait(20 * MILLISECOND);
    ensemble.inject(Fault::Cut(*leader, from), LASTING);
    let mut to = ensemble.rng.pick(&others);
    if ensemble.rng.is_one_in(4) {
        followers.iter().for_each(|sid| ensemble.inject(Fault::Cut(*leader, *sid), LASTING));
        to = *leader;
    }
    let moved = Session::of(&old).move_to(ensemble.servers[&to].address(), MOVE_MAX);
    let victims = if ensemble.rng.is_one_in(2) { others } else { vec![*leader] };
    for sid in &victims {
        nemesis::reset_links(ensemble, *sid);
        let time = if sid == leader { ensemble.rng.pick(&[0, SECOND]) } else { 0 };
        ensemble.inject(Fault::PowerOff(*sid), time);
    }
    ensemble.repair(|fault, _| !matches!(fault, Fault::PowerOff(_)));
    if moved.is_ok() && victims.len() > 1 {
        count(rare::LOST_MOVE);
    }
    let pause = ensemble.rng.below(2 * SECOND);
    ensemble.wait(pause);
    let _judged_by_the_monitor = ensemble.run(move || old.set("/", None, -1));
}

/// An expiry is rounded up to a tick, and a long one would hide a delay.
pub fn short_tick(rng: &mut Rng) -> Settings {
    Settings { tick: 400 * MILLISECOND, init_limit: 50, sync_limit: 25, ..Settings::usual(rng) }
}

/// A dead client's lock goes in time. As in Java a new leader restarts its timeout, but of several
/// short pauses only the first may bring one.
pub fn dead_client(ensemble: &mut Ensemble, Roles { leader, followers }: &Roles) {
    let (timeout, pause) = (6 * SECOND, 2500 * MILLISECOND);
    let variant = ensemble.rng.below(7);
    settle(ensemble);
    if variant == 0 {
        // An earlier failover does not concern a new session.
        ensemble.inject(Fault::Paused(*leader), pause);
        ensemble.wait(pause + SECOND);
    }
    let sid = if variant == 2 { followers[0] } else { ensemble.rng.pick(&ensemble.members.ids()) };
    let session = probe::lock_holder(ensemble, sid, timeout).session_id();
    let since = kernel::now();
    let expiry = || log::expiry_since(since, session);
    let mut pauses = Vec::new();
    match variant {
        0 | 1 => {}
        2 => {
            let fault = ensemble.rng.pick(&[Fault::Killed(sid), Fault::PowerOff(sid)]);
            ensemble.inject(fault, LASTING);
        }
        3 => ensemble.inject(Fault::Killed(*leader), LASTING),
        4 => ensemble.inject(Fault::PowerOff(*leader), LASTING),
        _ => {
            for _ in (0..4).take_while(|_| expiry().is_none()) {
                ensemble.inject(Fault::Paused(log::leaders_since(0)[0].0), pause);
                pauses.push(kernel::now()..kernel::now() + pause);
                ensemble.wait(2 * pause);
            }
        }
    }
    ensemble.wait_until(4 * timeout, || expiry().is_some());
    let start = log::leaders_since(since).pop().map_or(since, |(_, at)| at);
    // A learner reports its sessions each half tick.
    let rounding = ensemble.settings.ticks(3) / 2 + 50 * MILLISECOND;
    let bound = timeout
        + rounding
        + match variant {
            0 | 1 => since,
            // Members may still follow the missing leader, until Java's would have elected.
            4 => since + ensemble.settings.ticks(ensemble.settings.sync_limit) + SECOND,
            _ => start + EXTENSION_MAX,
        };
    // No server expires a session while it stands still.
    let bound = pauses.iter().find(|it| it.contains(&bound)).map_or(bound, |it| it.end + rounding);
    if expiry().is_none_or(|at| at > bound) {
        let (at, bound) = (expiry().map(duration), duration(bound));
        fail(
            "expires-in-time",
            &format!("{session} of zk{sid} expires at {at:?}, not by {bound:?}"),
        );
    }
}

/// A follower applies a write between two roles. Its held client gets the event before the data, or
/// is disconnected in time if the next epoch cannot begin.
pub fn held_watch(ensemble: &mut Ensemble, Roles { leader, followers }: &Roles) {
    let [mut watcher, mut writer] =
        [followers[0], *leader].map(|sid| probe::lock_holder(ensemble, sid, LONG_TIMEOUT));
    settle(ensemble);
    let (_, before) = watcher.get("/", true).unwrap();
    followers.iter().for_each(|sid| ensemble.inject(Fault::Cut(*sid, *leader), LASTING));
    background(move || writer.set("/", None, -1));
    ensemble.wait(20 * MILLISECOND);
    ensemble.inject(Fault::Killed(*leader), LASTING);
    if ensemble.rng.is_one_in(3) {
        stop_disks(ensemble);
        return ensemble.wait(2 * ensemble.settings.hold_time());
    }
    ensemble.wait(SECOND);
    let (_, after) = watcher
        .get("/", false)
        .unwrap_or_else(|error| fail("reader-outlives-leader", &error.to_string()));
    if after.version > before.version
        && !matches!(watcher.next_event(duration(MILLISECOND)), Ok(Some(_)))
    {
        fail("event-before-data", &format!("zk{} has sent no event", followers[0]));
    }
}
