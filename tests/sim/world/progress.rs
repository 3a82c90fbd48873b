//! Progress: once a quorum is healthy, writes succeed within a bound, whatever faults remain
//! elsewhere, and without an operator.

use std::collections::BTreeSet;
use std::time::Instant;

use super::ensemble::Ensemble;
use super::members::Sid;
use super::probe;
use super::settings::Settings;
use crate::kernel::trace::{count, fail, note};
use crate::kernel::{self, Nanos, SECOND, duration};

/// The default of `cnxTimeout`, after which an election gives up a connection.
const CONNECT_TIMEOUT: Nanos = 5 * SECOND;

/// The time within which a healthy quorum must take a write.
///
/// A member may have just begun a wait that only a timeout ends: `initLimit` for each of the three
/// steps of a leader, or `syncLimit`. The election that follows may have to give up a connection.
/// It may choose a server that is then lost, which costs `initLimit` again.
pub fn bound(settings: &Settings) -> Nanos {
    settings.ticks(4 * settings.init_limit + 2 * settings.sync_limit) + 2 * CONNECT_TIMEOUT
}

/// Repairs a smallest quorum, and leaves all other faults as they are until it has taken a write.
pub fn check_quorum(ensemble: &mut Ensemble) {
    let mut quorum = BTreeSet::from_iter(ensemble.enabled());
    let mut candidates = ensemble.enabled();
    ensemble.rng.shuffle(&mut candidates);
    // Those with faults are left out first.
    candidates.sort_by_key(|sid| !ensemble.faults().any(|fault| fault.is_within(&[*sid].into())));
    for sid in candidates {
        quorum.remove(&sid);
        if !ensemble.is_quorum(&quorum) {
            quorum.insert(sid);
        }
    }
    ensemble.repair(|fault, _| fault.is_within(&quorum));
    let held = ensemble.hold_faults();
    expect_write(ensemble, &quorum);
    ensemble.release_faults(held);
}

/// Repairs everything. Each member must then take a write.
pub fn check_all(ensemble: &mut Ensemble) {
    ensemble.repair(|_, _| true);
    let members = if ensemble.settings.is_standalone() { vec![1] } else { ensemble.members.ids() };
    for sid in members {
        expect_write(ensemble, &[sid].into());
    }
}

/// One of these servers must take a write within the bound.
pub fn expect_write(ensemble: &mut Ensemble, sids: &BTreeSet<Sid>) {
    note!("CHECK that one of {sids:?} takes a write");
    count("checks of progress");
    let (servers, bound) = (ensemble.addresses(sids.iter().copied()), bound(&ensemble.settings));
    let (start, tick) = (kernel::now(), ensemble.settings.tick);
    let timeout = duration(ensemble.settings.ticks(ensemble.settings.sync_limit + 2));
    let result = ensemble.run(move || {
        let deadline = Instant::now() + duration(bound);
        for server in servers.iter().cycle() {
            match probe::write(*server, timeout) {
                Err(error) if Instant::now() > deadline => return Err(error),
                Err(_) => kernel::scheduler::sleep(tick / 4 + (kernel::now() - start) / 16),
                Ok(()) => break,
            }
        }
        Ok(())
    });
    if let Err(error) = result {
        super::java::excuse_unproven_members(ensemble);
        let faults = Vec::from_iter(ensemble.faults());
        let bound = duration(bound);
        fail(
            "progress",
            &format!("no write through {sids:?} in {bound:?} ({error}), with {faults:?}"),
        );
    }
}
