//! The machine's limits: the descriptors run out, or the server stands still.

use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use zabkeeper::client::{RawConnection, ZooKeeper, four_letter_word, new_session_request};
use zabkeeper::compare::launch::{Implementation, Server, Setup};
use zabkeeper::proto::OpCode;
use zabkeeper::proto::messages::SetDataRequest;

use crate::support::server::{Target, TestServer};
use crate::support::skip::skip_unless_required;
use crate::support::{TIMEOUT, wait_until};

/// Without a descriptor for the next log or snapshot a server would end.
#[test]
fn clients_leave_descriptors_for_logs_and_snapshots() {
    let dir = tempfile::tempdir().unwrap();
    let limited = dir.path().join("zabkeeper");
    let script =
        format!("#!/bin/sh\nulimit -n 64\nexec {} \"$@\"\n", env!("CARGO_BIN_EXE_zabkeeper"));
    std::fs::write(&limited, script).unwrap();
    std::fs::set_permissions(&limited, std::fs::Permissions::from_mode(0o755)).unwrap();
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
    assert!(count("snapshot.") > 1, "no snapshot was written");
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

/// The kernel does not hold root to this limit, so the test counts the threads too.
#[test]
fn clients_leave_threads_for_probes_and_for_the_server() {
    const CLIENTS: usize = 300;
    let dir = tempfile::tempdir().unwrap();
    let limited = dir.path().join("zabkeeper");
    if !rustix::process::geteuid().is_root() {
        return skip_unless_required("ROOT", "a limit on threads would count those of other tests");
    }
    let binary = env!("CARGO_BIN_EXE_zabkeeper");
    let script = format!("#!/bin/bash\nulimit -u 128\nexec {binary} \"$@\"\n");
    std::fs::write(&limited, script).unwrap();
    std::fs::set_permissions(&limited, std::fs::Permissions::from_mode(0o755)).unwrap();
    for park in ["idleConnectionParkMs=60000", "idleConnectionParkMs=0"] {
        let setup = Setup::new(
            &["maxClientCnxns=0", "maxSessionTimeout=600000", "4lw.commands.whitelist=ruok", park],
            &[],
        );
        let binary = limited.clone();
        let server = Server::start(&Implementation::Zabkeeper { binary }, &setup).unwrap();
        let connect = || ZooKeeper::connect(server.addr(), 600_000, TIMEOUT).unwrap();
        let mut clients: Vec<ZooKeeper> = (0..CLIENTS).map(|_| connect()).collect();
        for _ in 0..3 {
            for client in &mut clients {
                client.sync("/").unwrap();
                client.children("/", false).unwrap();
            }
            let threads =
                std::fs::read_dir(format!("/proc/{}/task", server.pid().unwrap())).unwrap().count();
            assert!(threads < 100, "{threads} threads with {park}");
            assert_eq!(four_letter_word(server.addr(), "ruok", TIMEOUT).unwrap(), "imok");
            connect().set("/", None, -1).unwrap();
        }
    }
}
