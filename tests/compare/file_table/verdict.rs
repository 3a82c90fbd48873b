//! Judges the end of a case by Java's.

use std::process::Command;

use serde_json::Value as Json;
use zabkeeper::compare::launch::Implementation;
use zabkeeper::compare::story::Observation;

use super::cases::{CHECKSUM, Case};
use super::run::{DOWN, Played, Player};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    Same,
    /// A server has acknowledged writes that Java's has lost, or does not serve.
    KeepsMore,
    /// A server refuses to start, changes no file, and names a repair that works.
    Refuses,
}

/// `java` has the tree of each server. An error says what is unexplained.
pub fn judge(
    player: &Player,
    case: &Case,
    java: &[&str],
    played: &Played,
) -> Result<Verdict, String> {
    if played.has_failed() {
        return Err("a step has failed".into());
    }
    let ours = played.trees();
    assert_eq!(ours.len(), java.len());
    let mut verdict = Verdict::Same;
    let mut refusing = Vec::new();
    for (id, (tree, of_java)) in (1..).zip(ours.iter().zip(java)) {
        let has_more = *of_java != DOWN && of_java.chars().all(|name| tree.contains(name));
        if tree == of_java {
            continue;
        } else if tree == DOWN {
            refusing.push(id);
        } else if *tree == played.acknowledged() || (has_more && has_existed(case, tree)) {
            verdict = Verdict::KeepsMore;
        } else {
            return Err(format!("server {id} has {tree}, and Java's {of_java}"));
        }
    }
    if refusing.is_empty() {
        return Ok(verdict);
    }
    let repairs = refusing.iter().map(|id| repair(player, played, *id));
    let steps = repairs.collect::<Result<String, _>>()? + "start\n";
    let repaired = player.play_after(case, played, &steps).trees();
    // The repair must not cost what Java has kept, unless its trees are wrong.
    let is_java_sound = java.iter().all(|tree| *tree == java[0] && has_existed(case, tree));
    let is_right = |id: &usize| {
        let (tree, of_java) = (&repaired[id - 1], java[id - 1]);
        has_existed(case, tree)
            && (*tree == played.acknowledged() || tree.starts_with(of_java) || !is_java_sound)
    };
    match repaired.len() == java.len() && refusing.iter().all(is_right) {
        true => Ok(Verdict::Refuses),
        false => Err(format!("{repaired:?}, and not Java's {java:?}, after the repair\n{steps}")),
    }
}

fn has_existed(case: &Case, tree: &str) -> bool {
    // After a start on the changed files, `e` and `f` join whatever those had.
    let loaded = if case.moment == "stopped" { &tree.replace(['e', 'f'], "") } else { tree };
    ["/abcdef", "/abcdf", "/xyz"].iter().any(|all| all.starts_with(loaded))
}

/// The step that carries out the doctor's advice.
fn repair(player: &Player, played: &Played, id: usize) -> Result<String, String> {
    let sums = played.outcome.0.iter().filter(|seen| seen.step.ends_with(CHECKSUM));
    let sums = Vec::from_iter(sums.map(|seen| &seen.lines[id - 1]));
    // Members with damaged files wait for a leader, and exit when they hear that too many are damaged.
    let has_refused = |seen: &Observation| {
        let lines = seen.lines.concat();
        [format!("{id} refused"), format!("{id} ended")].iter().any(|it| lines.contains(it))
    };
    let steps = &played.outcome.0;
    let is_ensemble = played.trees().len() > 1;
    let last_start = || steps.iter().rposition(|seen| seen.step.starts_with("start"));
    let found = steps.iter().position(has_refused);
    let Some(at) = found.or_else(|| last_start().filter(|_| is_ensemble)) else {
        return Err(format!("server {id} does not serve, and has not refused"));
    };
    let earlier =
        played.outcome.0[..at].iter().filter(|seen| seen.step.ends_with(CHECKSUM)).count();
    if sums[earlier - 1] != sums[earlier] {
        return Err(format!("server {id} has refused, and changed a file"));
    }
    let log = std::fs::read_to_string(played.member_dir(id).join("server.log")).unwrap();
    if !log.contains("zabkeeper doctor") {
        return Err(format!("server {id} has refused, and named no repair"));
    }
    let Implementation::Zabkeeper { binary } = &player.program else { unreachable!() };
    let mut doctor = Command::new(binary);
    doctor.args(["doctor", "--json"]).current_dir(played.member_dir(id));
    for member in 1..=played.trees().len() {
        let dir = if member == id { String::new() } else { format!("../{member}/") };
        let has_log_dir = played.member_dir(member).join("older/txnlog").exists();
        doctor.arg(format!("{dir}data:{dir}{}", if has_log_dir { "txnlog" } else { "data" }));
    }
    let report: Json = serde_json::from_slice(&doctor.output().unwrap().stdout).unwrap();
    let advice = &report["servers"][id - 1]["repairs"][0];
    let command = match advice["action"].as_str() {
        Some("resync") => Some("rm -rf data/version-2 txnlog/version-2"),
        _ => advice["text"].as_str().unwrap().split('`').nth(1),
    };
    command.map(|command| format!("sh {id} {command}\n")).ok_or(format!("server {id}: {advice}"))
}
