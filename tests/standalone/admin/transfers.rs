//! Long requests to the admin port: compressed, encrypted, interrupted and abandoned ones.

use std::fs;
use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::thread;

use rustix::process::{Pid, Signal, kill_process};
use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::{Acl, CreateMode};

use super::{ServerWithAdmin, get_as, start};
use crate::support::certificates::Certificates;
use crate::support::http::{read_answer, request, request_over_tls, tls_client};
use crate::support::server::{Target, both_targets};
use crate::support::{LONG_SESSION_MS, TIMEOUT, wait_until};

const NO_RATE_LIMIT: &str = "admin.rateLimiterIntervalInMS=0";
static DATA: [u8; 200_000] = [7; 200_000];

fn connect(server: &ServerWithAdmin) -> ZooKeeper {
    ZooKeeper::connect(server.server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap()
}

/// A snapshot with the node `/a`, which the server then no longer has.
fn snapshot(server: &ServerWithAdmin) -> Vec<u8> {
    let mut client = connect(server);
    client.create("/a", Some(&DATA), &Acl::open_unsafe(), CreateMode::Persistent).unwrap();
    let answer = get_as(server, "/commands/snapshot", "ip");
    assert_eq!(answer.status, 200);
    client.delete("/a", -1).unwrap();
    answer.content
}

#[track_caller]
fn assert_restored(server: &ServerWithAdmin) {
    assert!(connect(server).get("/a", false).unwrap().0.as_deref() == Some(&DATA[..]));
}

fn restore_head(snapshot: &[u8], more: &str) -> String {
    let length = snapshot.len();
    format!(
        "POST /commands/restore HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\
         Authorization: ip\r\nContent-Length: {length}\r\n{more}\r\n"
    )
}

/// Sends half of a snapshot, once the server reads the body. Returns the rest too.
fn begin_restore<'a>(server: &ServerWithAdmin, snapshot: &'a [u8]) -> (TcpStream, &'a [u8]) {
    let mut socket = TcpStream::connect(server.admin.addr()).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket.write_all(restore_head(snapshot, "Expect: 100-continue\r\n").as_bytes()).unwrap();
    let mut interim = [0; 25];
    socket.read_exact(&mut interim).unwrap();
    assert_eq!(&interim, b"HTTP/1.1 100 Continue\r\n\r\n");
    let (first, rest) = snapshot.split_at(snapshot.len() / 2);
    socket.write_all(first).unwrap();
    (socket, rest)
}

#[test]
fn restore_takes_whatever_snapshot_gives() {
    let server = start(Target::Zabkeeper, &[NO_RATE_LIMIT]);
    for &target in both_targets() {
        for (method, magic) in [("gz", &b"\x1f\x8b"[..]), ("snappy", b"\x82SNAPPY")] {
            let method = format!("snapshot.compression.method={method}");
            let snapshot = snapshot(&start(target, &[&method]));
            assert!(snapshot.starts_with(magic), "{target} {method}");
            let restore = |bytes| request(server.admin.addr(), &restore_head(bytes, ""), bytes);
            assert_eq!(restore(&snapshot[..snapshot.len() / 2]).status, 500, "{target} {method}");
            let answer = restore(&snapshot);
            assert_eq!(answer.status, 200, "{target} {method}: {}", answer.text());
            assert_restored(&server);
            connect(&server).delete("/a", -1).unwrap();
        }
    }
}

#[test]
fn a_failed_upload_is_answered_and_the_server_can_end() {
    let mut server = start(Target::Zabkeeper, &[NO_RATE_LIMIT]);
    let snapshot = snapshot(&server);
    let (ended, _) = begin_restore(&server, &snapshot);
    ended.shutdown(Shutdown::Write).unwrap();
    assert_eq!(read_answer(ended).unwrap().status, 500);
    drop(begin_restore(&server, &snapshot));
    let _stalled = begin_restore(&server, &snapshot);
    let _silent = TcpStream::connect(server.admin.addr()).unwrap();
    assert_eq!(server.server.stop().code(), Some(0));
}

#[test]
fn an_upload_survives_a_pause_of_the_process() {
    let server = start(Target::Zabkeeper, &[NO_RATE_LIMIT]);
    let snapshot = snapshot(&server);
    let (mut socket, rest) = begin_restore(&server, &snapshot);
    let id = server.server.pid().unwrap();
    let await_admin_threads = |state: &str| {
        let are_all = || {
            let threads = fs::read_dir(format!("/proc/{id}/task")).unwrap().flatten();
            let mut stats = threads.flat_map(|one| fs::read_to_string(one.path().join("stat")));
            stats.all(|stat| !stat.contains("(AdminServer") || stat.contains(state)).then_some(())
        };
        wait_until(TIMEOUT, are_all).unwrap();
    };
    let pid = Pid::from_raw(i32::try_from(id).unwrap()).unwrap();
    await_admin_threads(") S ");
    kill_process(pid, Signal::STOP).unwrap();
    await_admin_threads(") T ");
    kill_process(pid, Signal::CONT).unwrap();
    socket.write_all(rest).unwrap();
    assert_eq!(read_answer(socket).unwrap().status, 200);
    assert_restored(&server);
}

/// Passes on one connection, and what its client sends in pieces of seven bytes.
fn splitting_proxy(server: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        let (client, server) = (listener.accept().unwrap().0, TcpStream::connect(server).unwrap());
        server.set_nodelay(true).unwrap();
        thread::scope(|scope| {
            scope.spawn(|| {
                io::copy(&mut &server, &mut &client).and(client.shutdown(Shutdown::Write))
            });
            let mut piece = [0; 7];
            while let Ok(count @ 1..) = (&client).read(&mut piece)
                && (&server).write_all(&piece[..count]).is_ok()
            {}
        });
    });
    address
}

#[test]
fn long_and_split_tls_records_are_read() {
    let certificates = Certificates::new("both");
    let [key_store, trust_store] = certificates.conf("ssl.quorum.");
    let conf = [NO_RATE_LIMIT, "admin.portUnification=true", &key_store, &trust_store];
    let server = start(Target::Zabkeeper, &conf);
    let client = tls_client(&certificates, None);
    let head = format!("GET /commands/ruok HTTP/1.0\r\nCookie: a={}\r\n\r\n", "a".repeat(4200));
    for address in [server.admin.addr(), splitting_proxy(server.admin.addr())] {
        assert_eq!(request_over_tls(address, &client, &head, b"").unwrap().status, 200);
    }
    let snapshot = snapshot(&server);
    let head = restore_head(&snapshot, "");
    assert_eq!(
        request_over_tls(server.admin.addr(), &client, &head, &snapshot).unwrap().status,
        200
    );
    assert_restored(&server);
}
