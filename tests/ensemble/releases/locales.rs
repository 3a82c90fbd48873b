//! A Java leader without a UTF-8 locale hashes other bytes for a path that is not ASCII.

use std::fs;

use zabkeeper::proto::Acl;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::{create, start_with_leader_3};
use crate::support::outcome::zabkeeper;
use crate::support::server::Target::{Java, Zabkeeper};

#[test]
fn beside_ascii_only_a_true_divergence_is_a_digest_mismatch() {
    check("US-ASCII");
}

#[test]
#[ignore = "the same with another encoding: scripts/test.sh --all"]
fn beside_latin_1_only_a_true_divergence_is_a_digest_mismatch() {
    check("ISO-8859-1");
}

fn check(encoding: &str) {
    let setup =
        ClusterSetup::new(&[Zabkeeper, Java, Java]).property(&format!("file.encoding={encoding}"));
    if !setup.is_possible() {
        return;
    }
    let mut cluster = Cluster::prepare(&setup);
    start_with_leader_3(&mut cluster);
    create(&mut cluster.node(1).session(), "/Zürich", b"the true value");
    write(&cluster, "/Zürich/配置");
    assert_eq!(mismatches(&cluster), 0);

    cluster.node_mut(1).kill();
    let files = fs::read_dir(cluster.node(1).version_dir()).unwrap().map(|it| it.unwrap().path());
    let log = files.filter(|file| file.file_stem().unwrap() == "log").max().unwrap();
    let mut bytes = fs::read(&log).unwrap();
    let at = bytes.windows(10).position(|window| window == b"true value").unwrap();
    bytes[at] = b'T';
    fs::write(&log, bytes).unwrap();
    zabkeeper(&format!("txn-log-toolkit -r -y {}", log.display())).done();
    fs::rename(format!("{}.fixed", log.display()), &log).unwrap();
    cluster.start_node(1);
    let at_start = mismatches(&cluster);
    write(&cluster, "/Genève");
    assert!(mismatches(&cluster) >= at_start + 6);

    // From the leader's snapshot, the paths are there before the first digest.
    cluster.node_mut(1).kill();
    fs::remove_dir_all(cluster.node(1).version_dir()).unwrap();
    cluster.start_node(1);
    write(&cluster, "/Genève/plain");
    assert_eq!(mismatches(&cluster), 0);
}

/// Six writes, with each kind of change.
fn write(cluster: &Cluster, top: &str) {
    let mut zk = cluster.node(1).session();
    for path in ["", "/kept", "/gone"] {
        create(&mut zk, &format!("{top}{path}"), b"old");
    }
    zk.set(top, Some(b"new"), -1).unwrap();
    zk.set_acl(&format!("{top}/kept"), &Acl::read_unsafe(), -1).unwrap();
    zk.delete(&format!("{top}/gone"), -1).unwrap();
    zk.close().unwrap();
}

fn mismatches(cluster: &Cluster) -> u64 {
    cluster.node(1).metric("digest_mismatches_count").unwrap().parse().unwrap()
}
