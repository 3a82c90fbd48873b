//! `scripts/test-kubernetes.sh`: its arguments, and its steps that need no cluster.

use std::path::Path;
use std::process::Command;

use crate::Outcome;

fn run(steps: &str) -> Outcome {
    let top = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut command = Command::new(top.join("scripts/test-kubernetes.sh"));
    command
        .args(steps.split(' '))
        .env("ZABKEEPER", env!("CARGO_BIN_EXE_zabkeeper"))
        .env("CARGO_TARGET_DIR", Path::new(env!("CARGO_TARGET_TMPDIR")).join(".."))
        .env("ZABKEEPER_NO_INSTALL", "1");
    Outcome::from(command.output().unwrap())
}

/// A missing tool is a failure.
fn passes(steps: &str) {
    let outcome = run(steps);
    let has_passed = steps.split(' ').all(|it| outcome.stdout.contains(&format!("PASSED  {it}\n")));
    assert!(outcome.code == 0 && has_passed, "{}{}", outcome.stdout, outcome.stderr);
}

#[test]
#[ignore = "needs Helm: scripts/test.sh --all"]
fn the_chart_passes_helm_lint() {
    passes("lint");
}

#[test]
#[ignore = "needs podman: scripts/test.sh --all"]
fn the_images_and_the_service_run_in_containers() {
    passes("images systemd");
}

#[test]
fn an_unknown_step_gives_no_verdict() {
    let outcome = run("lint nomad");
    assert!(outcome.code == 2 && outcome.stderr.contains("unknown step: nomad"), "{outcome:?}");
}
