//! A read at a follower, without `sync`, of a node whose write is in flight.

use std::time::{Duration, Instant};

use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::messages::GetDataRequest;
use zabkeeper::proto::{Code, OpCode};

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::send_create;
use crate::support::server::Target::Zabkeeper as Z;
use crate::support::tracer::Tracer;

/// An ensemble in which only the leader and one follower have the proposal of `/pending`.
struct PendingWrite {
    cluster: Cluster,
    follower: usize,
    paused: Vec<usize>,
    /// A session of the follower.
    reader: ZooKeeper,
    _writer: ZooKeeper,
}

fn start() -> PendingWrite {
    let setup = ClusterSetup::new(&[Z; 5]).conf("syncLimit=400").conf("leaderChange.silenceTime=0");
    let cluster = Cluster::start(&setup);
    let leader = cluster.leader().unwrap();
    let mut paused = Vec::from_iter(cluster.ids().filter(|id| *id != leader));
    let follower = paused.remove(0);
    let [mut writer, reader] = [leader, follower].map(|id| cluster.node(id).session());
    let before = cluster.await_same_zxid(&[1, 2, 3, 4, 5]);
    paused.iter().for_each(|id| cluster.node(*id).pause());
    send_create(&mut writer, "/pending");
    cluster.await_that("the proposal in the follower's log", || {
        (cluster.node(follower).restored().zxid > before).then_some(())
    });
    PendingWrite { cluster, follower, paused, reader, _writer: writer }
}

#[test]
fn a_read_waits_for_the_commit_and_sees_it() {
    if !Tracer::is_possible() {
        return;
    }
    let mut write = start();
    let follower = write.cluster.node(write.follower);
    let before = follower.zxid();
    // On a busy machine a commit takes longer than the wait. The tracer makes the wait last.
    let hold = Duration::from_secs(600);
    let tracer = Tracer::delay(follower.pid().unwrap(), "clock_nanosleep", hold);
    let request = GetDataRequest { path: "/pending".into(), watch: false };
    let xid = write.reader.send(OpCode::GetData, &request).unwrap();
    let is_waiting = write.reader.raw().stays_silent(Duration::from_millis(500)).unwrap();
    assert!(is_waiting, "the read was answered before the commit");
    write.paused.iter().for_each(|id| write.cluster.node(*id).resume());
    write.cluster.await_that("the commit", || (follower.zxid() > before).then_some(()));
    drop(tracer);
    assert_eq!(write.reader.receive(xid).unwrap().code(), Some(Code::Ok));
}

#[test]
fn a_read_gives_the_commit_two_milliseconds() {
    let mut write = start();
    // The share of the time for waits is enough for these reads. A busy machine only adds time.
    for _ in 0..20 {
        let begun = Instant::now();
        assert_eq!(write.reader.exists("/pending", false).unwrap(), None);
        assert!(begun.elapsed() >= Duration::from_millis(2), "{:?}", begun.elapsed());
    }
}

#[test]
fn a_proposal_that_is_never_committed_holds_no_read_up() {
    let mut write = start();
    for _ in 0..1000 {
        assert_eq!(write.reader.exists("/pending", false).unwrap(), None);
    }
}
