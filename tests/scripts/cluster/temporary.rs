//! A temporary cluster, as the tests of another program use it. `tests/interop` has the events of its faults.

use std::fs;
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use serde_json::Value;
use tempfile::TempDir;
use zabkeeper::client::{ClientError, Endpoint, Security, ZooKeeper};
use zabkeeper::config::{SystemProperties, TlsSettings};
use zabkeeper::proto::{Acl, CreateMode, Zxid};

use super::{BINARY, Cluster, WAIT, cell, expect, java, leader};
use crate::wait::wait_until;

pub(super) const TIMEOUT: Duration = Duration::from_secs(120);
pub(super) const SESSION_MS: i32 = 600_000;

pub(super) struct Temporary {
    pub process: Child,
    pub line: Value,
    /// Its `TMPDIR`, whose name is longer than that of a socket may be.
    home: TempDir,
}

impl Temporary {
    pub(super) fn start(options: &str) -> Temporary {
        let home = TempDir::with_prefix("a long name ".repeat(10)).unwrap();
        let mut command = cluster(&format!("start --temporary {options} {WAIT}"));
        command.env("TMPDIR", home.path()).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.stderr(Stdio::piped()).process_group(0).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(process.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        if line.is_empty() {
            panic!("{:?}", process.wait_with_output());
        }
        Temporary { process, line: serde_json::from_str(&line).unwrap(), home }
    }

    #[track_caller]
    pub(super) fn expect(&self, line: &str, code: i32) -> String {
        expect(cluster(line).args(["--dir", self.line["directory"].as_str().unwrap()]), code)
    }

    /// Node 1, or the next.
    pub(super) fn address(&self, index: usize) -> SocketAddr {
        self.line["servers"].as_str().unwrap().split(',').nth(index).unwrap().parse().unwrap()
    }

    fn server(&self, index: usize) -> Endpoint {
        self.endpoint(self.address(index))
    }

    pub(super) fn endpoint(&self, address: SocketAddr) -> Endpoint {
        let mut properties = SystemProperties::default();
        let flags = self.line["client_flags"].as_array().unwrap();
        properties.take_flags(flags.iter().map(|flag| flag.as_str().unwrap().to_owned()));
        let mut security = Security::default();
        if !self.line["tls"].is_null() {
            security = Security::tls(&TlsSettings::of_client(&properties).unwrap()).unwrap();
        }
        if let Some(logins) = properties.get("java.security.auth.login.config") {
            security = security.with_sasl(logins.as_ref()).unwrap();
        }
        Endpoint::from(address).with(&security)
    }

    pub(super) fn connect(&self) -> ZooKeeper {
        ZooKeeper::connect(self.server(0), SESSION_MS, TIMEOUT).unwrap()
    }

    /// The processes that have its directory in their command line.
    fn processes(&self) -> usize {
        let home = self.home.path().to_str().unwrap();
        let entries = fs::read_dir("/proc").unwrap().flatten();
        let lines = entries.flat_map(|entry| fs::read(entry.path().join("cmdline")));
        lines.filter(|line| String::from_utf8_lossy(line).contains(home)).count()
    }

    fn await_no_trace(&mut self) {
        self.process.wait().unwrap();
        let traces = || self.processes() + fs::read_dir(&self.home).unwrap().count();
        let gone = wait_until(TIMEOUT, || (traces() == 0).then_some(()));
        assert!(gone.is_some(), "something is left in {:?}", self.home);
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        let _ = self.process.wait(); // It closes the standard input first.
    }
}

fn cluster(line: &str) -> Command {
    let mut command = Command::new(BINARY);
    command.arg("cluster").args(line.split_whitespace()).env_remove("ZK_JAVA");
    command.env("JAVA_OPTS", "-Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC");
    command
}

#[test]
fn nothing_stays_after_a_kill_not_even_nodes_that_were_restarted_or_paused() {
    let mut temporary =
        Temporary::start(&format!("{} --conf admin.enableServer=false", java("1").0));
    temporary.expect(&format!("restart 2 {WAIT}"), 0);
    temporary.expect("pause 1,3", 0);
    assert_eq!(temporary.processes(), 5, "three nodes, the relay and the watchdog");
    kill_process_group(Pid::from_child(&temporary.process), Signal::KILL).unwrap();
    temporary.await_no_trace();
}

#[test]
fn it_ends_with_its_input_or_a_signal_and_has_cleaned_up_by_then() {
    for signal in [None, Some(Signal::TERM)] {
        let mut temporary = Temporary::start("-n 1");
        let input = temporary.process.stdin.take().filter(|_| signal.is_some());
        signal.inspect(|it| kill_process(Pid::from_child(&temporary.process), *it).unwrap());
        assert_eq!(temporary.process.wait().unwrap().code(), Some(0));
        assert_eq!(temporary.processes() + fs::read_dir(&temporary.home).unwrap().count(), 0);
        drop(input);
    }
}

#[test]
fn roles_count_as_ids() {
    let temporary = Temporary::start("");
    let first = leader(&temporary.expect("status", 0));
    assert!(temporary.expect("cli leader ls /", 0).contains(&format!("leader is node {first}")));
    temporary.expect("kill Leader", 0);
    assert_eq!(cell(&temporary.expect("status", 1), &first, "role"), "stopped");
    assert!(temporary.expect("resume follower", 2).contains("no node is stopped or paused as"));
    temporary.expect(&format!("start leader {WAIT}"), 0);
    assert!(temporary.expect("partition leader/follower --wait 0", 0).contains("follower is node"));
    temporary.expect(&format!("heal {WAIT}"), 0);
    temporary.expect(&format!("restart follower --ours follower {WAIT}"), 0);
    temporary.expect("stop leader,follower", 0);
    assert!(temporary.expect("logs follower", 2).contains("there is no follower"));
    temporary.expect(&format!("start leader follower {WAIT}"), 0);
    temporary.expect(&format!("status {WAIT}"), 0);
}

#[test]
fn a_cut_holds_at_each_member_and_outlasts_a_restart_of_all() {
    let temporary = Temporary::start("--sasl");
    let mut zk = temporary.connect();
    zk.create("/own", None, &Acl::open_unsafe(), CreateMode::Ephemeral).unwrap();
    let config = zk.get("/zookeeper/config", false).unwrap().0.unwrap();
    assert!(!config.contains(&b';'), "Curator would connect to such an address");
    let id = zk.session_id();
    let reattach = |index, timeout| {
        ZooKeeper::reattach(
            temporary.server(index),
            SESSION_MS,
            &zk.credentials(),
            Zxid(0),
            timeout,
        )
    };
    temporary.expect(&format!("client cut {}", id.0), 0);
    temporary.expect("stop", 0);
    temporary.expect(&format!("start {WAIT}"), 0);
    for index in 0..3 {
        assert!(matches!(reattach(index, Duration::from_millis(300)), Err(ClientError::Timeout)));
    }
    temporary.expect(&format!("client heal {:x}", id.0), 0);
    assert!(reattach(2, TIMEOUT).unwrap().exists("/own", false).unwrap().is_some());
    temporary.expect(&format!("client expire {id}"), 0);
    assert!(matches!(reattach(1, TIMEOUT), Err(ClientError::SessionExpired)));
    assert!(temporary.expect(&format!("client cut {id}"), 2).contains("there is no session"));
    assert!(temporary.expect("client drop leader", 2).contains("expected an id such as"));
}

#[test]
fn a_teardown_may_heal_when_no_fault_is_left() {
    let temporary = Temporary::start("-n 1");
    let mut zk = temporary.connect();
    let id = zk.session_id();
    temporary.expect(&format!("client lose-reply {id}"), 0);
    zk.set("/", None, -1).expect_err("its reply is lost");
    temporary.expect(&format!("client heal {id}"), 0);
    temporary.expect(&format!("client expire {id}"), 0);
    temporary.expect(&format!("client heal {id}"), 0);
    temporary.expect("heal", 0);
    assert!(temporary.expect("client heal 7", 2).contains("there is no session 7"));
}

#[test]
fn an_expiry_waits_for_an_election_but_not_without_a_quorum() {
    let temporary = Temporary::start("");
    for (halt, revive) in [("kill", "start"), ("pause", "resume")] {
        let mut zk = temporary.connect();
        zk.create("/own", None, &Acl::open_unsafe(), CreateMode::Ephemeral).unwrap();
        temporary.expect(&format!("{halt} leader"), 0);
        temporary.expect(&format!("client expire {}", zk.session_id()), 0);
        temporary.expect(&format!("{revive} leader {WAIT}"), 0);
        temporary.expect(&format!("status {WAIT}"), 0);
        assert!(temporary.connect().exists("/own", false).unwrap().is_none());
    }
    let id = temporary.connect().session_id();
    temporary.expect("kill 2,3", 0);
    assert!(temporary.expect(&format!("client expire {id}"), 1).contains("there is no quorum"));
}

#[test]
fn with_tls_a_session_can_only_be_dropped_and_expired() {
    let temporary = Temporary::start("-n 1 --tls");
    let mut zk = temporary.connect();
    let id = zk.session_id();
    for fault in ["cut", "lose-reply"] {
        assert!(temporary.expect(&format!("client {fault} {id}"), 2).contains("with TLS"));
    }
    assert!(temporary.expect("client drop 7", 2).contains("there is no session 7"));
    zk.ping().unwrap();
    temporary.expect(&format!("client drop {id}"), 0);
    zk.ping().expect_err("its connection has closed");
    let mut zk = temporary.connect();
    zk.create("/own", None, &Acl::open_unsafe(), CreateMode::Ephemeral).unwrap();
    temporary.expect(&format!("client expire {}", zk.session_id()), 0);
    assert!(temporary.connect().exists("/own", false).unwrap().is_none());
}

#[test]
fn a_lasting_cluster_is_never_taken_for_a_temporary_one() {
    let cluster = Cluster::new();
    cluster.refuses("start --temporary --groups 1", "each voter once");
    cluster.run("start -n 1");
    cluster.refuses("start --temporary", "there is a cluster in");
    cluster.refuses("client drop 1", "start --temporary");
    cluster.run("status");
}
