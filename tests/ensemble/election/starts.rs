//! First starts, one server after the other.

use super::*;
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

/// Servers 2 and 3 have no data, and are a quorum by themselves, which waits 200 ms for a better
/// vote. All of them are in this process, because a process may take longer than that to start.
#[test]
fn a_late_servers_data_survives_a_first_start() {
    let kept = (0..5).any(|_| {
        let network = Network::new();
        let config = network.config(&[1, 2, 3], &[]);
        let place = raw::listen(network, 1);
        let empty = [2, 3].map(|sid| Node::start(TestPeer::new(sid, &config)));
        let outcomes = empty.each_ref().map(Node::start_election);
        let told = [(); 2].map(|()| {
            let stream = raw::accept(&place);
            raw::read_hello(&stream);
            let votes_for_3 = || (raw::read_notification(&stream).1[0] == 3).then_some(());
            crate::support::wait_until(crate::support::TIMEOUT, votes_for_3).expect("a vote for 3");
            stream
        });
        // Both vote for server 3 now.
        drop((told, place));
        let late = Node::start(TestPeer::new(1, &config).with(0x1_0000_0009, 1));
        late.start_election().leader() == 1 && outcomes.each_ref().map(Outcome::leader) == [1, 1]
    });
    assert!(kept, "two empty servers have won each time");
}
