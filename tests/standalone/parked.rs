//! Active clients have their own threads, and silent ones give them up. They must not notice.

use std::fs;
use std::time::{Duration, Instant};

use zabkeeper::client::{ClientError, ZooKeeper, request_frame};
use zabkeeper::jute::Jute;
use zabkeeper::proto::messages::{EVENT_XID, SetDataRequest, SetDataResponse};
use zabkeeper::proto::{Acl, CreateMode, EventType, OpCode};

use crate::support::pipelines::{HALF_SHARE_THREADS, check_pipelines};
use crate::support::server::{Setup, Target, TestServer};
use crate::support::{TIMEOUT, wait_until};

fn start() -> TestServer {
    let conf = ["idleConnectionParkMs=20", "4lw.commands.whitelist=*"];
    TestServer::start(Target::Zabkeeper, &Setup::new(&conf, &[]))
}

fn connect(server: &TestServer, timeout_ms: i32) -> ZooKeeper {
    ZooKeeper::connect(server.addr(), timeout_ms, TIMEOUT).unwrap()
}

/// The number of threads that serve connections, or wait for one.
pub fn threads(server: &TestServer) -> usize {
    let tasks = fs::read_dir(format!("/proc/{}/task", server.pid().unwrap())).unwrap();
    let names = tasks.filter_map(|task| fs::read_to_string(task.ok()?.path().join("comm")).ok());
    names.filter(|name| name.starts_with("Cnxn-")).count()
}

/// Waits until all connections are parked, and their threads have ended.
#[track_caller]
pub fn await_parked(server: &TestServer) {
    let parked = wait_until(TIMEOUT, || (threads(server) == 0).then_some(()));
    assert!(parked.is_some(), "{} threads", threads(server));
}

/// Keeps the clients busy until the server has had `expected` threads for them for two seconds. A thread
/// without a connection would have ended by then.
#[track_caller]
fn await_steady_threads(server: &TestServer, clients: &mut [ZooKeeper], expected: usize) {
    let mut since = Instant::now();
    let steady = wait_until(TIMEOUT, || {
        for client in clients.iter_mut() {
            client.get("/", false).unwrap();
        }
        if threads(server) != expected {
            since = Instant::now();
        }
        (since.elapsed() > Duration::from_secs(2)).then_some(())
    });
    assert!(steady.is_some(), "{} threads, and not {expected}", threads(server));
}

fn connect_many(server: &TestServer, count: usize) -> Vec<ZooKeeper> {
    (0..count).map(|_| connect(server, 600_000)).collect()
}

fn start_for_many(more: &[&str]) -> TestServer {
    let conf = [&["maxClientCnxns=0", "maxSessionTimeout=600000"], more].concat();
    TestServer::start(Target::Zabkeeper, &Setup::new(&conf, &[]))
}

#[test]
fn each_busy_client_has_its_own_thread_by_default() {
    // On a crowded machine, one round over all clients takes longer than the default idle time.
    let server = start_for_many(&["idleConnectionParkMs=10m"]);
    let mut clients = connect_many(&server, 100);
    await_steady_threads(&server, &mut clients, 100);
    clients.extend(connect_many(&server, 200));
    await_steady_threads(&server, &mut clients, 256);
}

#[test]
fn the_threads_of_idle_clients_go_to_those_that_had_none() {
    let server = start_for_many(&["dedicatedConnectionThreads=4"]);
    let mut clients = connect_many(&server, 4);
    await_steady_threads(&server, &mut clients, 4);
    clients.extend(connect_many(&server, 2));
    await_steady_threads(&server, &mut clients, 4);
    await_steady_threads(&server, &mut clients[4..], 2);
}

#[test]
fn the_settings_say_how_many_busy_clients_have_a_thread() {
    let cases: [(&[&str], usize); 3] = [
        (&["dedicatedConnectionThreads=4"], 4),
        (&["dedicatedConnectionThreads=0"], 0),
        (&["dedicatedConnectionThreads=4", "idleConnectionParkMs=0"], 20),
    ];
    for (conf, expected) in cases {
        let server = start_for_many(conf);
        await_steady_threads(&server, &mut connect_many(&server, 20), expected);
    }
}

#[test]
fn a_client_that_pauses_for_less_than_the_idle_time_is_active() {
    let server = start_for_many(&["idleConnectionParkMs=20s"]);
    let mut client = connect(&server, 600_000);
    await_parked(&server);
    client.ping().unwrap();
    assert_eq!(threads(&server), 0, "a ping is no activity");
    client.get("/", false).unwrap();
    assert_eq!(threads(&server), 1);
}

#[test]
fn silent_clients_cost_no_thread_and_miss_nothing() {
    let mut server = start();
    let (mut a, mut b) = (connect(&server, 20_000), connect(&server, 20_000));
    a.create("/a", Some(b"1"), &Acl::open_unsafe(), CreateMode::Persistent).unwrap();
    b.get("/a", true).unwrap();
    await_parked(&server);

    b.ping().unwrap();
    assert_eq!(threads(&server), 0, "a ping needs none");
    a.set("/a", Some(b"2"), -1).unwrap();
    let event = b.next_event(TIMEOUT).unwrap().expect("an event").event;
    assert_eq!((event.path.as_str(), event.event_type), ("/a", EventType::NodeDataChanged as i32));
    assert_eq!(b.get("/a", false).unwrap().0.as_deref(), Some(&b"2"[..]));
    let cons = server.word("cons");
    let line = cons.lines().find(|line| line.contains("lop=GETD")).expect("b's connection");
    // The connect request, two gets and the ping; the event is the fifth packet to b.
    assert!(line.contains("(queued=0,recved=4,sent=5,"), "{line}");

    await_parked(&server);
    a.close().unwrap();
    server.stop();
    assert!(matches!(b.ping(), Err(ClientError::Closed | ClientError::Io(_))));
}

#[test]
fn a_parked_session_expires_unless_it_pings() {
    let server = start();
    let (mut silent, mut pings) = (connect(&server, 1000), connect(&server, 1000));
    let acl = Acl::open_unsafe();
    silent.create("/silent", None, &acl, CreateMode::Ephemeral).unwrap();
    pings.create("/pings", None, &acl, CreateMode::Ephemeral).unwrap();
    let mut other = connect(&server, 20_000);
    let is_gone = || {
        pings.ping().unwrap();
        other.exists("/silent", false).unwrap().is_none().then_some(())
    };
    assert!(wait_until(TIMEOUT, is_gone).is_some());
    assert!(other.exists("/pings", false).unwrap().is_some());
    assert!(
        silent.next_event(Duration::from_secs(20)).is_err(),
        "the server closes the connection"
    );
}

#[test]
fn many_clients_with_several_requests_in_flight_are_answered_in_order() {
    let limits = [
        "globalOutstandingLimit=10000",
        "globalOutstandingLimit=20",
        "request_throttle_max_requests=9",
    ];
    for limit in limits {
        let setup = Setup::new(&["maxClientCnxns=0", HALF_SHARE_THREADS, limit], &[]);
        let server = TestServer::start(Target::Zabkeeper, &setup);
        check_pipelines(server.addr());
        let report = server.word("srvr");
        assert!(report.contains("\nOutstanding: 0\n"), "{limit}: {report}");
    }
}

/// Together they send far more than the chain takes, and the disk is slow.
#[test]
fn large_writers_with_and_without_a_thread_all_get_their_turns() {
    let server = start_for_many(&[HALF_SHARE_THREADS, "flushDelay=100", "forceSync=no"]);
    let set = SetDataRequest { path: "/".into(), data: Some(vec![7; 900_000].into()), version: -1 };
    std::thread::scope(|scope| {
        for mut client in connect_many(&server, 60) {
            let set = &set;
            scope.spawn(move || {
                for xid in [(); 2].map(|()| client.send(OpCode::SetData, set).unwrap()) {
                    assert_eq!(client.receive(xid).unwrap().header.err, 0);
                }
            });
        }
    });
    assert_eq!(connect(&server, 20_000).exists("/", false).unwrap().unwrap().version, 120);
}

/// Selector threads send the replies of such a batch while the rest of it is applied.
#[test]
fn a_long_batch_loses_no_reply_no_event_and_no_end_of_a_session() {
    const WRITES: i32 = 20;
    // The log waits for more, so that the writes of all clients are one batch.
    let conf = ["maxClientCnxns=0", "flushDelay=400", "maxWriteQueuePollTime=50"];
    let server = TestServer::start(Target::Zabkeeper, &Setup::new(&conf, &[]));
    let prepare = |number| {
        let (mut client, path) = (connect(&server, 40_000), format!("/n-{number}"));
        client.create(&path, None, &Acl::open_unsafe(), CreateMode::Persistent).unwrap();
        client.get(&path, true).unwrap();
        (client, path)
    };
    let mut clients: Vec<_> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..40).map(|number| scope.spawn(move || prepare(number))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    });
    let closes = |number: usize| number.is_multiple_of(3);
    for (number, (client, path)) in clients.iter_mut().enumerate() {
        let set = SetDataRequest { path: path.as_str().into(), data: None, version: -1 }.to_bytes();
        let frames =
            (1..=WRITES).flat_map(|xid| request_frame(xid, OpCode::SetData.as_i32(), &set));
        let mut bytes: Vec<u8> = frames.collect();
        if closes(number) {
            bytes.extend(request_frame(WRITES + 1, OpCode::CloseSession.as_i32(), &[]));
        }
        client.raw().send_bytes(&bytes).unwrap();
    }
    for (number, (client, _)) in clients.iter_mut().enumerate() {
        assert_eq!(client.raw().read_reply().unwrap().header.xid, EVENT_XID, "client {number}");
        for xid in 1..=WRITES {
            let reply = client.raw().read_reply().unwrap();
            let version = reply.decode::<SetDataResponse>().unwrap().stat.version;
            assert_eq!((reply.header.xid, version), (xid, xid), "client {number}");
        }
        if closes(number) {
            assert_eq!(client.raw().read_reply().unwrap().header.xid, WRITES + 1);
            client.raw().expect_closed().unwrap();
        } else {
            client.ping().unwrap();
        }
    }
}
