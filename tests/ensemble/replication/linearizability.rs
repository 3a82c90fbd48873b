//! Porcupine, a checker that is not ours, judges the random clients' history under faults and
//! reconfigurations. `tests/porcupine` has its model.
//!
//! The model is a register with a version. It covers `setData`, multis, and reads after a `sync`, but
//! no creates or deletes, and it sees no zxids. Each test also makes one read of its history stale,
//! which Porcupine must reject.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};
use zabkeeper::workload::{Plan, Round};

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::reconfigure;
use crate::support::TIMEOUT;
use crate::support::server::Target::Zabkeeper;
use crate::support::skip::skip_unless_required;

const ALL: [usize; 5] = [1, 2, 3, 4, 5];

#[test]
#[ignore = "needs Go: scripts/test.sh --all"]
fn histories_are_linearizable_with_the_quick_failover() {
    check(ClusterSetup::new(&[Zabkeeper; 5]));
}

#[test]
#[ignore = "needs Go: scripts/test.sh --all"]
fn histories_are_linearizable_with_the_failover_of_java() {
    check(ClusterSetup::new(&[Zabkeeper; 5]).conf("failover=java"));
}

/// Slow servers leave many reads in flight. A search through their subsets would not end.
#[test]
#[ignore = "needs Go: scripts/test.sh --all"]
fn porcupine_gives_a_verdict_with_many_reads_in_flight() {
    let Some(porcupine) = porcupine() else { return };
    let call = |kind: &str, version: u64, sent: u64, answered: u64| {
        json!({
            "kind": kind, "register": "r0", "expected": -1, "value": version, "version": version,
            "sent": sent, "answered": answered,
        })
    };
    let mut calls = vec![call("write", 1, 0, 100), call("write", 2, 1, 200)];
    calls.extend((2..82).map(|sent| call("read", 1 + sent % 2, sent, 200)));
    expect_verdict(&porcupine, &calls, 0);
    calls.push(call("read", 1, 201, 202));
    expect_verdict(&porcupine, &calls, 1);
}

fn porcupine() -> Option<PathBuf> {
    let program = std::env::var_os("ZABKEEPER_PORCUPINE");
    if program.is_none() {
        skip_unless_required("PORCUPINE", "ZABKEEPER_PORCUPINE is not set");
    }
    program.map(PathBuf::from)
}

fn check(setup: ClusterSetup) {
    let Some(porcupine) = porcupine() else { return };
    let mut calls = history(setup);
    for kind in ["write", "refused", "read"] {
        let count = calls.iter().filter(|call| call["kind"] == kind).count();
        assert!(count >= 50, "only {count} calls of the kind {kind}");
    }
    expect_verdict(&porcupine, &calls, 0);
    make_a_read_stale(&mut calls);
    expect_verdict(&porcupine, &calls, 1);
}

fn history(setup: ClusterSetup) -> Vec<Value> {
    let mut cluster =
        Cluster::start(&setup.tick(300).conf("reconfigEnabled=true").conf("skipACL=yes"));
    let plan = Plan {
        seed: 1,
        root: "/round".into(),
        servers: cluster.ids().map(|id| cluster.node(id).addr()).collect(),
        clients: 5,
        session_timeout: Duration::from_secs(4),
        pause: Duration::from_millis(10),
        value_bytes_max: 100,
        has_local_sessions: false,
        has_read_only_servers: false,
    };
    let round = Round::start(plan, TIMEOUT).unwrap();
    let await_writes = |cluster: &Cluster| {
        let count = round.acknowledged_writes() + 150;
        cluster.await_that("writes", || (round.acknowledged_writes() >= count).then_some(()));
    };
    for voters in [&[1, 2, 3][..], &ALL, &[3, 4, 5]] {
        await_writes(&cluster);
        let role = |id| if voters.contains(&id) { "participant" } else { "observer" };
        reconfigure(&cluster, &ALL, &ALL.map(|id| cluster.node(id).line(role(id))).join(","));
        for fault in [Fault::Kill, Fault::Pause, Fault::Stop] {
            cluster.await_serving(&ALL);
            await_writes(&cluster);
            let leader = cluster.await_leader(voters);
            match fault {
                Fault::Kill => cluster.node_mut(leader).kill(),
                Fault::Pause => cluster.node(leader).pause(),
                Fault::Stop => assert!(cluster.node_mut(leader).stop().is_some()),
            }
            await_writes(&cluster);
            match fault {
                Fault::Pause => cluster.node(leader).resume(),
                Fault::Kill | Fault::Stop => cluster.start_node(leader),
            }
        }
    }
    round.finish(TIMEOUT).unwrap().register_calls()
}

#[derive(Clone, Copy)]
enum Fault {
    Kill,
    Pause,
    Stop,
}

/// Lets the first read that began after the first acknowledged write return the state before it.
fn make_a_read_stale(calls: &mut [Value]) {
    calls.sort_by_key(|call| call["answered"].as_u64());
    let write = calls.iter().find(|call| call["kind"] == "write").unwrap().clone();
    let read = calls.iter_mut().find(|call| {
        let is_later = call["sent"].as_u64() > write["answered"].as_u64();
        call["kind"] == "read" && call["register"] == write["register"] && is_later
    });
    let read = read.unwrap();
    read["value"] = 0.into();
    read["version"] = 0.into();
}

/// Keeps the history if the exit code is another.
fn expect_verdict(porcupine: &Path, calls: &[Value], code: i32) {
    let file = tempfile::NamedTempFile::with_suffix(".json").unwrap();
    std::fs::write(&file, serde_json::to_vec(calls).unwrap()).unwrap();
    let output = Command::new(porcupine).arg(file.path()).output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{output:?} for {:?}", file.keep().unwrap().1);
    eprint!("{}", String::from_utf8_lossy(&output.stdout));
}
