//! Compares the answers of the members of ensembles.

use std::process::Command;

use serde_json::Value;

use crate::servers::java_of_the_port;

/// The comparison must pass, with at least so many operations.
fn check(arguments: &str, operations_min: u64) {
    if java_of_the_port().is_none() {
        return;
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_zabkeeper"));
    command.args(["compare", "roles", "--json"]).arg(file.path()).args(arguments.split(' '));
    let output = command.output().unwrap();
    let table = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{table}\n{}", String::from_utf8_lossy(&output.stderr));
    let report: Value = std::fs::read_to_string(file).unwrap().parse().unwrap();
    assert!(report["operations"].as_u64() >= Some(operations_min), "{table}");
}

#[test]
fn sessions_that_become_global_get_the_answers_of_java() {
    check("--role leader,follower --chain upgrades --scenario new_sessions,multi", 700);
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn voters_answer_as_java_does_with_each_chain() {
    check("--role leader,follower", 8 * 3000);
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn observers_and_read_only_servers_answer_as_java_does_with_each_chain() {
    check("--role observer,read-only", 8 * 3000);
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn each_role_answers_as_java_does_with_the_default_failover() {
    check("--failover fast --chain upgrades", 4 * 3000);
}
