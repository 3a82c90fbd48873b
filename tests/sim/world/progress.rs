//! Progress: once a quorum is healthy, writes succeed within a bound, whatever faults remain
//! elsewhere, and without an operator.
//!
//! The bound is 2 × `initLimit` + `syncLimit` + `cnxTimeout`. At the end of the run, every member must
//! accept a write.

use std::collections::BTreeSet;
use std::time::Instant;

use zabkeeper::client::ClientError;

use super::ensemble::Ensemble;
use super::excuses::{
    self, known_voters, knows_no_voter, needs_an_observer, refused_leader, sick_candidate_of_java,
};
use super::fault::Fault;
use super::members::Sid;
use super::probe;
use super::procedures::steps;
use super::server::ZOO_CFG;
use super::settings::Settings;
use crate::kernel::trace::{count, fail, note};
use crate::kernel::{self, Nanos, SECOND, duration};

/// The default of `cnxTimeout`, after which an election gives up a connection.
const CONNECT_TIMEOUT: Nanos = 5 * SECOND;

/// The time within which a healthy quorum must take a write.
///
/// A member may have just begun a wait that only `initLimit` or `syncLimit` ends. The election that follows
/// may have to give up a connection. It may choose a server that is then lost, which costs `initLimit` again.
pub fn bound(settings: &Settings) -> Nanos {
    settings.ticks(2 * settings.init_limit + settings.sync_limit) + CONNECT_TIMEOUT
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
    // An empty voter cannot stand in for one that may have more data.
    let lost_disks = ensemble.lost_disks.take();
    if excuses::needs_an_empty_voter(ensemble, &quorum) {
        count("quorums with an empty voter that were repaired in whole");
        quorum.extend(ensemble.enabled());
    }
    ensemble.repair(|fault, _| fault.is_within(&quorum));
    let held = ensemble.hold_faults();
    let mut stopped = Vec::new();
    while let Err(error) = try_write(ensemble, &quorum) {
        if let Some(sid) = excuses::needed_sick_leader(ensemble, &quorum) {
            count("excused: a leader with a sick disk hears no quorum without it");
            ensemble.disable(sid);
            stopped.push(sid);
            continue;
        }
        let Some(sid) = sick_candidate_of_java(ensemble, &quorum) else {
            if let Some(sid) = excuses::partly_reached_candidate(ensemble, &quorum) {
                count("excused: a server that reaches no quorum wins through a part of one");
                ensemble.disable(sid);
                stopped.push(sid);
                continue;
            }
            if needs_an_observer(ensemble, &quorum) {
                count("excused: a pending change needs the observer that it promotes");
                break;
            }
            if excuses::needs_an_empty_voter(ensemble, &quorum) {
                count("excused: a quorum with an empty voter waits for another one");
                break;
            }
            if excuses::needs_a_voter_in_doubt(ensemble, &quorum) {
                count("excused: a quorum with a voter in doubt waits for another one");
                break;
            }
            no_progress(ensemble, &quorum, &error)
        };
        count(match ensemble.settings.has_java {
            true => "excused: Java-like members keep electing a sick server",
            false => "excused: members with failover=java keep electing a sick server",
        });
        ensemble.disable(sid);
        stopped.push(sid);
    }
    stopped.into_iter().for_each(|sid| ensemble.server(sid).is_enabled = true);
    ensemble.release_faults(held);
    ensemble.lost_disks = lost_disks;
}

/// Repairs everything. Each member must then take a write.
pub fn check_all(ensemble: &mut Ensemble) {
    ensemble.repair(|_, _| true);
    let members = if ensemble.settings.is_standalone() { vec![1] } else { ensemble.members.ids() };
    for sid in members {
        let mut with_list = BTreeSet::new();
        while let Err(error) = try_write(ensemble, &[sid].into()) {
            // The only voters that it knows may be such members.
            let mut lost = known_voters(ensemble, sid);
            if lost.is_empty() {
                lost.push(sid);
            }
            let are_lost = lost.iter().all(|other| knows_no_voter(ensemble, *other));
            if let Some(sid) = lost.into_iter().find(|it| are_lost && with_list.insert(*it)) {
                count("excused: a member knows no voter");
                ensemble.disable(sid);
                ensemble.servers[&sid].configure(&ensemble.settings, &ensemble.members);
                steps::tool(ensemble, sid, &format!("membership choose {ZOO_CFG} config"), 0);
                ensemble.server(sid).is_enabled = true;
                continue;
            }
            let Some(leader) = refused_leader(ensemble, sid) else {
                no_progress(ensemble, &[sid].into(), &error)
            };
            count("excused: a later epoch is promised beside Java-like members");
            ensemble.inject(Fault::Killed(leader), 0);
        }
    }
}

/// One of these servers must take a write within the bound.
pub fn expect_write(ensemble: &mut Ensemble, sids: &BTreeSet<Sid>) {
    if let Err(error) = try_write(ensemble, sids) {
        no_progress(ensemble, sids, &error);
    }
}

fn try_write(ensemble: &mut Ensemble, sids: &BTreeSet<Sid>) -> Result<(), ClientError> {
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
    match 4 * (kernel::now() - start) / bound {
        _ if result.is_err() => {}
        0 => {}
        1 => count("checks of progress that took over 1/4 of the bound"),
        2 => count("checks of progress that took over 2/4 of the bound"),
        _ => count("checks of progress that took over 3/4 of the bound"),
    }
    result
}

fn no_progress(ensemble: &mut Ensemble, sids: &BTreeSet<Sid>, error: &ClientError) -> ! {
    excuses::end_if_members_are_undecided(ensemble);
    let (bound, faults) = (duration(bound(&ensemble.settings)), Vec::from_iter(ensemble.faults()));
    fail("progress", &format!("no write through {sids:?} in {bound:?} ({error}), with {faults:?}"))
}
