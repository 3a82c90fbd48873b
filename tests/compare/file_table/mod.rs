//! What an operator may do to the files, in all combinations, with Java as the judge.
//!
//! `java.txt` has the trees that Java ends with, and `javas_trees_are_recorded` writes it.
//! `ZABKEEPER_CASES=TEXT` chooses the cases that have this text in their line.
//!
//! | | Values |
//! | --- | --- |
//! | action | remove, cut to nothing, compress, move away, put an older copy in place, put another ensemble's files in place |
//! | target | the newest log, all logs, the newest snapshot, all snapshots, the epoch files, `version-2`, `dataDir` |
//! | moment | stopped, idle, under writes |
//! | what follows | a stop, a kill, or a snapshot first |
//!
//! A standalone server gets all combinations, and each pair of values again with a separate `dataLogDir`.
//! Ensembles get each pair of values, among which is that directory.
//!
//! Java's number of snapshots is random, and so is the moment at which zabkeeper notices a change. So
//! the counts differ a little from run to run. This prints them:
//! `scripts/test.sh -- --test compare the_whole_table -- --ignored --nocapture`.

mod cases;
mod run;
mod verdict;

use std::collections::BTreeMap;
use std::path::Path;

use cases::{Case, cases};
use run::{Player, map_cases};
use verdict::judge;
use zabkeeper::compare::launch::Implementation;

use crate::servers::{java_of_the_port, zabkeeper};

const RECORD: &str = include_str!("java.txt");
/// The usual run takes one of so many cases. As a prime, it meets each value.
const SAMPLE_STEP: usize = 17;

fn recorded(case: &Case) -> Vec<&'static str> {
    let start = format!("{}: ", case.name());
    let trees = RECORD.lines().find_map(|line| line.strip_prefix(&start));
    trees.unwrap_or_else(|| panic!("java.txt lacks {start}")).split(' ').collect()
}

fn chosen_cases() -> Vec<Case> {
    let text = std::env::var("ZABKEEPER_CASES").unwrap_or_default();
    let chosen = Vec::from_iter(cases().into_iter().filter(|case| case.name().contains(&text)));
    assert!(!chosen.is_empty(), "no case has {text:?}");
    chosen
}

/// Prints the summary, and the story of each unexplained case. Returns the names of those.
fn find_unexplained(program: Implementation, cases: &[Case]) -> Vec<String> {
    let player = Player::new(program, cases);
    let verdicts = map_cases(cases, |case| {
        let played = player.play(case);
        let verdict = judge(&player, case, &recorded(case), &played);
        verdict
            .inspect_err(|why| println!("UNEXPLAINED {}: {why}\n{}", case.name(), played.outcome))
            .ok()
    });
    let mut counts = BTreeMap::new();
    for (case, verdict) in cases.iter().zip(&verdicts) {
        *counts.entry((case.scope, verdict)).or_insert(0) += 1;
    }
    println!("{} cases: {counts:?}", cases.len());
    let unexplained = cases.iter().zip(&verdicts).filter(|(_, verdict)| verdict.is_none());
    unexplained.map(|(case, _)| case.name()).collect()
}

#[test]
fn a_sample_has_no_unexplained_case() {
    // Each version has its own sample.
    let seed: usize = env!("CARGO_PKG_VERSION").bytes().map(usize::from).sum();
    let sample = Vec::from_iter(cases().into_iter().skip(seed % SAMPLE_STEP).step_by(SAMPLE_STEP));
    assert_eq!(find_unexplained(zabkeeper(), &sample), [""; 0]);
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn the_whole_table_has_no_unexplained_case() {
    assert_eq!(find_unexplained(zabkeeper(), &chosen_cases()), [""; 0]);
}

#[test]
#[ignore = "a tool: scripts/test.sh -- --test compare javas_trees_are_recorded -- --ignored"]
fn javas_trees_are_recorded() {
    let java = java_of_the_port().expect("the record needs Java's server");
    let cases = cases();
    let player = Player::new(java.clone(), &cases);
    let lines = map_cases(&cases, |case| {
        let played = player.play(case);
        assert!(!played.has_failed(), "{}\n{}", case.name(), played.outcome);
        format!("{}: {}\n", case.name(), played.trees().join(" "))
    });
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compare/file_table/java.txt");
    std::fs::write(path, lines.concat()).unwrap();
}
