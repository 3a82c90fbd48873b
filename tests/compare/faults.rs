//! `zabkeeper compare faults`, with real servers in its namespaces.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use serde_json::{Value, json};
use zabkeeper::os::process::Process;

use crate::executable::write_script;
use crate::servers::java_of_the_port;
use crate::skip::skip;
use crate::wait::wait_until;

fn faults(line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_zabkeeper"));
    command.args(["compare", "faults"]).args(line.split(' '));
    command
}

#[track_caller]
fn report(command: &mut Command, code: i32) -> Value {
    let output = command.args(["--json", "-"]).output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Lets each server of the right side run this line of shell first, with its `dataDir` as `$data`.
fn prepare_each_start(command: &mut Command, dir: &Path, line: &str) {
    let script = format!(
        r#"#!/bin/sh
for it; do case $it in */zoo.cfg) data=${{it%/zoo.cfg}}/data; {line};; esac; done
exec "$REAL" "$@""#
    );
    write_script(&dir.join("server"), &script);
    command.arg("--right").arg(format!("zabkeeper:{}", dir.join("server").display()));
    command.env("REAL", env!("CARGO_BIN_EXE_zabkeeper")).env("TMPDIR", dir);
}

/// If this machine allows none, the calling test counts as skipped.
fn has_namespaces() -> bool {
    let probe = Command::new("unshare")
        .args(["-Urnpf", "--mount-proc", "test", "-w", "/dev/net/tun"])
        .status();
    let works = probe.is_ok_and(|status| status.success());
    if !works {
        skip("needs namespaces and /dev/net/tun");
    }
    works
}

#[test]
fn wrong_arguments_are_named() {
    for (line, code, text) in [
        ("--case pause:leader", 2, "FAULT:WHERE:LENGTH"),
        ("--case freeze:leader:3s", 2, "none of kill, term"),
        ("--case pause:leader:-3s", 2, "no time"),
        ("--case pause:leader:3s,voters=2", 2, "expected 3 to 9"),
        ("--case pause:leader:forever,rounds=2", 2, "must end within 15s"),
        ("--count 3", 2, "--seed"),
        ("--left 127.0.0.1:1", 2, "starts its own servers"),
        ("--only right --right zabkeeper:no/such", 1, "cannot run no/such"),
        ("--only right --html no/such/page.html", 1, "no/such/page.html"),
        ("--set dataDir=data", 1, "cannot take it"),
        ("--set tickTime=0", 1, "tickTime must be"),
    ] {
        let output = faults(line).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(text), "{output:?}");
    }
}

#[test]
fn a_case_that_cannot_run_does_not_pass() {
    let dir = tempfile::tempdir().unwrap();
    let conf =
        "\u{feff}tickTime = 500 \r\ndataLogDir=logs\r\nserver.1=localhost:1:2\r\nnote=<b>\r\n";
    fs::write(dir.path().join("zoo.cfg"), conf).unwrap();
    let mut command = faults("--left zabkeeper --case kill:leader:3s --conf zoo.cfg --html page");
    let report = report(command.current_dir(&dir).env("PATH", dir.path()), 1);
    assert_eq!(report["cases"][0]["right"]["verdict"], "not run");
    assert_eq!(report["settings"], json!({"tickTime": "500", "note": "<b>"}));
    assert_eq!(report["settings_left_out"], json!(["dataLogDir", "server.1"]));
    let page = fs::read_to_string(dir.path().join("page")).unwrap();
    assert!(page.contains("cannot run unshare") && page.contains("note=&lt;b&gt;"), "{page}");
}

#[test]
fn java_is_found_as_the_cluster_finds_it() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("zookeeper-3.9.4.jar"), "").unwrap();
    for (variable, text) in
        [("ZK_JAVA", "ZK_JAVA: cannot run no/such"), ("JAVA_HOME", "no/such/bin/java")]
    {
        let mut command = Command::new(env!("CARGO_BIN_EXE_zabkeeper"));
        command.args(["compare", "operators"]).env_clear().env("ZOOKEEPER_HOME", dir.path());
        let output = command.env(variable, "no/such").output().unwrap();
        assert!(String::from_utf8_lossy(&output.stderr).contains(text), "{output:?}");
    }
}

#[test]
fn nothing_stays_after_ctrl_c_or_a_kill() {
    if !has_namespaces() {
        return;
    }
    for (send, signal) in
        [(kill_process_group as fn(_, _) -> _, Signal::INT), (kill_process, Signal::KILL)]
    {
        let dir = tempfile::tempdir().unwrap();
        let mut command = faults("--only right --case pause:all:30s");
        command.env("TMPDIR", dir.path()).process_group(0).stderr(Stdio::null());
        let mut child = command.spawn().unwrap();
        let processes = || {
            let lines =
                Process::visible().flat_map(|(_, one)| one.arguments()).map(|all| all.join(" "));
            lines.filter(|line| line.contains(dir.path().to_str().unwrap()))
        };
        wait_for(|| processes().any(|line| line.contains("zoo.cfg")));
        send(Pid::from_child(&child), signal).unwrap();
        child.wait().unwrap();
        wait_for(|| processes().count() + fs::read_dir(&dir).unwrap().count() == 0);
    }
}

#[track_caller]
fn wait_for(is_done: impl Fn() -> bool) {
    assert!(wait_until(Duration::from_secs(25), || is_done().then_some(())).is_some());
}

/// No server can do better than these figures, however fast the machine is.
#[test]
#[ignore = "takes a minute: scripts/test.sh --all"]
fn the_faults_take_effect_and_the_measures_see_them() {
    if !has_namespaces() {
        return;
    }
    let least = [
        ("empty-disk:all:0s", "lost_writes", 1),
        ("stale-dns:all:3s", "write_gap_ms", 2500),
        ("stuck-disk:all:3s", "write_gap_ms", 2500),
        ("cut-quorum-port:leader:3s,before=down", "write_gap_ms", 2500),
        ("unplug:all:3s", "read_gap_ms", 2500),
        ("kill:all:8s", "away", 15),
        ("kill:follower:forever", "dead_lock_ms", 5000),
        ("cut-in:follower:3s", "two_owners_ms", 300),
    ];
    let mut command = faults("--only right --set syncLimit=3");
    let report = report(command.args(least.iter().flat_map(|(case, ..)| ["--case", case])), 0);
    for (index, (case, measure, value)) in least.into_iter().enumerate() {
        let measures = &report["cases"][index]["right"]["runs"][0]["measures"];
        assert!(measures[measure].as_u64().unwrap() >= value, "{case}: {measures}");
        assert_eq!(measures["lost_writes"] == 0, measure != "lost_writes", "{case}: {measures}");
    }
}

/// A member that never returns is worse on any machine, unlike one that is slow.
#[test]
#[ignore = "takes several minutes: scripts/test.sh --all"]
fn a_worse_server_fails_the_command_after_three_runs() {
    if java_of_the_port().is_none() || !has_namespaces() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let mut command = faults("--only left,right --case kill:follower:0.3s");
    let hang_at_restart = r#"mkdir "$data/started" || exec sleep 600"#;
    prepare_each_start(&mut command, dir.path(), hang_at_restart);
    let right = &report(&mut command, 1)["cases"][0]["right"];
    assert_eq!(right["measures"]["not_recovered"]["verdict"], "worse", "{right}");
    assert_eq!(right["verdict"], "worse", "{right}");
    assert!(right["runs"].as_array().unwrap().len() >= 3);
}

#[test]
fn one_run_that_loses_writes_fails_the_command_and_keeps_its_logs() {
    if !has_namespaces() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let mut command = faults("--only right --case kill:all:0.3s --set syncLimit=2");
    prepare_each_start(&mut command, dir.path(), r#"rm -rf "$data/version-2""#);
    let right = &report(&mut command, 1)["cases"][0]["right"];
    assert_eq!(right["measures"]["lost_writes"]["verdict"], "worse", "{right}");
    let log = fs::read_to_string(format!("{}/1/log", right["kept_logs"][0].as_str().unwrap()));
    assert!(log.unwrap().contains("New election"));
}

/// The cut hides the follower's end, so the only server with all writes leads on beyond `syncLimit`.
#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn a_voter_without_logs_waits_for_a_leader_that_has_not_noticed() {
    if !has_namespaces() {
        return;
    }
    let mut command = faults("--only right --set syncLimit=2");
    // The leader checks its quorum once in each tick.
    for start in ["0s", "0.7s", "1.4s"] {
        let cut = format!("cut-quorum-port:leader:8s@{start}");
        command.arg(format!("--case={cut}+empty-log-disk:follower:0s@{start},before=down"));
    }
    let report = report(&mut command, 0);
    for case in 0..3 {
        assert_eq!(report["cases"][case]["right"]["runs"][0]["measures"]["lost_writes"], 0);
    }
}
