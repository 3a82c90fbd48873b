//! The configurations that a learner sees and activates.

use super::{FOLLOWER, LearnerKind, MEMORY_OBSERVER, OBSERVER, trace};

/// Each scenario has the learner's kind and its packets after LEADERINFO of epoch 5, then the
/// actions for each packet. The learner's log ends with 4.7. `tests.rs` describes the tokens.
const SCENARIOS: &str = "
# UPTODATE proves that the history which the epoch began with is committed.
follower: diff new5+4.3 upto
  | SeeUnlogged4.3 Fsync Current5 Ack5.0
  | Activate4.3 Ack5.0 Serve5

# A leader gives the members of its configuration file a version before it serves.
follower: diff new5+5.0 upto
  | SeeUnlogged5.0 Fsync Current5 Ack5.0
  | Activate5.0 Ack5.0 Serve5

# A Java leader sends a pending configuration to a late learner.
follower: diff p5.1 c5.1 pr5.2 new5+5.2 upto ca5.2
  |  | Fsync Current5 Log5.1 Apply5.1 | See5.2 | SeeUnlogged5.2 Fsync Ack5.0
  | ActivateTree Ack5.0 Serve5 LogProposal5.2
  | Activate5.2:3 Commit5.2

# It was committed meanwhile.
follower: diff pr5.1 new5+5.1 ca5.1 upto
  | See5.1 | SeeUnlogged5.1 Fsync Current5 Ack5.0 | Activate5.1:3
  | Activate5.1 Ack5.0 Serve5 LogProposal5.1 Commit5.1

# It was committed before.
follower: diff pr5.1 c5.1 new5+5.1 upto
  | See5.1 | ActivateTree Fsync Current5 Log5.1 Apply5.1 | SeeUnlogged5.1 Fsync Ack5.0
  | Activate5.1 Ack5.0 Serve5
follower: snap5.4 new5+5.4 upto
  Load5.4 | SeeUnlogged5.4 Replace Current5 Ack5.0 | Activate5.4 Ack5.0 Serve5

# Our leaders send the active configuration. The pending one is not lost.
follower: diff pr5.1 new5+4.3 upto ca5.1
  | See5.1 | Fsync Current5 Ack5.0
  | Activate4.3 Ack5.0 Serve5 LogProposal5.1
  | Activate5.1:3 Commit5.1

# A configuration that was lost with its leader gives way to an older one.
follower: trunc4.5 new5+4.3 upto
  Truncate4.5 | SeeUnlogged4.3 Fsync Current5 Ack5.0 | Activate4.3 Ack5.0 Serve5

# Each reconfiguration proves that the one before it is committed.
follower: diff pr4.8 c4.8 pr4.9 c4.9
  | See4.8 | ActivateTree Log4.8 Apply4.8 | See4.9 | ActivateTree Log4.9 Apply4.9

# While it serves.
follower: diff new5 upto pr5.1 ca5.1 p5.2 c5.2
  | Fsync Current5 Ack5.0 | Ack5.0 Serve5
  | See5.1 LogProposal5.1 | Activate5.1:3 Commit5.1 | LogProposal5.2 | Commit5.2

# No leader sends a plain COMMIT then. Java does not activate it either.
follower: diff new5 upto pr5.1 c5.1
  | Fsync Current5 Ack5.0 | Ack5.0 Serve5 | See5.1 LogProposal5.1 | Commit5.1

observer: diff ia5.1 new5+5.1 upto ia5.2 i5.3
  | See5.1 Activate5.1:3 Fsync Current5 Log5.1 Apply5.1 | SeeUnlogged5.1 Fsync Ack5.0
  | Activate5.1 Ack5.0 Serve5
  | See5.2 LogProposal5.2 Activate5.2:3 Commit5.2 | LogProposal5.3 Commit5.3

# The observer of an observer master, which has seen a pending one.
observer: diff new5+5.1 upto ia5.1
  | SeeUnlogged5.1 Fsync Current5 Ack5.0 | ActivateTree Ack5.0 Serve5
  | See5.1 LogProposal5.1 Activate5.1:3 Commit5.1

observer without log: diff new5+4.3 upto ia5.1
  | SeeUnlogged4.3 Ack5.0 | Activate4.3 Ack5.0 Serve5
  | SeeUnlogged5.1 Activate5.1:3 Commit5.1
";

#[test]
fn configurations_are_seen_and_activated_as_the_scenarios_say() {
    let mut count = 0;
    for scenario in SCENARIOS.split("\n\n").flat_map(split_scenarios) {
        let (head, expected) = scenario.split_once('\n').unwrap();
        let (kind, packets) = head.split_once(": ").unwrap();
        let kind: LearnerKind = match kind {
            "follower" => FOLLOWER,
            "observer" => OBSERVER,
            "observer without log" => MEMORY_OBSERVER,
            _ => panic!("not understood: {head}"),
        };
        let tokens = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        let all = trace(kind, (4, 7), &format!("info5 {packets}"));
        let (_, actual) = all.split_once(" | ").unwrap();
        assert_eq!(tokens(actual), tokens(expected), "{head}");
        count += 1;
    }
    assert!(count >= 14, "the scenarios were not found");
}

/// The scenarios of a paragraph. Each begins at the margin.
fn split_scenarios(paragraph: &str) -> Vec<String> {
    let mut scenarios: Vec<String> = Vec::new();
    for line in paragraph.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match scenarios.last_mut() {
            Some(scenario) if line.starts_with(' ') => *scenario += &format!("\n{line}"),
            _ => scenarios.push(line.to_owned()),
        }
    }
    scenarios
}
