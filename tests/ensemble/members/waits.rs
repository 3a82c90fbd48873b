//! What a reconfiguration must not hold up: the voter that it needs, and the pings.

use std::thread;
use std::time::Duration;

use zabkeeper::client::ClientError;
use zabkeeper::proto::{Code, OpCode};

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::{
    await_same_members, create, create_ephemeral, lines, new_members, reconfigure,
    start_with_leader_3, stop_and_compare, version, with_suffix,
};
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};
use crate::support::tracer::Tracer;

/// No timeout of the ensemble ends a wait within a test.
fn setup(voters: &[Target]) -> ClusterSetup {
    ClusterSetup::new(voters)
        .conf("reconfigEnabled=true")
        .conf("standaloneEnabled=false")
        .conf("skipACL=yes")
        .conf("initLimit=400")
        .conf("syncLimit=400")
        .conf("leaderChange.silenceTime=0")
}

#[test]
fn a_pending_reconfiguration_takes_in_the_voter_that_it_needs() {
    if !Tracer::is_possible() {
        return;
    }
    for voter in [Z, J].into_iter().filter(|target| setup(&[*target]).is_possible()) {
        // The voter is back before the leader's next tick, at which it would step down.
        let mut cluster = Cluster::prepare(&setup(&[Z, voter, Z]).tick(100_000));
        start_with_leader_3(&mut cluster);
        let mut client = cluster.node(3).session();
        let before = cluster.await_same_zxid(&[1, 2, 3]);
        let stuck = Tracer::delay(
            cluster.node(2).pid().unwrap(),
            "fsync,fdatasync",
            Duration::from_secs(600),
        );
        let request = new_members(&lines(&cluster, &[2, 3]));
        let xid = client.send(OpCode::Reconfig, &request).unwrap();
        cluster.node(3).await_log("is pending, so every write needs quorums of both");
        cluster.node(2).strike();
        drop(stuck);
        cluster.node_mut(2).await_end();
        cluster.start_node(2);

        // The same leader commits it.
        assert_eq!(client.receive(xid).unwrap().header.err, 0);
        create(&mut client, "/after", b"x");
        assert_eq!(version(&await_same_members(&cluster)), Some(before.next()));
        stop_and_compare(&mut cluster);
    }
}

#[test]
fn an_observer_is_not_promoted_just_after_a_voter_has_frozen() {
    let mut cluster = Cluster::prepare(&setup(&[Z; 3]).observers(&[Z]));
    start_with_leader_3(&mut cluster);
    let mut client = cluster.node(3).session();
    cluster.node(1).pause();
    let answer = client.reconfigure(&new_members(&lines(&cluster, &[1, 2, 3, 4])));
    assert!(matches!(answer, Err(ClientError::Code(Code::NewConfigNoQuorum))), "{answer:?}");
    create(&mut client, "/after", b"");
    cluster.node(1).resume();
}

#[test]
fn a_reconfiguration_on_a_slow_disk_expires_no_session() {
    const SESSION_TIMEOUT_MS: i32 = 4000;
    /// The files of a change take twice as long as the session's timeout.
    const SYNC_DELAY: Duration = Duration::from_millis(1200);
    if !Tracer::is_possible() {
        return;
    }
    let mut cluster = Cluster::prepare(&setup(&[Z; 3]));
    start_with_leader_3(&mut cluster);
    await_same_members(&cluster);
    // The follower of the client, and the leader.
    let slow = [1, 3];
    let _tracers =
        slow.map(|id| Tracer::delay(cluster.node(id).pid().unwrap(), "fsync", SYNC_DELAY));
    let mut client = cluster.node(1).client(SESSION_TIMEOUT_MS);
    create_ephemeral(&mut client, "/alive");
    let observer = "server.4=127.0.0.1:1:2:observer;3";
    let members = format!("{},{observer}", lines(&cluster, &[1, 2, 3]));
    thread::scope(|scope| {
        let asking = scope.spawn(|| {
            let mut asking = cluster.node(2).session();
            asking.reconfigure(&new_members(&members)).unwrap().1.mzxid
        });
        cluster.await_that("the answer", || {
            client.ping().unwrap();
            asking.is_finished().then_some(())
        });
        let name = format!(".dynamic.{:x}", asking.join().unwrap().0);
        cluster.await_that("the files of the new members", || {
            client.ping().unwrap();
            let is_written = |id: &usize| {
                let conf = cluster.node(*id).conf_path();
                let is_named = std::fs::read_to_string(&conf).unwrap().contains(&name);
                is_named && !with_suffix(&conf, ".dynamic.next").exists()
            };
            slow.iter().all(is_written).then_some(())
        });
    });
    client.sync("/").unwrap();
    assert!(client.exists("/alive", false).unwrap().is_some());
}

#[test]
fn an_observer_without_a_log_keeps_its_clients_through_a_reconfiguration() {
    let mut cluster = Cluster::prepare(&setup(&[Z; 3]).observers(&[Z]).conf("syncEnabled=false"));
    start_with_leader_3(&mut cluster);
    let mut client = cluster.node(4).session();
    reconfigure(&cluster, &[3], &lines(&cluster, &[1, 2, 3]));
    await_same_members(&cluster);
    create(&mut client, "/after", b"x");
}
