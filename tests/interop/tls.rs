//! TLS with the implementations of others: OpenSSL's tools, and Java's servers among themselves.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Instant;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use zabkeeper::common::config::{TlsSettings, TlsSide};
use zabkeeper::common::wire::Wire;
use zabkeeper::tls::context::TlsContext;

use crate::support::PATIENCE;
use crate::support::server::{java_command, java_home};
use crate::{run, skip};

/// A row of the certificates that Java has judged, as files.
struct Certificate {
    name: String,
    key_store: PathBuf,
    /// The certificate of its authority.
    trust_store: PathBuf,
    /// Whether Java accepts it from a client, and from a server.
    verdicts: [bool; 2],
}

impl Certificate {
    /// Writes all of them to `folder`.
    fn all(folder: &Path) -> Vec<Certificate> {
        let row = |line: &str| {
            let columns: Vec<&str> = line.split('\t').collect();
            let [name, key, chain, authority, verdicts] = columns.as_slice() else {
                panic!("{line}")
            };
            let file = |ending: &str, text: String| {
                let path = folder.join(format!("{name}.{ending}.pem"));
                fs::write(&path, text).unwrap();
                path
            };
            let chain: String = chain.split(',').map(|der| pem("CERTIFICATE", der)).collect();
            Certificate {
                name: (*name).to_owned(),
                key_store: file("key", pem("PRIVATE KEY", key) + &chain),
                trust_store: file("trust", pem("CERTIFICATE", authority)),
                verdicts: [verdicts.starts_with('y'), verdicts.get(1..2) == Some("y")],
            }
        };
        include_str!("../golden/tls/trust.tsv").lines().map(row).collect()
    }

    fn context(&self, side: TlsSide, trust_store: &Path) -> TlsContext {
        self.context_with(side, trust_store, |_| ())
    }

    fn context_with(
        &self,
        side: TlsSide,
        trust_store: &Path,
        change: impl Fn(&mut TlsSettings),
    ) -> TlsContext {
        let mut settings = TlsSettings::new(side);
        settings.key_store_location = Some(self.key_store.clone());
        settings.trust_store_location = Some(trust_store.to_owned());
        change(&mut settings);
        TlsContext::load(&settings).unwrap()
    }
}

fn pem(label: &str, hex: &str) -> String {
    let text = BASE64_STANDARD.encode(bytes(hex));
    let lines: Vec<&str> = text.as_bytes().chunks(64).map(|l| str::from_utf8(l).unwrap()).collect();
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", lines.join("\n"))
}

fn bytes(hex: &str) -> Vec<u8> {
    let byte = |at: usize| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    (0..hex.len()).step_by(2).map(byte).collect()
}

/// Sends a byte and expects one.
fn exchange(wire: &Wire) -> std::io::Result<()> {
    wire.set_read_timeout(Some(PATIENCE))?;
    (&*wire).write_all(b"z")?;
    (&*wire).read_exact(&mut [0])
}

/// A process that ends with the test.
struct Helper(Child);

impl Drop for Helper {
    fn drop(&mut self) {
        let _ = self.0.kill(); // It may have ended.
        let _ = self.0.wait();
    }
}

/// A Java process that does the other half of handshakes.
struct JavaPeer {
    _process: Helper,
    commands: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl JavaPeer {
    fn start() -> Option<JavaPeer> {
        let home = java_home()?;
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/interop/java/TlsPeer.java");
        let mut java = java_command(home);
        java.arg("-Dzk.log.level=off").arg(source);
        let mut child = java
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let commands = child.stdin.take().unwrap();
        let answers = BufReader::new(child.stdout.take().unwrap());
        Some(JavaPeer { _process: Helper(child), commands, answers })
    }

    /// `connect` or `accept`, with this key, against a side that `trust_store` knows.
    fn send(&mut self, command: &str, key_store: &Path, trust_store: &Path, port: &str) {
        let (key, trust) = (key_store.display(), trust_store.display());
        writeln!(self.commands, "{command} {key} {trust} {port}").unwrap();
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

/// Java shows `certificate` to `context` as a client, and as a server. Each time both sides must find
/// it good if Java did, when the verdicts were recorded.
fn shake_hands(
    java: &mut JavaPeer,
    certificate: &Certificate,
    context: &TlsContext,
    trust_store: &Path,
) {
    let name = &certificate.name;
    let deadline = Instant::now() + PATIENCE;
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port().to_string();
    java.send("connect", &certificate.key_store, trust_store, &port);
    let wire = Wire::from(listener.accept().unwrap().0);
    let accepted = context.accept(&wire, deadline).and_then(|()| exchange(&wire));
    assert_eq!(accepted.is_ok(), certificate.verdicts[0], "{name}: {accepted:?}");
    drop(wire);
    let answer = java.answer();
    assert_eq!(answer == "ok", certificate.verdicts[0], "{name}: {answer}");

    java.send("accept", &certificate.key_store, trust_store, "");
    let port = java.answer();
    let port: u16 = port.strip_prefix("port ").expect(&port).parse().unwrap();
    let wire = Wire::from(TcpStream::connect(("127.0.0.1", port)).unwrap());
    let connected = context.connect(&wire, "localhost", deadline).and_then(|()| exchange(&wire));
    assert_eq!(connected.is_ok(), certificate.verdicts[1], "{name}: {connected:?}");
    drop(wire);
    let answer = java.answer();
    assert_eq!(answer == "ok", certificate.verdicts[1], "{name}: {answer}");
}

#[test]
fn java_and_this_server_shake_hands() {
    let Some(mut java) = JavaPeer::start() else { return };
    // Java accepts them, and this server does not; see `src/tls/trust_manager.rs`.
    let stricter = ["sha1", "rsa_1024", "authority_below_middle"];
    let folder = tempfile::tempdir().unwrap();
    let certificates = Certificate::all(folder.path());
    let ours = certificates.iter().find(|certificate| certificate.name == "both").unwrap();
    for certificate in certificates.iter().filter(|found| !stricter.contains(&&*found.name)) {
        let context = ours.context(TlsSide::Quorum, &certificate.trust_store);
        shake_hands(&mut java, certificate, &context, &ours.trust_store);
        if ["plain", "rsa_2048", "version_1"].contains(&&*certificate.name) {
            let old = |settings: &mut TlsSettings| {
                settings.enabled_protocols = Some("TLSv1.2".to_owned());
            };
            let context = ours.context_with(TlsSide::Quorum, &certificate.trust_store, old);
            shake_hands(&mut java, certificate, &context, &ours.trust_store);
        }
    }
}

/// Connects `openssl s_client` to a server with this context. Returns its output.
fn openssl_client(server: &TlsContext, client: &Certificate, options: &[&str]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let has_ended = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            loop {
                let wire = Wire::from(listener.accept().unwrap().0);
                if has_ended.load(Ordering::Relaxed) {
                    return;
                }
                // The client's output tells how it went.
                if server.accept(&wire, Instant::now() + PATIENCE).is_ok() {
                    let _ = (&wire).write_all(b"z").and_then(|()| wire.shutdown(Shutdown::Both));
                }
            }
        });
        let mut openssl = Command::new("openssl");
        openssl.args(["s_client", "-ign_eof", "-connect", &address]).args(options);
        openssl.arg("-cert").arg(&client.key_store).arg("-key").arg(&client.key_store);
        let output = run(&mut openssl, PATIENCE).1;
        has_ended.store(true, Ordering::Relaxed);
        TcpStream::connect(&address).unwrap(); // Ends the thread.
        output
    })
}

#[test]
fn openssl_gets_the_versions_and_suites_of_java_and_resumes_nothing() {
    if Command::new("openssl").arg("version").output().is_err() {
        return skip("TLS with OpenSSL", "there is no openssl");
    }
    let folder = tempfile::tempdir().unwrap();
    let certificates = Certificate::all(folder.path());
    let rsa = certificates.iter().find(|certificate| certificate.name == "rsa_2048").unwrap();
    let [clients, quorum] =
        [TlsSide::Client, TlsSide::Quorum].map(|side| rsa.context(side, &rsa.trust_store));

    let check = |server: &TlsContext, options: &[&str], expected: &str| {
        let output = openssl_client(server, rsa, options);
        assert!(output.contains(expected), "{options:?}: {output}");
    };
    check(&clients, &[], "New, TLSv1.3, Cipher is TLS_AES_256_GCM_SHA384");
    check(&clients, &["-tls1_2"], "alert protocol version");
    check(&quorum, &[], "New, TLSv1.3, Cipher is TLS_AES_256_GCM_SHA384");
    let output = openssl_client(&quorum, rsa, &["-tls1_2", "-reconnect"]);
    let fresh = output.matches("New, TLSv1.2, Cipher is ECDHE-RSA-AES128-GCM-SHA256").count();
    assert_eq!((fresh, output.matches("Reused").count()), (6, 0), "{output}");
}

#[test]
fn openssl_is_connected_to() {
    if Command::new("openssl").arg("version").output().is_err() {
        return skip("TLS with OpenSSL", "there is no openssl");
    }
    let folder = tempfile::tempdir().unwrap();
    let certificates = Certificate::all(folder.path());
    let own = certificates.iter().find(|certificate| certificate.name == "both").unwrap();
    let mut openssl = Command::new("openssl");
    openssl.args(["s_server", "-accept", "127.0.0.1:0", "-rev", "-verify_return_error"]);
    openssl.args(["-Verify", "1", "-CAfile"]).arg(&own.trust_store);
    openssl.arg("-cert").arg(&own.key_store).arg("-key").arg(&own.key_store);
    openssl.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut openssl = Helper(openssl.spawn().unwrap());
    let mut lines = BufReader::new(openssl.0.stdout.take().unwrap()).lines().map(Result::unwrap);
    let address = lines.find_map(|line| line.strip_prefix("ACCEPT ").map(str::to_owned)).unwrap();
    for side in [TlsSide::Client, TlsSide::Quorum] {
        let wire = Wire::from(TcpStream::connect(&address).unwrap());
        let context = own.context(side, &own.trust_store);
        context.connect(&wire, "localhost", Instant::now() + PATIENCE).unwrap();
        wire.set_read_timeout(Some(PATIENCE)).unwrap();
        (&wire).write_all(b"abc\n").unwrap();
        let mut answer = [0; 4];
        (&wire).read_exact(&mut answer).unwrap();
        assert_eq!(&answer, b"cba\n");
    }
}
