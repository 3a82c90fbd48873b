//! Small steps of `Leader`, the learners and the request processors that no scenario shows. Each
//! story runs on Java's server too.

use std::time::{Duration, Instant};

use zabkeeper::jute::OutputExt;
use zabkeeper::proto::messages::DeleteRequest;
use zabkeeper::proto::multi::MultiOp;
use zabkeeper::proto::txn::ErrorTxn;
use zabkeeper::proto::{Acl, Code, CreateMode, OpCode, Txn, TxnLogEntry, Zxid};
use zabkeeper::quorum::links::packet_stream::PacketType;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::fake_leader::entry;
use crate::harness::fake_learner::FakeLearner;
use crate::harness::scenarios::{lines, new_members, send_create};
use crate::members::packets::{FollowerOfFakeLeader, learners_port};
use crate::support::server::Target::{self, Java};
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
        cluster.await_that("the sample", || {
            (metric(cluster, 1, "max_propagation_latency") > 0).then_some(())
        });
        for name in
            ["cnt_proposal_latency", "cnt_commit_propagation_latency", "cnt_propagation_latency"]
        {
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
        cluster.node(1).await_log("Non-incremental reconfig");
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

fn single_voter(target: Target, conf: &str) -> Cluster {
    Cluster::start(&ClusterSetup::new(&[target]).conf("standaloneEnabled=false").conf(conf))
}

/// Server 2 leads, and goes on while 1 is paused.
fn patient_pair(target: Target) -> Cluster {
    Cluster::start(&ClusterSetup::new(&[target; 2]).conf("syncLimit=400\nfailover=java"))
}

#[test]
fn a_local_session_counts_as_no_write() {
    for target in targets() {
        let cluster = single_voter(*target, "localSessionsEnabled=true");
        cluster.node(1).session().close().unwrap();
        let counts = ["cnt_updatelatency", "cnt_close_session_prep_time"]
            .map(|name| metric(&cluster, 1, name));
        assert_eq!(counts, [0, 0], "{target:?}");
    }
}

#[test]
fn the_bytes_of_responses_leave_out_pings() {
    for target in targets() {
        let cluster = single_voter(*target, "");
        let mut client = cluster.node(1).session();
        for _ in 0..2 {
            client.raw().send_ping().unwrap();
            client.raw().read_reply().unwrap();
        }
        assert_eq!(metric(&cluster, 1, "response_bytes"), 0, "{target:?}");
        client.get("/", false).unwrap();
        cluster
            .await_that("the read", || (metric(&cluster, 1, "response_bytes") > 0).then_some(()));
    }
}

#[test]
fn a_reply_to_a_client_that_has_left_is_stale() {
    for target in targets() {
        let cluster = patient_pair(*target);
        let await_metric = |name, value| {
            cluster.await_that(name, || (metric(&cluster, 2, name) == value).then_some(()));
        };
        let mut client = cluster.node(2).session();
        cluster.node(1).pause();
        send_create(&mut client, "/late");
        await_metric("proposal_count", 2);
        drop(client);
        // That of `mntr` remains.
        await_metric("num_alive_connections", 1);
        assert_eq!(metric(&cluster, 2, "stale_replies"), 0);
        cluster.node(1).resume();
        await_metric("stale_replies", 1);
    }
}

/// Java's learners forward a client's createSession.
#[test]
fn a_closing_session_is_not_created_again() {
    for target in targets() {
        let cluster = patient_pair(*target);
        let _client = cluster.node(2).session();
        let last = cluster.await_same_zxid(&[1, 2]);
        let port = learners_port(cluster.node(2));
        let mut learner = FakeLearner::connect(port, PacketType::FollowerInfo, 3, last).follow();
        cluster.node(1).pause();
        let [_, _, again] = [OpCode::CreateSession, OpCode::CloseSession, OpCode::CreateSession]
            .map(|op| {
                let mut request = Vec::new();
                request.put_i64(7);
                request.put_i32(0);
                request.put_i32(op.as_i32());
                request.put_i32(100_000);
                learner.send(PacketType::Request, Zxid::NONE, Some(&request));
                TxnLogEntry::decode_shared(learner.next(PacketType::Proposal).data.unwrap())
                    .unwrap()
            });
        assert_eq!(
            again.txn,
            Txn::Error(ErrorTxn { err: Code::SessionExpired.as_i32() }),
            "{target:?}"
        );
    }
}

#[test]
fn a_multi_with_bad_arguments_is_logged() {
    for target in targets() {
        let cluster = single_voter(*target, "");
        let delete = MultiOp::Delete(DeleteRequest { path: "/zookeeper".into(), version: -1 });
        cluster.node(1).session().multi(vec![delete]).unwrap();
        cluster.node(1).await_log("aborting remaining multi ops");
    }
}

#[test]
fn an_observer_logs_whom_it_observes() {
    for target in targets() {
        let cluster = Cluster::start(&ClusterSetup::new(&[*target; 2]).observers(&[*target]));
        cluster.node(3).await_log("Observing new leader sid=2 addr=");
    }
}
