//! Decides whether the runs of an ensemble are better or worse than those of the control.
//!
//! A run is worse in a measure if it exceeds every run of the control by more than a margin. An
//! ensemble is worse if that happens [`WORSE_RUNS`] times in the same measure. One violation is enough.

use std::time::Duration;

use super::case::{Case, PERIOD, Target};
use super::run::{COMPARED, Measure, Run, SESSION_TIMEOUT_MS};
use super::settings::Settings;

/// With two, chance alone would often do: elections and TCP's backoff have several usual outcomes.
pub const WORSE_RUNS: usize = 3;
/// A suspicion ends after so many runs without it.
const CLEARING_RUNS: usize = 2;
/// The default of `leaderChange.silenceTime`. A shorter fault must move no leader.
const SILENCE_TIME: Duration = Duration::from_secs(1);
const EMPTY_VOTER: &str = "an empty voter waits for a member that may have more data";

/// The part of the manual that lists what is worse on purpose.
pub const ON_PURPOSE_PAGE: &str = "docs/reference/differences.md#worse-on-purpose";

/// Of the verdicts of the measures, the last in this order is that of the ensemble.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    Same,
    Better,
    WorseOnPurpose,
    NotRun,
    Worse,
}

/// The comparison of one measure.
#[derive(Debug, Clone, Copy)]
pub struct Finding {
    pub measure: Measure,
    pub heading: &'static str,
    pub verdict: Verdict,
    /// Why it is worse on purpose, or why a violation does not count.
    pub reason: Option<&'static str>,
    /// The runs that were worse without such a reason.
    pub worse_runs: usize,
    /// Whether further runs must decide.
    pub is_open: bool,
}

impl Verdict {
    /// Its words in reports.
    pub fn text(self) -> &'static str {
        match self {
            Verdict::Same => "same",
            Verdict::Better => "better",
            Verdict::WorseOnPurpose => "worse on purpose",
            Verdict::NotRun => "not run",
            Verdict::Worse => "worse",
        }
    }
}

/// The violations that occurred in any run. `java` has the runs of the control, if that is Java.
pub fn violations(case: &Case, java: &[Run], runs: &[Run]) -> Vec<Finding> {
    let finding = |(measure, heading): (Measure, _)| {
        let count = |runs: &[Run]| runs.iter().filter(|run| run.get(measure) > 0).count();
        let (verdict, reason) = match (count(runs), count(java)) {
            (0, 0) => return None,
            (0, _) => (Verdict::Better, None),
            _ if measure == Measure::LostWrites && destroys_all_data(case) => {
                (Verdict::Same, Some("the case destroys every copy"))
            }
            (_, 1..) if measure != Measure::Crashes => {
                (Verdict::Same, Some("it happens with Java too"))
            }
            _ => (Verdict::Worse, None),
        };
        let worse_runs = if verdict == Verdict::Worse { count(runs) } else { 0 };
        Some(Finding { measure, heading, verdict, reason, worse_runs, is_open: false })
    };
    COMPARED.into_iter().filter(|it| it.0.is_violation()).filter_map(finding).collect()
}

/// Whether it empties the disks of all members.
pub fn destroys_all_data(case: &Case) -> bool {
    case.faults.iter().any(|it| it.kind.loses_disk() && it.target == Target::All)
}

/// Compares each measure. Empty if one side has no run. It leaves [`violations`] as the same.
pub fn judge(case: &Case, settings: &Settings, control: &[Run], runs: &[Run]) -> Vec<Finding> {
    let finding = |(measure, heading)| {
        runs.first()?;
        let limit = |value| with_margin(measure, value, settings.tick);
        // A client that is back just after its timeout does not differ from one just before it.
        let clear = if measure == Measure::Away { Measure::ClearlyAway } else { measure };
        let best = control.iter().map(|run| run.get(clear)).min()?;
        let worst = control.iter().map(|run| run.get(measure)).max()?;
        let worst = worst.saturating_mul(rounds_to_count(case, control, measure));
        let above = runs.iter().filter(|run| run.get(clear) > limit(worst));
        let reasons = Vec::from_iter(above.map(|it| purpose(case, settings, control, it, measure)));
        let worse_runs = reasons.iter().filter(|reason| reason.is_none()).count();
        let reason = reasons.iter().find_map(|reason| *reason);
        let verdict = if worse_runs >= WORSE_RUNS {
            Verdict::Worse
        } else if reason.is_some() {
            Verdict::WorseOnPurpose
        } else if runs.iter().all(|run| limit(run.get(measure)) < best) {
            Verdict::Better
        } else {
            Verdict::Same
        };
        let reason = reason.filter(|_| verdict == Verdict::WorseOnPurpose);
        let is_open =
            (1..WORSE_RUNS).contains(&worse_runs) && runs.len() - worse_runs < CLEARING_RUNS;
        Some(Finding { measure, heading, verdict, reason, worse_runs, is_open })
    };
    COMPARED.into_iter().filter_map(finding).collect()
}

/// The verdict of an ensemble. What is worse on purpose is the price of a shorter outage, so it decides
/// only where the outage was not shorter.
pub fn overall(findings: &[Finding]) -> Option<Verdict> {
    let is_shorter =
        |it: &Finding| (it.measure, it.verdict) == (Measure::WriteGapMs, Verdict::Better);
    match findings.iter().map(|it| it.verdict).max()? {
        Verdict::WorseOnPurpose if findings.iter().any(is_shorter) => Some(Verdict::Better),
        verdict => Some(verdict),
    }
}

/// How often the control's value counts. If each round kills all members, and the control stays down
/// after the first, it has no more connections to lose. Any server that recovers would be worse.
fn rounds_to_count(case: &Case, control: &[Run], measure: Measure) -> u64 {
    let kills_all = case.faults.iter().any(|it| it.target == Target::All && it.kind.ends_process());
    let stays_down = |run: &Run| run.is_down_for_faults_from(PERIOD.as_millis() as u64);
    match measure {
        Measure::Closed | Measure::WritesInDoubt if kills_all && control.iter().all(stays_down) => {
            case.rounds.into()
        }
        _ => 1,
    }
}

/// The highest value that counts as the same as `value`.
fn with_margin(measure: Measure, value: u64, tick: Duration) -> u64 {
    match measure {
        Measure::WriteGapMs
        | Measure::ReadGapMs
        | Measure::ReaderWaitMs
        | Measure::ReaderWaitAtOthersMs
        | Measure::TwoOwnersMs => value + value / 10 + 1000,
        Measure::WriteStallsMs => value + value / 2 + 2000,
        // Servers round an expiry up to their next tick.
        Measure::LockReleaseMs => value + tick.as_millis() as u64 + 500,
        // Whether a write is in flight at one moment is chance.
        Measure::Closed | Measure::ClosedAtOthersWithoutWrite | Measure::WritesInDoubt => {
            value + value / 3 + 1
        }
        _ if measure.is_violation() => u64::MAX,
        _ => value + value / 3,
    }
}

/// The documented reason for which a run may exceed the control in this measure.
fn purpose(
    case: &Case,
    settings: &Settings,
    control: &[Run],
    run: &Run,
    measure: Measure,
) -> Option<&'static str> {
    let worst = |measure| control.iter().map(|run| run.get(measure)).fold(0, u64::max);
    let is_within = |measure, more: u64| {
        run.get(measure) <= with_margin(measure, worst(measure), settings.tick) + more
    };
    let one_write_each = run.get(Measure::Writers) * u64::from(case.rounds);
    let lasting = case.faults.iter().filter(|fault| {
        fault.kind.ends_process() || fault.length.is_none_or(|length| length > SILENCE_TIME)
    });
    let at_leader = Vec::from_iter(lasting.filter(|fault| fault.target != Target::Follower));
    // Where all members are equally sick, none can do better than the leader.
    let has_failed_over = run.get(Measure::LeaderChanges) > 0
        && at_leader.iter().any(|it| it.target == Target::Leader || it.kind.ends_process());
    // The same member may win again.
    let has_new_epoch = has_failed_over || at_leader.iter().any(|it| it.kind.ends_process());
    let is_cut_off = at_leader.iter().any(|fault| fault.kind.loses_packets());
    let has_cut_follower =
        case.faults.iter().any(|it| it.target == Target::Follower && it.kind.loses_packets());
    let has_empty_voter = case.faults.iter().any(|it| it.kind.loses_disk());
    let timeout_ms = u64::from(SESSION_TIMEOUT_MS.unsigned_abs());
    let sync_limit_ms = settings.sync_limit.as_millis() as u64;
    let closing =
        "a failover closes connections at the sick member, and those with a write in flight";
    match measure {
        Measure::Closed if has_failed_over && is_within(Measure::ClosedAtOthersWithoutWrite, 0) => {
            Some(closing)
        }
        Measure::WritesInDoubt if has_failed_over && is_within(measure, one_write_each) => {
            Some(closing)
        }
        Measure::ReaderWaitMs if is_cut_off && is_within(Measure::ReaderWaitAtOthersMs, 0) => {
            Some("reads wait at a leader that is cut off")
        }
        Measure::WriteGapMs | Measure::ReadGapMs | Measure::ReaderWaitMs
            if has_failed_over && run.get(measure) <= with_syncs(case, worst(measure)) =>
        {
            Some("a failover has the fsyncs that durability needs")
        }
        Measure::LockReleaseMs if is_within(measure, 3000) => {
            Some("a dead client's lock may stay up to 3 s longer")
        }
        Measure::LockReleaseMs if has_new_epoch && is_within(measure, 3000 + timeout_ms) => {
            Some("a change of leader restarts a dead client's timeout once")
        }
        Measure::ReaderWaitMs
            if has_failed_over && has_cut_follower && is_within(measure, timeout_ms) =>
        {
            Some("the old leader's clients may first try a member that is cut off")
        }
        Measure::WriteGapMs
        | Measure::WriteStallsMs
        | Measure::ReadGapMs
        | Measure::ReaderWaitMs
        | Measure::LockReleaseMs
            if has_empty_voter && is_within(measure, sync_limit_ms) =>
        {
            Some(EMPTY_VOTER)
        }
        Measure::Away if has_empty_voter && is_within(Measure::WriteGapMs, sync_limit_ms) => {
            Some(EMPTY_VOTER)
        }
        _ => None,
    }
}

/// The longest failover that further syncs explain. They are those of the directory after three
/// epoch files and after the new log, and that of the log's header.
fn with_syncs(case: &Case, control_ms: u64) -> u64 {
    control_ms + (control_ms * 3 / 10).min(5 * case.fsync.as_millis() as u64) + 500
}
