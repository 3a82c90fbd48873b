//! The control: the same faults with `failover=java` and with the default, which must not be clearly
//! worse for clients. It is the simulator's form of `zabkeeper compare faults`.
//!
//! If the default looks worse, both runs are repeated. The seed fails if six runs of the default are
//! all worse than all six of the control, in the same measure. So it misses a disadvantage that shows
//! only in some runs. The control is our own server: only `compare faults` shows whether
//! `failover=java` behaves like Java.

mod case;
mod measures;

use std::collections::BTreeSet;

use zabkeeper::proto::SessionId;

pub use case::Case;
use measures::{Measure, Run};

use super::ensemble::Ensemble;
use super::fault::Fault;
use super::procedures::steps;
use super::settings::JavaFailover;
use super::steady_clients::SteadyClients;
use super::{log, monitor, probe, progress};
use crate::kernel::trace::{count, fail, note};
use crate::kernel::{self, Nanos, SECOND};

/// So many runs of the default must all be worse than as many of the control. Elections, TCP's
/// backoff and the clients' choice of a server have several usual outcomes, and a sweep has
/// thousands of comparisons. Most end after the first pair of runs.
const RUNS: usize = 6;

pub fn compare(ensemble: &mut Ensemble, case: &Case) {
    count("comparisons with failover=java");
    let tested = if case.is_mixed { JavaFailover::Mixed } else { JavaFailover::Nobody };
    let (mut controls, mut runs, mut worse) = (Vec::new(), Vec::new(), Measure::ALL.to_vec());
    for _ in 0..RUNS {
        controls.push(run(ensemble, case, JavaFailover::All));
        runs.push(run(ensemble, case, tested));
        worse.retain(|measure| runs.iter().all(|run| run.is_worse(*measure, &controls, case)));
        if worse.is_empty() {
            return;
        }
        count("comparisons that needed one more pair of runs");
    }
    let lines = worse.iter().map(|measure| {
        let [ours, javas] =
            [&runs, &controls].map(|runs| Vec::from_iter(runs.iter().map(|run| run.get(*measure))));
        format!("{measure:?} is {ours:?}, and {javas:?} with failover=java\n")
    });
    fail("no-worse-than-java", &format!("{}in {case:?}", String::from_iter(lines)));
}

fn run(ensemble: &mut Ensemble, case: &Case, failover: JavaFailover) -> Run {
    note!("RUN with failover=java on: {failover:?}");
    start_empty(ensemble, failover);
    let serving = case.prepare(ensemble);
    let clients = SteadyClients::pairs(ensemble, &serving, case.timeout());
    let at = serving[case.dead_client_at % serving.len()];
    let mut dying = probe::lock_holder(ensemble, at, case.timeout());
    case.slow_down(ensemble, || dying.ping().unwrap());
    let (since, dead) = (kernel::now(), dying.session_id());
    drop(dying);

    let sick = case.strike(ensemble);
    let ended_at = kernel::now();
    let expired_at = await_expiry(ensemble, &clients, dead, since);
    let leaders = log::leaders_since(since);
    let records = clients.finish(ensemble);
    // A lock is free when a quorum has committed that, which the next write shows.
    let writes = records.iter().filter(|it| it.writes).flat_map(|it| &it.answers);
    let next_write = writes.filter(|it| it.asked_at > expired_at).map(|it| it.at).min();
    let answers = records.iter().filter(|it| it.writes).flat_map(|it| &it.answers);
    let mut versions = BTreeSet::new();
    if let Some(version) = answers.map(|it| it.stat.version).find(|it| !versions.insert(*it)) {
        fail("no-lost-write", &format!("two acknowledged writes have the version {version}"));
    }
    let freed_at = next_write.unwrap_or_else(kernel::now);
    Run {
        records,
        since,
        sick,
        isolated_leader: case
            .isolates_all()
            .then(|| (serving[0], ended_at - case.length()..ended_at)),
        dead_lock: freed_at - since,
        has_new_leader: !leaders.is_empty(),
        tick: ensemble.settings.tick,
    }
}

/// Waits until the clients are served and the dead one has no lock. Returns when its session expired.
fn await_expiry(
    ensemble: &mut Ensemble,
    clients: &SteadyClients,
    dead: SessionId,
    since: Nanos,
) -> Nanos {
    let (ended_at, bound) = (kernel::now(), progress::bound(&ensemble.settings));
    let line = format!("Expiring session {dead},");
    let last_expiry = || log::times_since(since, &line).first().map(|(_, at)| *at);
    let is_over =
        || last_expiry().is_some_and(|at| clients.are_served_since(at.max(ended_at + SECOND)));
    if !ensemble.wait_until(bound, is_over) {
        fail("progress", "after the faults a client is not served, or a dead one keeps its lock");
    }
    let expired_at = last_expiry().unwrap();
    // A leader without a quorum may decide on an expiry that its successor never sees.
    if let Some(&(leader, led_at)) = log::leaders_since(expired_at).first()
        && probe::has_lock(ensemble, leader, dead)
    {
        count("expiries that the next leader had to repeat");
        return await_expiry(ensemble, clients, dead, led_at);
    }
    last_expiry().unwrap()
}

/// Nothing remains of the last run.
fn start_empty(ensemble: &mut Ensemble, failover: JavaFailover) {
    let members = ensemble.members.ids();
    members.iter().for_each(|sid| ensemble.inject(Fault::PowerOff(*sid), Nanos::MAX));
    monitor::stop();
    members.iter().for_each(|sid| steps::empty(ensemble, *sid));
    members.iter().for_each(|sid| ensemble.set_round_trip(*sid, 0));
    ensemble.repair(|_, _| true);
    ensemble.use_usual_machines();
    ensemble.settings.java_failover = failover;
    monitor::start(ensemble);
    steps::start(ensemble, &members);
    progress::check_all(ensemble);
}
