//! Logins that succeed, and where their tickets come from.

use std::fs;

use super::{client, exchange, in_realm, module, server, with_keys};
use zabkeeper::sasl::gssapi;

#[test]
fn a_client_with_a_keytab_proves_its_principal() {
    in_realm("", |realm| {
        let server = server(realm, "zookeeper/a.test");
        for name in ["al", "al/h.test"] {
            let mut client = client(realm, name).client("zookeeper/a.test").unwrap();
            let authorized = exchange(&mut *server.server().unwrap(), &mut *client).unwrap();
            assert_eq!(authorized.authentication_id, format!("{name}@ZAB.TEST"));
            assert_eq!(authorized.authorization_id, authorized.authentication_id);
        }
    });
}

#[test]
fn connections_share_tickets() {
    in_realm("", |realm| {
        let server = server(realm, "zookeeper/b.test");
        let client = client(realm, "bea");
        for _ in 0..3 {
            let mut client = client.client("zookeeper/b.test").unwrap();
            exchange(&mut *server.server().unwrap(), &mut *client).unwrap();
        }
        let log = realm.kdc_log();
        let count = |request: &str| {
            let lines = log.lines().filter(|line| line.contains("ISSUE") && line.contains("bea@"));
            lines.filter(|line| line.contains(request)).count()
        };
        assert_eq!((count("AS_REQ"), count("TGS_REQ")), (1, 1), "{log}");
    });
}

#[test]
fn new_keys_need_no_restart() {
    in_realm("", |realm| {
        let principal = "zookeeper/c.test";
        let server = server(realm, principal);
        realm.keytab("zookeeper-c.test.keytab", &[principal]);
        let mut client = client(realm, "cy").client(principal).unwrap();
        exchange(&mut *server.server().unwrap(), &mut *client).unwrap();
    });
}

#[test]
fn a_ticket_cache_is_enough() {
    in_realm("", |realm| {
        let server = server(realm, "zookeeper/d.test");
        with_keys(realm, "di");
        let (keys, cache) = (realm.dir().join("di.keytab"), realm.dir().join("di.cache"));
        let [keys, cache] = [&keys, &cache].map(|path| path.to_str().unwrap());
        let login = module(&format!("useTicketCache=true ticketCache=\"{cache}\""));
        let login = gssapi::client_login(&login).unwrap();
        let try_it = || {
            let mut client = login.client("zookeeper/d.test").unwrap();
            exchange(&mut *server.server().unwrap(), &mut *client)
        };
        let error = try_it().unwrap_err().to_string();
        assert!(error.contains("di.cache"), "{error}");

        realm.run("kinit", &["-k", "-t", keys, "-c", cache, "di"]);
        assert_eq!(try_it().unwrap().authentication_id, "di@ZAB.TEST");

        // Expired tickets are named as such.
        fs::remove_file(cache).unwrap();
        realm.run("kinit", &["-l", "1s", "-k", "-t", keys, "-c", cache, "di"]);
        let error = crate::support::wait_until(crate::support::TIMEOUT, || try_it().err());
        let error = error.expect("the ticket expires").to_string();
        assert!(error.contains("expired"), "{error}");
    });
}
