//! What the clients noticed in one trial. Times are milliseconds from the start of the first round.

use std::collections::BTreeMap;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use super::case::name;

/// That of all clients.
pub const SESSION_TIMEOUT_MS: i32 = 6000;

/// A figure of a run. Less is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[value(rename_all = "snake_case")]
pub enum Measure {
    LostWrites,
    WriteGapMs,
    WriteStallsMs,
    ReadGapMs,
    ReaderWaitMs,
    Closed,
    WritesInDoubt,
    Away,
    Expired,
    TwoOwnersMs,
    #[serde(rename = "dead_lock_ms")]
    #[value(name = "dead_lock_ms")]
    LockReleaseMs,
    Errors,
    MissedEvents,
    Crashes,
    NotRecovered,
    // The rest are parts of those above, which the verdict needs.
    ClosedAtOthersWithWrite,
    ClosedAtOthersWithoutWrite,
    ReaderWaitAtOthersMs,
    /// Away for a second more than the timeout.
    ClearlyAway,
    LeaderChanges,
    Writers,
    WriteGapBeforeMs,
}

/// The measures that are compared, with their headings.
pub const COMPARED: [(Measure, &str); 15] = [
    (Measure::LostWrites, "writes lost"),
    (Measure::WriteGapMs, "no writes"),
    (Measure::WriteStallsMs, "all stalls"),
    (Measure::ReadGapMs, "no reads"),
    (Measure::ReaderWaitMs, "one reader waits"),
    (Measure::Closed, "connections closed"),
    (Measure::WritesInDoubt, "writes in doubt"),
    (Measure::Away, "away too long"),
    (Measure::Expired, "sessions expired"),
    (Measure::TwoOwnersMs, "two owners"),
    (Measure::LockReleaseMs, "dead client's lock"),
    (Measure::Errors, "errors"),
    (Measure::MissedEvents, "missed events"),
    (Measure::Crashes, "crashes"),
    (Measure::NotRecovered, "not back"),
];

/// A state (`fault`, `served`, `waiting`, `away` or `lock`), with its start and end.
pub type Span = (String, u64, u64);

/// The result of one trial, as the trial prints it and the report has it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Run {
    /// Invariant: it has every measure.
    pub measures: BTreeMap<Measure, u64>,
    /// Named rows. A later span covers an earlier one.
    pub timeline: Vec<(String, Vec<Span>)>,
    pub length_ms: u64,
    /// False if the trial ended at its time limit, so that the times are lower bounds.
    #[serde(rename = "settled")]
    pub has_settled: bool,
}

impl Measure {
    /// Whether it counts what must never happen, so that noise is no explanation.
    pub fn is_violation(self) -> bool {
        matches!(self, Measure::LostWrites | Measure::MissedEvents | Measure::Crashes)
    }

    /// A value with its unit.
    pub fn show(self, value: u64) -> String {
        match name(&self).ends_with("_ms") {
            true => format!("{:.1} s", value as f64 / 1000.0),
            false => value.to_string(),
        }
    }
}

impl Run {
    /// Whether faults began at or after `from_ms`, and no client was connected from then until the last one.
    pub fn is_down_for_faults_from(&self, from_ms: u64) -> bool {
        let rows = self.timeline.iter().map(|(_, spans)| spans);
        let faults = rows.clone().flatten().filter(|(state, ..)| state == "fault");
        let starts = faults.map(|(_, start_ms, _)| *start_ms);
        let Some(last_ms) = starts.max().filter(|last_ms| *last_ms >= from_ms) else {
            return false;
        };
        let is_away = |(state, start_ms, end_ms): &Span| {
            state == "away" && *start_ms < from_ms && *end_ms > last_ms
        };
        let mut clients = rows.filter(|spans| spans.iter().any(|(state, ..)| state == "served"));
        clients.all(|spans| spans.iter().any(is_away))
    }

    /// Whether something has happened that must never happen.
    pub fn has_violation(&self) -> bool {
        self.measures.iter().any(|(measure, value)| measure.is_violation() && *value > 0)
    }

    /// The value of a measure.
    #[expect(clippy::expect_used, reason = "`parse` checks it")]
    pub fn get(&self, measure: Measure) -> u64 {
        *self.measures.get(&measure).expect("a run has every measure")
    }

    /// Reads a trial's line.
    pub fn parse(line: &str) -> Option<Run> {
        let is_whole = |run: &Run| run.measures.len() == Measure::value_variants().len();
        serde_json::from_str(line).ok().filter(is_whole)
    }
}

/// The run that reports show for a measure: the worst for a violation, else the upper median.
pub fn shown(runs: &[Run], measure: Measure) -> Option<&Run> {
    let mut sorted = Vec::from_iter(runs);
    sorted.sort_by_key(|run| run.get(measure));
    if measure.is_violation() { sorted.pop() } else { sorted.get(runs.len() / 2).copied() }
}
