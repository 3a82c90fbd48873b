//! Runs the commands of the tour of the protocol, and looks for each log line that it quotes.

use crate::readme::run;
use crate::support::guide::commands;

const TOUR: &str = include_str!("../../docs/internals/tour.md");

#[test]
fn the_commands_cause_an_election_and_each_kind_of_synchronisation() {
    let steps = ["start", "election", "diff", "trunc", "snap"];
    assert_eq!(TOUR.matches("```sh").count(), steps.len() + 1, "each block is run");
    let script = steps.map(|name| commands(TOUR, name)).join("echo '=== next'\n");
    let clean = commands(TOUR, "clean");
    let text = run(&format!("trap '{clean}' EXIT\n{script}echo '=== next'\nshow ."));
    let [_, election, diff, trunc, snap, logs] = Vec::from_iter(text.split("=== next"))[..] else {
        panic!("{text}")
    };
    for (output, myid, message) in [
        (election, 2, "LEADING - LEADER ELECTION TOOK"),
        (diff, 3, "Getting a diff"),
        (trunc, 2, "Truncating log"),
        (snap, 4, "Getting a snapshot"),
    ] {
        let is_it = |line: &str| line.contains(&format!("[myid:{myid}]")) && line.contains(message);
        assert!(output.lines().any(is_it), "server {myid}: {message}\n{text}");
    }
    let quoted = Vec::from_iter(TOUR.split("Log: `").skip(1).filter_map(|it| it.split('`').next()));
    assert_eq!(quoted.len(), TOUR.matches("\n**").count(), "each step quotes a line");
    for line in quoted {
        assert!(logs.contains(line), "{line}\n{logs}");
    }
}
