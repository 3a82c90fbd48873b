//! The states in which no quorum can exist without an operator. Each is computed from the faults and the
//! disks. A server's log proves nothing, because the server is what is being tested.
//!
//! `tests/ensemble/replication/javas_limits.rs` brings the real Java into states that are excused as
//! its behaviour, here and in the monitor. A new excuse of that kind needs a test there.

use std::collections::BTreeSet;

use super::ensemble::Ensemble;
use super::fault::Fault;
use super::java::{self, DATA, dynamic_version, first_number};
use super::members::{Line, Sid};
use super::server::ZOO_CFG;
use super::{monitor, probe, progress};
use crate::kernel;
use crate::kernel::disk::View;
use crate::kernel::trace::{self, count};

/// Whether a change may be pending whose quorum needs a server that still observes. As in Java an observer
/// gets no proposals, so the change waits for another voter.
pub fn needs_an_observer(ensemble: &Ensemble, quorum: &BTreeSet<Sid>) -> bool {
    let has_next = |sid: &Sid| ensemble.servers[sid].disk(java::has_next);
    // The members that have the pending change count it as a voter only by their active list.
    let is_voter = |sid: &Sid| {
        let start = format!("server.{sid}=");
        quorum.iter().filter(|it| has_next(it)).all(|other| {
            let known = active_members(ensemble, *other);
            known.lines().any(|line| line.starts_with(&start) && line.contains(":participant"))
        })
    };
    let voters = quorum.iter().copied().filter(is_voter).collect();
    ensemble.proposed.iter().chain([&ensemble.members]).any(|members| !members.is_quorum(&voters))
}

/// Whether `quorum` needs a voter without data or without logs. Its members cannot tell whether a voter outside
/// has a longer history, and so whether serving would lose writes.
pub fn needs_an_empty_voter(ensemble: &Ensemble, quorum: &BTreeSet<Sid>) -> bool {
    let with_data = quorum.iter().copied().filter(|sid| !monitor::counts_as_empty(*sid));
    let has_data = |sid: &Sid| monitor::history_of(*sid) > Some(Default::default());
    let sids = ensemble.enabled();
    !ensemble.is_quorum(&with_data.collect())
        && sids.iter().any(|sid| !quorum.contains(sid))
        && sids.iter().any(has_data)
}

/// The same for a voter whose repair was interrupted. It does not count while another voter is away.
pub fn needs_a_voter_in_doubt(ensemble: &Ensemble, quorum: &BTreeSet<Sid>) -> bool {
    let counted = quorum.iter().copied().filter(|sid| !monitor::is_in_doubt(*sid));
    !ensemble.is_quorum(&counted.collect())
        && ensemble.members.voters().iter().any(|sid| !quorum.contains(sid))
}

/// A server with a fault outside of `quorum`, if that has a member with Java's timing.
///
/// Java votes for the best candidate whether or not it can lead, and follows a leader whose disk is stuck.
/// So the check stops that server, and begins again.
pub fn sick_candidate_of_java(ensemble: &Ensemble, quorum: &BTreeSet<Sid>) -> Option<Sid> {
    let is_java = |sid: &Sid| ensemble.servers[sid].program.has_javas_timing();
    let outside = ensemble.enabled().into_iter().filter(|sid| !quorum.contains(sid));
    outside.filter(|sid| is_java(sid) || quorum.iter().any(is_java)).find(|sid| {
        let with_it = quorum | &[*sid].into();
        ensemble.faults().any(|fault| fault.is_within(&with_it) && !fault.keeps_down(*sid))
    })
}

/// A voter that reaches a part of `quorum`, and too few servers to lead. That part passes its vote on.
///
/// Java elects it again and again. Our members avoid it only for a time, and may do so out of step. That
/// matters if they have no healthy voter to spare. So the check stops that server, and begins again.
pub fn partly_reached_candidate(ensemble: &Ensemble, quorum: &BTreeSet<Sid>) -> Option<Sid> {
    let is_cut = |pair: [Sid; 2]| {
        ensemble.faults().any(
            |fault| matches!(*fault, Fault::Cut(from, to) if [[from, to], [to, from]].contains(&pair)),
        )
    };
    let is_up = |sid: &Sid| !ensemble.faults().any(|fault| fault.keeps_down(*sid));
    let is_healthy =
        |sid: &Sid| !ensemble.faults().any(|fault| fault.is_within(&(quorum | &[*sid].into())));
    let vote = |sid: &Sid| (monitor::history_of(*sid), *sid);
    let running = BTreeSet::from_iter(ensemble.enabled().into_iter().filter(is_up));
    let voters = BTreeSet::from_iter(ensemble.members.voters());
    let outside = &(&voters & &running) - quorum;
    if outside.iter().any(is_healthy) {
        return None;
    }
    outside.into_iter().find(|sid| {
        let reached = running.iter().copied().filter(|other| !is_cut([*sid, *other])).collect();
        !quorum.is_disjoint(&reached)
            && !ensemble.is_quorum(&reached)
            && quorum.iter().all(|other| vote(sid) > vote(other))
    })
}

/// The leader that a server refuses because it has accepted a later epoch, which then never began.
///
/// Beside Java it stays out until the others elect again, so the check restarts that leader. Each
/// election raises the epoch.
pub fn refused_leader(ensemble: &Ensemble, sid: Sid) -> Option<Sid> {
    let epoch = |sid: Sid| {
        ensemble.servers[&sid].disk(|disk| first_number(disk, &format!("{DATA}/acceptedEpoch")))
    };
    let has_java = ensemble.servers.values().any(|server| server.program.has_javas_timing());
    probe::leader(ensemble).filter(|leader| has_java && epoch(*leader) < epoch(sid))
}

/// Whether all voters that a server knows have left or moved while it was away. As in Java it then has
/// nobody to ask, and the manual tells its operator to give it the present list, and to choose that.
pub fn knows_no_voter(ensemble: &Ensemble, sid: Sid) -> bool {
    ensemble.settings.has_reconfig
        && ensemble.members.voters() != [sid]
        && known_voters(ensemble, sid).is_empty()
}

/// The other voters that a server takes for voters, at their present ports.
pub fn known_voters(ensemble: &Ensemble, sid: Sid) -> Vec<Sid> {
    if !ensemble.settings.has_reconfig {
        return Vec::new();
    }
    let known = active_members(ensemble, sid);
    let is_known = |&(other, line): &(&Sid, &Line)| {
        let (start, end) =
            (format!("server.{other}="), format!(":{}:participant", line.election_port));
        *other != sid
            && line.is_voter
            && known.lines().any(|text| text.starts_with(&start) && text.contains(&end))
    };
    ensemble.members.lines.iter().filter(is_known).map(|(other, _)| *other).collect()
}

/// The text of the members that are in effect at a server.
fn active_members(ensemble: &Ensemble, sid: Sid) -> String {
    ensemble.servers[&sid].disk(|disk| {
        let read =
            |path: &str| Some(String::from_utf8_lossy(disk.read(View::Live, path)?).into_owned());
        let zoo_cfg = read(ZOO_CFG).unwrap();
        let dynamic = zoo_cfg.lines().find_map(|line| line.strip_prefix("dynamicConfigFile="));
        read(&format!("{DATA}/activatedConfig")).or_else(|| read(dynamic?)).unwrap_or(zoo_cfg)
    })
}

/// Called when there is no progress. Checks the clients' history and ends the run if an operator would have
/// to force the members: the newest ones are in effect only at servers whose word does not count. Those
/// are Java-like, or they are removed and refuse to start, while the others still need their vote.
pub fn end_if_members_are_undecided(ensemble: &mut Ensemble) {
    let version = |sid: &Sid| {
        ensemble.servers[sid].disk(|disk| {
            dynamic_version(disk).max(first_number(disk, &format!("{DATA}/activatedConfig")))
        })
    };
    let lately = kernel::now().saturating_sub(progress::bound(&ensemble.settings) / 2);
    let is_refused = |sid: &Sid| ensemble.servers[sid].refused_at.is_some_and(|at| at >= lately);
    let was_java = |sid: &Sid| ensemble.servers[sid].program.was_java;
    let sids = ensemble.enabled();
    let Some(oldest) = sids.iter().filter(|sid| !is_refused(sid)).map(version).min() else {
        return;
    };
    let is_pending = sids.iter().any(|sid| ensemble.servers[sid].disk(java::has_next));
    let newer = Vec::from_iter(sids.iter().filter(|sid| version(sid) > oldest));
    if is_pending && newer.iter().any(|sid| is_refused(sid)) {
        count("excused: only a removed server knows that its removal is committed");
    } else if !newer.is_empty() && newer.iter().all(|sid| was_java(sid)) {
        count("excused: only Java-like servers have activated the members");
    } else {
        return;
    }
    if let Some(load) = ensemble.load.take() {
        load.abandon(ensemble);
    }
    trace::finish();
}

/// A leader with a sick disk stays, as Java's does, while it hears no quorum that could do without it.
pub fn needed_sick_leader(ensemble: &mut Ensemble, quorum: &BTreeSet<Sid>) -> Option<Sid> {
    // The probe is a client, from which the leader may be cut off.
    let leader = probe::leader(ensemble)
        .or_else(|| quorum.iter().find_map(|sid| monitor::leader_of(*sid)))?;
    let is_sick = ensemble.faults().any(
        |fault| matches!(*fault, Fault::SlowDisk(sid, _) | Fault::StuckDisk(sid, _) if sid == leader),
    );
    let is_cut = |sid: &Sid| {
        ensemble.faults().any(|fault| {
            matches!(*fault, Fault::Cut(from, to) if [(from, to), (to, from)].contains(&(leader, *sid)))
                || matches!(*fault, Fault::ClosedPort(host, _) if host == leader)
        })
    };
    (is_sick && quorum.iter().any(is_cut)).then_some(leader)
}
