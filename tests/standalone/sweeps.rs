//! The sweep for containers and TTL nodes, while clients change its candidates.

use zabkeeper::client::ZooKeeper;
use zabkeeper::compare::launch::Setup;
use zabkeeper::proto::{Acl, CreateMode};

use crate::support::server::{Target, TestServer};
use crate::support::{LONG_SESSION_MS, TIMEOUT, wait_until};

const CANDIDATES: usize = 30;

/// Java deletes the persistent nodes.
#[test]
fn a_sweep_leaves_nodes_that_have_replaced_its_candidates() {
    let properties = ["znode.container.checkIntervalMs=1000", "znode.container.maxPerMinute=600"];
    let server = TestServer::start(Target::Zabkeeper, &Setup::new(&["forceSync=no"], &properties));
    let mut client = ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap();
    let open = Acl::open_unsafe();
    let paths: Vec<String> = (0..CANDIDATES).map(|number| format!("/{number}")).collect();
    let spend = |client: &mut ZooKeeper, path: &str| {
        client.create_container(path, None, &open).unwrap();
        client.create(&format!("{path}/child"), None, &open, CreateMode::Persistent).unwrap();
        client.delete(&format!("{path}/child"), -1).unwrap();
    };
    paths.iter().for_each(|path| spend(&mut client, path));
    let has_begun = || (client.children("/", false).unwrap().len() <= CANDIDATES).then_some(());
    wait_until(TIMEOUT, has_begun).expect("the sweep deletes its first candidate");
    for path in &paths {
        let _ = client.delete(path, -1); // The sweep may have been first.
        client.create(path, None, &open, CreateMode::Persistent).unwrap();
    }
    // Only the next sweep can find this one.
    spend(&mut client, "/next");
    let has_ended = || client.exists("/next", false).unwrap().is_none().then_some(());
    wait_until(TIMEOUT, has_ended).expect("the next sweep comes");
    assert_eq!(client.children("/", false).unwrap().len(), CANDIDATES + 1);
}
