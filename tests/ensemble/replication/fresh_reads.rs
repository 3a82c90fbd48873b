//! A read at a follower, without `sync`, right after another server has answered a write.

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::{create, read, send_create, start_with_leader_3};
use crate::support::server::Target::Zabkeeper as Z;

fn start() -> Cluster {
    let setup = ClusterSetup::new(&[Z; 3]).conf("syncLimit=400").conf("leaderChange.silenceTime=0");
    let mut cluster = Cluster::prepare(&setup);
    start_with_leader_3(&mut cluster);
    cluster
}

/// The wait for a commit is short, so a busy machine can make any round miss more. Some rounds in a
/// row are proof: without the wait a tenth to a quarter of the reads are stale.
#[test]
fn a_follower_misses_as_few_finished_writes_as_javas() {
    const WRITES: usize = 40;
    let mut cluster = start();
    // So the leader answers only when this follower has the proposal.
    cluster.node_mut(2).stop();
    let [mut writer, mut reader] = [3, 1].map(|id| cluster.node(id).session());
    let (mut round, mut in_a_row) = (0, 0);
    cluster.await_that("four rounds in a row with at most one stale read", || {
        round += 1;
        let is_stale = |n: &usize| {
            let path = format!("/n{round}-{n}");
            create(&mut writer, &path, b"x");
            read(&mut reader, &path).is_none()
        };
        let stale = (0..WRITES).filter(is_stale).count();
        eprintln!("{stale} of {WRITES} reads were stale");
        in_a_row = if stale <= 1 { in_a_row + 1 } else { 0 };
        (in_a_row == 4).then_some(())
    });
}

#[test]
fn a_proposal_that_is_never_committed_holds_no_read_up() {
    let setup = ClusterSetup::new(&[Z; 5]).conf("syncLimit=400").conf("leaderChange.silenceTime=0");
    let cluster = Cluster::start(&setup);
    let leader = cluster.leader().unwrap();
    let mut followers = cluster.ids().filter(|id| *id != leader);
    let follower = followers.next().unwrap();
    let [mut writer, mut reader] = [leader, follower].map(|id| cluster.node(id).session());
    let before = cluster.await_same_zxid(&[1, 2, 3, 4, 5]);
    followers.for_each(|id| cluster.node(id).pause());
    send_create(&mut writer, "/pending");
    cluster.await_that("the proposal in the follower's log", || {
        (cluster.node(follower).restored().zxid > before).then_some(())
    });
    for _ in 0..1000 {
        assert_eq!(reader.exists("/pending", false).unwrap(), None);
    }
}
