//! A reconfiguration that dies on its way to the disks. Both followers are killed at the same point, and
//! then their leader, so no client was told of it. The followers come back first, and know nothing but
//! their files. The outcome must be the same everywhere, also when the old leader returns.

use std::fs;
use std::os::unix::process::ExitStatusExt;

use zabkeeper::proto::{OpCode, Zxid};

use crate::harness::cluster::{Cluster, ClusterSetup, Node};
use crate::harness::scenarios::{
    await_same_members, create, lines, new_members, newest_log, read, reconfigure, send_create,
    start_with_leader_3, stop_and_compare, version, with_suffix,
};
use crate::support::server::Target::Zabkeeper as Z;
use crate::support::tracer::{Tracer, is_dead};

const IDS: [usize; 3] = [1, 2, 3];

/// The point at which the followers die.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Point {
    /// The proposed members are in their file, and not in the log.
    BeforeRecord,
    /// They are in the log, and not acknowledged.
    BeforeCommit,
}

#[test]
fn a_reconfiguration_is_whole_whatever_it_has_reached_on_the_disks() {
    let setup = ClusterSetup::new(&[Z; 3])
        .conf("reconfigEnabled=true")
        .conf("standaloneEnabled=false")
        .conf("skipACL=yes")
        // The followers stop acknowledging before they die.
        .conf("syncLimit=200")
        // The end of a session would be another transaction.
        .conf("minSessionTimeout=600000");
    if !Tracer::is_possible() {
        return;
    }
    let mut cluster = Cluster::prepare(&setup);
    start_with_leader_3(&mut cluster);
    for (step, point) in [Point::BeforeRecord, Point::BeforeCommit].into_iter().enumerate() {
        reconfigure(&cluster, &IDS, &lines(&cluster, &IDS));
        let has_vote = |id| cluster.node(id).mode().is_some_and(|mode| mode != "observer");
        cluster.await_that("three voters", || IDS.into_iter().all(has_vote).then_some(()));
        let created = format!("/acknowledged{step}");
        create(&mut cluster.node(1).session(), &created, b"x");
        let proposed = die_at(&mut cluster, point);
        let config = await_same_members(&cluster);
        assert_eq!(version(&config), Some(proposed), "{point:?}: {config}");
        for id in IDS {
            let mut client = cluster.node(id).session();
            client.sync("/").unwrap();
            for step in 0..=step {
                let found = read(&mut client, &format!("/acknowledged{step}"));
                assert!(found.is_some(), "{point:?}, {id}: {}", cluster.report());
            }
        }
    }
    stop_and_compare(&mut cluster);
}

/// Asks the leader to give up its vote. Its followers die, and then it does. Returns when all serve
/// again: the proposal.
fn die_at(cluster: &mut Cluster, point: Point) -> Zxid {
    let leader = cluster.await_leader(&IDS);
    let followers: Vec<usize> = IDS.into_iter().filter(|id| *id != leader).collect();
    let mut client = cluster.node(leader).session();
    let before = cluster.await_same_zxid(&IDS);
    let tracers = followers.iter().map(|id| trace(cluster.node(*id), point));
    let tracers: Vec<Tracer> = tracers.collect();
    if point == Point::BeforeRecord {
        // The followers log this, and sync it for ever.
        send_create(&mut client, "/unacknowledged");
        cluster.await_that("a transaction in all logs", || {
            let logged = |id: &usize| cluster.node(*id).restored().zxid > before;
            followers.iter().all(logged).then_some(())
        });
    }
    client.send(OpCode::Reconfig, &new_members(&lines(cluster, &followers))).unwrap();
    let pids: Vec<u32> = followers.iter().map(|id| cluster.node(*id).pid().unwrap()).collect();
    cluster
        .await_that("the followers' death", || pids.iter().all(|pid| is_dead(*pid)).then_some(()));
    drop(tracers);
    for id in &followers {
        let status = cluster.node_mut(*id).await_end();
        assert_eq!(status.and_then(|status| status.signal()), Some(9), "{}", cluster.report());
    }
    let proposed = cluster.await_that("the proposal in the leader's log", || {
        let last = cluster.node(leader).restored().zxid;
        let expected = if point == Point::BeforeRecord { before.0 + 2 } else { before.0 + 1 };
        (last.0 == expected).then_some(last)
    });
    cluster.node_mut(leader).kill();
    followers.iter().for_each(|id| check_files(cluster.node(*id), point, proposed));
    // Nobody has put it into force.
    for id in IDS {
        let file =
            with_suffix(&cluster.node(id).conf_path(), &format!(".dynamic.{:x}", proposed.0));
        assert!(!file.exists(), "{point:?}: {}", file.display());
    }

    followers.iter().for_each(|id| cluster.spawn(*id));
    cluster.await_serving(&followers);
    cluster.start_node(leader);
    cluster.await_that("the role of the old leader", || {
        (cluster.node(leader).mode().as_deref() == Some("observer")).then_some(())
    });
    proposed
}

fn trace(node: &Node, point: Point) -> Tracer {
    let (pid, log, conf) = (node.pid().unwrap(), newest_log(node), node.conf_path());
    match point {
        Point::BeforeRecord => Tracer::hold_log_and_kill(pid, &log, conf.parent().unwrap()),
        Point::BeforeCommit => Tracer::kill_at(pid, "fdatasync", &log),
    }
}

/// Checks that a dead follower has exactly what it should have at this point.
fn check_files(node: &Node, point: Point, proposed: Zxid) {
    let logged = node.restored().zxid;
    match point {
        Point::BeforeRecord => {
            let next = with_suffix(&node.conf_path(), ".dynamic.next");
            let next = fs::read_to_string(next).unwrap();
            assert_eq!(version(&next), Some(proposed), "{next}");
            assert_eq!(logged.next(), proposed, "the log has it");
        }
        Point::BeforeCommit => assert_eq!(logged, proposed, "the last one in the log"),
    }
}
