//! Servers that authenticate to each other with Kerberos: both implementations in each role, and a
//! principal that is no server's.

use std::fs;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::replication::mixed;
use crate::security::tls::with_tls;
use crate::support::certificates::Certificates;
use crate::support::kerberos::{Realm, in_realm};
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};

/// All servers have the same host, and so the same principal.
const SERVER: &str = "zkquorum/127.0.0.1";

/// Servers that insist on Kerberos. They connect as `learner`.
fn with_kerberos(realm: &Realm, learner: &str, voters: &[Target]) -> ClusterSetup {
    let keys = realm.keytab(&format!("{}.keytab", learner.replace('/', "-")), &[learner, SERVER]);
    let section = |name: &str, principal: &str| {
        format!(
            "{name} {{ com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true \
             storeKey=true keyTab=\"{}\" principal=\"{principal}\"; }};\n",
            keys.display()
        )
    };
    let login = keys.with_extension("jaas");
    let text = section("QuorumServer", SERVER) + &section("QuorumLearner", learner);
    fs::write(&login, text).unwrap();
    ClusterSetup::new(voters)
        .property(&format!("java.security.auth.login.config={}", login.display()))
        .property(&format!("java.security.krb5.conf={}", realm.krb5_conf().display()))
        .conf("quorum.auth.enableSasl=true")
        .conf("quorum.auth.learnerRequireSasl=true")
        .conf("quorum.auth.serverRequireSasl=true")
        .conf("quorum.auth.kerberos.servicePrincipal=zkquorum/_HOST")
}

#[test]
fn java_leads_zabkeeper_with_kerberos() {
    in_realm("", |realm| {
        mixed::check(with_kerberos(realm, SERVER, &[Z, Z, J]));
    });
}

/// TLS comes first on every connection.
#[test]
#[ignore = "a slow variant: scripts/test.sh --all"]
fn zabkeeper_leads_java_with_kerberos_inside_tls() {
    in_realm("", |realm| {
        let certificates = Certificates::new("both");
        mixed::check(with_tls(with_kerberos(realm, SERVER, &[J, J, Z]), &certificates));
    });
}

/// CVE-2023-44981
#[test]
fn a_principal_without_the_host_of_a_server_is_refused() {
    in_realm("", |realm| {
        for learner in ["member", "zkquorum/elsewhere.test"] {
            let mut cluster = Cluster::prepare(&with_kerberos(realm, learner, &[Z, Z]));
            cluster.spawn(1);
            cluster.spawn(2);
            cluster.await_that("the unknown peer is refused", || {
                let log = cluster.node(1).log() + &cluster.node(2).log();
                log.contains(&format!("{learner}@ZAB.TEST is not authorized to connect"))
                    .then_some(())
            });
            assert_eq!(cluster.node(1).mode(), None, "{}", cluster.report());
        }
    });
}

/// Somebody has run `kinit` as the servers' principal, long ago.
#[test]
fn an_expired_ticket_cache_does_not_keep_servers_apart() {
    in_realm("", |realm| {
        let setup = with_kerberos(realm, SERVER, &[Z, Z]);
        let keys = realm.dir().join("zkquorum-127.0.0.1.keytab");
        let (cache, login) = (realm.expired_cache(&keys, SERVER), keys.with_extension("jaas"));
        let both = format!("useTicketCache=true ticketCache=\"{}\" useKeyTab", cache.display());
        fs::write(&login, fs::read_to_string(&login).unwrap().replace("useKeyTab", &both)).unwrap();
        let cluster = Cluster::start(&setup);
        assert!(cluster.leader().is_some(), "{}", cluster.report());
    });
}
