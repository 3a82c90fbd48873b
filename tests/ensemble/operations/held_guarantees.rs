//! A connection that outlives a role of its member shows nothing that Java's servers could not show.

use std::time::{Duration, Instant};

use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::Zxid;

use crate::harness::administered::{Administered, patient};
use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::{create, create_ephemeral, read, stop_and_compare, try_create};
use crate::support::TIMEOUT;
use crate::support::server::Target::{Java as J, Zabkeeper as Z};

/// Takes the session of `old` to another member, and leaves the old connection open.
pub fn move_to(cluster: &Cluster, id: usize, old: &ZooKeeper) -> ZooKeeper {
    let timeout_ms = old.connect_response().timeout_ms;
    ZooKeeper::reattach(cluster.node(id).addr(), timeout_ms, &old.credentials(), Zxid(0), TIMEOUT)
        .unwrap()
}

#[track_caller]
pub fn assert_cannot_write(cluster: &Administered, mut old: ZooKeeper, reader: usize) {
    assert!(try_create(&mut old, "/late", b"").is_err(), "{}", cluster.report());
    let mut reader = cluster.client(reader);
    reader.sync("/").unwrap();
    assert_eq!(read(&mut reader, "/late"), None);
}

/// Waits until the member has lost its leader, and lets it return.
pub fn lose_leader_for_a_moment(
    cluster: &mut Administered,
    id: usize,
    meanwhile: impl FnOnce(&Cluster),
) {
    cluster.cut_quorum_ports_of(id);
    cluster.await_that("no role", || cluster.node(id).mode().is_none().then_some(()));
    meanwhile(cluster);
    cluster.heal();
    cluster.await_serving(&[id]);
}

#[test]
fn no_write_runs_on_a_connection_that_its_session_has_left_before_a_change_of_the_leader() {
    let mut cluster = Administered::start(&patient(&[Z; 3]), 3);
    let olds = [1, 3].map(|id| cluster.client(id));
    let mut news = olds.each_ref().map(|old| move_to(&cluster, 2, old));
    cluster.transfer("--to 2");
    olds.into_iter().for_each(|old| assert_cannot_write(&cluster, old, 2));
    create(&mut news[0], "/after-a-hand-over", b"");

    let old = cluster.client(1);
    let mut new = move_to(&cluster, 3, &old);
    cluster.await_same_zxid(&[1, 2, 3]);
    cluster.node_mut(2).kill();
    cluster.await_leader(&[1, 3]);
    assert_cannot_write(&cluster, old, 3);
    create(&mut new, "/after-a-crash", b"");
}

#[test]
fn a_member_that_returns_to_its_leader_keeps_the_connections_that_can_write() {
    let mut cluster = Administered::start(&patient(&[Z; 3]).observers(&[Z]).links(), 3);
    for id in [1, 4] {
        let (mut stays, leaves) = (move_to(&cluster, id, &cluster.client(2)), cluster.client(id));
        create(&mut stays, &format!("/before-{id}"), b"");
        lose_leader_for_a_moment(&mut cluster, id, |cluster| drop(move_to(cluster, 2, &leaves)));
        create(&mut stays, &format!("/after-{id}"), b"");
        assert_cannot_write(&cluster, leaves, 2);
    }
}

#[test]
fn clients_of_an_observer_can_write_after_its_follower_has_stopped() {
    let mut cluster = Administered::start(&patient(&[Z; 3]).observers(&[Z]).observer_masters(), 3);
    let mut client = cluster.client(4);
    create(&mut client, "/before", b"");
    // One of them serves the observer, if the leader does not.
    for id in [1, 2] {
        cluster.node_mut(id).stop();
        cluster.await_serving(&[4]);
        create(&mut client, &format!("/after-{id}"), b"");
        cluster.start_node(id);
    }
}

/// Such a leader logs no moves, and knows a session by the link of its member.
fn nothing_is_held_under(mut cluster: Administered) {
    cluster.start_with_leader(3);
    let mut client = cluster.client(1);
    create(&mut client, "/before", b"");
    lose_leader_for_a_moment(&mut cluster, 1, |_| client.raw().expect_closed().unwrap());
    let old = cluster.client(1);
    let _new = move_to(&cluster, 2, &old);
    cluster.node_mut(3).kill();
    cluster.await_leader(&[1, 2]);
    assert_cannot_write(&cluster, old, 2);
}

#[test]
fn nothing_is_held_under_a_java_leader() {
    let setup = patient(&[Z, Z, J]).links();
    if setup.is_possible() {
        nothing_is_held_under(Administered::prepare(&setup));
    }
}

/// Java's follower applies the moves, and may win the next election.
#[test]
fn beside_a_java_follower_sessions_move_and_only_a_hand_over_holds() {
    let setup = patient(&[J, Z, Z]).links();
    if !setup.is_possible() {
        return;
    }
    let mut cluster = Administered::start(&setup, 3);
    let old = cluster.client(2);
    let mut at_java = move_to(&cluster, 1, &old);
    create(&mut at_java, "/at-java", b"");
    let mut kept = move_to(&cluster, 3, &at_java);
    cluster.transfer("--to 2");
    assert_cannot_write(&cluster, old, 2);
    create(&mut kept, "/kept", b"");
    lose_leader_for_a_moment(&mut cluster, 3, |_| kept.raw().expect_closed().unwrap());
    stop_and_compare(&mut cluster);
}

/// The others may elect a voter that has come back as Java, and gives sessions no more time.
#[test]
fn a_member_that_hears_no_quorum_does_not_wait_for_the_hold_time() {
    let mut cluster = Administered::start(&patient(&[Z; 3]).links(), 3);
    for (id, others) in [(1, [2, 3]), (3, [1, 2])] {
        let mut client = cluster.client(id);
        cluster.partition(&[&[id], &others]);
        // It waits for much less than the hold time.
        client.raw().expect_closed().unwrap();
        cluster.heal();
        cluster.await_serving(&[1, 2, 3]);
    }
}

/// A client such as Curator's gives up its lock one timeout after its connection has ended.
#[test]
fn a_lock_outlives_the_held_connection_of_its_owner_by_the_timeout() {
    const SESSION: Duration = Duration::from_secs(5);
    let setup = ClusterSetup::new(&[Z; 3]).links().tick(250).conf(
        "syncLimit=40
forceSync=no",
    );
    let mut cluster = Administered::start(&setup, 3);
    let mut next = cluster.node(2).session();
    let mut holder = cluster.node(1).client(SESSION.as_millis() as i32);
    create_ephemeral(&mut holder, "/lock");
    let lost = Instant::now();
    cluster.cut_quorum_ports_of(1);
    cluster.node_mut(3).kill();
    cluster.spawn(3);
    holder.raw().expect_closed().unwrap();
    // Server 1 closes it within its `holdTime`, however late this thread notices that.
    let gives_up = Instant::now().min(lost + Duration::from_secs(2)) + SESSION;
    cluster.await_serving(&[2, 3]);
    next = move_to(&cluster, 2, &next);
    cluster.await_that("the expiry", || read(&mut next, "/lock").is_none().then_some(()));
    assert!(Instant::now() > gives_up, "two clients had the lock\n{}", cluster.report());
}
