//! A leader answers `sync`, and denies a session, only when a quorum has confirmed it since.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;
use std::{fs, iter};

use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::proto::messages::{DeleteRequest, SyncRequest};
use zabkeeper::proto::{OpCode, Zxid};
use zabkeeper::quorum::links::packet_stream::PacketType;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::fake_learner::{FakeLearner, is};
use crate::harness::netns::within;
use crate::harness::scenarios::{create, read, start_with_leader_3};
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};

const SESSION_MS: i32 = 100_000;

/// Nobody gives up on a silent server or client during a test.
fn patient(voters: &[Target]) -> ClusterSetup {
    ClusterSetup::new(voters).conf("syncLimit=400").conf("leaderChange.silenceTime=0")
}

fn send_sync(client: &mut ZooKeeper) -> i32 {
    client.send(OpCode::Sync, &SyncRequest { path: Some("/".into()) }).unwrap()
}

#[track_caller]
fn assert_unanswered(client: &mut ZooKeeper) {
    assert!(client.raw().stays_silent(Duration::from_millis(100)).unwrap());
}

/// Sends syncs and writes in turn without waiting. A commit that overtook a sync would find no
/// request, and the session would hang.
fn check_order(client: &mut ZooKeeper) {
    let delete = DeleteRequest { path: "/none".into(), version: -1 };
    let pair = |_| [send_sync(client), client.send(OpCode::Delete, &delete).unwrap()];
    let xids: Vec<i32> = (0..50).flat_map(pair).collect();
    for xid in xids {
        client.receive(xid).unwrap();
    }
}

#[test]
fn a_replaced_leader_answers_no_sync_and_denies_no_session() {
    within(check_replaced_leader);
}

fn check_replaced_leader() {
    let setup = patient(&[Z; 5]).observers(&[Z]).hosts();
    let mut cluster = Cluster::prepare(&setup);
    for id in [5, 4, 3] {
        cluster.spawn(id);
    }
    cluster.await_leader(&[5]);
    cluster.start_all();
    // The leader's own client, a follower's and an observer's.
    let mut clients = [5, 4, 6].map(|id| cluster.node(id).client(SESSION_MS));
    // The answers to these probes are worth nothing later.
    for client in &mut clients {
        client.sync("/").unwrap();
    }
    cluster.freeze(&[&[4, 5, 6], &[1, 2, 3]]);
    // After a restart these look for a leader at once, while the old one suspects nothing.
    for id in [1, 2, 3] {
        cluster.node_mut(id).kill();
        cluster.spawn(id);
    }
    let next = cluster.await_leader(&[1, 2, 3]);
    let mut newcomer = cluster.node(next).client(SESSION_MS);
    create(&mut newcomer, "/new", b"x");
    // As a client that has had no answer yet, and so knows no zxid.
    let (session, wait) = (newcomer.credentials(), Duration::from_millis(200));
    for id in [5, 4, 6] {
        let moved =
            ZooKeeper::reattach(cluster.node(id).addr(), SESSION_MS, &session, Zxid(0), wait);
        assert!(matches!(moved, Err(ClientError::Timeout)), "{id}: {:?}", moved.err());
    }
    let xids = clients.each_mut().map(|client| {
        assert_eq!(read(client, "/new"), None);
        let xid = send_sync(client);
        assert_unanswered(client);
        xid
    });
    assert_eq!(cluster.node(5).mode().as_deref(), Some("leader"));
    cluster.heal();
    // A connection that is held gets its answer from the next leader.
    for (client, xid) in clients.iter_mut().zip(xids) {
        match client.receive(xid) {
            Ok(_) => assert!(read(client, "/new").is_some()),
            Err(error) => assert!(matches!(error, ClientError::Closed), "{error}"),
        }
    }
}

#[test]
fn a_follower_that_comes_later_confirms_a_waiting_sync() {
    let setup = patient(&[Z; 3]);
    let mut cluster = Cluster::prepare(&setup);
    start_with_leader_3(&mut cluster);
    for id in [1, 3] {
        check_order(&mut cluster.node(id).client(SESSION_MS));
    }
    let mut client = cluster.node(3).client(SESSION_MS);
    cluster.node_mut(1).kill();
    cluster.node(2).pause();
    let xid = send_sync(&mut client);
    assert_unanswered(&mut client);
    let leader = SocketAddr::from((Ipv4Addr::LOCALHOST, cluster.node(3).quorum_port()));
    let last = cluster.node(3).zxid().unwrap();
    let mut late = FakeLearner::connect(leader, PacketType::FollowerInfo, 1, last);
    late.take_history();
    let mut late = late.accept_leader();
    let mut pings = iter::repeat_with(|| late.reader.read_packet().unwrap()).take(100);
    let probe = pings.find(|packet| is(packet, PacketType::Ping) && packet.zxid < Zxid::NONE);
    // Neither an ordinary ping counts, nor an older probe.
    for other in [last, Zxid(-2)] {
        late.send(PacketType::Ping, other, Some(&[]));
    }
    assert_unanswered(&mut client);
    late.send(PacketType::Ping, probe.unwrap().zxid, Some(&[]));
    client.receive(xid).unwrap();
}

#[test]
fn the_oracle_confirms_for_a_lost_follower() {
    let mut cluster = Cluster::prepare(&patient(&[Z; 2]));
    for (id, answer) in [(1, "0"), (2, "1")] {
        let oracle = cluster.node(id).conf_path().with_file_name("oracle");
        fs::write(&oracle, answer).unwrap();
        cluster.node(id).set_conf("oraclePath", oracle.to_str().unwrap());
    }
    cluster.start_all();
    let mut client = cluster.node(cluster.await_leader(&[2])).client(SESSION_MS);
    cluster.node(1).pause();
    let xid = send_sync(&mut client);
    assert_unanswered(&mut client);
    cluster.node_mut(1).kill();
    client.receive(xid).unwrap();
    client.sync("/").unwrap();
}

#[test]
fn a_follower_of_javas_confirms_syncs() {
    let setup = patient(&[Z, J, Z]);
    if !setup.is_possible() {
        return;
    }
    let mut cluster = Cluster::prepare(&setup);
    cluster.spawn(3);
    cluster.start_node(2);
    for id in [3, 2] {
        let mut client = cluster.node(id).client(SESSION_MS);
        client.sync("/").unwrap();
        check_order(&mut client);
    }
}
