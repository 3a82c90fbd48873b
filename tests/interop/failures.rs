//! Applications' tests on a temporary cluster: the examples of the manual, and each fault on both servers.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::kazoo::python;
use crate::support::server::java_home;
use crate::{run, skip};

const PAGE: &str = include_str!("../../docs/start/test-server.md");
const JAVA: &str = "--java all --conf admin.enableServer=false";
const QUICK_JVM: &str = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData";

/// What kazoo sees of each fault: its states and results, a witness's event, and then the znodes.
const EVENTS: [&str; 7] = [
    "drop: SUSPENDED CONNECTED owner same session",
    "short_cut: ok late owner same session",
    "expire: SUSPENDED LOST CONNECTED DELETED new session",
    "lose_reply: ok NodeExistsError ConnectionLoss SUSPENDED CONNECTED a owner same session",
    "lose_multi: ok ConnectionLoss SUSPENDED CONNECTED a owner same session",
    "cut: SUSPENDED DELETED LOST CONNECTED new session",
    "kill_leader: SUSPENDED CONNECTED owner same session",
];

/// A folder with the page's example in this language.
fn project(language: &str, file: &str) -> tempfile::TempDir {
    let (_, code) = PAGE.split_once(&format!("```{language}\n")).unwrap();
    let project = tempfile::tempdir().unwrap();
    fs::write(project.path().join(file), code.split_once("```").unwrap().0).unwrap();
    project
}

/// Runs tests that find `zabkeeper` on their path. They must pass, and leave no file.
fn output_of(tests: &mut Command, cluster_options: &str) -> String {
    let data = tempfile::tempdir().unwrap();
    let binaries = Path::new(env!("CARGO_BIN_EXE_zabkeeper")).parent().unwrap();
    let path = format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap());
    tests.env("PATH", path).env("TMPDIR", data.path()).env("CLUSTER_OPTIONS", cluster_options);
    tests.env("JAVA_OPTS", format!("-Xmx256m {QUICK_JVM}")).env_remove("ZABKEEPER_BIN");
    let (is_done, output) = run(tests, Duration::from_secs(1800));
    assert!(is_done, "{output}");
    assert_eq!(fs::read_dir(&data).unwrap().count(), 0);
    output
}

fn run_pytest(cluster_options: &str) {
    let Some(python) = python() else { return };
    let project = project("python", "test_app.py");
    let mut pytest = Command::new(python);
    let output = output_of(pytest.args(["-m", "pytest"]).current_dir(&project), cluster_options);
    assert!(output.contains(" 3 passed"), "{output}");
}

fn curator() -> Option<PathBuf> {
    let jars = Path::new(env!("CARGO_TARGET_TMPDIR")).join("../curator-5.9.0");
    if !jars.is_dir() {
        skip("Curator", "not installed: scripts/test.sh does that");
    }
    jars.is_dir().then_some(jars)
}

fn run_junit(cluster_options: &str) {
    let Some(jars) = curator() else { return };
    let project = project("java", "FailureTest.java");
    let class_path = format!(".:{}/*", jars.display());
    let mut javac = Command::new("javac");
    javac.args(QUICK_JVM.split(' ').map(|option| format!("-J{option}")));
    output_of(javac.args(["-cp", &class_path, "FailureTest.java"]).current_dir(&project), "");
    let mut junit = Command::new("java");
    junit.args(QUICK_JVM.split(' ')).args(["-cp", &class_path]).current_dir(&project);
    junit.args(["org.junit.platform.console.ConsoleLauncher", "execute", "-c", "FailureTest"]);
    let output = output_of(&mut junit, cluster_options);
    assert!(output.contains(" 3 tests successful"), "{output}");
}

fn check_events(kind: &str, cluster_options: &str, rounds: usize) {
    let Some(python) = python() else { return };
    let mut faults = Command::new(python);
    faults.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/interop/python/faults.py"));
    faults.arg(rounds.to_string()).args(cluster_options.split_whitespace());
    let output = output_of(&mut faults, "");
    let seen = Vec::from_iter(output.lines().filter_map(|line| line.strip_prefix("seen ")));
    let kinds = format!("kinds: {kind}");
    let events = EVENTS.into_iter().flat_map(|events| std::iter::repeat_n(events, rounds));
    assert_eq!(seen, Vec::from_iter([&*kinds].into_iter().chain(events)), "{output}");
}

#[test]
fn the_manuals_tests_with_pytest_pass() {
    run_pytest("");
}

#[test]
fn the_manuals_tests_with_junit_pass() {
    run_junit("");
}

#[test]
#[ignore = "eighteen JVMs: scripts/test.sh --all"]
fn the_manuals_tests_pass_on_javas_members() {
    if java_home().is_some() {
        run_pytest(JAVA);
        run_junit(JAVA);
    }
}

#[test]
fn each_fault_gives_its_events_on_our_members() {
    check_events("zabkeeper", "", 1);
}

#[test]
fn each_fault_gives_the_same_events_on_javas_members() {
    if java_home().is_some() {
        check_events("java", JAVA, 1);
    }
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn each_fault_gives_the_same_events_in_20_of_20_runs() {
    check_events("zabkeeper", "", 20);
    if java_home().is_some() {
        check_events("java", JAVA, 20);
    }
}
