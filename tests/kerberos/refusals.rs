//! Logins that the server refuses, and the reasons that it gives.

use std::fs;
use std::net::TcpListener;
use std::time::Duration;

use super::{client, exchange, in_realm, module, server, with_keys};
use crate::support::{TIMEOUT, wait_until};
use zabkeeper::sasl::{SaslError, gssapi};

#[test]
fn replaced_keys_are_named() {
    in_realm("", |realm| {
        let principal = "zookeeper/e.test";
        let server = server(realm, principal);
        realm.keytab("elsewhere.keytab", &[principal]);
        let mut client = client(realm, "eve").client(principal).unwrap();
        let error = exchange(&mut *server.server().unwrap(), &mut *client).unwrap_err();
        assert!(matches!(&error, SaslError::Refused(text) if text.contains("kvno")), "{error}");
    });
}

#[test]
fn tokens_pass_once_and_only_in_time() {
    in_realm("clockskew = 1", |realm| {
        let login = server(realm, "zookeeper/f.test");
        let flo = client(realm, "flo");
        let token = || {
            let mut client = flo.client("zookeeper/f.test").unwrap();
            client.evaluate(b"").unwrap().unwrap()
        };
        let accept = |token: &[u8]| login.server().unwrap().evaluate(token).map(drop);
        // Each is tried once, since a replay is noticed first.
        let mut later: Vec<Vec<u8>> = (0..100).map(|_| token()).collect();
        let first = token();
        accept(&first).unwrap();
        let error = accept(&first).unwrap_err().to_string();
        assert!(error.contains("replay"), "{error}");
        let error = wait_until(TIMEOUT, || {
            std::thread::park_timeout(Duration::from_millis(100));
            accept(&later.pop().expect("one of the tokens is too old")).err()
        });
        let error = error.unwrap().to_string();
        assert!(error.contains("skew"), "{error}");
    });
}

#[test]
fn changed_tokens_are_refused() {
    in_realm("", |realm| {
        let login = server(realm, "zookeeper/g.test");
        let gus = client(realm, "gus");
        let token = gus.client("zookeeper/g.test").unwrap().evaluate(b"").unwrap().unwrap();
        let refuse = |token: &[u8]| {
            let mut server = login.server().unwrap();
            assert!(server.evaluate(token).is_err(), "{token:?}");
            let error = server.evaluate(b"").unwrap_err().to_string();
            assert!(error.contains("over"), "a failed exchange goes on: {error}");
        };
        refuse(b"");
        refuse(&vec![0; 100_000]);
        // The end is encrypted. Of the beginning some bytes have no meaning.
        for at in (0..token.len()).rev() {
            let mut changed = token.clone();
            changed[at] ^= 0x41;
            if token.len() - at <= 100 {
                refuse(&changed);
            } else {
                let _ = login.server().unwrap().evaluate(&changed);
            }
            refuse(&token[..at]);
        }
        // The answer to the offer is protected too.
        let mut client = gus.client("zookeeper/g.test").unwrap();
        let token = client.evaluate(b"").unwrap().unwrap();
        let mut server = login.server().unwrap();
        let offer = server.evaluate(&token).unwrap().reply.unwrap();
        let mut answer = client.evaluate(&offer).unwrap().unwrap();
        *answer.last_mut().unwrap() ^= 1;
        assert!(server.evaluate(&answer).is_err());
    });
}

#[test]
fn an_offer_of_somebody_else_is_refused() {
    in_realm("", |realm| {
        let login = server(realm, "zookeeper/h.test");
        let hal = client(realm, "hal");
        let mut client = hal.client("zookeeper/h.test").unwrap();
        client.evaluate(b"").unwrap();
        let mut other = hal.client("zookeeper/h.test").unwrap();
        let token = other.evaluate(b"").unwrap().unwrap();
        let offer = login.server().unwrap().evaluate(&token).unwrap().reply.unwrap();
        assert!(client.evaluate(&offer).is_err() && !client.is_complete());
    });
}

#[test]
fn logins_that_cannot_work_fail_at_the_start() {
    in_realm("", |realm| {
        let keys = with_keys(realm, "zookeeper/i.test");
        let user = with_keys(realm, "ian");
        let check = |options: &str, expected: &str| {
            let error = gssapi::server_login(&module(options)).expect_err(options).to_string();
            assert!(error.contains(expected), "{options}: {error}");
        };
        check(&keys.replace("i.test\"", "other.test\""), "zookeeper/other.test@ZAB.TEST");
        check(&keys.replace("i.test\"", "i.test@OTHER\""), "zookeeper/i.test@OTHER");
        check(&keys.replace("i.test.keytab", "none"), "zookeeper-none");
        check(&user, "has no host");
        check("principal=\"zookeeper/i.test\"", "useKeyTab");
        check("useKeyTab=true", "principal");
        let client =
            |options: &str| gssapi::client_login(&module(options)).err().map(|e| e.to_string());
        assert_eq!(client(&user), None);
        assert!(client(&user.replace("ian\"", "ida\"")).unwrap().contains("ida@ZAB.TEST"));
        assert!(client("principal=ian").unwrap().contains("useKeyTab"));
    });
}

#[test]
fn a_service_that_the_kdc_does_not_know_is_named() {
    in_realm("", |realm| {
        let client = client(realm, "joe");
        let check = |service: &str, expected: &str| {
            let error = client.client(service).unwrap().evaluate(b"").unwrap_err().to_string();
            assert!(error.contains(expected), "{service}: {error}");
        };
        check("zookeeper/nobody.test", "zookeeper/nobody.test@ZAB.TEST");
        check("zookeeper/a.test@OTHER.TEST", "OTHER.TEST");
    });
}

#[test]
fn a_silent_kdc_holds_nobody_up() {
    in_realm("", |realm| {
        let client = client(realm, "kay");
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let conf = fs::read_to_string(realm.krb5_conf()).unwrap();
        let lines = conf.lines().map(|line| match line.trim().starts_with("kdc =") {
            true => format!("kdc = {}\n", silent.local_addr().unwrap()),
            false => format!("{line}\n"),
        });
        fs::write(realm.krb5_conf(), lines.collect::<String>()).unwrap();
        let error = client.client("zookeeper/a.test").unwrap().evaluate(b"").unwrap_err();
        // The library has other words, and comes to them only after 27 s.
        assert!(error.to_string().contains("no KDC has answered"), "{error}");
    });
}
