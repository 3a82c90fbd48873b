//! What a run has done and measured, and the table of its verdict.

use std::collections::BTreeMap;
use std::time::Duration;

use super::files::Files;
use super::growth::{Growth, Resource, SAMPLES_MIN, Series};
use super::schedule::{Kind, NodeId, ROUNDS_FOR_ALL_KINDS};
use super::servers::SNAP_COUNT;
use crate::workload::Counts;

/// After so many writes, each server must have taken and purged snapshots.
const WRITES_FOR_PURGES: usize = 20 * SNAP_COUNT;

/// A server that is a member for the whole run.
#[derive(Debug, Default)]
pub(super) struct Member {
    pub is_java: bool,
    /// Whether it is the one that is never killed.
    pub is_kept: bool,
    pub files: Files,
    /// In the order of [`Resource::ALL`].
    pub series: [Series; 4],
}

#[derive(Debug, Default)]
pub(super) struct Report {
    pub rounds: usize,
    pub faults: BTreeMap<Kind, usize>,
    pub counts: Counts,
    pub storm_connections: usize,
    /// The longest time from the end of a fault until writes succeeded.
    pub slowest_recovery: Duration,
    pub members: BTreeMap<NodeId, Member>,
}

#[derive(Debug, Default)]
pub(super) struct Verdict {
    pub table: Vec<String>,
    pub failures: Vec<String>,
    pub is_growth_judged: bool,
}

impl Report {
    pub(super) fn add_round(&mut self, counts: Counts) {
        self.rounds += 1;
        self.counts.operations += counts.operations;
        self.counts.acknowledged_writes += counts.acknowledged_writes;
        self.counts.events += counts.events;
        self.counts.moves += counts.moves;
        self.counts.expiries += counts.expiries;
    }

    pub(super) fn verdict(&self) -> Verdict {
        let Counts { operations, acknowledged_writes, events, moves, expiries, .. } = self.counts;
        let mut verdict = Verdict::default();
        let is_long = self.rounds >= SAMPLES_MIN;
        verdict.count("rounds", self.rounds, false);
        verdict.count("checked operations", operations, is_long);
        verdict.count("acknowledged writes", acknowledged_writes, is_long);
        verdict.count("watch events", events, is_long);
        verdict.count("moved sessions", moves, is_long);
        verdict.count("expired sessions", expiries, is_long);
        for kind in Kind::ALL {
            let count = self.faults.get(&kind).copied().unwrap_or(0);
            verdict.count(&format!("{}s", kind.name()), count, self.rounds >= ROUNDS_FOR_ALL_KINDS);
        }
        verdict.count("connections in storms", self.storm_connections, is_long);
        for (id, Member { files, .. }) in &self.members {
            let is_due = acknowledged_writes >= WRITES_FOR_PURGES && self.rounds > 1;
            verdict.count(&format!("node {id}: snapshots"), files.snapshots, is_due);
            verdict.count(&format!("node {id}: purged snapshots"), files.purged, is_due);
        }
        verdict.row("slowest recovery, ms", self.slowest_recovery.as_millis(), "");
        for (id, member) in &self.members {
            for (resource, series) in Resource::ALL.into_iter().zip(&member.series) {
                verdict.growth(*id, member, resource, series);
            }
        }
        verdict
    }
}

impl Verdict {
    fn row(&mut self, name: &str, value: impl std::fmt::Display, note: &str) {
        self.table.push(format!("{name:<26} {value:>10}  {note}").trim_end().to_owned());
    }

    fn count(&mut self, name: &str, count: usize, is_due: bool) {
        if count == 0 && is_due {
            self.failures.push(format!("{name}: none, although the run was long enough"));
        }
        let note = if is_due { "NEVER HAPPENED" } else { "the run was too short" };
        self.row(name, count, if count == 0 { note } else { "" });
    }

    fn growth(&mut self, id: NodeId, member: &Member, resource: Resource, series: &Series) {
        let Some(last) = series.last else { return };
        let name = format!("node {id}: {}", resource.name());
        let exemption = match member {
            Member { is_java: true, .. } => Some("Java"),
            Member { is_kept: false, .. } if resource != Resource::Disk => Some("is restarted"),
            _ => None,
        };
        let note = match (series.judge(resource), exemption) {
            (Growth::TooShort, None) => "too short to judge".to_owned(),
            (Growth::TooShort, Some(why)) => format!("not judged ({why})"),
            (Growth::Steady { early, late } | Growth::Grows { early, late }, Some(why)) => {
                format!("not judged ({why}): early {early}, late {late}")
            }
            (Growth::Steady { early, late }, None) => {
                self.is_growth_judged = true;
                format!("steady: early {early}, late {late}")
            }
            (Growth::Grows { early, late }, None) => {
                self.failures.push(format!("{name} grew from {early} to {late}"));
                format!("GROWS: early {early}, late {late}")
            }
        };
        self.row(&name, last, &note);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_that_never_happened_fails_only_a_run_that_was_long_enough() {
        let faults = Kind::ALL.into_iter().skip(1).map(|kind| (kind, 1)).collect();
        let mut report = Report { rounds: 2, faults, ..Report::default() };
        assert!(report.verdict().failures.is_empty());
        report.rounds = ROUNDS_FOR_ALL_KINDS;
        assert_eq!(report.verdict().failures, ["kills: none, although the run was long enough"]);
    }

    #[test]
    fn growth_counts_where_no_restart_hides_it_and_never_for_java() {
        let failures = |is_java, is_kept| {
            let mut member = Member { is_java, is_kept, ..Member::default() };
            for series in &mut member.series {
                (0..40).for_each(|round| series.push(round * 10_000));
            }
            Report { members: [(1, member)].into(), ..Report::default() }.verdict().failures
        };
        assert_eq!(failures(false, true).len(), 4);
        assert_eq!(failures(false, false), ["node 1: disk KiB grew from 190000 to 300000"]);
        assert!(failures(true, false).is_empty());
    }
}
