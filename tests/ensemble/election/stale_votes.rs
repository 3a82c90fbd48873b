//! A server that has won an election by votes that no longer hold.

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::fake_voter::{Answer, FOLLOWING, FakeVoter, LOOKING};
use crate::support::server::Target::Zabkeeper as Z;

#[test]
fn a_leader_without_an_epoch_leaves_when_its_voter_follows_another() {
    let mut cluster = Cluster::prepare(&ClusterSetup::new(&[Z; 3]).conf("initLimit=6000"));
    let voter = FakeVoter::new(2, cluster.node(1).election_port());
    let line = voter.line("participant");
    cluster.node(1).set_conf("server.2", line.split_once('=').unwrap().1);
    let [first, third] = [1, 3].map(|id| cluster.node(id).line("participant"));
    let config = format!("{first}\n{line}\n{third}\nversion=0");
    voter.says(Answer::Agrees(config.clone()));
    cluster.spawn(1);
    cluster.node(1).await_log("LEADING - LEADER ELECTION TOOK");
    voter.says(None);
    let is_next_round = |(state, vote): &(i32, [i64; 4])| *state == LOOKING && vote[2] > 1;
    cluster.await_that("it looks again", || {
        // One notification can be lost: the leader's log line comes before it listens to voters.
        voter.tell(FOLLOWING, [3, 0, 1, 1], &config);
        voter.heard().iter().any(is_next_round).then_some(())
    });
}
