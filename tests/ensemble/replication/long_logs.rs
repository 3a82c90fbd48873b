//! Logs that are far larger than the tree: a learner and a fail-over cost only what is missing.

use std::fs;

use zabkeeper::client::ZooKeeper;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::{create, start_with_leader_3, stop_and_compare};
use crate::support::server::Target::{self, Java, Zabkeeper};

/// The size of the log before anything is missed.
const LOG_BYTES: u64 = 40_000_000;

/// Server 3 leads, and has a long log beside a tiny tree.
fn start(first: Target) -> Option<Cluster> {
    let setup =
        ClusterSetup::new(&[first, Zabkeeper, Zabkeeper]).conf("forceSync=no").large_values();
    if !setup.is_possible() {
        return None;
    }
    let mut cluster = Cluster::prepare(&setup);
    start_with_leader_3(&mut cluster);
    let mut client = cluster.node(3).session();
    create(&mut client, "/a", b"");
    set(&mut client, LOG_BYTES as usize / 500_000, 500_000);
    set(&mut client, 600, 1); // Memory has only these.
    client.close().unwrap();
    cluster.await_same_zxid(&[1, 2, 3]);
    Some(cluster)
}

fn set(client: &mut ZooKeeper, times: usize, bytes: usize) {
    let data = vec![7; bytes];
    for _ in 0..times {
        client.set("/a", Some(&data), -1).unwrap();
    }
}

/// The bytes that a server has got from `read` and `pread`, so not from sockets.
fn bytes_read(cluster: &Cluster, id: usize) -> u64 {
    let counts = fs::read_to_string(format!("/proc/{}/io", cluster.node(id).pid().unwrap()));
    counts.unwrap().lines().find_map(|line| line.strip_prefix("rchar: ")?.parse().ok()).unwrap()
}

/// Server 1 is away during these writes. Returns whether it gets a snapshot afterwards.
fn miss(cluster: &mut Cluster, times: usize, bytes: usize) -> bool {
    let snapshots = |cluster: &Cluster| cluster.node(3).log().matches("Sending snapshot").count();
    let before = snapshots(cluster);
    cluster.node_mut(1).stop();
    let writers = 1 + times / 1000;
    std::thread::scope(|scope| {
        for _ in 0..writers {
            let mut client = cluster.node(3).session();
            scope.spawn(move || {
                set(&mut client, times.div_ceil(writers), bytes);
                client.close().unwrap();
            });
        }
    });
    cluster.start_node(1);
    cluster.await_same_zxid(&[1, 2, 3]);
    snapshots(cluster) > before
}

#[test]
fn a_follower_gets_a_diff_unless_it_lacks_far_more_than_the_tree() {
    let Some(mut cluster) = start(Zabkeeper) else { return };
    let before = bytes_read(&cluster, 3);
    assert!(!miss(&mut cluster, 1000, 10));
    let read = bytes_read(&cluster, 3) - before;
    assert!(read < LOG_BYTES / 2, "the leader has read {read} bytes");
    assert!(!miss(&mut cluster, 1000, 20_000));
    assert!(!cluster.node(1).version_dir().join("replaced").exists());
    assert!(miss(&mut cluster, 10_100, 10));
    stop_and_compare(&mut cluster);
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn a_java_follower_gets_a_diff_too() {
    let Some(mut cluster) = start(Java) else { return };
    assert!(!miss(&mut cluster, 1000, 10));
    stop_and_compare(&mut cluster);
}

#[test]
fn a_fail_over_does_not_read_the_whole_log() {
    let Some(mut cluster) = start(Zabkeeper) else { return };
    let before = [1, 2].map(|id| bytes_read(&cluster, id));
    cluster.node_mut(3).kill();
    cluster.await_leader(&[1, 2]);
    cluster.await_serving(&[1, 2]);
    for (id, before) in [1, 2].into_iter().zip(before) {
        let read = bytes_read(&cluster, id) - before;
        assert!(read < LOG_BYTES / 4, "server {id} has read {read} bytes");
    }
}
