//! Small steps of `Leader`, `Follower` and their request processors that only metrics show. Each
//! story runs on Java's server too.

use std::time::{Duration, Instant};

use zabkeeper::proto::{Acl, Code, CreateMode, TxnLogEntry, Zxid};
use zabkeeper::quorum::links::packet_stream::PacketType;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::fake_leader::entry;
use crate::harness::scenarios::{lines, new_members};
use crate::members::packets::FollowerOfFakeLeader;
use crate::support::server::Target::Java;
use crate::support::server::targets;

fn metric(cluster: &Cluster, id: usize, name: &str) -> u128 {
    cluster.await_that(name, || cluster.node(id).metric(name)?.parse().ok())
}

#[test]
fn the_time_of_a_synchronisation_leaves_out_the_wait_for_the_epoch() {
    for target in targets() {
        let mut follower = FollowerOfFakeLeader::start(*target, "", "", Zxid(0));
        std::thread::sleep(Duration::from_secs(1));
        let begun = Instant::now();
        follower.leader.serve(2);
        let cluster = &follower.cluster;
        cluster.await_that("the sample", || {
            (metric(cluster, 1, "cnt_follower_sync_time") == 1).then_some(())
        });
        let sync_ms = metric(cluster, 1, "max_follower_sync_time");
        assert!(sync_ms <= begun.elapsed().as_millis() + 1, "{target:?}: {sync_ms}");
    }
}

#[test]
fn a_proposal_from_a_clock_that_is_ahead_has_no_latency() {
    for target in targets() {
        let mut follower = FollowerOfFakeLeader::start(*target, "", "", Zxid(0));
        follower.leader.serve(2);
        for (counter, time) in [(1, i64::MAX / 2), (2, 1)] {
            let mut txn = entry(2, counter);
            txn.header.time = time;
            let txn = TxnLogEntry::new(txn.header, txn.txn, None);
            follower.leader.send_data(PacketType::Proposal, txn.zxid(), txn.bytes());
            follower.leader.expect(PacketType::Ack, 2, counter);
            follower.leader.send(PacketType::Commit, 2, counter);
        }
        let cluster = &follower.cluster;
        cluster.await_that("the commits", || cluster.node(1).zxid().filter(|it| it.counter() == 2));
        for name in ["cnt_proposal_latency", "cnt_commit_propagation_latency"] {
            assert_eq!(metric(cluster, 1, name), 1, "{target:?}: {name}");
        }
    }
}

#[test]
fn a_reconfiguration_counts_neither_as_a_commit_nor_for_the_latency_of_quorums() {
    for target in targets() {
        let conf = "reconfigEnabled=true\nstandaloneEnabled=false\nskipACL=yes";
        let cluster = Cluster::start(&ClusterSetup::new(&[*target]).conf(conf));
        cluster.node(1).session().reconfigure(&new_members(&lines(&cluster, &[1]))).unwrap();
        for name in ["commit_count", "cnt_quorum_ack_latency"] {
            assert_eq!(metric(&cluster, 1, name), 1, "{target:?}: {name}");
        }
    }
}

#[test]
fn only_javas_learner_upgrades_a_session_for_an_ephemeral_that_it_refuses_eagerly() {
    for target in targets() {
        let conf = "localSessionsEnabled=true\nlocalSessionsUpgradingEnabled=true\nenableEagerACLCheck=true";
        let cluster = Cluster::start(&ClusterSetup::new(&[*target; 2]).conf(conf));
        let leader = cluster.await_leader(&[1, 2]);
        for (id, upgrades) in [(leader, false), (3 - leader, *target == Java)] {
            let mut client = cluster.node(id).session();
            let refusal = client.create(
                "/zookeeper/config/e",
                None,
                &Acl::open_unsafe(),
                CreateMode::Ephemeral,
            );
            assert_eq!(refusal.unwrap_err().code(), Some(Code::NoAuth));
            client.sync("/").unwrap();
            assert_eq!(
                metric(&cluster, id, "global_sessions"),
                u128::from(upgrades),
                "{target:?} {id}"
            );
        }
    }
}
