//! Voter 1 lags, voter 2 has lost its disk, and only voter 3 has all acknowledged writes.

use std::fs;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::netns::within;
use crate::harness::scenarios::{create, read, send_create, start_with_leader_3};
use crate::support::outcome::zabkeeper;
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};
use crate::support::tracer::Tracer;

const NODE: &str = "/acknowledged";

/// Only voter 3 runs. It leads until its next tick.
fn lose_a_disk_unnoticed(setup: ClusterSetup) -> Option<Cluster> {
    if !setup.is_possible() {
        return None;
    }
    let mut cluster = Cluster::prepare(&setup.conf("initLimit=40"));
    start_with_leader_3(&mut cluster);
    create(&mut cluster.node(1).session(), "/everywhere", b"");
    cluster.await_same_logs(&[1, 2, 3]);
    cluster.node_mut(1).stop();
    create(&mut cluster.node(3).session(), NODE, b"");
    cluster.node_mut(2).kill();
    fs::remove_dir_all(cluster.node(2).version_dir()).unwrap();
    Some(cluster)
}

/// Only voter 3 runs, and looks for a leader.
fn lose_a_disk(setup: ClusterSetup) -> Option<Cluster> {
    let cluster = lose_a_disk_unnoticed(setup)?;
    cluster.await_that("3 looks", || {
        let log = cluster.node(3).log();
        (log.rfind("New election") > log.rfind("leading - broadcast")).then_some(())
    });
    Some(cluster)
}

fn count(cluster: &Cluster, id: usize, text: &str) -> usize {
    cluster.node(id).log().matches(text).count()
}

/// Starts a voter, and waits until it has the vote of voter 3.
fn start_and_hear_of_3(cluster: &mut Cluster, id: usize) {
    let before = count(cluster, id, "n.leader:3");
    cluster.spawn(id);
    cluster.await_that("the vote", || (count(cluster, id, "n.leader:3") > before).then_some(()));
}

fn assert_nothing_is_lost(cluster: &mut Cluster) {
    cluster.await_serving(&[1, 2, 3]);
    for id in 1..=3 {
        let found = cluster.await_that("an answer", || {
            cluster.node(id).try_client(20_000).ok()?.exists(NODE, false).ok()
        });
        assert!(found.is_some(), "server {id}\n{}", cluster.report());
    }
}

#[test]
fn a_leader_that_has_not_yet_missed_its_quorum_is_not_passed_over() {
    let mut cluster = lose_a_disk_unnoticed(ClusterSetup::new(&[Z; 3]).tick(6000)).unwrap();
    cluster.spawn(1);
    cluster.spawn(2);
    assert_nothing_is_lost(&mut cluster);
}

#[test]
fn a_leader_that_dies_while_an_empty_voter_joins_is_replaced_at_once() {
    within(|| {
        let mut cluster =
            Cluster::prepare(&ClusterSetup::new(&[Z; 3]).conf("syncLimit=1200").hosts());
        start_with_leader_3(&mut cluster);
        cluster.node_mut(2).kill();
        fs::remove_dir_all(cluster.node(2).version_dir()).unwrap();
        create(&mut cluster.node(1).session(), NODE, b"");
        cluster.hosts().close_port(3, cluster.node(3).quorum_port());
        let before = count(&cluster, 2, "n.state:LEADING");
        cluster.spawn(2);
        cluster.await_that("the vote", || {
            (count(&cluster, 2, "n.state:LEADING") > before).then_some(())
        });
        cluster.node_mut(3).kill();
        cluster.hosts().open_port(3);
        cluster.await_leader(&[1]);
        assert!(read(&mut cluster.node(2).session(), NODE).is_some());
    });
}

#[test]
fn a_voter_that_answers_late_is_not_passed_over() {
    for voters in [[Z, Z, Z], [Z, Z, J], [J, Z, Z]] {
        let Some(mut cluster) = lose_a_disk(ClusterSetup::new(&voters)) else { continue };
        cluster.node(3).pause();
        cluster.node(2).set_conf("syncLimit", "1200");
        cluster.node_mut(1).add_property("zookeeper.fastleader.maxNotificationInterval=400");
        let votes = count(&cluster, 2, "n.leader:1");
        cluster.spawn(1);
        cluster.spawn(2);
        cluster.await_that("the vote", || (count(&cluster, 2, "n.leader:1") > votes).then_some(()));
        let timeouts = || count(&cluster, 1, "Notification time out");
        let before = timeouts();
        cluster.await_that("two timeouts, or a leader", || {
            (timeouts() >= before + 2 || count(&cluster, 1, "leading - broadcast") > 0)
                .then_some(())
        });
        cluster.node(3).resume();
        assert_nothing_is_lost(&mut cluster);
    }
}

#[test]
fn a_voter_that_was_empty_when_the_epoch_began_returns_without_a_warning() {
    let mut cluster = Cluster::prepare(&ClusterSetup::new(&[Z; 3]));
    start_with_leader_3(&mut cluster);
    create(&mut cluster.node(2).session(), NODE, b"");
    cluster.await_same_logs(&[1, 2, 3]);
    cluster.node_mut(2).kill();
    cluster.start_node(2);
    assert_eq!(count(&cluster, 3, "has no data"), 0, "{}", cluster.report());
}

/// Here the best candidate of five loses its disk, while voter 1 goes on voting for it.
#[test]
fn an_emptied_voter_is_not_elected_for_the_data_that_it_had() {
    for other in [Z, J] {
        let setup = ClusterSetup::new(&[other, Z, Z, Z, Z]);
        if !setup.is_possible() {
            continue;
        }
        let mut cluster = Cluster::prepare(&setup);
        (1..=3).for_each(|id| cluster.spawn(id));
        cluster.await_serving(&[1, 2, 3]);
        // The session stays open, so that all three logs end alike.
        let mut client = cluster.node(1).session();
        create(&mut client, NODE, b"");
        cluster.await_same_logs(&[1, 2, 3]);
        cluster.stop_all();

        let votes = |cluster: &Cluster| count(cluster, 3, "n.sid:1, n.state:LOOKING, n.leader:3");
        let start_and_hear_1 = |cluster: &mut Cluster| {
            let before = votes(cluster);
            cluster.spawn(3);
            cluster.await_that("the vote", || (votes(cluster) > before).then_some(()));
        };
        cluster.spawn(1);
        start_and_hear_1(&mut cluster);
        cluster.node_mut(3).kill();
        fs::remove_dir_all(cluster.node(3).version_dir()).unwrap();
        let wins = count(&cluster, 3, "my state=LEADING");
        start_and_hear_1(&mut cluster);
        // The candidate was stopped, so the two others might have more.
        [2, 4, 5].into_iter().for_each(|id| cluster.spawn(id));
        assert_nothing_is_lost(&mut cluster);
        assert_eq!(count(&cluster, 3, "my state=LEADING"), wins, "{}", cluster.report());
    }
}

fn check_slow_fsync(voters: [Target; 3]) {
    if !Tracer::is_possible() {
        return;
    }
    let Some(mut cluster) = lose_a_disk(ClusterSetup::new(&voters)) else { return };
    let slow = Tracer::inject(cluster.node(3).pid().unwrap(), "fsync:delay_enter=10000000:when=1");
    start_and_hear_of_3(&mut cluster, 2);
    cluster.spawn(1);
    cluster.await_leader(&[1, 2, 3]);
    drop(slow);
    assert_nothing_is_lost(&mut cluster);
}

#[test]
fn a_winner_with_a_slow_fsync_is_not_passed_over() {
    check_slow_fsync([Z, Z, Z]);
}

#[test]
fn a_winner_with_a_slow_fsync_is_not_passed_over_by_javas_servers() {
    check_slow_fsync([J, J, Z]);
}

#[test]
fn a_winner_whose_port_drops_packets_is_not_passed_over() {
    within(|| {
        let mut cluster = lose_a_disk(ClusterSetup::new(&[Z; 3]).hosts()).unwrap();
        cluster.hosts().close_port(3, cluster.node(3).quorum_port());
        let before = count(&cluster, 2, "About to leave FLE");
        start_and_hear_of_3(&mut cluster, 2);
        cluster.spawn(1);
        cluster.await_that("three elections, or a leader", || {
            let elections = count(&cluster, 2, "About to leave FLE") - before;
            (elections >= 3 || cluster.leader().is_some()).then_some(())
        });
        cluster.hosts().open_port(3);
        assert_nothing_is_lost(&mut cluster);
    });
}

#[test]
fn a_voter_of_last_resort_is_not_passed_over() {
    let mut cluster = lose_a_disk(ClusterSetup::new(&[Z; 3])).unwrap();
    cluster.node_mut(3).stop();
    cluster.node(3).set_conf("leader.priority", "last-resort");
    // So it still yields when the others have started.
    cluster.node_mut(3).add_property("zookeeper.fastleader.minNotificationInterval=5000");
    let elections = count(&cluster, 3, "New election");
    cluster.spawn(3);
    cluster
        .await_that("3 looks", || (count(&cluster, 3, "New election") > elections).then_some(()));
    cluster.spawn(1);
    cluster.spawn(2);
    assert_nothing_is_lost(&mut cluster);
}

/// Voter 3 dies after `witness` has heard of it, and before anybody has its data.
fn lose_the_winner(voters: [Target; 3], witness: usize) -> Option<Cluster> {
    let mut cluster = lose_a_disk(ClusterSetup::new(&voters).hosts())?;
    cluster.hosts().close_port(3, cluster.node(3).quorum_port());
    start_and_hear_of_3(&mut cluster, witness);
    cluster.node_mut(3).kill();
    cluster.hosts().open_port(3);
    cluster.spawn(3 - witness);
    cluster.node(witness).await_log("If it is lost for good");
    assert_eq!(cluster.leader(), None);
    cluster.await_that("status says why", || {
        let status =
            zabkeeper(&format!("status {},{}", cluster.node(1).addr(), cluster.node(2).addr()));
        status
            .out
            .contains("Server 2 has no data, and does not count for a quorum, because server 3")
            .then_some(())
    });
    Some(cluster)
}

#[test]
fn a_lagging_winner_does_not_count_an_empty_server_of_javas() {
    within(|| {
        let Some(mut cluster) = lose_the_winner([Z, J, Z], 1) else { return };
        cluster.spawn(3);
        assert_nothing_is_lost(&mut cluster);
    });
}

/// Waits until an empty voter says that it waits, or `lagging` leads.
fn await_decision(cluster: &Cluster, lagging: usize) {
    cluster.await_that("a wait, or a leader", || {
        let waits = (1..=3).any(|id| count(cluster, id, "may have more than the candidate") > 0);
        (waits || cluster.node(lagging).mode().is_some()).then_some(())
    });
}

#[test]
fn an_empty_voter_does_not_help_to_replace_a_silent_leader() {
    within(|| {
        let mut cluster =
            Cluster::prepare(&ClusterSetup::new(&[Z; 3]).conf("syncLimit=1200").hosts());
        start_with_leader_3(&mut cluster);
        cluster.node(3).await_log("Early failover is on");
        let _after_the_heartbeat = cluster.node(1).session();
        cluster.hosts().deafen(3, 1);
        create(&mut cluster.node(3).session(), NODE, b"");
        cluster.node(3).pause();
        cluster.node_mut(2).kill();
        fs::remove_dir_all(cluster.node(2).version_dir()).unwrap();
        let questions = |cluster: &Cluster| count(cluster, 2, "n.sid:1, n.state:FOLLOWING");
        let (before, leaders) = (questions(&cluster), count(&cluster, 1, "leading - broadcast"));
        cluster.spawn(2);
        cluster.await_that("seconds of questions, or a leader", || {
            (questions(&cluster) > before + 15
                || count(&cluster, 1, "leading - broadcast") > leaders)
                .then_some(())
        });
        assert_eq!(count(&cluster, 1, "a quorum hears nothing"), 0, "{}", cluster.report());
        cluster.hosts().heal();
        cluster.node(3).resume();
        assert_nothing_is_lost(&mut cluster);
    });
}

/// Here the leader loses its disk, and voter 2, which has all writes, does not notice that it has gone.
fn check_emptied_leader(voters: [Target; 3]) {
    let setup =
        ClusterSetup::new(&voters).conf("initLimit=8\nsyncLimit=1200\nleaderChange.silenceTime=0");
    if !setup.is_possible() {
        return;
    }
    let mut cluster = Cluster::prepare(&setup.hosts());
    start_with_leader_3(&mut cluster);
    cluster.node_mut(1).kill();
    create(&mut cluster.node(3).session(), NODE, b"");
    cluster.hosts().drop_from_port(2, cluster.node(3).quorum_port());
    cluster.node_mut(3).kill();
    fs::remove_dir_all(cluster.node(3).version_dir()).unwrap();
    cluster.spawn(1);
    cluster.spawn(3);
    await_decision(&cluster, 1);
    assert!(cluster.node(1).mode().is_none(), "{}", cluster.report());
    cluster.hosts().open_port(2);
    assert_nothing_is_lost(&mut cluster);
}

#[test]
fn an_emptied_leader_waits_for_its_follower() {
    within(|| check_emptied_leader([Z; 3]));
}

#[test]
fn an_emptied_leader_waits_for_javas_follower() {
    within(|| check_emptied_leader([J, J, Z]));
}

#[test]
fn a_winner_does_not_count_an_emptied_leader_of_javas() {
    within(|| check_emptied_leader([Z, Z, J]));
}

#[test]
fn a_new_ensemble_starts_without_a_voter_that_stays_silent() {
    let mut cluster = Cluster::prepare(&ClusterSetup::new(&[Z; 3]).conf("syncLimit=4"));
    cluster.spawn(3);
    cluster.node(3).await_log("Notification time out");
    cluster.node(3).pause();
    cluster.spawn(1);
    cluster.spawn(2);
    cluster.await_serving(&[1, 2]);
}

/// A server opens its election port only after it has loaded its data.
#[test]
fn a_voter_that_starts_last_is_not_passed_over() {
    for voters in [[Z, Z, Z], [Z, J, Z], [J, Z, J]] {
        let Some(mut cluster) = lose_a_disk_unnoticed(ClusterSetup::new(&voters)) else { continue };
        cluster.node_mut(3).kill();
        for id in [1, 2] {
            cluster.node(id).set_conf("syncLimit", "1200");
            cluster.spawn(id);
        }
        cluster.await_that("the wait, or a leader", || {
            let is_logged = |text| count(&cluster, 1, text) + count(&cluster, 2, text) > 0;
            (is_logged("server 3 may have more") || is_logged("leading - broadcast")).then_some(())
        });
        cluster.spawn(3);
        assert_nothing_is_lost(&mut cluster);
    }
}

#[test]
fn a_new_ensemble_starts_with_two_voters_that_cannot_lead() {
    let weights = "group.1=1:2:3:4:5\nweight.4=0\nweight.5=0";
    let mut cluster = Cluster::prepare(&ClusterSetup::new(&[Z; 5]).conf(weights));
    for id in [5, 4] {
        cluster.spawn(id);
        cluster.node(id).await_log("New election");
    }
    (1..=3).for_each(|id| cluster.spawn(id));
    cluster.await_serving(&[1, 2, 3, 4, 5]);
}

/// Voter 1 cannot end its role, so it keeps answering as a follower.
#[test]
fn a_voter_whose_disk_hangs_is_not_awaited_for_ever() {
    for voters in [[Z, Z, Z], [Z, J, Z], [Z, Z, J]] {
        let setup = ClusterSetup::new(&voters);
        if !setup.is_possible() || !Tracer::is_possible() {
            continue;
        }
        let mut cluster = Cluster::prepare(&setup);
        start_with_leader_3(&mut cluster);
        let pid = cluster.node(1).pid().unwrap();
        let disk = Tracer::inject(pid, "fsync,fdatasync:delay_enter=600000000");
        create(&mut cluster.node(3).session(), NODE, b"");
        cluster.node(1).await_log("shutdown Follower");
        cluster.node_mut(2).kill();
        fs::remove_dir_all(cluster.node(2).version_dir()).unwrap();
        cluster.await_that("3 looks", || cluster.node(3).mode().is_none().then_some(()));
        cluster.start_node(2);
        assert!(read(&mut cluster.node(2).session(), NODE).is_some());
        drop(disk);
        assert_nothing_is_lost(&mut cluster);
    }
}

/// Voter 1 was stopped, so no time ends the wait.
#[test]
fn a_leader_whose_disk_hangs_is_passed_over_only_by_java() {
    for target in [J, Z] {
        let setup = ClusterSetup::new(&[target; 3]).conf("forceSync=yes");
        if !Tracer::is_possible() || !setup.is_possible() {
            continue;
        }
        let mut cluster = Cluster::prepare(&setup);
        start_with_leader_3(&mut cluster);
        let mut client = cluster.node(3).session();
        cluster.await_same_logs(&[1, 2, 3]);
        cluster.node_mut(1).stop();
        create(&mut client, NODE, b"");
        let pid = cluster.node(3).pid().unwrap();
        let _disk = Tracer::inject(pid, "fsync,fdatasync:delay_enter=600000000");
        send_create(&mut client, "/hangs");
        cluster.await_that("the proposal", || {
            cluster.node(3).restored().tree.node("/hangs").map(drop)
        });
        cluster.node_mut(2).kill();
        fs::remove_dir_all(cluster.node(2).version_dir()).unwrap();
        cluster.node(3).await_log("Shutdown called");
        cluster.spawn(1);
        if target == J {
            cluster.start_node(2);
            assert!(read(&mut cluster.node(2).session(), NODE).is_none());
        } else {
            cluster.spawn(2);
            cluster.node(1).await_log("does not count for a quorum, because server 3");
        }
    }
}

#[test]
fn a_standalone_server_grows_without_waiting_for_the_third_voter() {
    let mut standalone = Cluster::start(&ClusterSetup::new(&[Z]));
    create(&mut standalone.node(1).session(), NODE, b"");
    standalone.stop_all();
    let mut cluster = Cluster::prepare(&ClusterSetup::new(&[Z; 3]).conf("syncLimit=1200"));
    fs::rename(standalone.node(1).version_dir(), cluster.node(1).version_dir()).unwrap();
    cluster.spawn(1);
    cluster.start_node(2);
    cluster.spawn(3);
    assert_nothing_is_lost(&mut cluster);
}
