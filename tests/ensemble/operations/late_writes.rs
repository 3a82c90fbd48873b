//! A write that its client has given up does not run after a later one.

use std::time::Duration;

use zabkeeper::client::{RawConnection, ZooKeeper, resume_request};
use zabkeeper::proto::messages::CreateRequest;
use zabkeeper::proto::{Acl, OpCode};

use super::held_guarantees::{lose_leader_for_a_moment, move_to};
use super::sick_members::{await_early_failover, hang_disk, without_timeouts};
use crate::harness::administered::Administered;
use crate::harness::cluster::Cluster;
use crate::harness::netns::within;
use crate::harness::scenarios::{create, read, send_create, start_with_leader_3, try_create};
use crate::support::TIMEOUT;
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};
use crate::support::tracer::Tracer;

/// A new session at that member is ordered after all that it had to pass on.
#[track_caller]
fn assert_was_not_written(cluster: &Cluster, id: usize) {
    let mut client = cluster.await_that("a session", || cluster.node(id).try_client(20_000).ok());
    create(&mut client, "/barrier", b"");
    assert_eq!(read(&mut client, "/late"), None, "{}", cluster.report());
}

fn send_in_vain(client: &mut ZooKeeper) {
    send_create(client, "/late");
    assert!(client.raw().stays_silent(Duration::from_millis(200)).unwrap());
}

/// The connection stays open, as it does if the client's host has failed.
#[test]
fn a_replaced_leader_carries_no_write_into_the_next_epoch() {
    let mut cluster = Administered::start(&without_timeouts(&[Z; 3]), 3);
    await_early_failover(&cluster, 3);
    let mut old = cluster.client(3);
    cluster.await_same_logs(&[1, 2, 3]);
    cluster.node(3).pause();
    let leader = cluster.await_leader(&[1, 2]);
    send_in_vain(&mut old);
    cluster.node(3).resume();
    cluster.await_followers(leader);
    assert_was_not_written(&cluster, 3);
}

#[test]
fn a_held_write_is_dropped_if_its_client_has_closed_the_connection() {
    let mut cluster = Administered::start(&without_timeouts(&[Z; 3]).links(), 3);
    let [mut gone, mut waiting] = [1, 1].map(|id| cluster.client(id));
    lose_leader_for_a_moment(&mut cluster, 1, |_| {
        send_in_vain(&mut gone);
        drop(gone);
    });
    create(&mut waiting, "/kept", b"");
    assert_was_not_written(&cluster, 1);
}

#[test]
fn a_frozen_follower_carries_no_write_into_the_next_epoch() {
    let setup = without_timeouts(&[Z; 5]).conf("leaderChange.holdTime=1000");
    let mut cluster = Administered::start(&setup, 5);
    let [mut old, mut idle] = [1, 1].map(|id| cluster.client(id));
    cluster.await_same_logs(&[1, 2, 3, 4, 5]);
    cluster.node(1).pause();
    cluster.node_mut(5).kill();
    send_create(&mut old, "/late");
    assert!(old.raw().stays_silent(Duration::from_millis(1200)).unwrap());
    cluster.await_leader(&[2, 3, 4]);
    cluster.node(1).resume();
    assert_was_not_written(&cluster, 1);
    // The write may have been read just before the role ended. This shows that nothing was held.
    assert!(idle.exists("/", false).is_err());
}

#[test]
fn a_write_sent_with_an_abandoned_reconnection_is_dropped() {
    let cluster = Administered::start(&without_timeouts(&[Z; 3]), 3);
    let old = cluster.client(1);
    cluster.await_same_logs(&[1, 2, 3]);
    cluster.node(2).pause();
    let (session, timeout_ms) = (old.credentials(), old.connect_response().timeout_ms);
    let mut in_vain = RawConnection::connect(cluster.node(2).addr(), TIMEOUT).unwrap();
    in_vain.send_connect(&resume_request(session.id, &session.passwd, timeout_ms)).unwrap();
    let request = CreateRequest {
        path: "/late".into(),
        data: Some(b"lost".as_slice().into()),
        acl: Acl::open_unsafe(),
        flags: 0,
    };
    in_vain.send_request(1, OpCode::Create.as_i32(), &request).unwrap();
    drop(in_vain);
    cluster.node(2).resume();
    cluster.node(2).await_log("Revalidating client");
    assert_was_not_written(&cluster, 2);
}

fn check_abandoned_reconnection(voters: [Target; 3], failover: &str) {
    let setup = without_timeouts(&voters).conf(&format!("failover={failover}")).hosts();
    if !setup.is_possible() {
        return;
    }
    let mut cluster = Cluster::prepare(&setup);
    start_with_leader_3(&mut cluster);
    let mut old = cluster.node(2).session();
    cluster.hosts().separate(&[&[1, 3], &[2]]);
    send_in_vain(&mut old);
    let (session, timeout_ms) = (old.credentials(), old.connect_response().timeout_ms);
    let mut in_vain = RawConnection::connect(cluster.node(2).addr(), TIMEOUT).unwrap();
    in_vain.send_connect(&resume_request(session.id, &session.passwd, timeout_ms)).unwrap();
    cluster.node(2).await_log("Revalidating client");
    create(&mut move_to(&cluster, 1, &old), "/newer", b"");
    // So that the leader reads both packets at once.
    cluster.node(3).pause();
    assert!(!cluster.hosts().has_delivered(2, 3));
    cluster.hosts().heal();
    cluster.await_that("both have arrived", || cluster.hosts().has_delivered(2, 3).then_some(()));
    cluster.node(3).resume();
    assert_was_not_written(&cluster, 2);
}

#[test]
fn an_abandoned_reconnection_admits_no_older_write() {
    within(|| check_abandoned_reconnection([Z; 3], "fast"));
}

#[test]
fn an_abandoned_reconnection_at_java_admits_no_older_write_with_javas_failover() {
    within(|| check_abandoned_reconnection([Z, J, Z], "java"));
}

/// Only server 2 logs the move, and the leader, whose disk hangs, makes it cut that off again.
#[test]
fn a_follower_does_not_vouch_for_a_move_that_it_has_truncated() {
    if !Tracer::is_possible() {
        return;
    }
    within(|| {
        let setup = without_timeouts(&[Z; 3]).conf("forceSync=yes\nleaderChange.silenceTime=0");
        let mut cluster = Cluster::prepare(&setup.hosts());
        start_with_leader_3(&mut cluster);
        let (mut old, port) = (cluster.node(1).session(), cluster.node(3).quorum_port());
        cluster.await_same_logs(&[1, 2, 3]);
        let stuck = hang_disk(&cluster, 3);
        cluster.hosts().deafen(3, 1);
        let _new = move_to(&cluster, 2, &old);
        let slow = Tracer::delay(
            cluster.node(2).pid().unwrap(),
            "fsync,fdatasync",
            Duration::from_millis(300),
        );
        if !cluster.hosts().reset_connection(2, port) {
            return crate::support::skip::skip_on_platform(
                "this kernel cannot reset a connection for `ss`",
            );
        }
        cluster.node(2).await_log("Truncating log");
        cluster.node(3).pause();
        drop(stuck);
        cluster.node_mut(3).kill();
        drop(slow);
        cluster.hosts().reset_connection(1, port);
        cluster.await_leader(&[1, 2]);
        assert!(try_create(&mut old, "/late", b"").is_err(), "{}", cluster.report());
    });
}

/// The writes of both connections wait for the one place in the chain, each on its own thread.
fn check_reconnection_to_the_same_member(voters: [Target; 3], ids: &[usize]) {
    let setup = without_timeouts(&voters)
        .conf("request_throttle_max_requests=1")
        .conf("request_throttle_stall_time=1")
        .conf("request_throttle_drop_stale=false")
        .conf("flushDelay=60");
    if !setup.is_possible() {
        return;
    }
    let mut cluster = Cluster::prepare(&setup);
    start_with_leader_3(&mut cluster);
    let reconnect = |id: usize, round: u32| {
        let mut old = Vec::from_iter((0..20).map(|_| cluster.node(id).session()));
        let path = |name, index| format!("/{name}-{id}-{round}-{index}");
        for (index, client) in old.iter_mut().enumerate() {
            send_create(client, &path("old", index));
        }
        let mut new = Vec::from_iter(old.iter().map(|old| move_to(&cluster, id, old)));
        std::thread::scope(|scope| {
            for (index, client) in new.iter_mut().enumerate() {
                scope.spawn(move || create(client, &path("new", index), b""));
            }
        });
        for (index, client) in new.iter_mut().enumerate() {
            let mut zxid = |name| Some(client.exists(&path(name, index), false).unwrap()?.czxid);
            assert!(zxid("old") < zxid("new"), "client {index} of server {id}");
        }
    };
    for &id in ids {
        let mut round = 0;
        cluster.await_that("a write that was waiting when its client came back", || {
            round += 1;
            reconnect(id, round);
            (cluster.node(id).metric("stale_requests_dropped").unwrap() != "0").then_some(())
        });
    }
}

#[test]
fn the_wait_for_a_place_in_the_chain_counts_as_a_part_of_the_hold() {
    let setup = without_timeouts(&[Z; 3]).conf("request_throttle_max_requests=1");
    let setup = setup.conf("leaderChange.holdTime=500\nleaderChange.silenceTime=3000");
    let cluster = Administered::start(&setup, 3);
    await_early_failover(&cluster, 3);
    let mut clients = [(); 2].map(|()| cluster.client(1));
    cluster.node(3).pause();
    clients.iter_mut().for_each(|client| send_create(client, "/late"));
    cluster.await_leader(&[1, 2]);
    assert_was_not_written(&cluster, 1);
}

#[test]
fn a_new_connection_overtakes_no_write_of_the_old_one() {
    check_reconnection_to_the_same_member([Z; 3], &[1, 3]);
}

#[test]
fn a_new_connection_overtakes_no_write_of_the_old_one_beside_java() {
    check_reconnection_to_the_same_member([Z, J, J], &[1]);
    check_reconnection_to_the_same_member([J, J, Z], &[3]);
}
