//! The machine's limits: the descriptors run out, or the server stands still.

use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use zabkeeper::client::{RawConnection, ZooKeeper, new_session_request};
use zabkeeper::compare::launch::{Implementation, Server, Setup};
use zabkeeper::proto::messages::{GetDataRequest, SetDataRequest};
use zabkeeper::proto::{Acl, CreateMode, OpCode};

use crate::support::executable::write_script;
use crate::support::server::{Target, TestServer};
use crate::support::{TIMEOUT, wait_until};

/// Without a descriptor for the next log or snapshot a server would end.
#[test]
fn clients_leave_descriptors_for_logs_and_snapshots() {
    let dir = tempfile::tempdir().unwrap();
    let limited = dir.path().join("zabkeeper");
    let script =
        format!("#!/bin/sh\nulimit -n 64\nexec \"{}\" \"$@\"\n", env!("CARGO_BIN_EXE_zabkeeper"));
    write_script(&limited, &script);
    let setup = Setup::new(&["maxClientCnxns=0"], &["zookeeper.snapCount=100"]);
    let mut server = Server::start(&Implementation::Zabkeeper { binary: limited }, &setup).unwrap();

    let mut client = RawConnection::connect(server.addr(), TIMEOUT).unwrap();
    client.handshake(&new_session_request(30_000)).unwrap();
    let mut silent = Vec::new();
    let is_refused = wait_until(TIMEOUT, || {
        let mut connection = RawConnection::connect(server.addr(), TIMEOUT).ok()?;
        let is_taken = connection.stays_silent(Duration::from_millis(20)).ok()?;
        silent.push(connection);
        (!is_taken).then_some(())
    });
    assert!(is_refused.is_some() && silent.len() < 64, "{} connections", silent.len());
    for xid in 1..=1000 {
        let (path, data) = ("/zookeeper/quota".to_owned(), Some(vec![7].into()));
        let set = SetDataRequest { path: path.into(), data, version: -1 };
        assert_eq!(client.call(xid, OpCode::SetData, &set).unwrap().header.err, 0);
    }
    let count = |prefix: &str| {
        let files = std::fs::read_dir(server.version_dir()).unwrap();
        let names = files.map(|file| file.unwrap().file_name().into_string().unwrap());
        names.filter(|name| name.starts_with(prefix)).count()
    };
    assert!(count("log.") > 3, "the log was not rolled");
    wait_until(TIMEOUT, || (count("snapshot.") > 1).then_some(())).expect("a snapshot is written");
    assert!(server.is_running());
}

/// A suspended process, a throttled container, a machine that is moved: the pings of the clients wait
/// in the sockets. In Java all these sessions expire.
#[test]
fn no_session_expires_because_the_server_stood_still() {
    const TIMEOUT_MS: i32 = 4000;
    let server = TestServer::start(Target::Zabkeeper, &Setup::default().tick(1000));
    let pid = Pid::from_raw(server.pid().unwrap() as i32).unwrap();
    let mut clients: Vec<RawConnection> = (0..50)
        .map(|_| {
            let mut client = RawConnection::connect(server.addr(), TIMEOUT).unwrap();
            let session = client.handshake(&new_session_request(TIMEOUT_MS)).unwrap();
            assert_eq!(session.timeout_ms, TIMEOUT_MS);
            client
        })
        .collect();
    let mut ping_for = |time: Duration| {
        let start = Instant::now();
        while start.elapsed() < time {
            for client in &mut clients {
                client.send_ping().unwrap();
            }
            std::thread::park_timeout(Duration::from_millis(500));
        }
    };
    kill_process(pid, Signal::STOP).unwrap();
    ping_for(Duration::from_millis(7000));
    kill_process(pid, Signal::CONT).unwrap();
    // Long enough for sessions to expire.
    ping_for(Duration::from_millis(2500));
    assert!(!server.log().contains("Expiring session"), "{}", server.log_tail());
    assert!(server.log().contains("stood still"));
}

/// More clients stall than there are turns, each after enough reads to need one.
#[test]
fn stalled_readers_keep_no_turn() {
    let conf = ["maxClientCnxns=0", "maxSessionTimeout=600000", "idleConnectionParkMs=0"];
    let binary = env!("CARGO_BIN_EXE_zabkeeper").into();
    let server =
        Server::start(&Implementation::Zabkeeper { binary }, &Setup::new(&conf, &[])).unwrap();
    let reader = || {
        let mut client = ZooKeeper::connect(server.addr(), 600_000, TIMEOUT).unwrap();
        (0..50).for_each(|_| drop(client.get("/", false).unwrap()));
        client
    };
    let big = vec![7; 500_000];
    reader().create("/big", Some(&big), &Acl::open_unsafe(), CreateMode::Persistent).unwrap();
    let get = GetDataRequest { path: "/big".to_owned(), watch: false };
    let mut stalled = Vec::new();
    for _ in 0..2 * std::thread::available_parallelism().unwrap().get() + 2 {
        let mut in_a_packet = reader();
        in_a_packet.raw().send_bytes(&[0, 0, 0, 9, 0]).unwrap();
        let mut not_reading = reader();
        for _ in 0..40 {
            not_reading.send(OpCode::GetData, &get).unwrap();
        }
        stalled.extend([in_a_packet, not_reading]);
    }
    assert_eq!(reader().get("/big", false).unwrap().1.data_length, 500_000);
}
