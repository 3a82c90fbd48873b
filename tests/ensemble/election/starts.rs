//! First starts, one server after the other.

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::support::server::Target::{Java as J, Zabkeeper as Z};

/// The log line of a leader that had no quorum for `initLimit`.
const IN_VAIN: &str = "Timeout while waiting for epoch from quorum";
/// The log line of a server that starts to look for a leader.
const ELECTION_STARTED: &str = "New election. My id =";

/// Java's server waits for a better vote when the fourth one starts, and changes over to it. Nobody
/// may lead already.
#[test]
fn a_late_server_does_not_split_a_first_start_with_java() {
    // A leader in vain would wait for 40 s.
    let setup = ClusterSetup::new(&[J, Z, Z, Z, Z]).tick(2000);
    if !setup.is_possible() {
        return;
    }
    let mut cluster = Cluster::prepare(&setup);
    for id in [1, 2] {
        cluster.spawn(id);
        cluster.node(id).await_log(ELECTION_STARTED);
    }
    cluster.node(1).await_log("n.sid:2, n.state:LOOKING, n.leader:2");
    cluster.spawn(3);
    cluster.node(1).await_log("n.sid:3, n.state:LOOKING, n.leader:3");
    cluster.spawn(4);
    cluster.await_serving(&[1, 2, 3, 4]);
    cluster.start_node(5);
    for id in cluster.ids() {
        assert!(!cluster.node(id).log().contains(IN_VAIN), "{}", cluster.report());
    }
}
