//! The decisions of `zabkeeper compare faults`, without servers.

use clap::ValueEnum;
use zabkeeper::compare::faults::case::{Case, Kind};
use zabkeeper::compare::faults::catalog::{DEFAULT, draw};
use zabkeeper::compare::faults::run::{Measure, Run};
use zabkeeper::compare::faults::settings::Settings;
use zabkeeper::compare::faults::verdict::{Verdict, judge, violations};

fn settings() -> Settings {
    Settings::new(Default::default()).unwrap()
}

fn runs(measure: Measure, values: &[u64], also: &[(Measure, u64)]) -> Vec<Run> {
    Vec::from_iter(values.iter().map(|value| {
        let zeros = Measure::value_variants().iter().map(|measure| (*measure, 0));
        let measures = zeros.chain([(measure, *value)]).chain(also.iter().copied()).collect();
        Run { measures, ..Run::default() }
    }))
}

/// The verdict of one measure, or `None` if it takes further runs. `also` is set in the judged runs.
fn verdict(
    case: &str,
    measure: Measure,
    control: &[u64],
    values: &[u64],
    also: &[(Measure, u64)],
) -> Option<Verdict> {
    let (control, runs) = (runs(measure, control, &[]), runs(measure, values, also));
    let findings = judge(&case.parse().unwrap(), &settings(), &control, &runs);
    findings.iter().find(|it| it.measure == measure && !it.is_open).map(|it| it.verdict)
}

#[test]
fn worse_must_repeat_against_every_run_of_the_control() {
    let gap =
        |control, values| verdict("pause:leader:3s", Measure::WriteGapMs, control, values, &[]);
    assert_eq!(gap(&[3000], &[3900]), Some(Verdict::Same));
    assert_eq!(gap(&[3000], &[1400]), Some(Verdict::Better));
    assert_eq!(gap(&[3000; 2], &[9000; 2]), None);
    assert_eq!(gap(&[3000; 2], &[9000, 3000]), None);
    assert_eq!(gap(&[3000; 3], &[9000, 3000, 3000]), Some(Verdict::Same));
    assert_eq!(gap(&[3000; 4], &[9000, 3000, 9000, 9000]), Some(Verdict::Worse));
    assert_eq!(gap(&[3000, 3000, 8500], &[9000; 3]), Some(Verdict::Same));
}

#[test]
fn one_violation_is_worse_unless_no_server_avoids_it() {
    for measure in [Measure::LostWrites, Measure::MissedEvents, Measure::Crashes] {
        let verdict = |case: &str, java: &[u64]| {
            let (java, ours) = (runs(measure, java, &[]), runs(measure, &[0, 1, 0, 0, 0], &[]));
            let finding = violations(&case.parse().unwrap(), &java, &ours)[0];
            (finding.verdict, finding.reason.is_some())
        };
        assert_eq!(verdict("kill:all:3s", &[0; 5]), (Verdict::Worse, false));
        assert_eq!(verdict("kill:all:3s", &[]), (Verdict::Worse, false));
        let shared = if measure == Measure::Crashes {
            (Verdict::Worse, false)
        } else {
            (Verdict::Same, true)
        };
        assert_eq!(verdict("kill:all:3s", &[0, 9]), shared);
        assert_eq!(verdict("empty-disk:all:3s", &[]).1, measure == Measure::LostWrites);
    }
}

#[test]
fn worse_on_purpose_has_bounds() {
    let (worse, on_purpose) = (Some(Verdict::Worse), Some(Verdict::WorseOnPurpose));
    let moved = [(Measure::LeaderChanges, 1)];
    let with_idle = [moved[0], (Measure::ClosedAtOthersWithoutWrite, 6)];
    let closed = |case, also| verdict(case, Measure::Closed, &[0; 3], &[9; 3], also);
    assert_eq!(closed("cut:leader:3s", &moved), on_purpose);
    assert_eq!(closed("cut:leader:3s", &[]), worse);
    assert_eq!(closed("cut:leader:3s", &with_idle), worse);
    assert_eq!(closed("cut:leader:0.7s", &moved), worse);
    assert_eq!(closed("cut:follower:3s", &moved), worse);
    assert_eq!(verdict("cut:leader:3s", Measure::Closed, &[7], &[15; 3], &with_idle), worse);

    let restarted = |case, ms| verdict(case, Measure::LockReleaseMs, &[7000; 3], &[ms; 3], &[]);
    assert_eq!(restarted("kill:all:0s@8s", 18_000), on_purpose);
    assert_eq!(restarted("kill:all:0s@8s", 19_000), worse);
    assert_eq!(restarted("kill:follower:0s@8s", 18_000), worse);
    let lock = |ms| verdict("pause:leader:3s", Measure::LockReleaseMs, &[7000; 3], &[ms; 3], &[]);
    assert_eq!((lock(10_000), lock(17_000)), (on_purpose, worse));
    let lock =
        |ms| verdict("pause:leader:3s", Measure::LockReleaseMs, &[7000; 3], &[ms; 3], &moved);
    assert_eq!((lock(17_000), lock(23_000)), (on_purpose, worse));
    let wait = |ms| verdict("empty-disk:leader:3s", Measure::WriteGapMs, &[2000; 3], &[ms; 3], &[]);
    assert_eq!((wait(12_000), wait(15_000)), (on_purpose, worse));
    let gap = |case, ms| verdict(case, Measure::WriteGapMs, &[7500; 3], &[ms; 3], &moved);
    assert_eq!(gap("kill:leader:forever,fsync=1200ms", 9700), on_purpose);
    assert_eq!(gap("kill:leader:forever,fsync=1200ms", 12_000), worse);
    assert_eq!(gap("kill:leader:forever", 9700), worse);
}

#[test]
fn staying_down_is_not_better_than_losing_connections_in_each_round() {
    let runs = |closed, away_until_ms| {
        let zeros = Measure::value_variants().iter().map(|measure| (*measure, 0));
        let client = vec![("served".into(), 0, 70_000), ("away".into(), 100, away_until_ms)];
        let faults = [0, 15_000, 30_000].map(|ms| vec![("fault".into(), ms, ms + 8000)]);
        let timeline = faults.into_iter().chain([client]).map(|it| (String::new(), it)).collect();
        let measures = zeros.chain([(Measure::Closed, closed)]).collect();
        vec![Run { measures, timeline, ..Run::default() }; 3]
    };
    let closed = |case: &str, control: Vec<Run>, judged: Vec<Run>| {
        let case = format!("{case}:8s,rounds=3").parse().unwrap();
        let findings = judge(&case, &settings(), &control, &judged);
        findings.iter().find(|it| it.measure == Measure::Closed).unwrap().verdict
    };
    assert_eq!(closed("stale-dns:all", runs(15, 70_000), runs(45, 9000)), Verdict::Same);
    assert_eq!(closed("kill:all", runs(15, 70_000), runs(30, 9000)), Verdict::Same);
    assert_eq!(closed("kill:all", runs(15, 70_000), runs(90, 9000)), Verdict::Worse);
    assert_eq!(closed("kill:all", runs(15, 25_000), runs(45, 9000)), Verdict::Worse);
    assert_eq!(closed("pause:leader", runs(15, 70_000), runs(45, 9000)), Verdict::Worse);
}

#[test]
fn each_case_can_be_repeated_by_its_name() {
    let defaults = Vec::from_iter(DEFAULT.iter().map(|text| text.parse::<Case>().unwrap()));
    for cases in [defaults, draw(1, 1000)] {
        assert!(Kind::value_variants().iter().all(|kind| cases.iter().any(|it| it.has(*kind))));
        for case in cases {
            assert_eq!(case.to_string().parse(), Ok(case));
        }
    }
    assert!(draw(1, 20).starts_with(&draw(1, 5)));
    assert_ne!(draw(1, 5), draw(2, 5));
}

#[test]
fn a_run_is_read_back_only_with_every_measure() {
    let mut run = serde_json::json!(runs(Measure::LockReleaseMs, &[7], &[])[0]);
    assert!(run["measures"]["dead_lock_ms"] == 7 && run["settled"] == false, "{run}");
    assert_eq!(Run::parse(&run.to_string()).unwrap().get(Measure::LockReleaseMs), 7);
    run["measures"].as_object_mut().unwrap().remove("lost_writes").unwrap();
    assert!(Run::parse(&run.to_string()).is_none());
}
