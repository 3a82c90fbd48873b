//! `zabkeeper limit` and `close-session` at one server. A slow machine only makes requests slower, so
//! the tests assert that limited ones take long, and read from the counters that others did not wait.

use std::io::Write;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use serde_json::Value;
use zabkeeper::client::ZooKeeper;
use zabkeeper::jute::Jute;
use zabkeeper::proto::messages::{GetDataRequest, SetDataRequest};
use zabkeeper::proto::{Acl, Code, CreateMode, OpCode};

use super::{ServerWithAdmin, get_as, start};
use crate::support::http::request;
use crate::support::outcome::zabkeeper;
use crate::support::peer::op_create;
use crate::support::server::{Target, four_letter_word};
use crate::support::wire::{Wire, new_session, request_frame};
use crate::support::{TIMEOUT, wait_until};

/// The requests that the only limit has matched, and those that it has delayed.
fn counts(server: &ServerWithAdmin) -> [u64; 2] {
    let answer: Value =
        serde_json::from_slice(&get_as(server, "/commands/limits", "ip").content).unwrap();
    ["matched", "delayed"].map(|key| answer["limits"][0][key].as_u64().unwrap())
}

fn time(work: impl FnOnce()) -> Duration {
    let begun = Instant::now();
    work();
    begun.elapsed()
}

fn read(client: &mut ZooKeeper, path: &str, count: usize) {
    (0..count).for_each(|_| _ = client.exists(path, false).unwrap());
}

#[test]
fn a_limited_client_is_slowed_and_keeps_its_order() {
    let server = start(Target::Zabkeeper, &["forceSync=no"]);
    let mut client = server.session();
    client.multi(vec![op_create("/a", 0), op_create("/ab", 0)]).unwrap();
    let listed = server.run("limit", "--subtree /a/* --requests 100").done();
    assert!(listed.contains("enforce") && listed.ends_with("subtree=/a\n"), "{listed}");
    read(&mut client, "/ab", 50);
    assert_eq!(counts(&server), [0, 0]);
    let taken = time(|| {
        let send = |version| {
            let set = SetDataRequest { path: "/a".into(), data: None, version };
            let get = GetDataRequest { path: "/a".into(), watch: false };
            [
                client.send(OpCode::SetData, &set).unwrap(),
                client.send(OpCode::GetData, &get).unwrap(),
            ]
        };
        let xids: Vec<i32> = (0..30).flat_map(send).collect();
        xids.iter()
            .for_each(|xid| assert_eq!(client.receive(*xid).unwrap().code(), Some(Code::Ok)));
    });
    assert!(taken >= Duration::from_millis(480), "{taken:?}");
    // Any operation of a multi counts.
    client.multi(vec![op_create("/ab/c", 0), op_create("/a/c", 0)]).unwrap();
    assert_eq!(counts(&server)[0], 61);
    assert_eq!(server.run("limit", "--subtree /a --remove").done(), "No limits.\n");
    server.run("limit", "--subtree /a --remove").assert_refused("There is no limit on subtree=/a");
}

#[test]
fn a_new_session_escapes_no_limit_on_its_address_or_identity() {
    let server = start(Target::Zabkeeper, &["forceSync=no"]);
    for (whom, matched) in [("--address 127.0.0.0/8", 30), ("--identity DIGEST:bob", 20)] {
        server.run("limit", &format!("{whom} --requests 40")).done();
        let taken = time(|| {
            for _ in 0..10 {
                let mut client = server.session();
                client.auth("digest", b"bob:secret").unwrap();
                read(&mut client, "/", 1);
                client.close().unwrap();
            }
        });
        assert!(taken >= Duration::from_millis(370), "{whom}: {taken:?}");
        assert_eq!(counts(&server)[0], matched, "{whom}");
        server.run("limit", &format!("{whom} --remove")).done();
    }
    for whom in
        ["--address 192.0.2.1", "--identity digest:ann", "--address 127.0.0.1 --subtree /other"]
    {
        server.run("limit", &format!("{whom} --requests 1")).done();
        read(&mut server.session(), "/", 5);
        assert_eq!(counts(&server), [0, 0], "{whom}");
        server.run("limit", &format!("{whom} --remove")).done();
    }
}

#[test]
fn closing_the_connection_drops_the_requests_that_wait() {
    let server = start(Target::Zabkeeper, &["forceSync=no", "4lw.commands.whitelist=srvr"]);
    let mut client = server.session();
    client.multi(vec![op_create("/w", 0)]).unwrap();
    server.run("limit", "--subtree /w --requests 1").done();
    let set = SetDataRequest { path: "/w".into(), data: None, version: -1 };
    (0..100).for_each(|_| _ = client.send(OpCode::SetData, &set).unwrap());
    wait_until(TIMEOUT, || (counts(&server)[1] > 0).then_some(())).expect("a request waits");
    drop(client);
    let is_gone = || server.server.word("srvr").contains("Connections: 1\n").then_some(());
    wait_until(TIMEOUT, is_gone).expect("the connection ends");
    let version = server.session().exists("/w", false).unwrap().unwrap().version;
    assert!(version < 50, "{version}");
}

#[test]
fn new_sessions_that_wait_leave_room_for_those_that_return() {
    let server = start(Target::Zabkeeper, &["maxClientCnxns=8", "4lw.commands.whitelist=srvr"]);
    server.run("limit", "--address 127.0.0.1 --bytes 1").done();
    let flood = [0; 20].map(|_| {
        let mut wire = TcpStream::connect(server.server.addr()).unwrap();
        // The server may have closed it already.
        let _ = wire.write_all(&zabkeeper::client::frame(&new_session(600_000).to_bytes()));
        wire
    });
    let has_at_most = |max: usize| {
        let text = four_letter_word(server.server.addr(), "srvr").ok()?;
        let count = text.lines().find_map(|line| line.strip_prefix("Connections: "))?;
        (count.parse::<usize>().unwrap() <= max).then_some(())
    };
    wait_until(TIMEOUT, || has_at_most(6)).expect("half of the connections stay free");
    drop(flood);
    wait_until(TIMEOUT, || has_at_most(1)).expect("no wait outlasts its client");
}

#[test]
fn replies_count_as_bytes() {
    let server = start(Target::Zabkeeper, &[]);
    let mut client = server.session();
    client
        .create("/big", Some(&[7; 100 << 10]), &Acl::open_unsafe(), CreateMode::Persistent)
        .unwrap();
    server.run("limit", "--subtree /big --bytes 1MB").done();
    let taken = time(|| (0..7).for_each(|_| drop(client.get("/big", false).unwrap())));
    assert!(taken >= Duration::from_millis(480), "{taken:?}");

    // Also those of reads that are sent together with a write.
    server.run("limit", "--subtree /big --bytes 1MB").done();
    let set = SetDataRequest { path: "/".into(), data: None, version: -1 }.to_bytes();
    let get = GetDataRequest { path: "/big".into(), watch: false }.to_bytes();
    let mut wire = Wire::open(server.server.addr());
    wire.handshake(&new_session(20_000)).unwrap();
    let frames = (1..=8).flat_map(|xid| {
        let (op, body) = if xid == 1 { (OpCode::SetData, &set) } else { (OpCode::GetData, &get) };
        zabkeeper::client::frame(&request_frame(xid, op.as_i32(), body))
    });
    let taken = time(|| {
        wire.send_raw(&Vec::from_iter(frames));
        (1..=8).for_each(|xid| assert_eq!(wire.packet().header.xid, xid));
    });
    assert!(taken >= Duration::from_millis(480), "{taken:?}");
}

#[test]
fn each_operation_of_a_multi_counts() {
    let server = start(Target::Zabkeeper, &["forceSync=no"]);
    let mut client = server.session();
    server.run("limit", "--subtree / --requests 100").done();
    let taken = time(|| {
        client.multi((0..60).map(|n| op_create(&format!("/{n}"), 0)).collect()).unwrap();
        read(&mut client, "/", 1);
    });
    assert!(taken >= Duration::from_millis(480), "{taken:?}");
}

#[test]
fn clients_without_a_thread_are_limited_too() {
    let server = start(Target::Zabkeeper, &["idleConnectionParkMs=1"]);
    let mut clients = [0; 20].map(|_| server.session());
    server.run("limit", "--address 127.0.0.1 --requests 40").done();
    let taken = time(|| clients.iter_mut().for_each(|client| read(client, "/", 1)));
    assert!(taken >= Duration::from_millis(370), "{taken:?}");
    assert_eq!(counts(&server)[0], 20);
}

#[test]
fn a_limit_that_only_reports_delays_nothing_and_a_removed_one_ends_the_wait() {
    let mut server = start(Target::Zabkeeper, &[]);
    let mut client = server.session();
    // Enforced, these would take days.
    server.run("limit", "--subtree / --bytes 1 --report-only").done();
    let taken = time(|| read(&mut client, "/", 100));
    assert!(taken < TIMEOUT && counts(&server) == [100, 99], "{taken:?} {:?}", counts(&server));

    server.run("limit", "--subtree / --requests 1").done();
    let get = GetDataRequest { path: "/".into(), watch: false };
    let xids = [0; 100].map(|_| client.send(OpCode::GetData, &get).unwrap());
    wait_until(TIMEOUT, || (counts(&server)[1] > 0).then_some(())).expect("a request waits");
    server.run("limit", "--subtree / --remove").done();
    assert!(time(|| xids.iter().for_each(|xid| drop(client.receive(*xid).unwrap()))) < TIMEOUT);

    // A wait does not hold up the server's end either.
    server.run("limit", "--subtree / --requests 1").done();
    (0..100).for_each(|_| drop(client.send(OpCode::GetData, &get)));
    assert!(server.server.stop().success());
    server.server.restart();
    assert_eq!(server.run("limit", "").done(), "No limits.\n");
}

#[test]
fn a_session_outlives_a_wait_of_more_than_its_timeout() {
    let server = start(Target::Zabkeeper, &[]);
    server.run("limit", "--subtree /lock --bytes 1").done();
    let mut client = ZooKeeper::connect(server.server.addr(), 3000, TIMEOUT).unwrap();
    client.create("/lock", None, &Acl::open_unsafe(), CreateMode::Ephemeral).unwrap();
    let get = GetDataRequest { path: "/lock".into(), watch: false };
    let taken = time(|| {
        for xid in [0; 6].map(|_| client.send(OpCode::GetData, &get).unwrap()) {
            assert_eq!(client.receive(xid).unwrap().code(), Some(Code::Ok));
        }
    });
    assert!(taken > Duration::from_secs(4), "{taken:?}");
}

#[test]
fn a_limit_is_shown_by_status_and_the_page_and_can_end_by_itself() {
    let server = start(Target::Zabkeeper, &["admin.page.enabled=true"]);
    let status = || zabkeeper(&format!("status {}", server.server.addr())).done();
    let set = server.run("limit", "--subtree /a --requests 1 --for 1h --json").json();
    assert!((3000..=3600).contains(&set["limits"][0]["seconds_left"].as_i64().unwrap()), "{set}");
    for text in [status(), server.get("/page/overview").text()] {
        assert!(text.contains("Rate limits are set: 1."), "{text}");
    }
    server
        .run("limit", "--subtree /a --requests 1 --for 1")
        .assert_wrong_usage("such as 1.5s or 12h");
    server.run("limit", "--subtree /a --requests 1 --for 200ms").done();
    // Under the limit this would outlast the test.
    read(&mut server.session(), "/a", 1000);
    wait_until(TIMEOUT, || (!status().contains("Rate limits")).then_some(())).unwrap();
}

#[test]
fn wrong_limits_are_refused_and_all_remedies_need_authorisation() {
    let server = start(Target::Zabkeeper, &[]);
    for (args, part) in [
        ("--address host", "address=host: expected an IP address"),
        ("--address 10.0.0.0/33", "expected an IP address"),
        ("--identity bob", "expected SCHEME:USER"),
        ("--identity digset:bob", "with one of digest, sasl"),
        ("--identity digest:bob:secret", "without a password"),
        ("--subtree a", "subtree=a: "),
    ] {
        server.run("limit", &format!("{args} --requests 1")).assert_wrong_usage(part);
    }
    let post = |query: &str| {
        let head =
            format!("POST /commands/set_limit?{query} HTTP/1.0\r\nAuthorization: ip\r\n\r\n");
        request(server.admin.addr(), &head, b"").status
    };
    for query in [
        "subtree=/a",
        "requests=1",
        "subtree=/a&requests=-1",
        "subtree=/a&bytes=1&mode=x",
        "subtree=/a&bytes=1&adress=10.0.0.7",
    ] {
        assert_eq!(post(query), 400, "{query}");
    }
    let statuses = Vec::from_iter((0..65).map(|n| post(&format!("subtree=/{n}&requests=1"))));
    assert_eq!(statuses, [&[200; 64][..], &[409]].concat());

    let mut client = server.session();
    client.auth("digest", b"bob:secret").unwrap();
    client.set_acl("/", &[Acl::new(31, "auth", "")], -1).unwrap();
    let session = client.session_id().to_string();
    for (command, args) in [
        ("limit", ""),
        ("limit", "--subtree /0 --requests 2"),
        ("limit", "--subtree /0 --remove"),
        ("reload", ""),
        ("close-session", &session),
    ] {
        server.run(command, args).assert_refused("Not authorized");
        server.run(command, &format!("{args} {}", server.as_bob())).done();
    }
}

#[test]
fn a_closed_session_loses_its_connection_and_its_ephemerals() {
    let server = start(Target::Zabkeeper, &[]);
    let (mut other, open) = (server.session(), Acl::open_unsafe());
    for is_connected in [true, false] {
        let mut client = server.session();
        client.create("/lock", None, &open, CreateMode::Ephemeral).unwrap();
        let session = client.session_id().to_string();
        let mut client = is_connected.then_some(client);
        server.run("close-session", &session).done();
        let is_gone = || other.exists("/lock", false).unwrap().is_none().then_some(());
        wait_until(TIMEOUT, is_gone).expect("the node is deleted");
        client.iter_mut().for_each(|client| client.raw().expect_closed().unwrap());
    }
    server.run("close-session", "0x7").assert_refused("This server has no session 0x7");
    server.run("close-session", "seven").assert_wrong_usage("expected an id");
}
