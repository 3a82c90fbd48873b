//! Compares the messages between the members of ensembles.

use std::process::Command;

use serde_json::Value as Json;
use zabkeeper::compare::protocol::deliberate::RULES;
use zabkeeper::compare::protocol::{Mode, Ports, Recording, STORIES, Verdict, compare, play};
use zabkeeper::trace::{Port, Value};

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
    for part in ["server 2 is killed", "op=setData path=/a", "href=\"#session-moves\""] {
        assert!(page.contains(part), "{part}");
    }
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn all_stories_have_the_messages_of_java_and_need_each_rule() {
    if java_of_the_port().is_none() {
        return;
    }
    let (report, _) = passes(&[]);
    for rule in RULES {
        let mut listed = report["deliberate"].as_array().unwrap().iter();
        assert!(listed.any(|it| it["id"] == rule.id && it["seen"] != 0), "{}", rule.id);
    }
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn java_has_the_messages_of_java() {
    if java_of_the_port().is_some() {
        assert_eq!(passes(&["--right", "java"]).0["on_purpose"], 0);
    }
}

/// Changes one thing at a time in a real recording, so no mask and no rule may hide it.
#[test]
fn each_changed_dropped_repeated_or_overtaken_packet_is_found() {
    let ports = Ports::claim().unwrap();
    let mut good = play(&STORIES[0], &zabkeeper(), Mode::JavaFailover, &ports, 0).unwrap();
    assert_eq!(good.failure, None);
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
