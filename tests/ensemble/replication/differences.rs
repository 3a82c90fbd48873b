//! Servers with different trees: a majority restarted with empty disks and took writes with the old
//! zxids, and the server that was away then has another history.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::messages::CreateRequest;
use zabkeeper::proto::{Acl, CreateMode, OpCode};

use crate::harness::administered::{Administered, patient};
use crate::harness::cluster::{Cluster, ClusterSetup, ELECTION_TIMEOUT};
use crate::harness::scenarios::{create, read, send_create, start_with_leader_3, stop_and_compare};
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};

/// The one that keeps its disk.
const OLD: usize = 1;
const SAID: &str = "The tree of this server differs from that of the leader";

fn write(cluster: &Cluster, id: usize, prefix: &str, count: usize) {
    let mut client = cluster.node(id).session();
    for n in 0..count {
        create(&mut client, &format!("{prefix}{n}"), b"x");
    }
    client.close().unwrap();
}

/// `old` writes by all, then 2 and 3 lose their disks; nobody runs.
fn lose_majority(voters: &[Target; 3], old: usize) -> Option<Cluster> {
    let setup = ClusterSetup::new(voters);
    if !setup.is_possible() {
        return None;
    }
    let mut cluster = Cluster::start(&setup);
    write(&cluster, 2, "/old", old);
    cluster.await_same_logs(&[1, 2, 3]);
    cluster.stop_all();
    for id in [2, 3] {
        fs::remove_dir_all(cluster.node(id).version_dir()).unwrap();
    }
    Some(cluster)
}

/// The two take `new` writes, before the old one comes back.
fn come_back(cluster: &mut Cluster, new: usize) {
    cluster.spawn(2);
    cluster.spawn(3);
    let leader = cluster.await_leader(&[2, 3]);
    write(cluster, leader, "/new", new);
    assert_eq!(cluster.node(OLD).epoch("currentEpoch"), cluster.node(leader).epoch("currentEpoch"));
    cluster.spawn(OLD);
}

/// All have the new tree, and the old files are there still.
fn check_new_tree(cluster: &mut Cluster) {
    let mut client = cluster.node(OLD).session();
    client.sync("/").unwrap();
    assert!(read(&mut client, "/new0").is_some());
    assert!(read(&mut client, "/old0").is_none());
    client.close().unwrap();
    stop_and_compare(cluster);
    let aside = fs::read_dir(cluster.node(OLD).version_dir().join("replaced")).unwrap();
    let names: Vec<String> =
        aside.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    assert!(names.iter().any(|name| name.starts_with("log.")), "{names:?}");
}

fn check(voters: &[Target; 3], old: usize, new: usize) {
    let Some(mut cluster) = lose_majority(voters, old) else { return };
    come_back(&mut cluster, new);
    cluster.node(OLD).await_log(if new > old { SAID } else { "cut off committed transactions" });
    cluster.node(OLD).await_log("Server 1 has given up");
    cluster.await_that("the new tree", || {
        let mut client = cluster.node(OLD).try_client(20_000).ok()?;
        client.sync("/").ok()?;
        read(&mut client, "/new0").filter(|_| read(&mut client, "/old0").is_none())
    });
    check_new_tree(&mut cluster);
}

#[test]
fn a_server_with_the_history_of_a_lost_majority_takes_the_new_tree() {
    check(&[Z, Z, Z], 5, 30);
}

#[test]
fn a_longer_history_of_a_lost_majority_is_replaced_as_well() {
    check(&[Z, Z, Z], 30, 5);
}

/// Nobody can tell which of the two is right, or whether they differ at all. Java's members do the same.
#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn a_server_with_another_tree_than_its_java_leader_counts_the_mismatches() {
    let Some(mut cluster) = lose_majority(&[Z, J, J], 5) else { return };
    come_back(&mut cluster, 30);
    cluster.await_serving(&[OLD]);
    cluster.node(OLD).await_log("First digest mismatch");
    write(&cluster, OLD, "/later", 10);
    assert!(mismatches(&cluster, OLD) > 10);
    assert!(!cluster.node(OLD).version_dir().join("replaced").exists());
}

fn mismatches(cluster: &Cluster, id: usize) -> u64 {
    cluster.node(id).metric("digest_mismatches_count").unwrap().parse().unwrap()
}

/// Java predicts a wrong digest for a container that create2 makes, and builds the next predictions on
/// that one while writes are in flight.
#[test]
fn wrong_predictions_of_a_java_leader_stop_no_follower() {
    let setup = ClusterSetup::new(&[Z, J, J]).conf("syncLimit=120");
    if !setup.is_possible() {
        return;
    }
    let mut cluster = Cluster::prepare(&setup);
    start_with_leader_3(&mut cluster);
    let mut client = cluster.node(3).session();
    cluster.await_same_zxid(&[1, 2, 3]);
    cluster.node_mut(1).stop();
    let (acl, flags) = (Acl::open_unsafe(), CreateMode::Container as i32);
    let container = CreateRequest { path: "/container".into(), data: None, acl, flags };
    // Without its last follower the leader keeps all writes in flight.
    cluster.node(2).pause();
    let first = client.send(OpCode::Create2, &container).unwrap();
    (0..50).for_each(|n| send_create(&mut client, &format!("/after{n}")));
    cluster.await_that("all proposals", || {
        let count: u32 = cluster.node(3).metric("proposal_count")?.parse().ok()?;
        (count > 51).then_some(())
    });
    cluster.node(2).resume();
    (first..=first + 50).for_each(|xid| assert_eq!(client.receive(xid).unwrap().header.err, 0));

    cluster.start_node(1);
    cluster.await_same_zxid(&[1, 2, 3]);
    let wrong = mismatches(&cluster, 1);
    assert!(wrong >= 8, "Java's predictions were right: {}", cluster.report());
    write(&cluster, 1, "/later", 1);
    assert_eq!(mismatches(&cluster, 1), wrong, "the tree is right");
    assert_eq!(cluster.node(1).metric("tree_differences"), None);
    stop_and_compare(&mut cluster);
    assert!(!cluster.node(1).log().contains(SAID));
}

/// Java's snapshot holds parts of the transactions that follow it, and does not say of how many.
#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn the_snapshot_of_a_busy_java_leader_causes_no_mismatch() {
    let setup =
        ClusterSetup::new(&[Z, J, J]).large_values().property("zookeeper.forceSnapshotSync=true");
    if !setup.is_possible() {
        return;
    }
    let mut cluster = Cluster::prepare(&setup);
    start_with_leader_3(&mut cluster);
    let mut client = cluster.node(3).session();
    // Writing these takes long enough for other writes to come in between.
    (0..40).for_each(|n| create(&mut client, &format!("/large{n}"), &[0; 500_000]));
    let address = cluster.node(3).addr();
    let is_done = AtomicBool::new(false);
    let counts = thread::scope(|scope| {
        scope.spawn(|| {
            // A failure of the test ends the leader, and so this loop.
            let mut client = ZooKeeper::connect(address, 60_000, ELECTION_TIMEOUT).unwrap();
            for n in (0..40).cycle().take(1_000_000) {
                client.set_acl(&format!("/large{n}"), &Acl::open_unsafe(), -1).unwrap();
                if is_done.load(Ordering::Relaxed) {
                    break;
                }
            }
        });
        let mut cluster = cluster;
        let counts = [(); 3].map(|()| {
            cluster.restart(1);
            mismatches(&cluster, 1)
        });
        is_done.store(true, Ordering::Relaxed);
        (counts, cluster)
    });
    let (counts, mut cluster) = counts;
    assert_eq!(counts, [0; 3]);
    stop_and_compare(&mut cluster);
}

/// Changes the data of one transaction in the logs of a stopped server, its checksum included.
fn falsify(cluster: &Cluster, id: usize, from: &[u8], to: &[u8]) {
    assert_eq!(from.len(), to.len());
    let mut count = 0;
    for file in fs::read_dir(cluster.node(id).version_dir()).unwrap() {
        let path = file.unwrap().path();
        if !path.file_name().unwrap().to_str().unwrap().starts_with("log.") {
            continue;
        }
        let mut bytes = fs::read(&path).unwrap();
        let mut at = 16;
        while let Some(head) = bytes.get(at..at + 12) {
            let length = i32::from_be_bytes(head[8..].try_into().unwrap());
            if length <= 0 {
                break;
            }
            let end = at + 12 + length as usize;
            let record = &mut bytes[at + 12..end];
            if let Some(found) = record.windows(from.len()).position(|part| part == from) {
                record[found..found + to.len()].copy_from_slice(to);
                let (mut a, mut b) = (1u64, 0u64);
                for byte in &*record {
                    a = (a + u64::from(*byte)) % 65_521;
                    b = (b + a) % 65_521;
                }
                bytes[at..at + 8].copy_from_slice(&((b << 16) | a).to_be_bytes());
                count += 1;
            }
            at = end + 1;
        }
        fs::write(&path, bytes).unwrap();
    }
    assert_eq!(count, 1);
}

#[test]
fn two_right_trees_outlive_a_wrong_leader_that_they_meet_one_by_one() {
    let mut cluster = Cluster::start(&ClusterSetup::new(&[Z, Z, Z]));
    let mut client = cluster.node(1).session();
    create(&mut client, "/value", b"the right value");
    client.close().unwrap();
    cluster.await_same_zxid(&[1, 2, 3]);
    cluster.stop_all();
    falsify(&cluster, 3, b"the right value", b"the wrong value");
    cluster.spawn(1);
    cluster.spawn(3);
    assert_eq!(cluster.await_leader(&[1, 3]), 3);
    cluster.node(1).await_log(SAID);
    cluster.spawn(2);
    cluster.node(3).await_log("a quorum has another tree than this server");
    for id in [1, 2, 3] {
        cluster.await_that("the right value", || {
            let mut client = cluster.node(id).try_client(20_000).ok()?;
            client.sync("/").ok()?;
            read(&mut client, "/value").filter(|value| value == b"the right value")
        });
    }
    stop_and_compare(&mut cluster);
    for id in [1, 2] {
        assert!(!cluster.node(id).version_dir().join("replaced").exists(), "{id}");
    }
}

/// The wrong leader gives its tree to a member that was away for long. That copy is no vote for it. When the
/// copy leads, it sends no snapshot to the member with the right tree, although that one joins late.
#[test]
fn the_last_right_tree_is_not_outvoted_by_a_copy_of_the_wrong_one() {
    for has_new_writes in [false, true] {
        // The leader sends no history from its log.
        let setup = patient(&[Z, Z, Z]).property("zookeeper.snapshotSizeFactor=-1");
        let mut cluster = Administered::start(&setup, 3);
        write(&cluster, 1, "/value", 1);
        cluster.await_same_zxid(&[1, 2, 3]);
        cluster.stop_all();
        falsify(&cluster, 3, b"/value0", b"/wrong0");
        cluster.spawn(1);
        cluster.spawn(3);
        assert_eq!(cluster.await_leader(&[1, 3]), 3);
        // More than the leader has in memory.
        write(&cluster, 3, "/new", 600);
        cluster.start_node(2);
        assert!(cluster.node(2).version_dir().join("copiedTree").exists());
        cluster.await_same_zxid(&[1, 2, 3]);
        cluster.node_mut(1).stop();
        cluster.transfer("--to 2");
        if has_new_writes {
            write(&cluster, 2, "/later", 5);
        }

        let said = |cluster: &Cluster| cluster.node(1).log().matches(SAID).count();
        let before = said(&cluster);
        cluster.start_node(1);
        let mut client = cluster.node(1).session();
        assert!(read(&mut client, "/value0").is_some(), "{}", cluster.report());
        client.close().unwrap();
        cluster.await_that("another comparison", || (said(&cluster) > before).then_some(()));
        let (log, dir) = (cluster.node(1).log(), cluster.node(1).version_dir());
        assert!(!dir.join("replaced").exists() && !log.contains("will take the place"), "{log}");
        assert!(cluster.node(2).version_dir().join("copiedTree").exists());
    }
}

/// All start at once, and the old one has the longest history: it is elected, but stands alone.
#[test]
fn the_tree_of_a_majority_is_not_replaced_by_that_of_one_leader() {
    let Some(mut cluster) = lose_majority(&[Z, Z, Z], 30) else { return };
    cluster.spawn(2);
    cluster.spawn(3);
    let leader = cluster.await_leader(&[2, 3]);
    write(&cluster, leader, "/new", 5);
    cluster.await_same_zxid(&[2, 3]);
    cluster.stop_all();
    // The same epoch on all, so that the length of the history decides.
    cluster.start_all();
    for id in [1, 2, 3] {
        cluster.await_that("the new tree", || {
            let mut client = cluster.node(id).try_client(20_000).ok()?;
            client.sync("/").ok()?;
            read(&mut client, "/new0").filter(|_| read(&mut client, "/old0").is_none())
        });
    }
    check_new_tree(&mut cluster);
}

#[test]
fn without_repair_a_difference_is_said_and_counted_only() {
    let Some(mut cluster) = lose_majority(&[Z, Z, Z], 5) else { return };
    cluster.node_mut(OLD).add_property("zookeeper.digest.repair.enabled=false");
    come_back(&mut cluster, 30);
    cluster.await_serving(&[OLD]);
    for text in [SAID, "digest.repair.enabled is false"] {
        cluster.node(OLD).await_log(text);
    }
    assert_eq!(cluster.node(OLD).metric("tree_differences").as_deref(), Some("1"));
    assert_eq!(cluster.node(2).metric("tree_differences"), None);
    let mut client = cluster.node(OLD).session();
    assert!(read(&mut client, "/old0").is_some());
    client.close().unwrap();
}
