//! SIGTERM: a member sends its clients away with nothing in doubt, and the others' clients notice
//! nothing.

use std::collections::VecDeque;
use std::thread;
use std::time::Duration;

use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::proto::OpCode;
use zabkeeper::proto::messages::{GetDataRequest, SetDataRequest};

use crate::harness::administered::{Administered, patient};
use crate::harness::scenarios::create;
use crate::harness::steady::Steady;
use crate::support::server::Target::Zabkeeper as Z;
use crate::support::{http, wait_until};

#[test]
fn a_leader_hands_over_and_drains() {
    stop(3, &[1, 2]);
}

#[test]
fn a_follower_drains() {
    stop(1, &[2, 3]);
}

#[test]
fn a_leader_that_stops_stays_until_the_others_are_a_quorum() {
    stop_with_late_follower(|_| {});
}

#[test]
fn a_follower_that_has_missed_the_successors_name_joins_while_the_old_leader_stays() {
    stop_with_late_follower(|cluster| {
        cluster.node_mut(1).kill();
        cluster.spawn(1);
    });
}

/// Server 1 cannot reach the successor for a while, so the old leader is part of its only quorum.
fn stop_with_late_follower(meanwhile: fn(&mut Administered)) {
    let mut cluster = Administered::prepare(&patient(&[Z; 3]).links());
    cluster.node(1).set_conf("leader.priority", "last-resort");
    cluster.start_with_leader(3);
    let clients = Steady::start(&cluster, &[2]);
    cluster.deafen(1, 2);
    cluster.node(3).terminate();
    cluster.await_leader(&[2]);
    let has_ended = || (!cluster.node_mut(3).is_running()).then_some(());
    assert_eq!(wait_until(Duration::from_secs(1), has_ended), None);
    let epoch = cluster.node(2).epoch("currentEpoch");
    meanwhile(&mut cluster);
    cluster.heal();
    assert_eq!(cluster.node_mut(3).await_end().unwrap().code(), Some(0));
    clients.finish(&cluster);
    assert_eq!([1, 2].map(|id| cluster.node(id).epoch("currentEpoch")), [epoch; 2]);
}

fn stop(id: usize, others: &[usize]) {
    let mut cluster = Administered::start(&patient(&[Z; 3]), 3);
    let clients = Steady::start(&cluster, others);
    let mut reader = cluster.client(others[0]);
    let mut slow = slow_reader(&cluster, id);
    let paths = ["/a", "/b", "/c"];
    let writers = paths.map(|path| {
        let mut client = cluster.client(id);
        create(&mut client, path, b"");
        thread::spawn(move || write_until_closed(client, path))
    });
    reader.sync("/").unwrap();
    let mut version =
        |path| reader.sync("/").and_then(|_| reader.get(path, false)).unwrap().1.version;
    cluster.await_that("all write", || paths.iter().all(|it| version(it) > 0).then_some(()));
    assert_eq!(http::get(cluster.admin(id), "/readyz").status, 200);

    cluster.node(id).terminate();
    let answered = writers.map(|writer| writer.join().unwrap());
    assert_eq!(http::get(cluster.admin(id), "/readyz").status, 503);
    assert_eq!(http::get(cluster.admin(id), "/livez").status, 200);
    assert!(matches!(cluster.node(id).try_client(10_000), Err(ClientError::Closed)));
    let end = std::iter::repeat_with(|| slow.raw().read_reply()).find_map(Result::err);
    assert!(matches!(end, Some(ClientError::Closed)), "{end:?}");
    drop(slow);
    assert_eq!(cluster.node_mut(id).await_end().unwrap().code(), Some(0));

    clients.finish(&cluster);
    assert_eq!(paths.map(version), answered, "{}", cluster.report());
}

/// A client with more answers than its socket takes. The drain lasts until it reads them.
fn slow_reader(cluster: &Administered, id: usize) -> ZooKeeper {
    let mut client = cluster.client(id);
    create(&mut client, "/large", &vec![0; 1_000_000]);
    for _ in 0..40 {
        client
            .send(OpCode::GetData, &GetDataRequest { path: "/large".into(), watch: false })
            .unwrap();
    }
    client
}

/// Keeps several writes in flight. Returns the number of those that were answered.
fn write_until_closed(mut client: ZooKeeper, path: &str) -> i32 {
    let request = SetDataRequest { path: path.into(), data: None, version: -1 };
    let (mut in_flight, mut answered) = (VecDeque::new(), 0);
    loop {
        while in_flight.len() < 4
            && let Ok(xid) = client.send(OpCode::SetData, &request)
        {
            in_flight.push_back(xid);
        }
        match in_flight.pop_front().map(|xid| client.receive(xid)) {
            Some(Ok(reply)) => ClientError::check(reply.header.err).unwrap(),
            Some(Err(ClientError::Closed)) | None => return answered,
            Some(Err(error)) => panic!("{path}: {error}"),
        }
        answered += 1;
    }
}
