//! Java's client and kazoo stay connected to one member, while the leadership moves and the other
//! members restart: they see no `Disconnected` and no `SUSPENDED`.

use std::thread;

use zabkeeper::proto::{Acl, CreateMode};

use crate::harness::administered::{Administered, patient};
use crate::java_client::JavaClient;
use crate::kazoo;
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};

/// The nodes that the scenarios write. Each ends when its node has a child.
const NODES: [&str; 2] = ["/java", "/kazoo"];

#[test]
fn clients_notice_no_transfer_and_no_restart_of_other_members() {
    check(Z);
}

#[test]
fn clients_notice_nothing_beside_a_java_member() {
    check(J);
}

/// The clients are at server 2.
fn check(first: Target) {
    let (Some(java), Some(_)) = (JavaClient::find(), kazoo::python()) else { return };
    let mut cluster = Administered::start(&patient(&[first, Z, Z]), 3);
    let mut own = cluster.client(2);
    for path in NODES {
        own.create(path, None, &Acl::open_unsafe(), CreateMode::Persistent).unwrap();
    }
    let [for_java, for_kazoo] = [(); 2].map(|()| cluster.node(2).addr().to_string());
    let clients = [
        thread::spawn(move || java.run_scenarios(&for_java, &["steady"], &[])),
        thread::spawn(move || kazoo::run_scenario(&for_kazoo, "steady", None).unwrap()),
    ];
    let mut await_writes = |cluster: &Administered| {
        for (path, client) in NODES.iter().zip(&clients) {
            let mut version = || {
                let stat = own.exists(path, false);
                stat.unwrap_or_else(|error| panic!("{error}: {}", cluster.report()))
                    .unwrap()
                    .version
            };
            let before = version();
            cluster.await_that(&format!("writes of {path}"), || {
                assert!(!client.is_finished(), "{path}: {}", cluster.report());
                (version() > before + 1).then_some(())
            });
        }
    };
    await_writes(&cluster);
    for to in [2, 3, 2, 3] {
        assert_eq!(cluster.transfer(&format!("--to {to}")), to);
        await_writes(&cluster);
    }
    // A follower, and then the leader. Without the leader the quorum needs Java's member, which may
    // win the election. So nobody could hold a connection then.
    for id in if first == J { &[1][..] } else { &[1, 3] } {
        cluster.restart(*id);
        await_writes(&cluster);
    }
    for (path, client) in NODES.iter().zip(clients) {
        own.create(&format!("{path}/end"), None, &Acl::open_unsafe(), CreateMode::Persistent)
            .unwrap();
        client.join().unwrap();
    }
}
