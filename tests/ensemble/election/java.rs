//! Our elections among Java's servers: all choose the same leader, whichever has the larger id.
//!
//! Our server takes no role after its elections here. So an ensemble works only as long as Java's
//! servers are a quorum by themselves.

use std::fs;
use std::time::Duration;

use zabkeeper::ensemble::{self, Ensemble, Peers, Relaying};

use super::*;
use crate::support::server::{Target, java_home};
use crate::support::wait_until;

const CLIENT_PORT: u16 = 2181;
/// A Java server needs seconds to start on a busy machine.
const JAVA_TIMEOUT: Duration = Duration::from_secs(60);

/// A member that runs Java's server, with a directory of its own. Dropping it kills it.
struct JavaMember {
    sid: i64,
    ensemble: Ensemble,
}

impl JavaMember {
    /// Starts without waiting. `None` if there is no Java here.
    fn start(network: Network, sid: i64, config: &str, extra: &str) -> Option<JavaMember> {
        java_home()?;
        let mut ensemble = Ensemble::new(None, Peers::default(), Relaying::default()).unwrap();
        let addr = format!("{}:{CLIENT_PORT}", network.host(sid)).parse().unwrap();
        let mut node = ensemble.new_node(sid as u16, addr);
        node.ask_timeout = Duration::from_secs(10);
        let text = format!(
            "tickTime=500\ninitLimit=10\nsyncLimit=4\nadmin.enableServer=false\n\
             4lw.commands.whitelist=*\n{extra}\n{config}"
        );
        // The lines of the members are in `config`, which our peers read too.
        ensemble.add(Box::new(node), &Peers::default(), &text).unwrap();
        let mut member = JavaMember { sid, ensemble };
        member.spawn();
        Some(member)
    }

    fn node(&self) -> &ensemble::Node {
        self.ensemble.node(self.sid as u16).unwrap()
    }

    fn spawn(&mut self) {
        let mut properties = Vec::new();
        if fs::read_to_string(self.node().member.conf_path()).unwrap().contains('|') {
            // The key of the file comes too late for the lines of the servers.
            properties.push("zookeeper.multiAddress.enabled=true".to_owned());
        }
        self.ensemble.start(self.sid as u16, &Target::Java.implementation(), &properties).unwrap();
    }

    fn kill(&mut self) {
        self.ensemble.kill(&[self.sid as u16]).unwrap();
    }

    fn mode(&self) -> Option<String> {
        self.node().srvr().mode
    }

    #[track_caller]
    fn wait_for_mode(&self, mode: &str) {
        let found = wait_until(JAVA_TIMEOUT, || (self.mode()? == mode).then_some(()));
        assert!(found.is_some(), "{} is {:?}, not {mode}\n{}", self.sid, self.mode(), self.log());
    }

    #[track_caller]
    fn wait_for_log(&self, part: &str) {
        let found = wait_until(JAVA_TIMEOUT, || self.log().contains(part).then_some(()));
        assert!(found.is_some(), "{} does not say {part}\n{}", self.sid, self.log());
    }

    fn log(&self) -> String {
        self.node().member.log()
    }
}

/// Starts Java's members; `None` where there is no Java.
fn java(network: Network, sids: &[i64], config: &str, extra: &str) -> Option<Vec<JavaMember>> {
    sids.iter().map(|sid| JavaMember::start(network, *sid, config, extra)).collect()
}

fn leader_of(outcome: &Outcome) -> i64 {
    let vote = outcome.wait_for(JAVA_TIMEOUT).expect("the election ends");
    vote.expect("a leader").id.0
}

/// Waits until one of two servers leads and the other one follows, and returns the leader. The
/// first two may have decided without the third, and again if the third took too long.
fn leader_among(members: &[JavaMember]) -> i64 {
    let found = wait_until(JAVA_TIMEOUT, || {
        let modes: Vec<String> = members.iter().filter_map(JavaMember::mode).collect();
        let leader = modes.iter().position(|mode| mode == "leader")?;
        (modes.iter().filter(|mode| *mode == "follower").count() == 1).then_some(leader)
    });
    let logs = || members.iter().map(JavaMember::log).collect::<Vec<_>>().join("\n=====\n");
    members[found.unwrap_or_else(|| panic!("no ensemble\n{}", logs()))].sid
}

/// Our id is larger than both, so we make the connections.
#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn ours_with_the_largest_id_joins_javas_ensemble() {
    let network = Network::new();
    let config = network.config(&[1, 2, 3], &[]);
    let Some(mut members) = java(network, &[1, 2], &config, "") else { return };
    members[1].wait_for_mode("leader");
    members[0].wait_for_mode("follower");
    let ours = Node::start(TestPeer::new(3, &config));
    assert_eq!(leader_of(&ours.start_election()), 2);
    assert_eq!(ours.state(), ServerState::Following);
    // A follower is killed. The leader steps down, all look for one, and find it when it is back.
    members[0].kill();
    members[1].wait_for_log("PeerState set to LOOKING");
    let outcome = ours.start_election();
    members[0].spawn();
    // Java has logged more since, which makes its candidates better than ours.
    assert_eq!(leader_of(&outcome), 2);
    members[1].wait_for_mode("leader");
    members[0].wait_for_mode("follower");
}

/// Our id is smaller than both, so they make the connections.
#[test]
fn ours_with_the_smallest_id_elects_together_with_java() {
    let network = Network::new();
    let config = network.config(&[1, 2, 3], &[]);
    let ours = Node::start(TestPeer::new(1, &config));
    let outcome = ours.start_election();
    let Some(members) = java(network, &[2, 3], &config, "") else { return };
    let leader = leader_of(&outcome);
    assert_eq!(ours.state(), ServerState::Following);
    assert!([2, 3].contains(&leader));
    let leader = leader_among(&members);
    // A new one of ours finds the ensemble at work.
    ours.election.shutdown();
    let ours = Node::start(TestPeer::new(1, &config));
    assert_eq!(leader_of(&ours.start_election()), leader);
}

/// Between the two: one connection is made by each side. And Java elects ours, if it knows most.
#[test]
fn java_elects_ours_when_it_has_the_best_history() {
    let network = Network::new();
    let config = network.config(&[1, 2, 3], &[]);
    let ours = Node::start(TestPeer::new(2, &config).with(0x7_0000_0001, 7));
    let outcome = ours.start_election();
    let Some(members) = java(network, &[1, 3], &config, "") else { return };
    assert_eq!(leader_of(&outcome), 2);
    assert_eq!(ours.state(), ServerState::Leading);
    // Our server does not really lead. So its followers cannot connect, and start another round, in
    // which the two may form their own ensemble before the second one has heard of ours: Java's
    // servers send nothing to others after they have found a leader. So it is enough if one has
    // followed, and has read our vote with the version and configuration that Java expects. A whole
    // server would have listened as a leader, and without followers it would have given up its
    // round.
    let said = "n.leader:2, n.round:0x1, n.peerEpoch:0x7, n.zxid:0x700000001, message format \
                version:0x2, n.config version:0x0";
    let has_followed = |member: &JavaMember| {
        let log = member.log();
        log.contains("FOLLOWING - LEADER ELECTION TOOK") && log.contains(said)
    };
    let found = wait_until(JAVA_TIMEOUT, || members.iter().any(has_followed).then_some(()));
    let logs = || members.iter().map(JavaMember::log).collect::<Vec<_>>().join("\n=====\n");
    assert!(found.is_some(), "nobody has followed ours\n{}", logs());
    assert!(!members.iter().any(|member| member.log().contains("Something went wrong")));
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn observers_of_either_kind_learn_from_voters_of_the_other() {
    let network = Network::new();
    let config = network.config(&[1, 2, 4], &[3, 5]);
    let Some(members) = java(network, &[1, 2], &config, "") else { return };
    members[1].wait_for_mode("leader");
    // Ours votes with id 4, and observes with id 3.
    let voter = Node::start(TestPeer::new(4, &config));
    assert_eq!(leader_of(&voter.start_election()), 2);
    let observer = Node::start(TestPeer::new(3, &config));
    assert_eq!(leader_of(&observer.start_election()), 2);
    assert_eq!(observer.state(), ServerState::Observing);
    let java_observer = java(network, &[5], &config, "peerType=observer").unwrap();
    java_observer[0].wait_for_mode("observer");
    // Our voter was asked by it, and told it what Java's voters did.
    java_observer[0].wait_for_log("n.sid:4, n.state:FOLLOWING, n.leader:2");
}

/// Then the first message of a connection has another version and names all addresses.
#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn ours_and_java_find_each_other_by_several_addresses() {
    let network = Network::new();
    let line = |sid: i64| {
        let [first, second] =
            [sid, sid + 10].map(|n| format!("{}:{QUORUM_PORT}:{ELECTION_PORT}", network.host(n)));
        format!("server.{sid}={first}|{second}\n")
    };
    let config: String = [1, 2, 3].map(line).concat();
    let mut peer = TestPeer::new(1, &config);
    peer.settings.multi_address_enabled = true;
    let ours = Node::start(peer);
    let outcome = ours.start_election();
    let extra = "multiAddress.enabled=true\nmultiAddress.reachabilityCheckEnabled=false";
    let Some(members) = java(network, &[2, 3], &config, extra) else { return };
    let leader = leader_of(&outcome);
    assert!([2, 3].contains(&leader));
    leader_among(&members);
    for member in &members {
        member.wait_for_log("n.sid:1, n.state:");
    }
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn a_hierarchy_with_java_elects_by_weight() {
    let network = Network::new();
    let servers = network.config(&[1, 2, 3], &[]);
    // Java's two are the only ones that count; ours has the best history and no weight.
    let config = format!("{servers}group.1=1:2:3\nweight.1=1\nweight.2=1\nweight.3=0\n");
    let ours = Node::start(TestPeer::new(3, &config).with(0x7_0000_0001, 7));
    let outcome = ours.start_election();
    let Some(members) = java(network, &[1, 2], &config, "") else { return };
    assert_eq!(leader_of(&outcome), 2);
    members[1].wait_for_mode("leader");
    members[0].wait_for_mode("follower");
}
