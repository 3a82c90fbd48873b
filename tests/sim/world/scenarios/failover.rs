//! A leader is given up early if a quorum can do better without it, and only then
//! (`docs/internals/leader-change.md`).

use super::{LASTING, LONG_TIMEOUT, Roles, settle};
use crate::kernel::trace::fail;
use crate::kernel::{self, MILLISECOND, Nanos, SECOND, duration};
use crate::world::admin::Admin;
use crate::world::ensemble::{Ensemble, background};
use crate::world::fault::Fault;
use crate::world::procedures::steps;
use crate::world::steady_clients::SteadyClients;
use crate::world::{log, nemesis, probe, progress, starts};

const SILENT_FAILOVER_MAX: Nanos = 2500 * MILLISECOND;
/// An answer that has waited for no timer.
const PROMPT: Nanos = 200 * MILLISECOND;

/// The leader and some of its learners are cut off with their clients. The monitor checks what those get.
pub fn replaced_leader(ensemble: &mut Ensemble, Roles { leader, followers }: &Roles) {
    let (timeout, is_paused) = (ensemble.settings.ticks(2), ensemble.rng.is_one_in(3));
    let mut minority = vec![*leader];
    // One that stands still cannot tell its learners.
    if !is_paused {
        minority.extend(&followers[..followers.len() / 2 - 1]);
        minority.extend(ensemble.members.observers());
    }
    let clients = SteadyClients::readers(ensemble, &minority, timeout);
    settle(ensemble);
    let since = kernel::now();
    nemesis::cut_off(ensemble, &minority, LASTING);
    if is_paused {
        ensemble.inject(Fault::Paused(*leader), SILENT_FAILOVER_MAX);
    }
    ensemble.wait(SILENT_FAILOVER_MAX);
    if log::leaders_since(since).is_empty() {
        fail("silent-leader", &format!("nobody has replaced zk{leader}"));
    }
    if let Some(sid) = minority.iter().find(|sid| Admin::of(ensemble, **sid).is_ready()) {
        fail("replaced-leader-is-not-ready", &format!("zk{sid} says that it is ready"));
    }
    ensemble.wait(3 * timeout);
    clients.finish(ensemble);
}

/// The others are no quorum without the leader, so it goes on answering reads.
pub fn needed_leader(ensemble: &mut Ensemble, Roles { leader, followers }: &Roles) {
    let (down, up) = followers.split_at(followers.len() / 2);
    down.iter().for_each(|sid| ensemble.inject(Fault::Killed(*sid), LASTING));
    let clients = SteadyClients::readers(ensemble, &[*leader], LONG_TIMEOUT);
    let mut writer = probe::lock_holder(ensemble, *leader, LONG_TIMEOUT);
    settle(ensemble);
    let (since, limit) = (kernel::now(), ensemble.settings.ticks(ensemble.settings.sync_limit));
    let (fault, time) = ensemble.rng.pick(&[
        (Fault::StuckDisk(*leader, LASTING), limit * 3 / 2),
        (Fault::Paused(up[0]), limit / 2),
        (Fault::Cut(*leader, up[0]), limit / 2),
    ]);
    ensemble.inject(fault, time);
    background(move || writer.set("/", None, -1).and_then(|_| writer.close()));
    ensemble.wait(time);
    clients.expect_undisturbed(ensemble, "needed-leader-serves", PROMPT);
    expect_no_election(since);
}

/// A loss of up to a second elects nobody, although TCP stays silent for longer.
pub fn short_loss(ensemble: &mut Ensemble, roles: &Roles) {
    let members = ensemble.members.ids();
    let clients = SteadyClients::pairs(ensemble, &members, 6 * SECOND);
    let since = kernel::now();
    for _ in 0..3 {
        settle(ensemble);
        let time = SECOND - ensemble.rng.below(10) * ensemble.rng.below(50 * MILLISECOND);
        for sid in ensemble.rng.pick(&[&members[..], &[roles.leader]]) {
            nemesis::cut_from_servers(ensemble, *sid, time);
        }
        ensemble.wait(2 * SECOND);
    }
    expect_no_election(since);
    clients.expect_undisturbed(ensemble, "short-loss-unnoticed", 2 * SECOND);
}

/// If all disks or links are slow, no other winner would be quicker than the first.
pub fn slow_failover(ensemble: &mut Ensemble, Roles { leader, followers }: &Roles) {
    let (sync_ms, round_trip_ms) = ensemble.rng.pick(&[(300, 0), (1200, 0), (3000, 0), (2, 300)]);
    ensemble.set_sync_time(sync_ms * MILLISECOND);
    followers.iter().for_each(|sid| ensemble.set_round_trip(*sid, round_trip_ms * MILLISECOND));
    settle(ensemble);
    let since = kernel::now();
    ensemble.inject(Fault::Killed(*leader), LASTING);
    let bound = 2 * SECOND + (6 * sync_ms + 12 * round_trip_ms) * MILLISECOND;
    if !ensemble.wait_until(bound, || !log::leaders_since(since).is_empty()) {
        fail("slow-failover", &format!("nobody leads after {:?}", duration(bound)));
    }
    if let [(_, line), _, ..] = &log::logged_since(since, "leading - synchronization")[..] {
        fail("slow-failover", &format!("a second epoch begins: {line}"));
    }
    followers.iter().for_each(|sid| ensemble.set_round_trip(*sid, 0));
    ensemble.use_usual_machines();
}

/// A hand-over to a far member succeeds. One to a member that nobody reaches is refused, unnoticed.
pub fn successor(ensemble: &mut Ensemble, Roles { leader, followers }: &Roles) {
    let (to, is_reached, members) =
        (followers[0], ensemble.rng.is_one_in(2), ensemble.members.ids());
    let clients = SteadyClients::pairs(ensemble, &members, LONG_TIMEOUT);
    if is_reached {
        ensemble.set_round_trip(to, 300 * MILLISECOND);
        // The leader takes the first slow pings for outliers.
        ensemble.wait(ensemble.settings.ticks(30) + SECOND);
    } else {
        ensemble.inject(Fault::ClosedPort(to, ensemble.members.lines[&to].quorum_port), LASTING);
    }
    settle(ensemble);
    let (since, admin) = (kernel::now(), Admin::of(ensemble, *leader));
    let result = ensemble.run(move || admin.transfer_leadership(Some(to)));
    if is_reached {
        clients.finish(ensemble);
        progress::check_all(ensemble);
        if result.is_err() || steps::leader(ensemble) != to {
            fail("hand-over", &format!("to the far zk{to}: {result:?}"));
        }
        return ensemble.set_round_trip(to, 0);
    }
    if result.is_ok() || !log::logged_since(since, "Peer state changed").is_empty() {
        fail("successor-is-reached", &format!("zk{leader} has given up for zk{to}: {result:?}"));
    }
    clients.expect_undisturbed(ensemble, "successor-is-reached", PROMPT);
}

/// The only member of a quorum that has all writes wins, whatever its priority.
pub fn last_resort(ensemble: &mut Ensemble, Roles { leader, followers }: &Roles) {
    let (lagging, members) = (&followers[..followers.len() / 2], ensemble.members.ids());
    steps::stop(ensemble, lagging);
    progress::expect_write(ensemble, &[*leader].into());
    steps::settle(ensemble);
    steps::stop(ensemble, &members);
    ensemble.server(*leader).priority = "last-resort";
    steps::start(ensemble, &[lagging, &[*leader]].concat());
    starts::expect_soon(ensemble, "start", [*leader].into());
    steps::start(ensemble, &members);
}

fn expect_no_election(since: Nanos) {
    if let Some((_, line)) = log::logged_since(since, "Peer state changed").last() {
        fail("no-needless-election", line);
    }
}
