//! Runs the commands of the tour of the protocol. Looks for each log line that it quotes, and for each
//! arrow of its diagrams in the trace.

use std::collections::BTreeMap;
use std::fs;

use regex::Regex;

use crate::readme::run;
use crate::support::guide::commands;

const TOUR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/internals/tour.md");

#[test]
fn the_commands_cause_an_election_and_each_kind_of_synchronisation() {
    let tour = fs::read_to_string(TOUR).unwrap();
    let steps = ["start", "election", "write", "diff", "trunc", "snap", "failure"];
    // Beside these there are `clean`, and the two blocks that `start_tour.rs` runs.
    assert_eq!(tour.matches("```sh").count(), steps.len() + 3, "each block is run");
    let mut parts = steps.map(|name| commands(&tour, name)).to_vec();
    parts.extend(["show .\n".to_owned(), "cluster trace\n".to_owned()]);
    let clean = commands(&tour, "clean");
    let text = run(&format!("trap '{clean}' EXIT\n{}", parts.join("echo '=== next'\n")));
    let outputs = Vec::from_iter(text.split("=== next"));
    let [_, election, _, diff, trunc, snap, _, logs, trace] = outputs[..] else { panic!("{text}") };
    for (output, myid, message) in [
        (election, 3, "LEADING - LEADER ELECTION TOOK"),
        (diff, 5, "Getting a diff"),
        (trunc, 3, "Truncating log"),
        (snap, 6, "Getting a snapshot"),
    ] {
        let is_it = |line: &str| line.contains(&format!("[myid:{myid}]")) && line.contains(message);
        assert!(output.lines().any(is_it), "server {myid}: {message}\n{text}");
    }
    let quoted = Vec::from_iter(tour.split("Log: `").skip(1).filter_map(|it| it.split('`').next()));
    let numbered = Regex::new(r"\n\*\*\d").unwrap().find_iter(&tour).count();
    assert_eq!(quoted.len(), numbered, "each step quotes a line");
    for line in quoted {
        assert!(logs.contains(line), "{line}\n{logs}");
    }
    check_arrows(&tour, trace);
}

/// Only the messages from one server to another have the same order in each run.
fn check_arrows(tour: &str, trace: &str) {
    let arrow = Regex::new(r"S(\d)(?:->>|-x)S(\d): (.*)").unwrap();
    assert!(arrow.find_iter(tour).count() > 30, "the diagrams were not found");
    let mut unread = BTreeMap::new();
    for found in arrow.captures_iter(tour) {
        let link = format!(" {} -> {} ", &found[1], &found[2]);
        let is_it = |line: &str| {
            let has = |word: &str| line.split(' ').any(|it| it == word);
            line.contains(&link) && found[3].split(' ').all(has)
        };
        let lines = unread.entry(link.clone()).or_insert_with(|| trace.lines());
        assert!(lines.any(is_it), "the trace lacks {}\n{trace}", &found[0]);
    }
}
