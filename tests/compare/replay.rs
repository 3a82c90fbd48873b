//! Records and replays a raw client. tests/interop does the same with other people's clients.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tempfile::TempDir;
use zabkeeper::client::{ClientError, RawConnection, ZooKeeper, four_letter_word};
use zabkeeper::compare::launch::side::Side;
use zabkeeper::compare::launch::{Server, Setup};
use zabkeeper::compare::recording::proxy::RecordingProxy;
use zabkeeper::compare::recording::replay::{Replayed, replay_on_both};
use zabkeeper::compare::recording::script::{Replay, replay_of};
use zabkeeper::compare::recording::{End, Kind, RecordingReader};
use zabkeeper::proto::messages::SetWatches;
use zabkeeper::proto::{AddWatchMode, CreateMode};

use crate::servers::{java_of_the_port, zabkeeper};

const SOON: Duration = Duration::from_secs(20);

fn setup() -> Setup {
    Setup::new(
        &["4lw.commands.whitelist=*", "extendedTypesEnabled=true", "minSessionTimeout=500"],
        &[],
    )
}

/// The actions of a client with two connections.
fn act(addr: SocketAddr) -> Result<(), ClientError> {
    let open = zabkeeper::proto::Acl::open_unsafe;
    let mut a = ZooKeeper::connect(addr, 20_000, SOON)?;
    let mut b = ZooKeeper::connect(addr, 20_000, SOON)?;
    a.create("/r", Some(b"data"), &open(), CreateMode::Persistent)?;
    b.add_watch("/r", AddWatchMode::PersistentRecursive)?;
    for n in 0..20 {
        a.create(
            "/r/s-",
            Some(n.to_string().as_bytes()),
            &open(),
            CreateMode::PersistentSequential,
        )?;
    }
    a.create("/r/e", Some(b""), &open(), CreateMode::Ephemeral)?;
    assert!(a.create("/r", None, &open(), CreateMode::Persistent).is_err());
    b.ping()?;
    // The session continues on another connection, which has seen the same as the first one.
    let (credentials, seen) = (a.credentials(), a.last_zxid());
    drop(a);
    let mut a = ZooKeeper::reattach(addr, 20_000, &credentials, seen, SOON)?;
    a.set_watches(&SetWatches {
        relative_zxid: seen,
        data_watches: vec!["/r".into()],
        exist_watches: vec![],
        child_watches: vec![],
    })?;
    a.set("/r", Some(b"more"), -1)?;
    assert!(four_letter_word(addr, "ruok", SOON)?.contains("imok"));
    // Garbage ends a connection and nothing else.
    let mut garbage = RawConnection::connect(addr, SOON)?;
    garbage.send_bytes(&[0xff; 8])?;
    garbage.expect_closed()?;
    a.close()?;
    b.close()
}

fn record(server: &Server, out: &Path) -> Replay {
    let proxy = RecordingProxy::start("127.0.0.1:0", server.addr(), out).unwrap();
    act(proxy.addr()).unwrap();
    let recorded = proxy.shutdown().unwrap();
    assert!(recorded.connections >= 5 && recorded.frames > 50, "{recorded:?}");
    replay_of(RecordingReader::open(out).unwrap()).unwrap()
}

fn replay(replay: &Replay, servers: [&Server; 2]) -> Replayed {
    let [left, right] =
        servers.map(|server| Side::at(&server.implementation().to_string(), server.addr()));
    replay_on_both(replay, &left, &right).unwrap()
}

#[test]
fn what_was_recorded_is_replayed_with_the_recorded_answers() {
    let dir = TempDir::new().unwrap();
    let zabkeeper = zabkeeper();
    let reference = java_of_the_port().unwrap_or(&zabkeeper);
    let recorded_server = Server::start(reference, &setup()).unwrap();
    let recording = record(&recorded_server, &dir.path().join("r"));
    let left = Server::start(reference, &setup()).unwrap();
    let right = Server::start(&zabkeeper, &setup()).unwrap();
    let replayed = replay(&recording, [&left, &right]);
    assert!(replayed.compared.differences.is_empty(), "{:#?}", replayed.compared.differences);
    assert!(replayed.compared.operations > 30, "{}", replayed.compared.operations);
    assert_eq!(replayed.as_recorded, replayed.recorded);
    // A second time the nodes are there already: other answers, on both sides.
    let again = replay(&recording, [&left, &right]);
    assert!(again.compared.differences.is_empty(), "{:#?}", again.compared.differences);
    assert!(again.as_recorded < again.recorded, "{again:?}");
    // A server with another tree is found out.
    let fresh = Server::start(&zabkeeper, &setup()).unwrap();
    let unequal = replay(&recording, [&fresh, &right]);
    assert!(unequal.compared.unexplained().is_some());
}

/// A running `zabkeeper compare record`, and where it listens.
fn start_recording(server: &Server, out: &Path) -> (Child, SocketAddr) {
    let mut child = Command::new(env!("CARGO_BIN_EXE_zabkeeper"))
        .args(["compare", "record", "--to", &server.addr().to_string(), "--out"])
        .arg(out)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut line = String::new();
    BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let addr = line.split([' ', ',']).find_map(|token| token.parse().ok());
    (child, addr.unwrap_or_else(|| panic!("no address in {line:?}")))
}

#[test]
fn a_recording_survives_the_kill_of_its_recorder() {
    let dir = TempDir::new().unwrap();
    let out = dir.path().join("r");
    let server = Server::start(&zabkeeper(), &setup()).unwrap();
    let (mut recorder, addr) = start_recording(&server, &out);
    act(addr).unwrap();
    let mode = std::os::unix::fs::MetadataExt::mode(&out.metadata().unwrap());
    assert_eq!(mode & 0o077, 0, "others may read the passwords in a recording");
    // The file is written asynchronously, so the last few frames may be missing.
    let mut client = ZooKeeper::connect(addr, 20_000, SOON).unwrap();
    let open = zabkeeper::proto::Acl::open_unsafe();
    let written = || RecordingReader::open(&out).unwrap().map(Result::unwrap).count();
    let before = written();
    let deadline = std::time::Instant::now() + 3 * SOON;
    while written() < before + 100 {
        assert!(std::time::Instant::now() < deadline, "nothing more is recorded");
        client.create("/k-", None, &open, CreateMode::PersistentSequential).unwrap();
    }
    recorder.kill().unwrap();
    recorder.wait().unwrap();
    let mut reader = RecordingReader::open(&out).unwrap();
    let records: Vec<_> = reader.by_ref().map(Result::unwrap).collect();
    assert!(matches!(reader.end(), Some(End::Clean | End::Torn(_))));
    assert!(records.iter().filter(|record| record.kind == Kind::ServerFrame).count() > 50);
    let recording = replay_of(records.into_iter().map(Ok)).unwrap();
    let (left, right) = (
        Server::start(&zabkeeper(), &setup()).unwrap(),
        Server::start(&zabkeeper(), &setup()).unwrap(),
    );
    let replayed = replay(&recording, [&left, &right]);
    assert!(replayed.compared.differences.is_empty(), "{:#?}", replayed.compared.differences);
}

#[test]
fn the_commands_record_print_and_replay() {
    let dir = TempDir::new().unwrap();
    let out = dir.path().join("r");
    let server = Server::start(&zabkeeper(), &setup()).unwrap();
    let (mut recorder, addr) = start_recording(&server, &out);
    act(addr).unwrap();
    let pid = rustix::process::Pid::from_child(&recorder);
    rustix::process::kill_process(pid, rustix::process::Signal::INT).unwrap();
    assert!(recorder.wait().unwrap().success());
    let compare = |args: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_zabkeeper"));
        command.arg("compare").args(args).current_dir(dir.path());
        let output = command.output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let (code, script) = compare(&["replay", "r", "--print"]);
    assert_eq!(code, Some(0));
    assert!(script.contains("create \"/r\" \"data\"") && script.contains("take c1"), "{script}");
    let sides = ["--left", "zabkeeper", "--right", "zabkeeper"];
    let (code, text) = compare(&[&["replay", "r", "--json", "r.json"][..], &sides].concat());
    assert_eq!(code, Some(0), "{text}");
    assert!(text.contains("No unexplained difference"), "{text}");
    assert!(dir.path().join("r.json").exists());
    let addr = server.addr().to_string();
    // The recorded server holds the nodes already.
    let (code, text) = compare(&["replay", "r", "--left", "zabkeeper", "--right", &addr]);
    assert_eq!(code, Some(1), "{text}");
    let (code, _) = compare(&["replay", "r.json", "--left", "zabkeeper", "--right", "zabkeeper"]);
    assert_eq!(code, Some(1), "a file that is no recording");
}

#[test]
fn a_replay_without_the_recorded_znodes_does_not_pass() {
    let server = Server::start(&zabkeeper(), &setup()).unwrap();
    act(server.addr()).unwrap();
    let file = server.dir().join("recording");
    let proxy = RecordingProxy::start("127.0.0.1:0", server.addr(), &file).unwrap();
    let mut client = ZooKeeper::connect(proxy.addr(), 20_000, SOON).unwrap();
    client.get("/r", false).unwrap();
    (0..20).for_each(|_| client.ping().unwrap());
    client.close().unwrap();
    proxy.shutdown().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_zabkeeper"));
    let output =
        command.args(["compare", "replay", "--left", "zabkeeper"]).arg(file).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(
        text.contains("only 0 of 1 replies") && text.contains("Nothing was compared"),
        "{text}"
    );
    assert_eq!(output.status.code(), Some(1));
    assert!(command.arg("--min-as-recorded=0").output().unwrap().status.success());
}

#[test]
fn no_session_expires_in_a_replay_that_takes_longer_than_its_timeout() {
    let script = "idle open 6000\naway open 6000\naway cut\nslow open 6000\nslow event 9000\n\
                  idle xid=1 exists \"/\"\nback take away 6000\nback xid=1 exists \"/\"\n";
    let answers = ["idle", "back"].map(|who| ((who.to_owned(), 1), vec![0])).into();
    let recording = Replay { script: script.parse().unwrap(), answers, ..Replay::default() };
    let servers = [(); 2].map(|()| Server::start(&zabkeeper(), &setup()).unwrap());
    let replayed = replay(&recording, servers.each_ref());
    assert_eq!(replayed.as_recorded, 2);
    assert!(replayed.compared.differences.is_empty(), "{:#?}", replayed.compared.differences);
}
