//! Compares admin commands, metrics and audit logs in each role.

use std::os::unix::fs::symlink;
use std::process::Command;

use zabkeeper::compare::launch::Implementation;
use zabkeeper::compare::operators::has_metrics;

use crate::servers::java_of_the_port;

/// Against Java if it is there, else against zabkeeper itself. Java's home lacks its configuration
/// of Log4j, so the comparison has to bring one.
#[test]
fn operators_see_what_java_shows() {
    let binary = env!("CARGO_BIN_EXE_zabkeeper");
    let left = if java_of_the_port().is_some() { "java" } else { "zabkeeper" };
    let mut command = Command::new(binary);
    let bare = tempfile::tempdir().unwrap();
    if let Some(Implementation::Java(java)) = java_of_the_port() {
        let home = java.home().unwrap();
        for name in ["lib", "conf"] {
            symlink(home.canonicalize().unwrap().join(name), bare.path().join(name)).unwrap();
        }
        command.env("ZOOKEEPER_HOME", bare.path());
    }
    let output = command.args(["compare", "operators", "--left", left]).output().unwrap();
    let table = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{table}\n{}", String::from_utf8_lossy(&output.stderr));
    assert!(table.contains("leader, audit log"), "{table}");
    let has_metrics = java_of_the_port().is_none_or(has_metrics);
    let is_required = std::env::var("ZABKEEPER_REQUIRE_PROMETHEUS").is_ok_and(|v| v == "1");
    assert!(
        has_metrics || !is_required,
        "ZABKEEPER_REQUIRE_PROMETHEUS=1, but there is no such jar"
    );
    for role in ["standalone", "leader", "follower", "observer", "looking", "read-only"] {
        for what in ["admin commands", "commands of owners", "metrics"] {
            let is_expected = what != "metrics" || has_metrics;
            assert_eq!(table.contains(&format!("{role}, {what}")), is_expected, "{what}: {table}");
        }
    }
}
