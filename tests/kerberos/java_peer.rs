//! Each of our sides with the JDK's other side, as ZooKeeper uses it (`java/GssapiPeer.java`).

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::OpCode;
use zabkeeper::proto::messages::{GetSaslRequest, SetSaslResponse};

use super::servers::{MODULE, PROVIDER, properties};
use super::{client, in_realm, server, with_keys};
use crate::support::kerberos::Realm;
use crate::support::quorum_auth::Leader;
use crate::support::server::java_home;
use crate::support::{LONG_SESSION_MS, TIMEOUT};

/// A running `GssapiPeer`.
struct JavaPeer {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

impl JavaPeer {
    /// Starts it with the keys of `principal`.
    fn start(realm: &Realm, principal: &str, is_initiator: bool, arguments: &[&str]) -> JavaPeer {
        let login = realm.dir().join(format!("{}.jaas", principal.replace('/', "-")));
        let options = with_keys(realm, principal);
        let class = "com.sun.security.auth.module.Krb5LoginModule";
        let text = format!("Peer {{ {class} required {options} isInitiator={is_initiator}; }};");
        fs::write(&login, text).unwrap();
        let source =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/kerberos/java/GssapiPeer.java");
        let mut child = Command::new("java")
            .args(["-Xmx128m", "-XX:TieredStopAtLevel=1"])
            .arg(format!("-Djava.security.auth.login.config={}", login.display()))
            .arg(format!("-Djava.security.krb5.conf={}", realm.krb5_conf().display()))
            .arg(source)
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let input = child.stdin.take().unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        JavaPeer { child, input, output }
    }

    /// Its next token, or the name in its last line.
    fn read(&mut self) -> Result<Vec<u8>, String> {
        let mut line = String::new();
        let length = self.output.read_line(&mut line).unwrap();
        assert!(length > 0, "Java has ended: {:?}", self.child.wait());
        let line = line.trim();
        match line.strip_prefix("done ") {
            Some(name) => Err(name.to_owned()),
            None => Ok(BASE64_STANDARD.decode(line).unwrap()),
        }
    }

    fn write(&mut self, token: &[u8]) {
        writeln!(self.input, "{}", BASE64_STANDARD.encode(token)).unwrap();
    }
}

impl Drop for JavaPeer {
    fn drop(&mut self) {
        let _ = self.child.kill(); // It may have ended by itself.
        let _ = self.child.wait();
    }
}

/// How many tokens the Java client sends, and whom it proves to be.
fn check_server(realm: &Realm, is_mutual: bool, expected: usize) {
    let login = server(realm, "zookeeper/localhost");
    let arguments = ["client", "zookeeper", "localhost", if is_mutual { "true" } else { "false" }];
    let mut java = JavaPeer::start(realm, "jan/client.test", true, &arguments);
    let mut server = login.server().unwrap();
    let mut tokens = 0;
    let authorized = loop {
        tokens += 1;
        let step = server.evaluate(&java.read().unwrap()).unwrap();
        match step.authorized {
            Some(authorized) => break authorized,
            None => java.write(&step.reply.unwrap()),
        }
    };
    assert_eq!(tokens, expected);
    assert_eq!(authorized.authentication_id, "jan/client.test@ZAB.TEST");
    assert_eq!(authorized.authorization_id, "jan/client.test@ZAB.TEST");
    assert_eq!(java.read(), Err("jan/client.test@ZAB.TEST".to_owned()));
}

#[test]
fn our_server_knows_a_java_client() {
    if java_home().is_none() {
        return;
    }
    in_realm("", |realm| {
        check_server(realm, false, 2);
        // Other clients want the server's proof first.
        check_server(realm, true, 3);
    });
}

#[test]
fn a_java_server_knows_our_client() {
    if java_home().is_none() {
        return;
    }
    in_realm("", |realm| {
        let arguments = ["server", "zkquorum", "localhost"];
        let mut java = JavaPeer::start(realm, "zkquorum/localhost", false, &arguments);
        let mut client = client(realm, "kim/h.test").client("zkquorum/localhost").unwrap();
        java.write(&client.evaluate(b"").unwrap().unwrap());
        let offer = java.read().unwrap();
        java.write(&client.evaluate(&offer).unwrap().unwrap());
        assert!(client.is_complete());
        assert_eq!(java.read(), Ok(Vec::new()));
        assert_eq!(java.read(), Err("kim/h.test@ZAB.TEST".to_owned()));
    });
}

/// CVE-2026-100252: a client got the authorization id that it asked for.
#[test]
fn cve_2026_100252_nobody_chooses_an_id_with_gssapi() {
    const MEMBER: &str = "zkquorum/127.0.0.1@ZAB.TEST";
    if java_home().is_none() {
        return;
    }
    in_realm("", |realm| {
        let (keys, login) = (with_keys(realm, "zookeeper/localhost"), realm.dir().join("all.jaas"));
        let section = |name| format!("{name} {{ {MODULE} required {keys}; }};");
        fs::write(&login, ["Server", "QuorumServer", "QuorumLearner"].map(section).concat())
            .unwrap();
        let properties = properties(realm, &login);
        let leader = Leader::start(&[PROVIDER], &properties.each_ref().map(String::as_str));
        let start = |principal, wanted| {
            let arguments = ["client", "zookeeper", "localhost", "false", wanted];
            JavaPeer::start(realm, principal, true, &arguments)
        };

        let mut java = start("mal", "super@ZAB.TEST");
        let mut token = java.read();
        let mut session =
            ZooKeeper::connect(leader.server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap();
        while let Ok(bytes) = token {
            let request = GetSaslRequest { token: Some(bytes.into()) };
            let reply = session.raw().call(1, OpCode::Sasl, &request).unwrap();
            if let Some(challenge) = reply.decode::<SetSaslResponse>().unwrap().token {
                java.write(&challenge);
            }
            token = java.read();
        }
        let ids: Vec<_> = session.who_am_i().unwrap().into_iter().map(|id| id.user).collect();
        assert!(ids.len() == 2 && ids.contains(&"mal@ZAB.TEST".to_owned()), "{ids:?}");

        for (principal, expected) in [("zkquorum/elsewhere.test", false), (MEMBER, true)] {
            let mut java = start(principal, MEMBER);
            let is_accepted = leader.accepts(java.read().unwrap(), |challenge| {
                java.write(challenge);
                java.read().unwrap()
            });
            assert_eq!(is_accepted, expected, "{principal}: {}", leader.server.log_tail());
        }
    });
}
