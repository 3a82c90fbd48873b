//! A member's memory follows its tree, and not the writes to it.

use std::fs;

use crate::harness::cluster::{Cluster, ClusterSetup, Node};
use crate::harness::scenarios::{create, retry, start_with_leader_3};
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};
use crate::support::tracer::Tracer;

fn start(setup: ClusterSetup) -> Option<Cluster> {
    let setup = setup.large_values().conf("initLimit=120\nsyncLimit=1200");
    let mut cluster = setup.is_possible().then(|| Cluster::prepare(&setup))?;
    start_with_leader_3(&mut cluster);
    create(&mut cluster.node(2).session(), "/large", b"");
    Some(cluster)
}

fn write_megabytes(cluster: &Cluster, count: usize) {
    let value = vec![7; 1_000_000];
    for _ in 0..count / 10 {
        retry(cluster, &[2], |client| {
            (0..10).try_for_each(|_| client.set("/large", Some(&value), -1).map(drop))
        });
    }
}

fn peak_mib(node: &Node) -> u64 {
    let status = fs::read_to_string(format!("/proc/{}/status", node.pid().unwrap())).unwrap();
    let line = status.lines().find(|line| line.starts_with("VmHWM:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() >> 10
}

#[test]
fn the_last_transactions_take_little_memory_also_in_a_restart() {
    let mut cluster = start(ClusterSetup::new(&[Z; 3])).unwrap();
    for _ in 0..20 {
        write_megabytes(&cluster, 10);
        cluster.await_same_zxid(&[1, 2, 3]);
    }
    cluster.node_mut(1).kill();
    cluster.start_node(1);
    let peaks = Vec::from_iter(cluster.ids().map(|id| peak_mib(cluster.node(id))));
    assert!(peaks.iter().all(|mib| *mib <= 160), "{peaks:?}");
}

#[test]
fn a_member_that_has_missed_more_than_memory_holds_gets_a_diff() {
    for follower in [Z, J] {
        let Some(mut cluster) = start(ClusterSetup::new(&[follower, Z, Z])) else { continue };
        cluster.await_same_logs(&[1, 2, 3]);
        cluster.node_mut(1).stop();
        let snapshots = cluster.node(3).metric("snap_count").unwrap();
        write_megabytes(&cluster, 30);
        cluster.start_node(1);
        cluster.await_same_zxid(&[1, 2, 3]);
        assert_eq!(cluster.node(3).metric("snap_count").unwrap(), snapshots);
    }
}

fn check_stuck_disk(voters: [Target; 3], stuck: usize) {
    let setup = ClusterSetup::new(&voters);
    let Some(mut cluster) = Tracer::is_possible().then(|| start(setup)).flatten() else { return };
    let pid = cluster.node(stuck).pid().unwrap();
    let disk = Tracer::inject(pid, "fsync,fdatasync:delay_enter=600000000");
    write_megabytes(&cluster, 280);
    cluster.node(stuck).await_log("MiB of transactions wait for this server's disk");
    write_megabytes(&cluster, 10);
    drop(disk);
    cluster.await_serving(&[1, 2, 3]);
    cluster.await_same_zxid(&[1, 2, 3]);
}

#[test]
fn a_member_ends_its_role_before_a_stuck_disk_fills_its_memory() {
    check_stuck_disk([Z; 3], 1);
    check_stuck_disk([Z; 3], 3);
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn a_member_with_a_stuck_disk_ends_its_role_beside_java() {
    check_stuck_disk([Z, Z, J], 1);
    check_stuck_disk([J, J, Z], 3);
}
