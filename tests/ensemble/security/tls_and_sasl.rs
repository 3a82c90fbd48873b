//! TLS and SASL together between servers of both kinds: the ensembles of `mixed` with every
//! combination of roles, and the move of a running ensemble. Each server also checks the hosts of the
//! others.

use crate::harness::cluster::ClusterSetup;
use crate::replication::failures;
use crate::replication::mixed;
use crate::security::sasl::{with_logins, with_sasl};
use crate::security::tls::{with_certificates, with_tls};
use crate::support::certificates::Certificates;
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};

/// Servers that insist on both.
pub fn secured(setup: ClusterSetup, certificates: &Certificates) -> ClusterSetup {
    with_sasl(with_tls(setup, certificates))
}

fn check_roles(voters: &[Target], observers: &[Target]) {
    let certificates = Certificates::new("both");
    mixed::check(secured(ClusterSetup::new(voters).observers(observers), &certificates));
}

#[test]
fn java_leads_zabkeeper_securely() {
    check_roles(&[Z, Z, J], &[]);
}

#[test]
fn zabkeeper_leads_java_securely() {
    check_roles(&[J, J, Z], &[]);
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn java_leads_one_of_each_securely() {
    check_roles(&[Z, J, J], &[Z]);
}

#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn zabkeeper_leads_one_of_each_securely() {
    check_roles(&[J, Z, Z], &[J]);
}

/// Both take three rounds of restarts. Those of SASL begin one round later, so all links have TLS
/// when the first server authenticates.
const ROUNDS: [&[&str]; 4] = [
    &["portUnification=true"],
    &["sslQuorum=true", "quorum.auth.enableSasl=true"],
    &["portUnification=false", "quorum.auth.learnerRequireSasl=true"],
    &["quorum.auth.serverRequireSasl=true"],
];

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn an_ensemble_moves_to_tls_and_sasl_while_clients_write() {
    let certificates = Certificates::new("both");
    let setup = with_logins(with_certificates(ClusterSetup::new(&[Z, J, Z]), &certificates));
    failures::check_rounds(setup, &ROUNDS, |cluster, _| {
        // Nobody accepts plain connections any more.
        cluster.node_mut(1).stop();
        cluster.node(1).set_conf("sslQuorum", "false");
        cluster.spawn(1);
        cluster.await_that("the refusal of plain connections", || {
            let text = "Blocked insecure connection attempt";
            [2, 3].iter().all(|id| cluster.node(*id).log().contains(text)).then_some(())
        });
        assert_eq!(cluster.node(1).mode(), None);
        cluster.node_mut(1).stop();
        cluster.node(1).set_conf("sslQuorum", "true");
        cluster.start_node(1);
    });
}
