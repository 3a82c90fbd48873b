//! The shell at an ensemble.

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::support::server::Target::Zabkeeper;
use crate::support::shell::Shell;

#[test]
fn the_session_goes_on_at_the_next_server_with_its_watches() {
    let mut cluster = Cluster::start(&ClusterSetup::new(&[Zabkeeper; 3]));
    let leader = cluster.await_leader(&[1, 2, 3]);
    let first = leader % 3 + 1;
    let next = first % 3 + 1;
    let servers = format!("{},{}", cluster.node(first).addr(), cluster.node(next).addr());
    let mut shell = Shell::start(&servers);
    shell.enter("create /n\ncreate -e /mine\nget -w /n\naddWatch /later\nls /\n");
    shell.wait_for("\n[mine, n, zookeeper]\n");
    cluster.node_mut(first).kill();
    shell.wait_for("state:Disconnected");
    shell.wait_for("state:SyncConnected");
    let mut other = Shell::start(&cluster.node(leader).addr().to_string());
    other.enter("set /n data\ncreate /later\n");
    shell.wait_for("type:NodeDataChanged path:/n zxid: ");
    shell.wait_for("type:NodeCreated path:/later zxid: ");
    shell.enter("getEphemerals\n");
    shell.wait_for("[/mine]");
}
