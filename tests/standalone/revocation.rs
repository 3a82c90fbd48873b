//! How a server gets CRLs and OCSP responses: from web servers of today, through a proxy, and while a
//! responder is stuck.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Instant;

use zabkeeper::compare::launch::Implementation;
use zabkeeper::config::{TlsSettings, TlsSide};
use zabkeeper::network::reserved_port::Port;
use zabkeeper::network::wire::Wire;
use zabkeeper::tls::context::TlsContext;

use crate::support::certificates::Certificates;
use crate::support::server::{Setup, Target, TestServer, targets};
use crate::support::{TIMEOUT, wait_until};

/// A CA whose certificates name places on a web server.
struct Authority {
    certificates: Certificates,
    listener: TcpListener,
    /// `127.0.0.1:PORT`.
    web: SocketAddr,
}

impl Authority {
    fn new() -> Authority {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let web = listener.local_addr().unwrap();
        Authority { certificates: Certificates::generated("P-256", "/CN=server"), listener, web }
    }

    /// Answers each target with its response, until the process ends. Like Envoy, it refuses HTTP/1.0.
    fn serve(&self, responses: &[(&str, String)]) {
        let responses = responses.iter().map(|(target, text)| (target.to_string(), text.clone()));
        let responses: BTreeMap<String, String> = responses.collect();
        let listener = self.listener.try_clone().unwrap();
        thread::spawn(move || {
            while let Ok((mut socket, _)) = listener.accept() {
                let lines = BufReader::new(&socket).lines().map_while(Result::ok);
                let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
                let response = match head.join(" ").split(' ').collect::<Vec<_>>()[..] {
                    [_, target, "HTTP/1.1", ..] => {
                        responses.get(target).cloned().unwrap_or(empty("404 Not Found"))
                    }
                    _ => empty("426 Upgrade Required"),
                };
                let _ = socket.write_all(response.as_bytes()); // The client may be gone.
            }
        });
    }

    fn start(&self, target: Target, option: &str, properties: &[&str]) -> (TestServer, Port) {
        let port = Port::claim().unwrap();
        let [key_store, trust_store] = self.certificates.conf("ssl.");
        let conf = [
            "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
            "4lw.commands.whitelist=*",
            &format!("secureClientPort={}", port.number()),
            &key_store,
            &trust_store,
            option,
        ];
        let mut setup = Setup::new(&conf, &[]);
        setup.properties.extend(properties.iter().map(|property| property.to_string()));
        (TestServer::start(target, &setup), port)
    }

    /// Whether the server answers a client with this key store.
    fn is_let_in(&self, port: &Port, key_store: &Path) -> bool {
        let client = TlsContext::load(&TlsSettings {
            key_store_location: Some(key_store.to_owned()),
            trust_store_location: Some(self.certificates.trust_store()),
            ..TlsSettings::new(TlsSide::Client)
        });
        // Java opens this port after the plain one.
        let mut wire = wait_until(TIMEOUT, || Wire::connect(&port.addr(), TIMEOUT).ok()).unwrap();
        let deadline = Instant::now() + TIMEOUT;
        client.unwrap().connect(&wire, "127.0.0.1", deadline).unwrap();
        wire.write_all(b"ruok").and_then(|()| wire.until(deadline).read_exact(&mut [0; 4])).is_ok()
    }
}

/// A response without a body. Headers may follow the status.
fn empty(status: &str) -> String {
    format!("HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
}

fn chunked(body: &[u8]) -> String {
    let chunks = body.chunks(100).chain([&[][..]]).map(|chunk| str::from_utf8(chunk).unwrap());
    let chunks: String = chunks.map(|chunk| format!("{:x}\r\n{chunk}\r\n", chunk.len())).collect();
    format!("HTTP/1.1 200 OK\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n{chunks}")
}

#[test]
fn crls_are_fetched_from_wherever_java_gets_them() {
    let (ca, proxy) = (Authority::new(), Authority::new());
    let (web, list) = (ca.web, chunked(&ca.certificates.crl()));
    ca.serve(&[
        ("/a/list", list.clone()),
        ("/a/relative", empty("302 Found\r\nLocation: list")),
        ("/b/dots", empty("301 Moved\r\nLocation: ../a/list")),
        ("/host", empty(&format!("307 Moved\r\nLocation: //{web}/a/list"))),
        ("/foreign", chunked(&proxy.certificates.crl())),
    ]);
    // Only the proxy has this file. The URL has a name, because loopback addresses bypass a proxy.
    let behind_proxy = format!("http://ca.test:{}/proxied", web.port());
    proxy.serve(&[(&behind_proxy, list)]);
    let hosts = ca.certificates.key_store().with_file_name("hosts");
    std::fs::write(&hosts, "127.0.0.1 localhost ca.test direct.test\n").unwrap();
    let properties = [
        "http.proxyHost=127.0.0.1",
        &format!("http.proxyPort={}", proxy.web.port()),
        "http.nonProxyHosts=direct.*",
        &format!("jdk.net.hosts.file={}", hosts.display()),
    ];
    std::fs::write(hosts.with_file_name("a list"), ca.certificates.crl()).unwrap();
    let file = hosts.with_file_name("a%20list").display().to_string();
    let clients = [
        ("file", format!("file://{file}"), true),
        ("short", format!("file:{file}"), true),
        ("localhost", format!("FILE://localhost{file}"), true),
        ("missing", format!("file://{file}s"), false),
        ("chunks", format!("http://{web}/a/list"), true),
        ("relative", format!("http://{web}/a/relative"), true),
        ("dots", format!("http://{web}/b/dots"), true),
        ("host", format!("http://{web}/host"), true),
        ("foreign", format!("http://{web}/foreign"), false),
        ("second", format!("http://{web}/foreign,URI:http://{web}/a/list"), true),
        ("error", format!("http://{web}/missing,URI:http://{web}/a/list"), true),
        ("proxy", behind_proxy, true),
        ("exception", format!("http://direct.test:{}/a/list", web.port()), true),
    ];
    let clients = clients.map(|(name, url, is_valid)| {
        (ca.certificates.issue(name, &format!("crlDistributionPoints=URI:{url}")), is_valid)
    });
    let beside_a_file =
        [("http", format!("http://{web}/foreign")), ("https", format!("https://{web}/"))];
    let beside_a_file = beside_a_file.map(|(name, url)| {
        ca.certificates.issue(name, &format!("crlDistributionPoints=URI:file:{file},URI:{url}"))
    });
    for &target in targets() {
        let (server, port) = ca.start(target, "ssl.crl=true", &properties);
        // Deliberate difference: a file does not replace a server's list.
        for key_store in &beside_a_file {
            let is_let_in = ca.is_let_in(&port, key_store);
            assert_eq!(is_let_in, target == Target::Java, "{target}: {key_store:?}");
        }
        for (key_store, is_valid) in &clients {
            let is_let_in = ca.is_let_in(&port, key_store);
            assert_eq!(is_let_in, *is_valid, "{target}: {key_store:?}\n{}", server.log_tail());
        }
    }
}

#[test]
fn a_silent_responder_does_not_keep_the_crl_from_being_fetched() {
    let ca = Authority::new();
    // The kernel accepts its connections, and nobody answers.
    let responder = TcpListener::bind("127.0.0.1:0").unwrap();
    let list = String::from_utf8(ca.certificates.crl()).unwrap();
    let (folder, web) = (ca.certificates.key_store().with_file_name(""), ca.web);
    std::fs::write(folder.join("list"), list).unwrap();
    crate::support::certificates::serve(ca.listener.try_clone().unwrap(), &folder);
    let extensions = format!(
        "crlDistributionPoints=URI:http://{web}/list\nauthorityInfoAccess=OCSP;URI:http://{}/",
        responder.local_addr().unwrap()
    );
    let clients: Vec<_> =
        (0..10).map(|n| ca.certificates.issue(&format!("client{n}"), &extensions)).collect();
    let (server, port) = ca.start(Target::Zabkeeper, "ssl.ocsp=true", &[]);
    thread::scope(|scope| {
        let attempts: Vec<_> =
            clients.iter().map(|client| scope.spawn(|| ca.is_let_in(&port, client))).collect();
        for attempt in attempts {
            assert!(attempt.join().unwrap(), "{}", server.log_tail());
        }
    });
}

/// The other user of the client of HTTP.
#[test]
fn leader_transfer_works_behind_a_proxy_that_refuses_http_1_0() {
    let proxy = Authority::new();
    proxy.serve(&[("/commands/leader", chunked(br#"{"is_leader": true, "leader_id": 2}"#))]);
    let Implementation::Zabkeeper { binary } = Target::Zabkeeper.implementation() else {
        unreachable!()
    };
    let args = ["leader", "transfer", "--to", "2", "--admin", &proxy.web.to_string()];
    let output = Command::new(binary).args(args).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout), "Server 2 leads already.\n", "{output:?}");
}
