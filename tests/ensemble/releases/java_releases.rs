//! Releases of each line of Java's server, beside zabkeeper: the table of `docs/start/migrate.md`.
//! `scripts/test-java-releases.sh` selects the tests by the version in their names.

use zabkeeper::client::{ZooKeeper, operation};
use zabkeeper::compare::recording::proxy::RecordingProxy;
use zabkeeper::proto::OpCode;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::release::Release;
use crate::harness::replacement::{Replacement, prepare, request};
use crate::harness::scenarios::{create, read, start_with_leader_3, stop_and_compare};
use crate::security::tls_and_sasl::secured;
use crate::support::TIMEOUT;
use crate::support::certificates::Certificates;
use crate::support::outcome::zabkeeper;
use crate::support::server::Target::Java;

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn java_3_4_14_is_replaced_and_put_back_under_load() {
    replace_and_put_back("3.4.14", setup().conf("snapshot.trust.empty=true"));
}

#[test]
#[ignore = "a release between the oldest and the newest: run scripts/test-java-releases.sh"]
fn java_3_5_9_is_replaced_and_put_back_under_load() {
    replace_and_put_back("3.5.9", setup());
}

#[test]
#[ignore = "a release between the oldest and the newest: run scripts/test-java-releases.sh"]
fn java_3_6_3_is_replaced_and_put_back_under_load() {
    replace_and_put_back("3.6.3", setup());
}

#[test]
#[ignore = "a release between the oldest and the newest: run scripts/test-java-releases.sh"]
fn java_3_7_2_is_replaced_and_put_back_under_load() {
    replace_and_put_back("3.7.2", setup());
}

#[test]
#[ignore = "a release between the oldest and the newest: run scripts/test-java-releases.sh"]
fn java_3_8_0_is_replaced_and_put_back_under_load() {
    replace_and_put_back("3.8.0", setup());
}

#[test]
#[ignore = "a release between the oldest and the newest: run scripts/test-java-releases.sh"]
fn java_3_8_6_is_replaced_and_put_back_under_load() {
    replace_and_put_back("3.8.6", setup());
}

#[test]
#[ignore = "a release between the oldest and the newest: run scripts/test-java-releases.sh"]
fn java_3_9_5_is_replaced_and_put_back_under_load() {
    replace_and_put_back("3.9.5", setup());
}

#[test]
#[ignore = "a release between the oldest and the newest: run scripts/test-java-releases.sh"]
fn java_3_9_6_is_replaced_and_put_back_under_load() {
    replace_and_put_back("3.9.6", setup());
}

#[test]
#[ignore = "the newest release of the ported line: scripts/test.sh --all"]
fn java_3_9_7_is_replaced_and_put_back_under_load() {
    replace_and_put_back("3.9.7", setup());
}

/// Each kind leads the other on the way. The members insist on TLS and SASL.
#[test]
#[ignore = "the newest release: scripts/test.sh --all"]
fn java_3_10_0_is_replaced_and_put_back_securely_under_load() {
    let certificates = Certificates::new("both");
    replace_and_put_back("3.10.0", secured(setup(), &certificates));
}

/// `scripts/dev/test-hosts.sh` runs this with the archive's binary, among old libraries.
#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn a_secured_java_ensemble_is_replaced_and_put_back_under_load() {
    let Some(release) = Release::reference() else { return };
    let certificates = Certificates::new("both");
    replace_release_and_put_back(release, secured(setup(), &certificates));
}

/// A long tick, so that a starting JVM on a busy machine causes no election.
fn setup() -> ClusterSetup {
    ClusterSetup::new(&[Java; 3]).tick(1000)
}

fn replace_and_put_back(version: &'static str, setup: ClusterSetup) {
    let Some(release) = Release::java(version) else { return };
    replace_release_and_put_back(release, setup);
}

fn replace_release_and_put_back(release: Release, setup: ClusterSetup) {
    let mut replacement = Replacement::start(setup, release);
    replacement.upgrade();
    replacement.downgrade();
    replacement.finish();
}

/// These servers are zabkeeper's, the others 3.4's. 3 leads.
fn start_beside_3_4(ours: &[usize]) -> Option<Cluster> {
    let mut cluster = prepare(setup(), &Release::java("3.4.14")?);
    ours.iter().for_each(|id| cluster.node_mut(*id).set_release(None));
    start_with_leader_3(&mut cluster);
    Some(cluster)
}

/// A member of 3.4 takes its first snapshot only after `snapCount` transactions, or with a whole tree.
#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn java_3_4_14_leaves_logs_without_a_snapshot_which_need_an_option() {
    let Some(mut cluster) = start_beside_3_4(&[]) else { return };
    create(&mut cluster.node(2).session(), "/a", b"1");
    let node = cluster.node_mut(2);
    node.stop();
    node.set_release(None);
    // Without a leader, which would send it a snapshot.
    [1, 3].into_iter().for_each(|id| cluster.node(id).pause());
    cluster.spawn(2);
    cluster.node(2).await_log("snapshot.trust.empty");
    cluster.node_mut(2).stop();
    [1, 3].into_iter().for_each(|id| cluster.node(id).resume());
    // The option is needed for one start.
    for is_trusted in ["true", "false"] {
        cluster.node(2).set_conf("snapshot.trust.empty", is_trusted);
        cluster.restart(2);
        assert_eq!(read(&mut cluster.node(2).session(), "/a"), Some(b"1".to_vec()));
    }
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn java_3_4_14_can_neither_follow_nor_start_with_a_newer_transaction() {
    let Some(mut cluster) = start_beside_3_4(&[2, 3]) else { return };
    let mut client = cluster.node(3).session();
    create(&mut client, "/before", b"");
    cluster.await_same_zxid(&[1, 2, 3]);
    client.call(operation::Create2, &request("/with-stat")).unwrap();
    // As a proposal, and then in each DIFF.
    cluster.await_that("3.4 fails again and again", || {
        (cluster.node(1).log().matches("Unsupported Txn with type").count() >= 3).then_some(())
    });
    assert_eq!(cluster.node(1).mode(), None);
    client.close().unwrap();

    // The way out is forward.
    let node = cluster.node_mut(1);
    node.stop();
    node.set_release(None);
    node.set_conf("snapshot.trust.empty", "true");
    cluster.start_node(1);
    assert!(read(&mut cluster.node(1).session(), "/with-stat").is_some());
    stop_and_compare(&mut cluster);

    cluster.node_mut(2).set_release(Release::java("3.4.14"));
    cluster.spawn(2);
    assert!(!cluster.node_mut(2).await_end().expect("a failed start").success());
    cluster.node(2).await_log("Unsupported Txn with type");
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn java_3_4_14_as_leader_drops_a_newer_request_and_other_sessions_go_on() {
    let Some(cluster) = start_beside_3_4(&[1]) else { return };
    let mut waiting = cluster.node(1).session();
    waiting.send(OpCode::Create2, &request("/with-stat")).unwrap();
    cluster.node(3).await_log("unknown type 15");
    let mut other = cluster.node(1).session();
    create(&mut other, "/plain", b"");
    assert_eq!(read(&mut other, "/with-stat"), None);
}

#[test]
#[ignore = "an older release: scripts/test.sh --all"]
fn java_3_4_14_is_rehearsed() {
    rehearse("3.4.14", setup().conf("snapshot.trust.empty=true"));
}

#[test]
#[ignore = "the newest release: scripts/test.sh --all"]
fn java_3_10_0_is_rehearsed() {
    rehearse("3.10.0", setup());
}

/// On a member, with a recording that has a watch event.
fn rehearse(version: &'static str, setup: ClusterSetup) {
    let Some(release) = Release::java(version) else { return };
    // The tests' servers have this as a flag, and the rehearsal fails if it would be lost.
    let mut cluster = prepare(setup.conf("extendedTypesEnabled=true"), &release);
    start_with_leader_3(&mut cluster);
    let node = cluster.node(2);
    create(&mut node.session(), "/app", b"1");
    let file = node.conf_path().with_file_name("app.zkrec");
    let proxy = RecordingProxy::start("127.0.0.1:0", node.addr(), &file).unwrap();
    let mut client = ZooKeeper::connect(proxy.addr(), 20_000, TIMEOUT).unwrap();
    client.get("/app", true).unwrap();
    client.set("/app", None, 0).unwrap();
    client.close().unwrap();
    proxy.shutdown().unwrap();
    let line =
        format!("rehearse {} --recording {} --json", node.conf_path().display(), file.display());
    let report = zabkeeper(&line).json();
    assert_eq!(report["servers"]["java"]["version"], version);
    assert_eq!(report["steps"]["replay"]["counts"]["as_recorded"], 2);
}
