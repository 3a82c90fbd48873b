//! Keys, chains and stores of `openssl` and `keytool`, tried on Java's TLS and on ours with real
//! handshakes. `tls_setups.sh` makes the set-ups.
//!
//! One side *shows* the key store of a set-up, and the other *judges* it with the trust store. Java
//! and zabkeeper take both parts, in both directions, with TLS 1.3 and, where keys matter, 1.2.
//!
//! | verdict | meaning |
//! | --- | --- |
//! | `valid`, `invalid` | every handshake succeeds, or none |
//! | `client`, `server` | only those in which the side that shows connects, or accepts |
//! | `stricter:TEXT` | Java accepts it, we refuse it, and `check-config` says so |
//! | `sha1:TEXT` | the same, but Java's client does not show such a certificate in TLS 1.2 |
//! | `fetched:TEXT` | as `stricter`, for a fault in what is fetched, which `check-config` cannot see |
//! | `tls13:TEXT` | Java takes it in both versions, we in TLS 1.3 only, and `check-config` says so |
//! | `key:TEXT`, `trust:TEXT` | Java cannot use the key store, or the trust store, and we can |
//! | `choice:TEXT` | Java does not always show the key that it would accept, and we do |
//!
//! `TEXT` stands in the row of docs/reference/differences.md that lists the difference.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{ChildStdin, ChildStdout, Command, Stdio};
use std::thread;
use std::time::Instant;

use zabkeeper::config::{Password, TlsSettings, TlsSide};
use zabkeeper::network::reserved_port::Port;
use zabkeeper::network::wire::Wire;
use zabkeeper::tls::built_in_openssl;
use zabkeeper::tls::context::TlsContext;
use zabkeeper::tls::diagnosis::diagnose;

use crate::support::TIMEOUT;
use crate::support::certificates::serve;
use crate::support::server::{self, Target, TestServer, java_command, java_home};
use crate::tls::Helper;

const VERSIONS: [&str; 2] = ["TLSv1.3", "TLSv1.2"];
const DEVIATIONS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/reference/differences.md");
/// OpenSSL 3.0 refuses these set-ups. The built-in one accepts them, as Java does.
const VALID_WITH_BUILT_IN: [&str; 5] = [
    "uri-colon",
    "uri-user-with-password",
    "common-name-of-service",
    "common-name-underscore",
    "common-names",
];

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn java_and_zabkeeper_judge_set_ups_alike() {
    let Some(home) = java_home() else { return };
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/interop");
    let mut java = Java::start(home, &tests.join("java/TlsPeer.java"));
    let folder = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port().to_string();
    serve(listener, folder.path());
    let mut script = Command::new(tests.join("tls_setups.sh"));
    let made = script.arg(folder.path()).arg(port).output().unwrap();
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let lines = String::from_utf8(made.stdout).unwrap();
    assert!(lines.lines().count() >= 100);
    let setups: Vec<Setup<'_>> =
        lines.lines().map(|line| Setup::parse(line, folder.path())).collect();
    let differences: Vec<String> =
        setups.iter().filter_map(|one| one.check(&mut java).err()).collect();
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    for example in ["key-p256", "crl-good", "ocsp-good"] {
        let judges = &setups.iter().find(|setup| setup.name == example).unwrap().judges;
        check_server(judges, setups.iter().filter(|setup| setup.judges == *judges));
    }
}

/// A running server with the options of `judges` lets in the clients that Java would.
fn check_server<'a>(judges: &TlsSettings, setups: impl Iterator<Item = &'a Setup<'a>>) {
    let port = Port::claim().unwrap();
    let conf = [
        &*format!("secureClientPort={}", port.number()),
        &format!("ssl.keyStore.location={}", shown(&judges.key_store_location)),
        &format!("ssl.trustStore.location={}", shown(&judges.trust_store_location)),
        "ssl.trustStore.type=PEM",
        &format!("ssl.crl={}", judges.crl),
        &format!("ssl.ocsp={}", judges.ocsp),
        "4lw.commands.whitelist=*",
    ];
    let server = TestServer::start(Target::Zabkeeper, &server::Setup::new(&conf, &[]));
    for setup in setups.filter(|setup| !setup.verdict.contains(':')) {
        let ask = || {
            let context = TlsContext::load(&setup.shows).map_err(io::Error::other)?;
            let (mut wire, deadline) =
                (Wire::connect(&port.addr(), TIMEOUT)?, Instant::now() + TIMEOUT);
            wire.set_nodelay(true)?;
            context.connect(&wire, "localhost", deadline)?;
            wire.write_all(b"ruok")?;
            wire.until(deadline).read_exact(&mut [0; 4])
        };
        let (answer, is_valid) = (ask(), ["valid", "client"].contains(&setup.verdict));
        assert_eq!(answer.is_ok(), is_valid, "{}: {answer:?}\n{}", setup.name, server.log_tail());
    }
}

fn shown(path: &Option<PathBuf>) -> String {
    path.as_ref().unwrap().display().to_string()
}

struct Setup<'a> {
    name: &'a str,
    verdict: &'a str,
    /// A part of our message, if we refuse.
    reason: &'a str,
    /// Those that are tried.
    versions: &'a str,
    shows: TlsSettings,
    judges: TlsSettings,
}

/// One end of a handshake.
#[derive(Clone, Copy)]
enum End<'a> {
    /// The name of a context.
    Java(&'a str),
    Ours(&'a TlsContext),
}

impl<'a> Setup<'a> {
    fn parse(line: &'a str, folder: &Path) -> Setup<'a> {
        let columns: Vec<&str> = line.split('\t').collect();
        let &[name, verdict, reason, store, password, trust, trust_password, option, versions] =
            &*columns
        else {
            panic!("{line}")
        };
        let (verdict, reason) = match built_in_openssl() {
            Some(_) if VALID_WITH_BUILT_IN.contains(&name) => ("valid", ""),
            // It refuses most such URIs before our own check does.
            Some(_) if reason == "forbid its URI" => (verdict, "forbid"),
            _ => (verdict, reason),
        };
        let settings =
            |store: &str, password: &str, trust: &str, trust_password: &str| TlsSettings {
                key_store_location: Some(folder.join(store)),
                key_store_password: Some(Password::new(password)),
                trust_store_location: Some(folder.join(trust)),
                trust_store_password: Some(Password::new(trust_password)),
                trust_store_type: trust.ends_with(".crt").then(|| "PEM".to_owned()),
                hostname_verification: false,
                ..TlsSettings::new(TlsSide::Quorum)
            };
        let mut judges = settings("judge.pem", "", trust, trust_password);
        (judges.crl, judges.ocsp) = (option == "crl", option == "ocsp");
        Setup {
            name,
            verdict,
            reason,
            versions,
            shows: settings(store, password, "root.crt", ""),
            judges,
        }
    }

    /// Errors: what differs from the verdict.
    fn check(&self, java: &mut Java) -> Result<(), String> {
        let mut messages = Vec::new();
        let found = self.try_all(java, &mut messages);
        let (kind, deviation) = self.verdict.split_once(':').unwrap_or((self.verdict, ""));
        // Java to Java, Java to us, we to Java, we to us. Each as client and as server, in both versions.
        let expected = match kind {
            "valid" => "yyyy yyyy yyyy yyyy",
            "invalid" => "nnnn nnnn nnnn nnnn",
            "client" => "ynyn ynyn ynyn ynyn",
            "server" => "nyny nyny nyny nyny",
            // Java refuses some weak algorithms in TLS 1.3 too.
            "stricter" if self.versions.contains("TLSv1.2") => "..yy nnnn .... nnnn",
            "stricter" | "fetched" => "yyyy nnnn yyyy nnnn",
            "sha1" => "yyny nnnn yyyy nnnn",
            // A client's key of Ed448 works in TLS 1.2 too.
            "tls13" => "yyyy yy.n yy.n yy.n",
            "key" => "nnnn nnnn yyyy yyyy",
            "choice" => ".... .... yyyy yyyy",
            "trust" => "nnnn yyyy nnnn yyyy",
            _ => panic!("{kind}"),
        };
        let wrong = |what: &str| Err(format!("{}: {what}: {messages:#?}", self.name));
        if !expected
            .chars()
            .zip(found.chars())
            .all(|(want, have)| want == '.' || have == '.' || want == have)
        {
            return wrong(&format!("{found} instead of {expected}"));
        }
        if kind == "choice" && !found.contains('n') {
            return wrong("Java always shows the right key");
        }
        let ours = |message: &&String| !message.starts_with("Java");
        if !self.reason.is_empty() && !messages.iter().filter(ours).any(|m| m.contains(self.reason))
        {
            return wrong(&format!("no refusal says {:?}", self.reason));
        }
        if !std::fs::read_to_string(DEVIATIONS).unwrap().contains(deviation) {
            return wrong(&format!("docs/reference/differences.md lacks {deviation:?}"));
        }
        let reported = self.report();
        match kind {
            "stricter" | "sha1" if !reported.contains(self.reason) => {
                wrong("check-config does not say it")
            }
            "tls13" if !reported.contains("TLS 1.3") => wrong("check-config does not say it"),
            "valid" if reported.contains("refused") => wrong(&reported),
            _ => Ok(()),
        }
    }

    /// What `check-config` says about a member with both stores.
    fn report(&self) -> String {
        let member = TlsSettings {
            key_store_location: self.shows.key_store_location.clone(),
            key_store_password: self.shows.key_store_password.clone(),
            ..self.judges.clone()
        };
        match TlsContext::load(&TlsSettings { crl: false, ocsp: false, ..member.clone() }) {
            Ok(_) => diagnose(&member, true).warnings.join("\n"),
            Err(error) => error.to_string(),
        }
    }

    /// A letter for each handshake. A side that cannot load its files refuses all.
    fn try_all(&self, java: &mut Java, messages: &mut Vec<String>) -> String {
        let java_shows = java.load("shows", &self.shows, messages);
        let java_judges = java.load("judges", &self.judges, messages);
        let mut load = |settings: &TlsSettings, version: Option<&str>| {
            let enabled_protocols = version.map(str::to_owned);
            let loaded = TlsContext::load(&TlsSettings { enabled_protocols, ..settings.clone() });
            loaded.map_err(|error| messages.push(error.to_string())).ok()
        };
        let we_show = load(&self.shows, None);
        let we_judge = VERSIONS.map(|version| load(&self.judges, Some(version)));
        let mut letters = String::new();
        for shows in [java_shows, we_show.as_ref().map(End::Ours)] {
            for judges in
                [[java_judges; 2], we_judge.each_ref().map(|one| one.as_ref().map(End::Ours))]
            {
                for (judges, version) in judges.into_iter().zip(VERSIONS) {
                    if !self.versions.contains(version) {
                        letters.push_str("..");
                        continue;
                    }
                    for (client, server) in [(shows, judges), (judges, shows)] {
                        let errors =
                            client.zip(server).map(|(c, s)| shake_hands(java, c, s, version));
                        letters.push(if errors.as_ref().is_some_and(Vec::is_empty) {
                            'y'
                        } else {
                            'n'
                        });
                        messages.extend(errors.into_iter().flatten());
                    }
                }
                letters.push(' ');
            }
        }
        messages.sort();
        messages.dedup();
        letters
    }
}

/// Returns the errors of both ends.
fn shake_hands(java: &mut Java, client: End<'_>, server: End<'_>, version: &str) -> Vec<String> {
    let deadline = Instant::now() + TIMEOUT;
    let exchange = |socket: TcpStream, handshake: &dyn Fn(&Wire) -> io::Result<()>| {
        let wire = Wire::from(socket);
        wire.set_nodelay(true)?;
        handshake(&wire)?;
        // After a refusal only the read tells the reason.
        let written = (&wire).write_all(b"z");
        wire.until(deadline).read_exact(&mut [0]).and(written)
    };
    thread::scope(|scope| {
        let (port, accepting) = match server {
            End::Java(name) => {
                java.send(&["accept", name, version]);
                (java.answer().strip_prefix("port ").unwrap().parse().unwrap(), None)
            }
            End::Ours(context) => {
                let listener = TcpListener::bind("127.0.0.1:0").unwrap();
                let port = listener.local_addr().unwrap().port();
                let accept =
                    move || exchange(listener.accept()?.0, &|wire| context.accept(wire, deadline));
                (port, Some(scope.spawn(accept)))
            }
        };
        let mut ours = Vec::new();
        match client {
            End::Java(name) => java.send(&["connect", name, version, &port.to_string()]),
            End::Ours(context) => {
                let socket = TcpStream::connect(("127.0.0.1", port)).unwrap();
                ours.push(exchange(socket, &|wire| context.connect(wire, "localhost", deadline)));
            }
        }
        ours.extend(accepting.map(|thread| thread.join().unwrap()));
        let answers = (ours.len()..2).map(|_| java.answer()).filter(|answer| answer != "ok");
        let errors = ours.iter().filter_map(|result| Some(result.as_ref().err()?.to_string()));
        answers.map(|answer| format!("Java: {answer}")).chain(errors).collect()
    })
}

/// The process of `TlsPeer.java`.
struct Java {
    _process: Helper,
    commands: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Java {
    fn start(home: &Path, source: &Path) -> Java {
        let mut java = java_command(home);
        java.arg("-Dzk.log.level=off").arg(source).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = java.spawn().unwrap();
        let commands = child.stdin.take().unwrap();
        let answers = BufReader::new(child.stdout.take().unwrap());
        Java { _process: Helper(child), commands, answers }
    }

    fn load<'a>(
        &mut self,
        name: &'a str,
        from: &TlsSettings,
        messages: &mut Vec<String>,
    ) -> Option<End<'a>> {
        let password = |password: &Option<Password>| password.as_ref().unwrap().reveal().to_owned();
        self.send(&[
            "load",
            name,
            &format!("keyStore.location={}", shown(&from.key_store_location)),
            &format!("keyStore.password={}", password(&from.key_store_password)),
            &format!("trustStore.location={}", shown(&from.trust_store_location)),
            &format!("trustStore.password={}", password(&from.trust_store_password)),
            &format!("trustStore.type={}", from.trust_store_type.as_deref().unwrap_or_default()),
            &format!("crl={}", from.crl),
            &format!("ocsp={}", from.ocsp),
        ]);
        let answer = self.answer();
        if answer != "ok" {
            messages.push(format!("Java: {answer}"));
            return None;
        }
        Some(End::Java(name))
    }

    fn send(&mut self, fields: &[&str]) {
        writeln!(self.commands, "{}", fields.join("\t")).unwrap();
    }

    fn answer(&mut self) -> String {
        loop {
            let mut line = String::new();
            assert!(self.answers.read_line(&mut line).unwrap() > 0, "Java has ended");
            if ["ok", "error", "port"].iter().any(|start| line.starts_with(start)) {
                return line.trim_end().to_owned();
            }
        }
    }
}
