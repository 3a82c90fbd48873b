//! The alert rules and the dashboard in `conf`: with `promtool`, and in a Prometheus that scrapes an
//! ensemble.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};
use zabkeeper::common::net::reserved_port::Port;
use zabkeeper::compare::launch::process::Process;

use crate::harness::administered::{Administered, Outcome, patient};
use crate::harness::scenarios::create;
use crate::support::metrics_page::PROMETHEUS;
use crate::support::outcome::zabkeeper;
use crate::support::server::Target::Zabkeeper as Z;
use crate::support::skip::skip_unless_required;
use crate::support::tracer::Tracer;
use crate::support::{TIMEOUT, http, wait_until};

const RULES: &str = "conf/prometheus-alerts.yml";
/// Only the node exporter has it.
const BACKUP_METRIC: &str = "zabkeeper_backup_last_success_timestamp_seconds";
/// Only a server with TLS has it.
const CERTIFICATE_METRIC: &str = "certificate_expiry_timestamp_seconds";

fn file(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

fn read(path: &str) -> String {
    fs::read_to_string(file(path)).unwrap()
}

/// A program of Prometheus: that which `scripts/test.sh` has unpacked, or the system's.
fn program(name: &str) -> Option<Command> {
    let unpacked = Path::new(env!("CARGO_TARGET_TMPDIR")).join("../prometheus/usr/bin").join(name);
    let runs = |path: &PathBuf| Command::new(path).arg("--version").output().is_ok();
    let found = [unpacked, name.into()].into_iter().find(runs);
    if found.is_none() {
        skip_unless_required("ALERTS", &format!("{name} is missing"));
    }
    found.map(Command::new)
}

#[test]
fn each_alert_has_a_test_and_an_entry_in_the_runbook() {
    let (rules, runbook) = (read(RULES), read("docs/RUNBOOK.md"));
    let (tests, headings) = (read("tests/ensemble/operations/alerts.yml"), runbook.to_lowercase());
    for rule in rules.split("- alert: ").skip(1) {
        let name = rule.lines().next().unwrap();
        let (_, anchor) = rule.trim_end().split_once("docs/RUNBOOK.md#").expect(name);
        assert!(headings.contains(&format!("\n## {}\n", anchor.replace('-', " "))), "{name}");
        assert!(tests.contains(&format!("alertname=\"{name}\"")), "{name}");
    }
}

/// A link would break in a copy of the chart's folder.
#[test]
fn the_chart_has_a_copy_of_the_rules() {
    assert_eq!(read("packaging/helm/zabkeeper/files/prometheus-alerts.yml"), read(RULES));
}

#[test]
fn alerts_fire_when_they_should() {
    let Some(mut promtool) = program("promtool") else { return };
    Outcome::of(promtool.args(["test", "rules"]).arg(file("tests/ensemble/operations/alerts.yml")))
        .done();
}

/// A running Prometheus.
struct Prometheus {
    _process: Process,
    port: Port,
    _dir: tempfile::TempDir,
}

impl Prometheus {
    fn start(mut command: Command, targets: &[Port]) -> Prometheus {
        let (dir, port) = (tempfile::tempdir().unwrap(), Port::claim().unwrap());
        let targets = Vec::from_iter(targets.iter().map(|port| port.addr().to_string()));
        let conf = json!({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": [file(RULES)],
            "scrape_configs": [{"job_name": "zookeeper", "static_configs": [{"targets": targets}]}],
        });
        fs::write(dir.path().join("conf.yml"), conf.to_string()).unwrap();
        command.args(["--config.file=conf.yml", "--storage.tsdb.path=data"]);
        command.arg(format!("--web.listen-address={}", port.addr()));
        let process =
            Process::spawn(command.current_dir(&dir).stderr(Stdio::null()), None).unwrap();
        Prometheus { _process: process, port, _dir: dir }
    }

    /// The series of a query; none while it starts.
    fn query(&self, query: &str) -> Vec<Value> {
        let encoded: String = query.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let head = format!("GET /api/v1/query?query={encoded} HTTP/1.0\r\n\r\n");
        let answer =
            http::try_request(self.port.addr(), &head, b"").ok().filter(|it| it.status != 503);
        let Some(answer) = answer else { return Vec::new() };
        let json: Value = serde_json::from_slice(&answer.content).unwrap();
        json["data"]["result"].as_array().unwrap_or_else(|| panic!("{query}: {json}")).clone()
    }

    /// Repeats `load` until these alerts are pending or firing.
    #[track_caller]
    fn await_alerts(&self, names: &[&str], mut load: impl FnMut()) {
        let mut active = BTreeSet::new();
        let are_active = wait_until(3 * TIMEOUT, || {
            load();
            let name = |series: &Value| series["metric"]["alertname"].as_str().unwrap().to_owned();
            active = self.query("ALERTS").iter().map(name).collect();
            names.iter().all(|name| active.contains(&format!("ZooKeeper{name}"))).then_some(())
        });
        assert!(are_active.is_some(), "expected {names:?}: {active:?}");
    }
}

#[test]
fn prometheus_sees_incidents_and_answers_each_query_of_the_dashboard() {
    let Some(command) = program("prometheus") else { return };
    if !Tracer::is_possible() {
        return;
    }
    let setup = patient(&[Z; 3]).conf(&format!("metricsProvider.className={PROMETHEUS}"));
    let mut cluster = Administered::prepare(&setup.conf("treeMaxBytes=1MB\nforceSync=yes"));
    let ports = [1, 2, 3].map(|_| Port::claim().unwrap());
    let prometheus = Prometheus::start(command, &ports);
    for (id, port) in (1..).zip(&ports) {
        cluster.node(id).set_conf("metricsProvider.httpHost", "127.0.0.1");
        cluster.node(id).set_conf("metricsProvider.httpPort", &port.number().to_string());
    }
    cluster.start_with_leader(3);
    let mut client = cluster.client(3);
    create(&mut client, "/big", &[7; 900_000]);
    zabkeeper(&format!("limit {} --subtree /other --requests 1", cluster.admin(1))).done();
    let tracer =
        Tracer::delay(cluster.node(2).pid().unwrap(), "fdatasync", Duration::from_millis(300));
    prometheus.await_alerts(
        &["Flood", "SlowDisk", "TreeNearlyFull", "LimitLeft", "BackupOld"],
        || {
            client.set("/", None, -1).unwrap();
            (0..20).for_each(|_| drop(client.get("/big", false).unwrap()));
        },
    );
    drop(tracer);

    let dashboard: Value = serde_json::from_str(&read("conf/grafana-dashboard.json")).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let targets = panels.flat_map(|panel| panel["targets"].as_array().unwrap());
    let queries = targets.map(|target| target["expr"].as_str().unwrap());
    // The alerts that are not provoked here name metrics that exist.
    let rules = read(RULES);
    let expressions = rules.split("expr:").skip(1).filter_map(|rest| rest.split("labels:").next());
    let words = expressions.flat_map(|it| it.split(|c: char| !(c.is_alphanumeric() || c == '_')));
    let is_metric =
        |word: &&str| word.contains('_') && !["histogram_quantile", "min_over_time"].contains(word);
    let is_here = |it: &&str| !it.contains(BACKUP_METRIC) && !it.contains(CERTIFICATE_METRIC);
    for query in queries.chain(words.filter(is_metric)).filter(is_here) {
        let query = query.replace("$job", "zookeeper").replace("$__rate_interval", "1m");
        cluster.await_that(&query, || prometheus.query(&query).pop());
    }

    [2, 3].into_iter().for_each(|id| cluster.node_mut(id).kill());
    prometheus.await_alerts(&["MemberDown", "NotServing"], || ());
}
