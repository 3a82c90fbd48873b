//! Tests the signals that operators send, and the log lines that their tools wait for.

use std::fs;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use zabkeeper::client::{ClientError, SessionCredentials, ZooKeeper};
use zabkeeper::compare::launch::process::Process;
use zabkeeper::proto::{Acl, CreateMode, SessionId, Zxid};

use crate::support::server::{Setup, Target, TestServer};
use crate::support::{LONG_SESSION_MS, TIMEOUT, wait_until};

fn start(conf: &[&str]) -> TestServer {
    TestServer::start(Target::Zabkeeper, &Setup::new(conf, &[]))
}

fn signal(server: &TestServer, signal: Signal) {
    let pid = i32::try_from(server.pid().unwrap()).unwrap();
    kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
}

#[track_caller]
fn await_log(server: &TestServer, text: &str) {
    let is_there = || server.log().contains(text).then_some(());
    assert!(wait_until(TIMEOUT, is_there).is_some(), "no {text:?}: {}", server.log_tail());
}

#[test]
fn quit_shows_the_threads_and_the_server_serves_on() {
    let mut server = start(&[]);
    signal(&server, Signal::QUIT);
    await_log(&server, "Full thread dump");
    await_log(&server, "\"SyncThread:0\" nid=");
    await_log(&server, "\"Snapshot Thread\" nid=");
    signal(&server, Signal::USR1);
    await_log(&server, "Ignoring signal 10");
    assert!(server.word("srvr").contains("Mode: standalone"));
    assert!(server.is_running());
}

#[test]
fn hangup_opens_a_renamed_log_again() {
    let mut server = start(&[]);
    let (log, old) = (server.dir().join("server.log"), server.dir().join("server.log.1"));
    fs::rename(&log, &old).unwrap();
    signal(&server, Signal::HUP);
    await_log(&server, "again on SIGHUP");
    let before = fs::read(&old).unwrap().len();
    server.word("srvr");
    await_log(&server, "Processing srvr command");
    assert_eq!(fs::read(&old).unwrap().len(), before);
    assert!(server.is_running());
}

#[test]
fn a_full_log_is_renamed_and_its_lines_can_be_json() {
    let conf = ["log.maxfilesize=1KB", "log.maxbackupindex=2", "log.format=json"];
    let server = start(&conf);
    let path = |name: &str| server.dir().join(name);
    wait_until(TIMEOUT, || path("server.log.2").exists().then_some(())).expect("two old files");
    // A name is missing for a moment while the server renames its files.
    let read = |name| wait_until(TIMEOUT, || fs::read_to_string(path(name)).ok()).expect(name);
    // Each file has a line at least.
    assert!(read("server.log.1").len() < 3000);
    wait_until(TIMEOUT, || fs::rename(path("server.log"), path("moved")).ok()).expect("a log");
    signal(&server, Signal::HUP);
    await_log(&server, "again on SIGHUP");
    for line in read("server.log").lines() {
        let line: serde_json::Value = serde_json::from_str(line).unwrap();
        assert!(line["time"].is_string() && line["message"].is_string(), "{line}");
    }
    assert!(!path("server.log.3").exists());
}

#[test]
fn a_json_log_has_no_plain_line() {
    // Flags have a line before those of the configuration.
    let setup = Setup::new(&["log.format=json", "audit.enable=true"], &["zookeeper.snapCount=99"]);
    let mut server = TestServer::start(Target::Zabkeeper, &setup);
    signal(&server, Signal::QUIT);
    await_log(&server, "Full thread dump");
    server.stop();
    // A start that fails writes to standard error, too, which goes to the same file.
    server.setup_mut().properties.push("java.security.auth.login.config=/no/such/file".to_owned());
    server.try_restart().unwrap_err();
    server.setup_mut().conf.push("tickTime=soon".to_owned());
    server.setup_mut().properties.push("zookeeper.log.format=json".to_owned());
    server.try_restart().unwrap_err();
    let message = |line: &str| {
        let object = serde_json::from_str::<serde_json::Value>(line).expect(line);
        object["message"].as_str().expect(line).to_owned()
    };
    let messages: Vec<String> = server.log().lines().map(message).collect();
    for text in ["\n\"SyncThread:0\" nid=", "/no/such/file", "soon"] {
        assert!(messages.iter().any(|one| one.contains(text)), "{text}: {messages:#?}");
    }
}

#[test]
fn slow_requests_have_a_line_with_the_time_of_each_stage() {
    let server = start(&["log.slowRequestMs=0"]);
    let mut client = ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap();
    client.create("/a", None, &Acl::open_unsafe(), CreateMode::Persistent).unwrap();
    client.get("/a", false).unwrap();
    let log = || {
        let log = server.log();
        log.lines().find(|line| line.contains("Slow request: create /a, cxid 1")).map(str::to_owned)
    };
    let line = wait_until(TIMEOUT, log).expect("a line about the create");
    assert!(line.contains(" ms (queue ") && line.contains(", sync "), "{line}");
    await_log(&server, "Slow request: getData /a, cxid 2");
}

#[test]
fn lines_that_tools_wait_for_are_those_of_java() {
    let server = start(&["maxClientCnxns=2"]);
    let lost = SessionCredentials { id: SessionId(0x1234), passwd: [0; 16], last_xid: 0 };
    let refused = ZooKeeper::reattach(server.addr(), 10_000, &lost, Zxid(0), TIMEOUT);
    assert!(matches!(refused, Err(ClientError::SessionExpired)));
    await_log(&server, "Invalid session 0x1234 for client /127.0.0.1:");
    let connect = || ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT);
    let held = wait_until(TIMEOUT, || Some((connect().ok()?, connect().ok()?)));
    assert!(held.is_some() && connect().is_err());
    await_log(&server, "Too many connections from /127.0.0.1 - max is 2");
    for line in ["binding to port /127.0.0.1:", "Created server with tickTime 500 ms"] {
        await_log(&server, line);
    }
}

#[test]
fn the_purge_interval_may_have_a_unit() {
    let server = start(&["autopurge.purgeInterval=100ms"]);
    await_log(&server, "autopurge.purgeInterval set to 100ms");
    let has_repeated = || (server.log().matches("Purge task completed").count() >= 3).then_some(());
    assert!(wait_until(TIMEOUT, has_repeated).is_some(), "{}", server.log_tail());
}

#[test]
fn a_service_manager_is_notified_at_a_path_or_an_abstract_name() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("notify").display().to_string();
    let conf = directory.path().join("zoo.cfg");
    let text =
        "dataDir=./data\nclientPort=0\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n";
    fs::write(&conf, text).unwrap();
    for (name, address) in [
        (path.clone(), SocketAddr::from_pathname(&path)),
        (format!("@{path}"), SocketAddr::from_abstract_name(&path)),
    ] {
        let manager = UnixDatagram::bind_addr(&address.unwrap()).unwrap();
        manager.set_read_timeout(Some(TIMEOUT)).unwrap();
        let mut command = Target::Zabkeeper.command(&conf, &[]);
        command.env("NOTIFY_SOCKET", &name).current_dir(directory.path()).stdout(Stdio::null());
        let _server = Process::spawn(&mut command, None).unwrap();
        let mut message = [0; 1024];
        while !message.starts_with(b"READY=1\n") {
            manager.recv(&mut message).unwrap_or_else(|error| panic!("{name}: {error}"));
        }
    }
}
