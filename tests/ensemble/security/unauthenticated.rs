//! Unauthenticated peers at the port for learners, which is open to everybody without TLS or SASL
//! between servers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use zabkeeper::proto::{Acl, CreateMode, Zxid};
use zabkeeper::quorum::links::packet_stream::PacketType;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::fake_learner::FakeLearner;
use crate::members::packets::learners_port;
use crate::support::server::Target::Zabkeeper;

/// Each introduces itself, gets the beginning of the history, and leaves.
const UNAUTHENTICATED_PEERS: usize = 500;

#[test]
fn unauthenticated_peers_with_follower_ids_neither_stop_writes_nor_fill_the_log() {
    // The followers get a tick for their answers, and the machine may be slow.
    let cluster = Cluster::start(&ClusterSetup::new(&[Zabkeeper; 3]).tick(2000));
    let leader = cluster.leader().unwrap();
    let port = learners_port(cluster.node(leader));
    let followers: Vec<usize> = cluster.ids().filter(|id| *id != leader).collect();
    let mut client = cluster.node(leader).session();
    let (started, before) = (Instant::now(), cluster.node(leader).log().len());
    for n in 0..UNAUTHENTICATED_PEERS {
        let sid = followers[n % 2] as i64;
        let mut impostor = FakeLearner::connect(port, PacketType::FollowerInfo, sid, Zxid(0));
        impostor.receive().unwrap();
        if n % 10 == 0 {
            let (path, acl) = (format!("/{n}"), Acl::open_unsafe());
            client.create(&path, None, &acl, CreateMode::Persistent).unwrap();
        }
    }
    // A burst of each kind of line, and then ten a second.
    let lines_max = 102 + started.elapsed().as_millis() as usize / 100;
    client.close().unwrap();
    let log = cluster.node(leader).log().split_off(before);
    // Each duplicate is reported with the real server's own address.
    let reported =
        log.lines().filter_map(|line| line.split_once(" is connected from ")?.1.split(',').next());
    assert_eq!(BTreeSet::from_iter(reported).len(), followers.len());
    let mut kinds: BTreeMap<String, usize> = BTreeMap::new();
    for line in log.lines() {
        let kind = line.chars().filter(|c| c.is_alphabetic()).collect();
        *kinds.entry(kind).or_default() += 1;
    }
    let (kind, count) = kinds.iter().max_by_key(|(_, count)| **count).unwrap();
    assert!(*count <= lines_max, "{count} lines of {kind}, {} bytes in all", log.len());
    for id in cluster.ids() {
        let log = cluster.node(id).log();
        for text in ["Closing an earlier connection", "Exception when following"] {
            assert!(!log.contains(text), "{id}: {}", cluster.report());
        }
    }
}
