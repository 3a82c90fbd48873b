//! Real faults fire the alerts of `conf` in a real Prometheus, and a rolling restart fires none.

use std::time::Duration;

use serde_json::Value;
use zabkeeper::proto::{Acl, CreateMode};

use super::prometheus::{ALERTS, Monitored, RULES, read};
use crate::harness::administered::patient;
use crate::harness::cluster::ClusterSetup;
use crate::support::counter::log_with_counter;
use crate::support::server::Target::Zabkeeper as Z;
use crate::support::tracer::Tracer;

/// Longer than any test.
const FOR_EVER: Duration = Duration::from_secs(1000);

/// The shipped rules, with seconds in place of a minute.
fn hasty_rules() -> String {
    read(RULES).replace("for: 1m", "for: 4s")
}

/// Waits until the dashboard counts so many members that serve.
#[track_caller]
fn await_dashboard(site: &Monitored, serving: usize) {
    let dashboard: Value = serde_json::from_str(&read("conf/grafana-dashboard.json")).unwrap();
    let query = dashboard["panels"][0]["targets"][0]["expr"].as_str().unwrap();
    let query = format!("({}) == {serving}", query.replace("$job", "zookeeper"));
    site.prometheus.await_series(&query, || ());
}

/// Alone, a server has nobody who would leave it.
#[test]
fn a_disk_that_hangs() {
    let site = Monitored::start(patient(&[Z]).conf("forceSync=yes"), &hasty_rules());
    let mut client = site.cluster.client(1);
    let tracer = Tracer::delay(site.cluster.node(1).pid().unwrap(), "fdatasync", FOR_EVER);
    let writer = std::thread::spawn(move || drop(client.set("/", None, -1)));
    site.await_firing("Stuck", 1, || ());
    await_dashboard(&site, 0);
    drop(tracer);
    site.await_calm();
    writer.join().unwrap();
}

#[test]
fn a_full_disk_without_and_with_a_supervisor() {
    const DISK_BYTES: u64 = 16 << 20;
    // The test fails if it cannot make the disk.
    let mut site = Monitored::start(patient(&[Z]).disks(DISK_BYTES), &hasty_rules());
    let write_until_it_ends = |site: &mut Monitored| {
        let mut client = site.cluster.client(1);
        site.cluster.disk(1).leave(0);
        let (value, acl) = ([7; 500_000], Acl::open_unsafe());
        while client.create("/n", Some(&value), &acl, CreateMode::PersistentSequential).is_ok() {}
        site.cluster.node_mut(1).await_end().unwrap();
        assert!(site.cluster.node(1).log().contains("No space left on device"));
    };
    write_until_it_ends(&mut site);
    site.await_firing("MemberDown", 1, || ());
    // A supervisor starts it again, and a job has freed a little.
    for restarts in 1..=4 {
        site.cluster.disk(1).leave(1 << 20);
        site.cluster.start_node(1);
        let seen = format!("changes(process_start_time_seconds[15m]) >= {restarts}");
        site.prometheus.await_series(&seen, || ());
        write_until_it_ends(&mut site);
    }
    site.await_firing("FrequentRestarts", 1, || ());
}

fn lose_a_member_and_the_quorum(setup: ClusterSetup, mode: Option<&str>) {
    let mut site = Monitored::start(setup, &hasty_rules());
    site.cluster.node_mut(1).kill();
    site.await_firing("MemberDown", 1, || ());
    await_dashboard(&site, 2);
    site.cluster.node_mut(3).kill();
    let survivor = site.cluster.node(2);
    site.cluster.await_that("the mode", || (survivor.mode().as_deref() == mode).then_some(()));
    // An alert from the moment before read-only mode would not do.
    let has_tree = if mode.is_some() { "znode_count" } else { "absent(znode_count)" };
    let lasts = format!(
        "{} and on () time() - ALERTS_FOR_STATE{{alertname=\"ZooKeeperNotServing\", {}}} > 12 and on () {has_tree}",
        site.firing("NotServing", 2),
        site.instance(2)
    );
    site.prometheus.await_series(&lasts, || ());
    await_dashboard(&site, 0);
    site.cluster.start_all();
    site.await_calm();
}

#[test]
fn a_dead_member_and_a_lost_quorum() {
    lose_a_member_and_the_quorum(patient(&[Z; 3]), None);
}

#[test]
fn a_lost_quorum_in_read_only_mode() {
    let setup = patient(&[Z; 3]).property("readonlymode.enabled=true");
    lose_a_member_and_the_quorum(setup, Some("read-only"));
}

/// With the shipped times, because nothing has to be waited for. The leader is last, as the manual says.
#[test]
fn a_rolling_restart_fires_no_alert() {
    let mut site = Monitored::start(patient(&[Z; 3]), &read(RULES));
    for id in 1..=3 {
        site.cluster.node_mut(id).stop();
        let is_pending = format!(r#"ALERTS{{alertstate="pending", {}}}"#, site.instance(id));
        site.prometheus.await_series(&is_pending, || ());
        site.cluster.start_node(id);
        site.await_calm();
    }
    let fired = ALERTS.replace('}', r#", alertstate="firing"}"#);
    assert_eq!(site.prometheus.query(&format!("count_over_time({fired}[1h])")), Some(Vec::new()));
}

#[test]
fn a_counter_with_a_quarter_left_and_the_same_after_a_restart() {
    let setup = patient(&[Z]).conf("snapshot.trust.empty=true");
    let mut site = Monitored::prepared(setup, &read(RULES), |cluster| {
        std::fs::create_dir_all(cluster.node(1).version_dir()).unwrap();
        log_with_counter(&cluster.node(1).version_dir(), 0x6000_0000);
    });
    let take_number = |site: &Monitored| {
        let mode = CreateMode::PersistentSequential;
        site.cluster.client(1).create("/q/n-", None, &Acl::open_unsafe(), mode).unwrap()
    };
    assert_eq!(take_number(&site), "/q/n-1610612736");
    site.await_firing("SequenceNearEnd", 1, || ());
    site.cluster.restart(1);
    site.prometheus.await_series("sequence_numbers_near_end == 0", || ());
    take_number(&site);
    site.prometheus.await_series("sequence_numbers_near_end == 1", || ());
    site.await_firing("SequenceNearEnd", 1, || ());
}
