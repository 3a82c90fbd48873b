//! Starts and fail-overs without other faults. No timeout of `initLimit` or `syncLimit` may be
//! needed for these, so the bound is far lower than [`progress::bound`].

use std::collections::BTreeSet;

use super::ensemble::Ensemble;
use super::fault::Fault;
use super::members::Sid;
use super::{java, monitor, probe, progress};
use crate::kernel::trace::{count, fail};
use crate::kernel::{self, MILLISECOND, Nanos, SECOND, duration};

/// Starts the whole ensemble a few times, in any order. At times one server comes only after the
/// others serve. Call it before there is any fault.
pub fn check_starts(ensemble: &mut Ensemble) {
    for _ in 0..ensemble.rng.between(1, if ensemble.settings.has_java { 8 } else { 3 }) {
        count("timed starts");
        let spread = ensemble.rng.pick(&[1, 100, 250, 500, 3000]) * MILLISECOND;
        let sids = ensemble.enabled();
        let late = Some(ensemble.rng.pick(&sids))
            .filter(|late| ensemble.rng.is_one_in(3) && others(ensemble, *late).is_some());
        let mut delays = Vec::from_iter(sids.iter().map(|_| ensemble.rng.below(spread)));
        if ensemble.rng.is_one_in(2) {
            delays.sort_unstable(); // Each is then a better leader than those before it.
        }
        for (sid, delay) in sids.iter().zip(delays) {
            let delay = if late == Some(*sid) { Nanos::MAX } else { delay };
            ensemble.inject(Fault::Killed(*sid), delay);
        }
        ensemble.wait(spread);
        let on_time = sids.into_iter().filter(|sid| late != Some(*sid));
        expect_soon(ensemble, "start", on_time.collect());
        // A leader that its voters have left must not wait for them while another one serves.
        for sid in ensemble.members.voters().into_iter().filter(|sid| late != Some(*sid)) {
            expect_soon(ensemble, "start", [sid].into());
        }
        if let Some(late) = late {
            ensemble.repair(|_, _| true);
            expect_soon(ensemble, "start", [late].into());
        }
    }
}

/// Kills the leader, if the others are a quorum. Call it before there is any other fault.
pub fn check_fail_over(ensemble: &mut Ensemble) {
    progress::check_all(ensemble);
    let Some(leader) = probe::leader(ensemble) else { return };
    let Some(others) = others(ensemble, leader) else { return };
    count("timed fail-overs");
    ensemble.inject(Fault::Killed(leader), Nanos::MAX);
    expect_soon(ensemble, "fail-over", others);
    ensemble.repair(|_, _| true);
}

/// The voters other than `sid`, if they are a quorum.
fn others(ensemble: &Ensemble, sid: Sid) -> Option<BTreeSet<Sid>> {
    let others = ensemble.members.voters().into_iter().filter(|other| *other != sid).collect();
    ensemble.is_quorum(&others).then_some(others)
}

/// One of these servers must soon take a write. The ticks are for the delays of disks, network and
/// threads, which grow with `tickTime`, and for the pauses between attempts.
pub fn expect_soon(ensemble: &mut Ensemble, rule: &str, sids: BTreeSet<Sid>) {
    let since = kernel::now();
    // A proxy can hide that a server is stopped, so empty voters wait for its silence.
    let is_empty = |sid: &Sid| monitor::history_of(*sid).is_none_or(|it| it == Default::default());
    let waits = kernel::with(|it| it.network.has_proxies)
        && ensemble.faults().next().is_some()
        && sids.iter().any(is_empty);
    let silence =
        if waits { ensemble.settings.ticks(ensemble.settings.sync_limit) + SECOND } else { 0 };
    progress::expect_write(ensemble, &sids);
    let bound =
        3 * SECOND + ensemble.settings.ticks(2) + silence + java::delay_since(ensemble, since);
    let (taken, bound) = (duration(kernel::now() - since), duration(bound));
    if taken > bound {
        fail(rule, &format!("the first write through {sids:?} took {taken:?}, over {bound:?}"));
    }
}
