//! What becomes of connections when their member loses its leader without a hand-over.

use std::time::{Duration, Instant};

use zabkeeper::client::{PING_XID, ZooKeeper};
use zabkeeper::proto::AddWatchMode;

use crate::harness::administered::{Administered, patient};
use crate::harness::scenarios::{create, send_create};
use crate::harness::steady::events;
use crate::support::server::Target::Zabkeeper as Z;

fn await_no_role(cluster: &Administered, id: usize) {
    cluster.await_that("no role", || cluster.node(id).mode().is_none().then_some(()));
}

/// The paths of a client's events, after all that is committed.
fn changed_paths(client: &mut ZooKeeper) -> Vec<String> {
    client.sync("/").unwrap();
    events(client).into_iter().map(|it| it.event.path).collect()
}

/// Server 1 has no leader while a write commits, and learns of it from the next one.
#[test]
fn a_crash_of_the_leader_closes_only_connections_with_a_write_in_flight() {
    let mut cluster = Administered::start(&patient(&[Z; 3]).links(), 3);
    let mut writer = cluster.client(2);
    create(&mut writer, "/once", b"");
    let mut idle = [1, 2].map(|id| cluster.client(id));
    for client in &mut idle {
        client.get("/once", true).unwrap();
        client.get("/zookeeper/config", true).unwrap();
        client.add_watch("/always", AddWatchMode::Persistent).unwrap();
    }
    cluster.cut_quorum_ports_of(1);
    await_no_role(&cluster, 1);
    create(&mut writer, "/always", b"");
    for path in ["/once", "/always", "/once"] {
        writer.set(path, Some(b"meanwhile"), -1).unwrap();
    }
    cluster.node(3).pause();
    send_create(&mut writer, "/in-doubt");
    cluster.await_that("the write is in flight", || {
        cluster.node(2).metric("outstanding_requests").filter(|count| count == "1")
    });
    cluster.node_mut(3).kill();
    writer.raw().expect_closed().unwrap();
    cluster.heal();
    cluster.await_followers(2);
    for client in &mut idle {
        assert_eq!(changed_paths(client), ["/always", "/once", "/always"]);
    }
    // The persistent watch is still there, and the connections can write.
    idle[0].delete("/always", -1).unwrap();
    for client in &mut idle {
        assert_eq!(changed_paths(client), ["/always"]);
    }
}

#[test]
fn without_a_leader_a_ping_waits_and_a_short_session_is_closed() {
    let cluster = Administered::start(&patient(&[Z; 2]).links(), 2);
    let (mut long, mut short) = (cluster.client(1), cluster.node(1).client(2000));
    cluster.cut_quorum_ports(true);
    await_no_role(&cluster, 1);
    long.raw().send_ping().unwrap();
    assert!(cluster.node(1).try_client(2000).is_err(), "a new client is refused");
    short.raw().expect_closed().unwrap();
    assert!(long.raw().stays_silent(Duration::from_millis(100)).unwrap());
    cluster.heal();
    long.receive(PING_XID).unwrap();
    create(&mut long, "/later", b"");
}

/// For a follower, and for a leader.
#[test]
fn connections_are_closed_without_an_answer_after_the_hold_time() {
    for id in [1, 2] {
        let setup = patient(&[Z; 2]).links().conf("leaderChange.holdTime=1000");
        let cluster = Administered::start(&setup, 2);
        let mut client = cluster.client(id);
        let start = Instant::now();
        cluster.cut_quorum_ports(true);
        await_no_role(&cluster, id);
        let _ = client.raw().send_ping(); // On a slow machine the time is over already.
        client.raw().expect_closed().unwrap();
        assert!(start.elapsed() > Duration::from_millis(900), "server {id} has not held it");
    }
}

#[test]
fn a_hold_time_of_0_closes_all_connections_as_java_does() {
    let mut cluster = Administered::start(&patient(&[Z; 3]).conf("leaderChange.holdTime=0"), 3);
    let clients = [1, 2, 3].map(|id| cluster.client(id));
    cluster.transfer("--to 1");
    for mut client in clients {
        client.raw().expect_closed().unwrap();
    }
    let clients = [2, 3].map(|id| cluster.client(id));
    cluster.node_mut(1).kill();
    for mut client in clients {
        client.raw().expect_closed().unwrap();
    }
}
