//! Named applications of a temporary cluster, and what their faults look like on the wire.

use std::io::ErrorKind::{self, ConnectionRefused, TimedOut};
use std::io::Read;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::network::reserved_port::Port;
use zabkeeper::proto::messages::{DeleteRequest, SetDataRequest};
use zabkeeper::proto::multi::MultiOp;
use zabkeeper::proto::{Acl, CreateMode, Zxid};

use super::temporary::{SESSION_MS, TIMEOUT, Temporary};
use super::{Cluster, WAIT};
use crate::wait::wait_until;

impl Temporary {
    fn add(&self, words: &str) -> Vec<SocketAddr> {
        let servers = self.expect(&format!("client add {words}"), 0);
        servers.trim().split(',').map(|address| address.parse().unwrap()).collect()
    }

    fn connect_at(&self, address: SocketAddr) -> ZooKeeper {
        ZooKeeper::connect(self.endpoint(address), SESSION_MS, TIMEOUT).unwrap()
    }

    fn faults(&self, client: &str) -> Value {
        serde_json::from_str(&self.expect(&format!("client faults {client}"), 0)).unwrap()
    }
}

fn create(zk: &mut ZooKeeper, path: &str, mode: CreateMode) -> Result<(), ClientError> {
    zk.create(path, None, &Acl::open_unsafe(), mode).map(drop)
}

/// On loopback a port answers at once, or never.
fn knock(address: SocketAddr) -> Option<ErrorKind> {
    TcpStream::connect_timeout(&address, Duration::from_millis(300)).err().map(|it| it.kind())
}

#[test]
fn a_fault_covers_all_sessions_of_its_application_and_no_other_also_with_tls() {
    for options in ["-n 1", "-n 1 --tls"] {
        let temporary = Temporary::start(options);
        // These names are also a hexadecimal number and a role.
        let (own, other) = (temporary.add("cafe")[0], temporary.add("observer")[0]);
        assert_eq!(temporary.add("cafe"), [own]);
        let mut witness = temporary.connect_at(other);
        let owners = |round: &str| {
            ["a", "b"].map(|name| {
                let mut zk = temporary.connect_at(own);
                create(&mut zk, &format!("/{round}-{name}"), CreateMode::Ephemeral).unwrap();
                zk
            })
        };
        let mut count = |round: &str| {
            let children = witness.children("/", false).unwrap();
            children.iter().filter(|name| name.starts_with(round)).count()
        };

        let mut dropped = owners("dropped");
        temporary.expect("client drop cafe", 0);
        assert!(dropped.iter_mut().all(|zk| zk.ping().is_err()));
        assert_eq!(count("dropped"), 2);

        let mut cut = owners("cut");
        temporary.expect("client cut cafe", 0);
        assert_eq!((knock(own), knock(other)), (Some(TimedOut), None));
        temporary.expect("client expire cafe", 0);
        assert_eq!(count("cut"), 0, "{options}");
        cut[0].raw().set_timeout(Duration::from_millis(300)).unwrap();
        assert!(matches!(cut[0].ping(), Err(ClientError::Timeout)), "not even the end passes");
        temporary.expect("client heal cafe", 0);
        assert!(cut[1].ping().is_err());
        let old = cut[1].credentials();
        let again =
            ZooKeeper::reattach(temporary.endpoint(own), SESSION_MS, &old, Zxid(0), TIMEOUT);
        assert!(matches!(again, Err(ClientError::SessionExpired)));
    }
}

#[test]
fn the_ports_of_a_node_that_does_not_run_refuse_unless_a_cut_hides_that() {
    let temporary = Temporary::start("");
    let own = temporary.add("worker");
    let shared = temporary.address(0);
    for end in ["kill 1", "stop 1"] {
        temporary.expect(end, 0);
        let refused = Some(ConnectionRefused);
        assert_eq!([shared, own[0], own[1]].map(knock), [refused, refused, None], "{end}");
        temporary.expect("client cut worker", 0);
        assert_eq!([shared, own[0]].map(knock), [refused, Some(TimedOut)]);
        temporary.expect("heal", 0);
        assert_eq!(knock(own[0]), refused);
        temporary.expect(&format!("start 1 {WAIT}"), 0);
        temporary.connect_at(own[0]).close().unwrap();
    }
    let crashing = temporary.line["nodes"][2]["pid"].as_i64().unwrap() as i32;
    kill_process(Pid::from_raw(crashing).unwrap(), Signal::KILL).unwrap();
    wait_until(TIMEOUT, || knock(own[2]).filter(|&it| it == ConnectionRefused))
        .expect("the port of a crashed node stays open");
}

#[test]
fn an_aimed_loss_waits_for_its_write_and_tells_which_it_has_hit() {
    let temporary = Temporary::start("-n 1");
    let own = temporary.add("worker")[0];
    temporary.expect("client lose-reply worker --path /jobs/ --op create", 0);
    temporary.expect("client lose-reply worker --path /jobs --op delete", 0);
    let mut zk = temporary.connect_at(own);
    for beside in ["/jobs", "/jobs-heartbeat"] {
        create(&mut zk, beside, CreateMode::Persistent).unwrap();
    }
    create(&mut temporary.connect(), "/jobs/other", CreateMode::Persistent).unwrap();
    zk.set("/jobs/other", None, -1).unwrap();
    zk.delete("/jobs-heartbeat", -1).unwrap();
    temporary.expect("client faults --wait 0", 1);
    create(&mut zk, "/jobs/job-", CreateMode::PersistentSequential).expect_err("its reply is lost");
    let session = zk.session_id().to_string();
    let hit = json!({"operation": "create", "path": "/jobs/job-", "session": session});
    let faults = temporary.faults("worker");
    assert_eq!([&faults[0]["request"], &faults[1]["state"]], [&hit, &json!("waiting")]);

    // The path comes long after the first bytes of the request.
    let data = Some(vec![0; 500_000].into());
    let set = MultiOp::SetData(SetDataRequest { path: "/jobs".into(), data, version: -1 });
    let delete = MultiOp::Delete(DeleteRequest { path: "/jobs/other".into(), version: -1 });
    temporary.connect_at(own).multi(vec![set, delete]).expect_err("its reply is lost");
    assert_eq!(temporary.faults("--wait 60")[1]["request"]["path"], "/jobs/other");
    assert_eq!(temporary.connect().children("/jobs", false).unwrap(), ["job-0000000001"]);
    temporary.expect("heal", 0);
}

#[test]
fn a_fault_that_has_never_fired_fails_the_heal_or_the_end() {
    let mut temporary = Temporary::start("-n 1");
    let own = temporary.add("worker")[0];
    let zk = temporary.connect();
    let id = zk.session_id();
    for (fault, heal) in [
        ("lose-reply worker --path /a --op set-acl", "client heal worker"),
        ("cut worker", "heal"),
        (&format!("lose-reply {id}"), &format!("client heal {}", id.0)),
    ] {
        temporary.expect(&format!("client {fault}"), 0);
        assert!(temporary.expect(heal, 1).contains(&format!("`{fault}` has never fired")));
        temporary.expect(heal, 0);
    }
    temporary.connect_at(own).set_acl("/", &Acl::open_unsafe(), -1).unwrap();
    temporary.expect(&format!("client lose-reply {id}"), 0);
    zk.close().unwrap();
    assert_eq!(temporary.process.wait().unwrap().code(), Some(1));
    let mut errors = String::new();
    temporary.process.stderr.take().unwrap().read_to_string(&mut errors).unwrap();
    assert_eq!(errors.matches("has never fired").count(), 1, "{errors}");
}

#[test]
fn clients_connect_at_the_given_address_and_by_default_only_at_127_0_0_1() {
    let elsewhere = |address: SocketAddr| SocketAddr::from(([127, 0, 0, 9], address.port()));
    assert_eq!(knock(elsewhere(Temporary::start("-n 1").address(0))), Some(ConnectionRefused));
    for (options, host) in
        [("--address 0.0.0.0", "127.0.0.1"), ("--address 127.0.0.9 --tls", "127.0.0.9")]
    {
        let temporary = Temporary::start(&format!("-n 1 {options}"));
        let port = Port::claim().unwrap();
        let own = temporary.add(&format!("worker --port {}", port.number()))[0];
        assert_eq!(own.to_string(), format!("{host}:{}", port.number()));
        temporary.connect_at(elsewhere(temporary.address(0))).close().unwrap();
        let mut zk = temporary.connect_at(elsewhere(own));
        create(&mut zk, "/own", CreateMode::Ephemeral).unwrap();
        temporary.expect("client cut worker", 0);
        assert_eq!(knock(elsewhere(own)), Some(TimedOut));
        temporary.expect("client expire worker", 0);
        assert!(temporary.connect().exists("/own", false).unwrap().is_none());
    }
}

#[test]
fn conf_takes_each_setting_in_both_forms() {
    for conf in ["jute.maxbuffer=3000000", "-Djute.maxbuffer=3000000"] {
        let temporary =
            Temporary::start(&format!("-n 1 --conf {conf} --conf -Dzookeeper.maxClientCnxns=77"));
        temporary.expect(&format!("restart {WAIT}"), 0);
        temporary.connect().set("/", Some(&vec![0; 2_000_000]), -1).unwrap();
        let settings = zabkeeper::client::four_letter_word(temporary.address(0), "conf", TIMEOUT);
        assert!(settings.unwrap().contains("maxClientCnxns=77"));
    }
}

#[test]
fn mistakes_are_refused_with_their_cause() {
    let temporary = Temporary::start("-n 1");
    let own = temporary.add("worker")[0].port();
    for (line, cause) in [
        ("add 7up", "begin with a letter"),
        ("add", "which application?"),
        (&format!("add other --port {own}"), "is not available"),
        ("add worker --port 1", "already"),
        ("cut wroker", "there is no application wroker"),
        ("faults wroker", "there is no application wroker"),
        ("drop worker", "worker has no connection"),
        ("expire worker", "worker has no session"),
        ("cut worker --path /a", "only lose-reply"),
        ("lose-reply worker --path a", "must start with /"),
        ("lose-reply worker --op get", "possible values: create"),
    ] {
        let text = temporary.expect(&format!("client {line}"), 2);
        assert!(text.contains(cause), "{line}: {text}");
    }
    assert_eq!(temporary.faults(""), json!([]));
    let cluster = Cluster::new();
    cluster.refuses("start --address 0.0.0.0", "start --temporary");
    cluster.refuses("start --temporary --address 192.0.2.1", "no address of this machine");
    cluster.refuses("start --temporary -n 1", "/dev/null");
    cluster.refuses("start --conf -Djute.maxbuffer", "expected -DKEY=VALUE");
    cluster.refuses("start --conf --tls", "expected KEY=VALUE");
}
