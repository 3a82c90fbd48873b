//! No repair overwrites what it cannot account for, and each one is seen.

use std::fs;

use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::messages::SetAclRequest;
use zabkeeper::proto::{Acl, OpCode};

use super::damage::start;
use crate::harness::administered::{Administered, patient};
use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::{
    assert_children, await_marker, create_children, kill_all_and_start, shell, start_with_leader_3,
};
use crate::support::http;
use crate::support::outcome::{Outcome, zabkeeper};
use crate::support::server::Target::Zabkeeper as Z;

/// Changes a byte of the first record in the newest log.
const FLIP: &str = "printf x | dd of=$(ls log.* | tail -n 1) bs=1 seek=40 conv=notrunc";

fn status(cluster: &Cluster) -> Outcome {
    let addresses = Vec::from_iter(cluster.ids().map(|id| cluster.node(id).addr().to_string()));
    zabkeeper(&format!("status {}", addresses.join(",")))
}

fn empty(cluster: &Cluster, ids: &[usize]) {
    ids.iter().for_each(|id| fs::remove_dir_all(cluster.node(*id).version_dir()).unwrap());
}

/// Server 3 reports a loss, and has this text in a file after a purge that could have removed it.
fn assert_kept(cluster: &mut Cluster, text: &str, story: &str) {
    cluster.await_serving(&[3]);
    let reported = cluster.node(3).metric("lost_writes");
    assert_eq!(reported.as_deref(), Some("1"), "{story}\n{}", cluster.report());
    cluster.node(3).set_conf("autopurge.purgeInterval", "1");
    for round in 0..4 {
        create_children(&mut cluster.node(3).session(), &format!("/purge{round}"), 1);
        cluster.restart(3);
    }
    cluster.node(3).await_log("Purge task completed");
    shell(&cluster.node(3).version_dir(), &format!("grep -rq {text} replaced"));
}

#[test]
fn the_damaged_last_copy_stays_out_of_an_ensemble_that_has_begun_again_or_is_kept() {
    let only_sessions = "rm snapshot.* $(ls log.* | head -n 1)";
    for (damage, text) in [(FLIP, "/old/"), ("rm snapshot.*", "/old/"), (only_sessions, "ZKLG")] {
        let mut cluster = start([Z; 3]).unwrap();
        kill_all_and_start(&mut cluster, Z);
        cluster.node(3).session().close().unwrap();
        cluster.await_same_logs(&[1, 2, 3]);
        let epoch = cluster.node(3).epoch("currentEpoch");
        cluster.ids().for_each(|id| cluster.node_mut(id).kill());
        empty(&cluster, &[1, 2]);
        shell(&cluster.node(3).version_dir(), damage);
        cluster.spawn(1);
        cluster.start_node(2);
        cluster.spawn(3);
        cluster.node(3).await_log("is less than accepted epoch");
        assert_eq!(status(&cluster).code, Some(1), "{damage}");
        // With a later epoch, no zxid shows the loss any more.
        cluster.node_mut(3).kill();
        create_children(&mut cluster.node(2).session(), "/other", 20);
        while cluster.node(2).epoch("currentEpoch") <= epoch {
            cluster.restart(2);
        }
        create_children(&mut cluster.node(2).session(), "/later", 1);
        cluster.spawn(3);
        assert_kept(&mut cluster, text, damage);
    }
}

#[test]
fn a_damaged_member_reports_the_znodes_that_only_it_had() {
    check_only_copy("/new/", true, |client| create_children(client, "/new", 20));
}

#[test]
fn a_damaged_member_reports_the_acls_that_only_it_had() {
    check_only_copy("/old/", true, |client| set_acl(client, "/old"));
}

#[test]
fn a_whole_member_reports_the_acls_that_only_it_had() {
    check_only_copy("/old/", false, |client| set_acl(client, "/old"));
}

#[test]
fn an_acl_that_was_only_proposed_is_no_loss() {
    let mut cluster = start([Z; 3]).unwrap();
    let mut client = cluster.node(3).session();
    let before = cluster.await_same_logs(&[1, 2, 3]);
    [1, 2].into_iter().for_each(|id| cluster.node(id).pause());
    let request = SetAclRequest { path: "/old".into(), acl: Acl::open_unsafe(), version: -1 };
    client.send(OpCode::SetAcl, &request).unwrap();
    cluster.await_that("the proposal", || (cluster.node(3).restored().zxid > before).then_some(()));
    [1, 2].into_iter().for_each(|id| cluster.node_mut(id).kill());
    cluster.node_mut(3).stop();
    for id in [1, 2] {
        cluster.node(id).set_conf("forceSnapshotSync", "true");
        cluster.spawn(id);
    }
    cluster.await_serving(&[1, 2]);
    cluster.start_node(3);
    assert_eq!(cluster.node(3).session().acl("/old").unwrap().1.aversion, 0);
    assert_eq!(cluster.node(3).metric("lost_writes"), None, "{}", cluster.report());
}

fn set_acl(client: &mut ZooKeeper, path: &str) {
    client.set_acl(path, &Acl::open_unsafe(), -1).unwrap();
}

fn check_only_copy(text: &str, is_damaged: bool, write: fn(&mut ZooKeeper)) {
    let mut cluster = start([Z; 3]).unwrap();
    cluster.node_mut(1).kill();
    write(&mut cluster.node(3).session());
    cluster.node_mut(2).kill();
    if is_damaged {
        cluster.node_mut(3).kill();
        shell(&cluster.node(3).version_dir(), FLIP);
    } else {
        // Only a stop records what a member has served.
        cluster.node_mut(3).stop();
    }
    // Nothing shows an older copy of a whole disk.
    let lagging = cluster.node(1).version_dir();
    shell(&cluster.node(2).version_dir(), &format!("rm -r * && cp -r {}/* .", lagging.display()));
    cluster.spawn(1);
    cluster.start_node(2);
    create_children(&mut cluster.node(2).session(), "/later", 1);
    cluster.restart(2);
    cluster.spawn(3);
    assert_kept(&mut cluster, text, "two members lag");
}

#[test]
fn an_older_copy_over_the_files_of_a_stopped_member_loses_no_write() {
    check_older_copy("true");
}

#[test]
fn an_older_copy_loses_no_write_if_a_job_has_removed_the_marker_before_the_stop() {
    check_older_copy("rm syncedTo.*");
}

fn check_older_copy(before_stop: &str) {
    let mut cluster = start([Z; 3]).unwrap();
    await_marker(&cluster, 1);
    shell(&cluster.node(1).data_dir(), "cp -a version-2 ../copy");
    cluster.node_mut(2).stop();
    create_children(&mut cluster.node(3).session(), "/later", 10);
    shell(&cluster.node(1).version_dir(), before_stop);
    cluster.node_mut(1).stop();
    cluster.node_mut(3).stop();
    shell(&cluster.node(1).data_dir(), "cp -a ../copy/. version-2");
    cluster.spawn(1);
    cluster.spawn(2);
    cluster.node(1).await_log("has no transaction log that reaches");
    cluster.start_all();
    assert_children(&cluster, "/later", 10);
}

#[test]
fn a_damaged_standalone_server_does_not_take_a_tree_without_its_znodes() {
    let mut standalone = Cluster::start(&ClusterSetup::new(&[Z]));
    create_children(&mut standalone.node(1).session(), "/old", 5);
    standalone.stop_all();
    let mut cluster = Cluster::prepare(&ClusterSetup::new(&[Z; 3]));
    fs::rename(standalone.node(1).version_dir(), cluster.node(3).version_dir()).unwrap();
    shell(&cluster.node(3).version_dir(), FLIP);
    cluster.spawn(1);
    cluster.start_node(2);
    cluster.spawn(3);
    cluster.node(3).await_log("its ensemble has begun without them");
    assert_eq!(cluster.node_mut(3).await_end().unwrap().code(), Some(3));
    shell(&cluster.node(3).version_dir(), "grep -q /old/ log.*");
}

#[test]
fn voters_that_have_all_lost_their_logs_report_it_after_a_kill() {
    let mut cluster = start([Z; 3]).unwrap();
    kill_all_and_start(&mut cluster, Z);
    check_loss_of_all_logs(&mut cluster);
}

/// Such a snapshot begins no new log.
#[test]
fn a_snapshot_on_request_does_not_hide_the_loss_of_all_logs() {
    let mut cluster = Administered::start(&patient(&[Z; 3]).conf("forceSync=yes"), 3);
    create_children(&mut cluster.node(1).session(), "/old", 5);
    let head = "GET /commands/snapshot HTTP/1.0\r\nAuthorization: ip\r\n\r\n";
    assert_eq!(http::request(cluster.admin(1), head, b"").status, 200);
    check_loss_of_all_logs(&mut cluster);
}

fn check_loss_of_all_logs(cluster: &mut Cluster) {
    create_children(&mut cluster.node(3).session(), "/new", 20);
    cluster.await_same_logs(&[1, 2, 3]);
    cluster.ids().for_each(|id| cluster.node(id).pause());
    for id in cluster.ids() {
        cluster.node_mut(id).kill();
        shell(&cluster.node(id).version_dir(), "rm log.*");
    }
    cluster.start_all();
    let leader = cluster.node(cluster.await_leader(&[1, 2, 3]));
    assert_eq!(leader.metric("lost_writes").as_deref(), Some("1"), "{}", cluster.report());
    assert!(status(cluster).out.contains("and so does its ensemble"));
}

#[test]
fn an_ordinary_repair_is_seen_and_reports_no_loss_whatever_clients_have_done_since() {
    let mut cluster = start([Z; 3]).unwrap();
    cluster.node_mut(1).kill();
    shell(&cluster.node(1).version_dir(), FLIP);
    let mut client = cluster.node(3).session();
    (0..5).for_each(|n| client.delete(&format!("/old/{n}"), -1).unwrap());
    client.delete("/old", -1).unwrap();
    cluster.restart(3);
    create_children(&mut cluster.node(3).session(), "/old", 2);
    cluster.start_node(1);
    assert_eq!(cluster.node(1).metric("lost_writes"), None, "{}", cluster.report());
    assert_eq!(cluster.node(1).metric("started_with_damage").as_deref(), Some("1"));
    assert_eq!(cluster.node(2).metric("started_with_damage"), None);
    let said = status(&cluster).out;
    assert!(said.contains("Server 1 has started with damage") && said.contains("log."), "{said}");
    cluster.restart(1);
    assert_eq!(cluster.node(1).metric("started_with_damage"), None);
}

#[test]
fn a_repair_reports_no_loss_if_clients_have_changed_only_the_root() {
    let mut cluster = Cluster::prepare(&ClusterSetup::new(&[Z; 3]));
    start_with_leader_3(&mut cluster);
    let mut client = cluster.node(3).session();
    set_acl(&mut client, "/");
    client.set("/", Some(b"root"), -1).unwrap();
    cluster.await_same_logs(&[1, 2, 3]);
    cluster.node_mut(1).kill();
    shell(&cluster.node(1).version_dir(), FLIP);
    cluster.start_node(1);
    assert_eq!(cluster.node(1).metric("started_with_damage").as_deref(), Some("1"));
    assert_eq!(cluster.node(1).metric("lost_writes"), None, "{}", cluster.report());
}

#[test]
fn a_member_does_with_each_damage_what_the_doctor_predicts() {
    const WAITS: &str = "a start waits for a leader, with";
    const SNAPSHOT: &str = "a start waits for a leader's snapshot";
    let zeros =
        |file| format!("dd if=/dev/zero of={file} bs=$(wc -c <{file}) count=1 conv=notrunc");
    let mut cluster = Cluster::prepare(&ClusterSetup::new(&[Z; 3]).conf("reconfigEnabled=true"));
    start_with_leader_3(&mut cluster);
    let members = shell(&cluster.node(3).version_dir(), "cat activatedConfig");
    for (round, (damage, prediction)) in [
        ("true", "a start serves everything"),
        (&zeros("activatedConfig"), WAITS),
        (&zeros("startedWith"), WAITS),
        ("sed -i s/version=1/version=3/ activatedConfig", WAITS),
        // Releases up to 0.7.0 write no checksum.
        ("sed -i -e /adler/d -e s/version=1/version=3/ activatedConfig", WAITS),
        ("sed -i 1s/^/1/ activatedConfig", WAITS),
        ("sed -i '$d' startedWith", WAITS),
        ("echo x >restoredAt", WAITS),
        (&zeros("currentEpoch"), WAITS),
        ("rm log.*", WAITS),
        (FLIP, SNAPSHOT),
        ("rm snapshot.*", SNAPSHOT),
    ]
    .into_iter()
    .enumerate()
    {
        // The record of the members is written by a start that finds no damage.
        cluster.restart(1);
        create_children(&mut cluster.node(1).session(), &format!("/{round}"), 3);
        cluster.await_same_logs(&[1, 3]);
        cluster.node_mut(1).stop();
        shell(&cluster.node(1).version_dir(), damage);
        let doctor = zabkeeper(&format!("doctor {}", cluster.node(1).conf_path().display()));
        assert!(doctor.out.contains(prediction), "{damage}: {}", doctor.out);
        assert_eq!(doctor.code == Some(0), round == 0, "{damage}: {}", doctor.out);
        cluster.start_node(1);
        assert_children(&cluster, &format!("/{round}"), 3);
        let node = cluster.node(1);
        assert_eq!(node.metric("started_with_damage").is_some(), round > 0, "{damage}");
        assert_eq!(node.metric("lost_writes"), None, "{damage}\n{}", cluster.report());
        assert_eq!(shell(&node.version_dir(), "cat activatedConfig"), members, "{damage}");
    }
    cluster.restart(1);
    cluster.node_mut(1).stop();
    shell(&cluster.node(1).version_dir(), "sed -i /adler/d activatedConfig startedWith");
    cluster.start_node(1);
    shell(&cluster.node(1).version_dir(), "grep adler activatedConfig && grep adler startedWith");
}
