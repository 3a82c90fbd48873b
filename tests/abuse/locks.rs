//! Work that grows with a client's requests, done while others wait for the same lock.

use std::time::Duration;

use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::multi::MultiOp;
use zabkeeper::proto::{Acl, CreateMode, Zxid, messages};

use crate::cost::{MIB, measure_cost};
use crate::support::peer::{op_create, op_delete};
use crate::support::server::{Setup, Target, TestServer};
use crate::support::{LONG_SESSION_MS, wait_until};

const TIMEOUT: Duration = Duration::from_secs(60);

fn client(server: &TestServer) -> ZooKeeper {
    ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap()
}

fn create(client: &mut ZooKeeper, path: &str, data: &str) {
    let (data, acl) = (Some(data.as_bytes()), Acl::open_unsafe());
    client.create(path, data, &acl, CreateMode::Persistent).unwrap();
}

/// Gives `/q` a quota.
fn set_quota(client: &mut ZooKeeper) {
    create(client, "/q", "");
    for path in ["", "/zookeeper_limits", "/zookeeper_stats"] {
        create(client, &format!("/zookeeper/quota/q{path}"), "count=-1,bytes=-1");
    }
}

#[test]
fn statistics_of_a_quota_are_read_at_no_cost() {
    let mut server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let mut client = client(&server);
    set_quota(&mut client);
    let keys: String = (0..90_000).rev().map(|key| format!("{key:06x}=1,")).collect();
    let cost = measure_cost(&server, || {
        for _ in 0..3 {
            client.set("/zookeeper/quota/q/zookeeper_stats", Some(keys.as_bytes()), -1).unwrap();
            client.set("/q", None, -1).unwrap();
        }
    });
    cost.assert_memory_within(100 * MIB);
    assert!(server.is_running());
}

#[test]
fn statistics_of_many_quotas_in_one_multi_are_counted_once() {
    let mut server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let mut client = client(&server);
    set_quota(&mut client);
    for group in 0..10 {
        let ops = (0..2000).map(|node| op_create(&format!("/q/{group}-{node}"), 0)).collect();
        client.multi(ops).unwrap();
    }
    let stats = "/zookeeper/quota/q/zookeeper_stats";
    let empty = crate::support::peer::create(stats, "", Acl::open_unsafe(), 0);
    let again = [op_delete(stats, -1), MultiOp::Create(empty)];
    let ops: Vec<MultiOp> = again.iter().cloned().cycle().take(1000).collect();
    let cost = measure_cost(&server, || {
        client.multi(ops).unwrap();
    });
    cost.assert_memory_within(100 * MIB);
    let (data, _) = client.get(stats, false).unwrap();
    assert_eq!(data.as_deref(), Some(&b"count=20001,bytes=20000"[..]));
    assert!(server.is_running());
}

#[test]
fn the_end_of_a_client_with_many_watches_is_no_event() {
    let setup = Setup::new(&["4lw.commands.whitelist=*"], &[]);
    let mut server = TestServer::start(Target::Zabkeeper, &setup);
    let mut client = client(&server);
    let watches = |group: usize| messages::SetWatches {
        relative_zxid: Zxid(i64::MAX),
        data_watches: Vec::new(),
        exist_watches: (0..90_000).map(|node| format!("/{group}{node:05}")).collect(),
        child_watches: Vec::new(),
    };
    let count = |server: &TestServer| {
        let wchs = server.word("wchs");
        wchs.trim().rsplit_once(':').and_then(|(_, count)| count.parse::<usize>().ok()).unwrap()
    };
    let cost = measure_cost(&server, || {
        (0..5).for_each(|group| client.set_watches(&watches(group)).unwrap());
        assert_eq!(count(&server), 450_000);
        drop(client);
        wait_until(TIMEOUT, || (count(&server) == 0).then_some(())).expect("the watches go");
    });
    cost.assert_memory_within(200 * MIB);
    assert!(server.is_running());
}

#[test]
fn children_of_a_node_with_much_data_cost_what_others_cost() {
    let mut server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let mut client = client(&server);
    create(&mut client, "/fat", &"x".repeat(1_000_000));
    let ops: Vec<MultiOp> = (0..2000).map(|node| op_create(&format!("/fat/{node}"), 0)).collect();
    let cost = measure_cost(&server, || {
        client.multi(ops).unwrap();
    });
    cost.assert_memory_within(100 * MIB);
    assert!(server.is_running());
}
