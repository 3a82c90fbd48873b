//! Compares the messages between the members of ensembles.

use std::process::Command;
use std::time::Duration;

use serde_json::Value as Json;
use zabkeeper::compare::protocol::{Mode, Recording, Verdict, compare, zab};
use zabkeeper::compare::story::{Programs, Shipped, Side, claim_ensemble, play};
use zabkeeper::trace::{Message, Port, Value, fields_of};

use crate::servers::{java_of_the_port, zabkeeper};

/// Runs a comparison that must pass. Returns its report, and the page that is made from that.
fn passes(arguments: &[&str]) -> (Json, String) {
    let dir = tempfile::tempdir().unwrap();
    let run = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_zabkeeper"));
        command.arg("compare").args(arguments).arg("--json").arg(dir.path().join("report"));
        let output = command.output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(output.status.success(), "{text}\n{}", String::from_utf8_lossy(&output.stderr));
        text
    };
    run(&[&["protocol"], arguments].concat());
    let report = std::fs::read_to_string(dir.path().join("report")).unwrap();
    (report.parse().unwrap(), run(&["report", "--quiet", "--html", "-"]))
}

#[test]
fn a_failover_has_the_messages_of_java_and_is_drawn() {
    if java_of_the_port().is_none() {
        return;
    }
    let (report, page) = passes(&["--story", "failover"]);
    let rows = report["rows"].as_array().unwrap();
    assert_eq!(rows.len(), 2);
    assert!(rows.iter().all(|row| row["same"].as_u64() > Some(50)), "{rows:?}");
    for part in ["line 5: kill 2", "op=setData path=/a", "href=\"#session-moves\""] {
        assert!(page.contains(part), "{part}");
    }
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn all_stories_have_the_messages_of_java() {
    if java_of_the_port().is_none() {
        return;
    }
    assert_eq!(passes(&[]).0["rows"].as_array().unwrap().len(), 2 * 9);
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn java_has_the_messages_of_java() {
    if java_of_the_port().is_some() {
        assert_eq!(passes(&["--right", "java"]).0["on_purpose"], 0);
    }
}

fn recording(story: &str) -> Recording {
    let own = &zabkeeper();
    let side = Side {
        programs: Programs { own, reference: own },
        mode: Mode::JavaFailover,
        ensemble: claim_ensemble(true).unwrap(),
        network: Some(0),
        timeout: Duration::from_secs(60),
        keep: None,
    };
    let run = play(&Shipped::named(story).unwrap().story().unwrap(), &side, &|_, _| {}).unwrap();
    assert!(run.outcome.0.iter().all(|step| !step.has_failed), "{}", run.outcome);
    run.recording.unwrap()
}

/// Moves one packet of a real recording to the place of an earlier one.
#[test]
fn a_packet_before_its_quorum_and_a_commit_out_of_order_break_zab() {
    let good = recording("two-in-flight");
    let checked = zab::check(&good);
    assert!(checked.violations.is_empty() && checked.packets >= 6, "{checked:?}");
    for (step, moved, before, expected) in [
        (1, "LEADERINFO", "FOLLOWERINFO", "before a quorum's FOLLOWERINFO"),
        (1, "NEWLEADER", "ACKEPOCH", "before a quorum's ACKEPOCH"),
        (1, "UPTODATE", "ACK", "before a quorum's ACK:"),
        (2, "COMMIT", "ACK", "before a quorum's ACK:"),
        (3, "COMMIT", "COMMIT", "before the commit of"),
    ] {
        let mut bad = good.clone();
        let messages = &mut bad.steps[step].messages;
        let from = messages.iter().rposition(|it| it.content.kind == moved).unwrap();
        let to = messages.iter().position(|it| it.content.kind == before).unwrap();
        messages[to..=from].rotate_right(1);
        let found = zab::check(&bad).violations;
        assert!(found.first().is_some_and(|it| it.what.contains(expected)), "{moved}: {found:?}");
    }
}

/// Timing decides whether server 2 follows the outcome of the election before it has asked the leader.
#[test]
fn only_a_vote_that_answers_none_may_have_the_old_epoch() {
    let good = recording("failover");
    let step = good.steps.iter().rposition(|it| it.started == Some(2)).unwrap();
    let is_vote =
        |it: &Message, from, to| it.content.kind == "VOTE" && (it.from, it.to) == (from, to);
    let with_votes = |is_asked: bool, epoch: i64| {
        let mut other = good.clone();
        let messages = &mut other.steps[step].messages;
        messages.retain(|it| !is_vote(it, 2, 3));
        let mut question = messages.iter().find(|it| is_vote(it, 3, 2)).unwrap().clone();
        for vote in messages.iter_mut().filter(|it| is_vote(it, 3, 2)) {
            *field(vote, "epoch") = Value::Number(epoch);
        }
        (question.from, question.to) = (2, 3);
        *field(&mut question, "state") = Value::Text("LOOKING".into());
        messages.extend(is_asked.then_some(question));
        other
    };
    let differs = |other: &Recording| {
        compare(&with_votes(true, 2), other).iter().any(|it| it.verdict() == Verdict::Different)
    };
    assert!(!differs(&good));
    assert!(!differs(&with_votes(false, 1)));
    assert!(differs(&with_votes(true, 1)));
    assert!(differs(&with_votes(false, 3)));
}

fn field<'a>(message: &'a mut Message, name: &str) -> &'a mut Value {
    &mut message.content.fields.iter_mut().find(|field| field.0 == name).unwrap().1
}

/// Changes one thing at a time in a real recording, so no mask and no rule may hide it.
#[test]
fn each_changed_dropped_repeated_or_overtaken_packet_is_found() {
    let mut good = recording("writes");
    for content in good.steps.iter().flat_map(|step| &step.messages).map(|it| &it.content) {
        let known = fields_of(content.kind);
        assert!(content.fields.iter().all(|field| known.contains(&field.0)), "{content:?}");
    }
    for step in &mut good.steps {
        step.messages.retain(|it| it.port == Port::Quorum && !it.content.is_periodic());
    }
    let differs = |other: &Recording| {
        compare(&good, other).iter().any(|pair| pair.verdict() == Verdict::Different)
    };
    assert!(!differs(&good));
    let mut checked = 0;
    for (step, recorded) in good.steps.iter().enumerate() {
        for (at, message) in recorded.messages.iter().enumerate() {
            let kinds = ["LEADERINFO", "NEWLEADER", "REQUEST", "PROPOSAL", "ACK", "COMMIT", "SYNC"];
            if !kinds.contains(&message.content.kind) {
                continue;
            }
            let mut check = |what: &str, change: &dyn Fn(&mut Vec<_>)| {
                let mut bad = good.clone();
                change(&mut bad.steps[step].messages);
                assert!(differs(&bad), "{what}: {message:?}");
                checked += 1;
            };
            check("dropped", &|messages| drop(messages.remove(at)));
            check("repeated", &|messages| messages.insert(at, message.clone()));
            if message.content.kind == "COMMIT" {
                check("overtaking", &|messages| messages[..=at].rotate_right(1));
            }
            for (index, (name, value)) in message.content.fields.iter().enumerate() {
                check(name, &|messages| messages[at].content.fields[index].1 = changed(value));
            }
        }
    }
    assert!(checked > 300, "{checked}");
}

fn changed(value: &Value) -> Value {
    let mut value = value.clone();
    match &mut value {
        Value::Number(number) | Value::Digest(number) => *number ^= 1,
        Value::Zxid(zxid) => zxid.0 ^= 1,
        Value::Session(session) => session.0 ^= 1,
        Value::Time(ms) => *ms /= 1000,
        Value::Text(text) => text.push(' '),
        Value::Private(bytes) => bytes.push(0),
        Value::Null | Value::Sessions(_) => return Value::Private(Vec::new()),
    }
    value
}
