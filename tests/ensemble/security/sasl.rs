//! Servers that authenticate to each other with DIGEST-MD5: the change-over of a running ensemble,
//! and unauthenticated peers. `secured` has both implementations in every role.

use std::io::Write;
use std::net::TcpStream;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::scenarios::{create, stop_and_compare};
use crate::replication::failures;
use crate::support::server::Target::{Java as J, Zabkeeper as Z};

const LOGIN: &str = concat!(
    "java.security.auth.login.config=",
    env!("CARGO_MANIFEST_DIR"),
    "/tests/support/jaas.conf"
);
/// The rounds of the change-over, in order. Together they are the whole configuration.
const ROUNDS: [&[&str]; 3] = [
    &["quorum.auth.enableSasl=true"],
    &["quorum.auth.learnerRequireSasl=true"],
    &["quorum.auth.serverRequireSasl=true"],
];

/// Servers that know each other's passwords, and do not ask for them yet. Java's connect with
/// DIGEST-MD5 only without `fips-mode`.
pub fn with_logins(setup: ClusterSetup) -> ClusterSetup {
    setup.property(LOGIN).conf("fips-mode=false")
}

/// Servers that insist on SASL.
pub fn with_sasl(setup: ClusterSetup) -> ClusterSetup {
    ROUNDS.concat().iter().fold(with_logins(setup), |setup, line| setup.conf(line))
}

/// `secured` does the same inside TLS.
#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn a_running_ensemble_begins_to_authenticate() {
    failures::check_rounds(with_logins(ClusterSetup::new(&[Z, J, Z])), &ROUNDS, |_, _| ());
}

/// CVE-2018-8012: anybody could join.
#[test]
fn a_server_with_a_wrong_password_stays_outside() {
    let mut cluster = Cluster::prepare(&with_sasl(ClusterSetup::new(&[Z, Z, Z])));
    cluster.node(3).set_conf("quorum.auth.learner.saslLoginContext", "UnknownPeer");
    for id in [3, 1, 2] {
        cluster.spawn(id);
    }
    cluster.await_leader(&[1, 2]);
    cluster.await_serving(&[1, 2]);
    create(&mut cluster.node(1).session(), "/a", b"");
    cluster.await_that("the unknown peer is refused", || {
        let log = cluster.node(1).log() + &cluster.node(2).log();
        log.contains("Failed to authenticate using SASL").then_some(())
    });
    assert_eq!(cluster.node(3).mode(), None, "{}", cluster.report());
}

/// They claim to be server 2, and say nothing more.
#[test]
fn peers_that_never_authenticate_delay_nobody() {
    let mut cluster = Cluster::start(&with_sasl(ClusterSetup::new(&[Z, Z, Z])));
    let leader = cluster.await_leader(&[1, 2, 3]);
    let mut silent_peers = Vec::new();
    for id in [1, 3] {
        for _ in 0..200 {
            let port = cluster.node(id).election_port();
            let mut silent_peer = TcpStream::connect(("127.0.0.1", port)).unwrap();
            silent_peer
                .write_all(b"\xff\xff\xff\xff\xff\xff\0\0\0\0\0\0\0\0\0\x02\0\0\0\x03h:1")
                .unwrap();
            silent_peers.push(silent_peer);
        }
    }
    cluster.restart(2);
    cluster.restart(leader);
    create(&mut cluster.node(2).session(), "/a", b"");
    stop_and_compare(&mut cluster);
}
