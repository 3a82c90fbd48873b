//! Clusters that the scripts of earlier releases have made.

use std::process::Command;

use super::port_blocks::{BLOCK_SIZE, ports_of};
use super::{BINARY, Cluster, column, expect};

/// The script of that release writes the files, and runs today's server.
fn take_over(commit: &str) {
    let cluster = Cluster::new();
    let mut unpack = Command::new("sh");
    unpack.args(["-c", r#"git -C "$0" archive "$1" scripts | tar -x"#]);
    unpack.args([env!("CARGO_MANIFEST_DIR"), commit]).current_dir(cluster.home.path());
    if !unpack.status().unwrap().success() {
        let why = format!("the git history has no commit {commit}");
        return crate::skip::skip_unless_required("HISTORY", &why);
    }
    // That script begins at a random port, which another test's cluster may be about to bind.
    let script = cluster.home.path().join("scripts/zkCluster.sh");
    let first = cluster.port_blocks.lock_any();
    let edit = format!("s/^next_port=.*/next_port={first}/");
    expect(Command::new("sed").args(["-i", &edit]).arg(&script), 0);
    let mut start = Command::new(script);
    start.args(["start", "--wait", "180", "--dir"]).arg(cluster.dir());
    expect(start.env("ZABKEEPER_BIN", BINARY), 0);
    let ports = ports_of(&cluster.dir());
    let is_locked = |port| (first..first + BLOCK_SIZE).contains(port);
    assert!(ports.len() >= 9 && ports.iter().all(is_locked), "{ports:?}");

    let pids = column(&cluster.run("status"), "pid");
    cluster.expect("cli create /old kept", 0);
    cluster.run("restart");
    assert!(column(&cluster.run("status"), "pid").iter().all(|pid| !pids.contains(pid)));
    cluster.run("roll");
    cluster.expect("stop", 0);
    assert_eq!(column(&cluster.expect("status", 1), "role"), ["stopped"; 3]);
    cluster.run("start");
    assert!(cluster.expect("cli get /old", 0).contains("kept"));
    cluster.expect("clean", 0);
    assert_eq!(cluster.files(), None);
}

#[test]
fn a_cluster_of_709183c_is_taken_over() {
    take_over("709183c");
}

#[test]
fn a_cluster_of_547e723_is_taken_over() {
    take_over("547e723");
}
