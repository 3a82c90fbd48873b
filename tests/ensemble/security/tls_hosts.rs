//! Members check each other's host names, also with `fips-mode=true`, the default (CVE-2026-59969).

use std::fs;
use std::process::Command;

use zabkeeper::compare::launch::Implementation;

use super::tls::with_tls;
use crate::harness::cluster::{Cluster, ClusterSetup, Node};
use crate::support::certificates::Certificates;
use crate::support::server::Target::{self, Java, Zabkeeper as Z};
use crate::support::server::java_home;

const REFUSAL: &str =
    "the certificate of CN=elsewhere: wrong host: it is for elsewhere.test, and not for ";

fn java_if_installed() -> Target {
    if java_home().is_some() { Java } else { Z }
}

fn set_key_store(node: &Node, certificates: &Certificates, name: &str, alternative_names: &str) {
    let path = certificates.issue(name, &format!("subjectAltName={alternative_names}"));
    node.set_conf("ssl.quorum.keyStore.location", &path.display().to_string());
}

/// The lines of `check-config` about the certificate and the member's own line.
fn findings(node: &Node, flags: &[String]) -> String {
    let Implementation::Zabkeeper { binary } = Z.implementation() else { unreachable!() };
    let output =
        Command::new(binary).arg("check-config").arg(node.conf_path()).args(flags).output();
    let text = String::from_utf8(output.unwrap().stdout).unwrap();
    assert!(text.contains("of an ensemble of"), "{text}");
    text.lines().filter(|line| line.contains("ssl.quorum.keyStore, server.")).collect()
}

/// Java 3.9.4 checks nothing, so each refusal is ours.
#[test]
fn a_member_with_a_certificate_for_another_host_stays_outside() {
    let certificates = Certificates::generated("P-256", "/CN=member");
    let setup = with_tls(ClusterSetup::new(&[Z, java_if_installed(), Z]), &certificates);
    let mut cluster = Cluster::prepare(&setup);
    set_key_store(cluster.node(2), &certificates, "elsewhere", "DNS:elsewhere.test");
    let warning = findings(cluster.node(2), &[]);
    assert!(warning.contains("warning") && warning.contains(REFUSAL), "{warning}");
    assert_eq!(findings(cluster.node(1), &[]), "");
    cluster.spawn(2);
    cluster.await_that("server 2 listens", || {
        std::net::TcpStream::connect(("127.0.0.1", cluster.node(2).election_port())).ok()
    });
    cluster.spawn(1);
    cluster.spawn(3);
    // As the side that accepts, and as the side that connects.
    for option in ["clientHostnameVerification", "hostnameVerification"] {
        let end = format!("127.0.0.1; ssl.quorum.{option}=false turns this check off");
        let is_it = |line: &str| line.contains(REFUSAL) && line.contains(&end);
        cluster.await_that(&end, || {
            [1, 3].iter().all(|id| cluster.node(*id).log().lines().any(is_it)).then_some(())
        });
    }
    cluster.await_serving(&[1, 3]);
    assert_eq!(cluster.node(2).mode(), None);

    // The way out that the log names.
    for id in [1, 3] {
        cluster.node_mut(id).kill();
    }
    for id in cluster.ids() {
        cluster.node(id).set_conf("ssl.quorum.hostnameVerification", "false");
        cluster.spawn(id);
    }
    cluster.await_serving(&[1, 2, 3]);
    assert_eq!(findings(cluster.node(2), &[]), "");
}

/// As in Kubernetes or Docker Compose, where reverse DNS has the name of a service or a container.
#[test]
fn certificates_for_the_hosts_of_the_members_need_no_reverse_dns() {
    let certificates = Certificates::generated("P-256", "/CN=member");
    let hosts = certificates.key_store().with_file_name("hosts");
    fs::write(&hosts, "127.0.0.1 localhost zk1.test zk2.test\n127.0.0.3 zk3.test\n").unwrap();
    let property = format!("jdk.net.hosts.file={}", hosts.display());
    let prepare = |members: &[Target]| {
        let setup = with_tls(ClusterSetup::new(members), &certificates);
        let cluster = Cluster::prepare(&setup.property(&property));
        for id in cluster.ids() {
            let node = cluster.node(id);
            set_key_store(node, &certificates, &format!("zk{id}"), &format!("DNS:zk{id}.test"));
            let line = format!("zk{id}.test:{}:{}", node.quorum_port(), node.election_port());
            cluster.ids().for_each(|to| cluster.node(to).set_conf(&format!("server.{id}"), &line));
        }
        cluster
    };
    // Ours follows in the first, and leads in the second.
    for members in [[Z, java_if_installed()], [java_if_installed(), Z]] {
        let mut cluster = prepare(&members);
        assert_eq!(findings(cluster.node(1), &[format!("-D{property}")]), "");
        cluster.start_all();
        assert_eq!(cluster.await_leader(&[1, 2]), 2);
    }

    // The certificate of one member is of no use at the address of another.
    let mut cluster = prepare(&[Z, Z, Z]);
    set_key_store(cluster.node(1), &certificates, "zk3", "DNS:zk3.test");
    cluster.spawn(2);
    cluster.spawn(1);
    cluster
        .node(2)
        .await_log("it is for zk3.test, and not for localhost/127.0.0.1; ssl.quorum.client");
    assert_eq!(cluster.node(1).mode(), None);
}
