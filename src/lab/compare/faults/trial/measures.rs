//! Computes the measures and the timeline of a trial from the clients' logs.

use super::history::{Entry, Event, Log, Role};
use crate::compare::faults::case::{Fault, Target, name};
use crate::compare::faults::run::{Measure, Run, Span};

/// The timeline shows waits from this length on.
const SHOWN_WAIT_MS: u64 = 500;

/// A fault as it took place.
pub(super) struct Hit {
    pub fault: Fault,
    pub members: Vec<u8>,
    /// The leader at the start of its round.
    pub leader: u8,
    pub start_ms: u64,
    pub end_ms: Option<u64>,
}

/// The part of a trial that counts.
pub(super) struct Observation {
    pub logs: Vec<Log>,
    pub hits: Vec<Hit>,
    pub start_ms: u64,
    pub end_ms: u64,
    pub has_settled: bool,
    pub leader_changes: u64,
}

/// A time without a connection.
struct Absence {
    start_ms: u64,
    end_ms: u64,
    timeout_ms: u64,
}

impl Observation {
    /// The run, without the measures for which the servers must be asked. A time without writes
    /// is a stall as far as it exceeds `usual_gap_ms`.
    pub(super) fn to_run(&self, usual_gap_ms: u64) -> Run {
        let of = |roles: &'static [Role]| self.logs.iter().filter(|log| roles.contains(&log.role));
        let (writers, readers) = (of(&[Role::Writer, Role::ExtraWriter]), of(&[Role::Reader]));
        let count = |is_counted: &dyn Fn(&Entry) -> bool| {
            self.entries().filter(|it| it.at_ms >= self.start_ms && is_counted(it)).count() as u64
        };
        let count_of = |event: Event| count(&|entry| entry.event == event);
        let closed_at_others = |has_write| {
            count(&|entry| entry.event == Event::Closed { has_write } && !self.is_at_sick(entry))
        };
        let away = |margin_ms| {
            let is_long = |it: &Absence| it.end_ms - it.start_ms > it.timeout_ms + margin_ms;
            self.logs.iter().filter(|log| self.absences(log).iter().any(is_long)).count() as u64
        };
        let window = (self.start_ms, self.end_ms);
        let waits = readers.clone().flat_map(|log| gaps([log], window));
        let waits_at_others = readers.clone().flat_map(|log| {
            gaps([log], window).into_iter().filter(|wait| !self.began_at_leader(log, *wait))
        });
        let before = (self.start_ms.saturating_sub(1500), self.start_ms);
        let overlaps = of(&[Role::Holder]).filter_map(|log| self.lock_overlap(log));
        let stall = |(from, to): (u64, u64)| (to - from).saturating_sub(usual_gap_ms);
        let measures = [
            (Measure::Writers, writers.clone().count() as u64),
            (Measure::WriteStallsMs, gaps(writers.clone(), window).into_iter().map(stall).sum()),
            (Measure::WriteGapMs, longest(gaps(writers.clone(), window))),
            (Measure::WriteGapBeforeMs, longest(gaps(writers, before))),
            (Measure::ReadGapMs, longest(gaps(readers, window))),
            (Measure::ReaderWaitMs, longest(waits)),
            (Measure::ReaderWaitAtOthersMs, longest(waits_at_others)),
            (Measure::Closed, count(&|entry| matches!(entry.event, Event::Closed { .. }))),
            (Measure::ClosedAtOthersWithWrite, closed_at_others(true)),
            (Measure::ClosedAtOthersWithoutWrite, closed_at_others(false)),
            (Measure::WritesInDoubt, count_of(Event::Closed { has_write: true })),
            (Measure::Away, away(0)),
            (Measure::ClearlyAway, away(1000)),
            (Measure::Expired, count_of(Event::Expired)),
            (Measure::TwoOwnersMs, longest(overlaps.chain(self.stale_reads()))),
            (Measure::LockReleaseMs, longest(of(&[Role::Dead]).filter_map(|log| self.lock(log)))),
            (Measure::Errors, count_of(Event::Error)),
            (Measure::MissedEvents, count_of(Event::MissedNotification)),
            (Measure::LeaderChanges, self.leader_changes),
        ];
        Run {
            measures: measures.into(),
            timeline: self.timeline(),
            length_ms: self.end_ms - self.start_ms,
            has_settled: self.has_settled,
        }
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.logs.iter().flat_map(|log| &log.entries)
    }

    /// Whether a fault of a single member had hit this one by then.
    fn is_at_sick(&self, entry: &Entry) -> bool {
        let mut single = self.hits.iter().filter(|hit| hit.fault.target != Target::All);
        single.any(|hit| hit.start_ms <= entry.at_ms && hit.members.contains(&entry.member))
    }

    fn began_at_leader(&self, log: &Log, (start_ms, end_ms): (u64, u64)) -> bool {
        let member = log.entries.iter().rfind(|it| it.at_ms <= start_ms).map(|it| it.member);
        member == self.hits.iter().rfind(|hit| hit.start_ms <= end_ms).map(|hit| hit.leader)
    }

    fn absences(&self, log: &Log) -> Vec<Absence> {
        let (mut absences, mut granted_ms) = (Vec::<Absence>::new(), 0);
        for Entry { at_ms, event, .. } in &log.entries {
            if let Event::Connected { timeout_ms } = event {
                granted_ms = *timeout_ms;
                if let Some(absence) = absences.last_mut() {
                    absence.end_ms = *at_ms;
                }
            } else if let Event::Closed { .. } = event {
                absences.push(Absence {
                    start_ms: *at_ms,
                    end_ms: self.end_ms,
                    timeout_ms: granted_ms,
                });
            }
        }
        absences.retain(|absence| absence.end_ms >= self.start_ms);
        absences
    }

    fn lock(&self, log: &Log) -> Option<(u64, u64)> {
        log.lock(&self.logs).map(|(taken_ms, freed_ms)| (taken_ms, freed_ms.unwrap_or(self.end_ms)))
    }

    /// From when another client could take a lock, until its holder lost its last connection.
    fn lock_overlap(&self, log: &Log) -> Option<(u64, u64)> {
        let (_, freed_ms) = self.lock(log)?;
        let last = log.entries.iter().take_while(|entry| entry.event != Event::Expired).last()?;
        let is_closed = matches!(last.event, Event::Closed { .. });
        Some((freed_ms, if is_closed { last.at_ms } else { self.end_ms }))
    }

    /// For each read of the owner's node: from when a later owner had its answer, until the read.
    fn stale_reads(&self) -> impl Iterator<Item = (u64, u64)> {
        let mut writes = Vec::from_iter(self.entries().filter_map(|entry| match entry.event {
            Event::Wrote { zxid, .. } => Some((entry.at_ms, zxid)),
            _ => None,
        }));
        writes.sort_unstable();
        self.entries().filter(|entry| entry.at_ms >= self.start_ms).filter_map(move |entry| {
            let Event::Read { sent_ms, zxid } = entry.event else { return None };
            writes.iter().find(|(_, later)| *later > zxid).map(|(at_ms, _)| (*at_ms, sent_ms))
        })
    }

    fn timeline(&self) -> Vec<(String, Vec<Span>)> {
        let window = (self.start_ms, self.end_ms);
        let span = |state: &str, (from, to): (u64, u64)| {
            (state.to_owned(), from.saturating_sub(self.start_ms), to.saturating_sub(self.start_ms))
        };
        let mut rows = Vec::new();
        for Hit { fault, members, start_ms, end_ms, .. } in &self.hits {
            let ids = Vec::from_iter(members.iter().map(u8::to_string)).join(",");
            let time = (*start_ms, end_ms.unwrap_or(self.end_ms));
            rows.push((format!("{} {ids}", name(&fault.kind)), vec![span("fault", time)]));
        }
        for log in &self.logs {
            let (role, mut waits) = match log.role {
                Role::Writer => ("writer", gaps([log], window)),
                Role::Reader => ("reader", gaps([log], window)),
                Role::Holder => ("lock holder", Vec::new()),
                Role::Dead => {
                    let lock = self.lock(log).map(|time| span("lock", time));
                    rows.push(("dead client".to_owned(), Vec::from_iter(lock)));
                    continue;
                }
                Role::ExtraWriter => continue,
            };
            waits.retain(|(from, to)| to - from >= SHOWN_WAIT_MS);
            let mut spans = vec![span("served", window)];
            spans.extend(waits.into_iter().map(|time| span("waiting", time)));
            spans
                .extend(self.absences(log).iter().map(|it| span("away", (it.start_ms, it.end_ms))));
            rows.push((format!("{role} from {}", log.home), spans));
        }
        rows
    }
}

/// The times within a window in which none of these clients was served.
fn gaps<'a>(logs: impl IntoIterator<Item = &'a Log>, (start, end): (u64, u64)) -> Vec<(u64, u64)> {
    let served = logs.into_iter().flat_map(|log| &log.entries).filter(|it| it.event.is_service());
    let times = served.map(|entry| entry.at_ms).filter(|at_ms| (start..end).contains(at_ms));
    let mut times = Vec::from_iter(times.chain([start, end]));
    times.sort_unstable();
    times.iter().copied().zip(times.iter().copied().skip(1)).collect()
}

fn longest(times: impl IntoIterator<Item = (u64, u64)>) -> u64 {
    times.into_iter().map(|(start, end)| end.saturating_sub(start)).fold(0, u64::max)
}
