//! What an operator may do to the files, in all combinations, with Java as the judge.
//!
//! `java.txt` has the trees that Java ends with. `ZABKEEPER_BLESS=1` lets `the_record_is_what_java_does`
//! write it. `ZABKEEPER_CASES=TEXT` chooses the cases that have this text in their line.

mod cases;
mod run;
mod verdict;

use std::collections::BTreeMap;
use std::path::Path;

use cases::{Case, cases};
use run::{DOWN, Player, map_cases};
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
#[ignore = "the control: scripts/test.sh --all"]
fn the_record_is_what_java_does() {
    let Some(java) = java_of_the_port() else { return };
    let is_blessing = std::env::var_os("ZABKEEPER_BLESS").is_some();
    let cases = if is_blessing { cases() } else { chosen_cases() };
    let player = Player::new(java.clone(), &cases);
    let ends = map_cases(&cases, |case| {
        let played = player.play(case);
        assert!(!played.has_failed(), "{}\n{}", case.name(), played.outcome);
        played.trees()
    });
    let line =
        |(case, trees): (&Case, &Vec<String>)| format!("{}: {}\n", case.name(), trees.join(" "));
    if is_blessing {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compare/file_table/java.txt");
        return std::fs::write(path, String::from_iter(cases.iter().zip(&ends).map(line))).unwrap();
    }
    let differs = |(case, trees): &(&Case, &Vec<String>)| {
        let mut pairs = trees.iter().zip(recorded(case));
        pairs.any(|(now, then)| {
            now != then && !(case.may_stop_java() && [now, then].contains(&DOWN))
        })
    };
    assert_eq!(String::from_iter(cases.iter().zip(&ends).filter(differs).map(line)), "");
}
