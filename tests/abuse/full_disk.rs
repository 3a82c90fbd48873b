//! Clients fill the disk: a server without space for snapshots serves as long as it can write its
//! log.

use std::path::Path;

use tempfile::TempDir;
use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::compare::launch::Server;
use zabkeeper::proto::{Acl, CreateMode, Zxid};

use crate::support::server::{Setup, Target};
use crate::support::small_disk::SmallDisk;
use crate::support::{LONG_SESSION_MS, TIMEOUT, wait_until};

const DISK_BYTES: u64 = 32 << 20;
/// The data of each node in these tests.
const DATA_BYTES: usize = 20_000;

/// A server whose files are where these lines say.
fn start(directory: &Path, conf: &[String], properties: &[&str]) -> Server {
    let mut setup = Setup::new(&[], properties);
    setup.conf = conf.to_vec();
    let mut server = Server::on_dir(directory, &Target::Zabkeeper.implementation(), &setup);
    server.restart().unwrap();
    server
}

fn client(server: &Server) -> ZooKeeper {
    ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap()
}

fn create(client: &mut ZooKeeper, path: &str) -> Result<(), ClientError> {
    let data = [7; DATA_BYTES];
    client.create(path, Some(&data), &Acl::open_unsafe(), CreateMode::Persistent).map(drop)
}

#[track_caller]
fn await_log(server: &Server, text: &str) {
    let is_there = || server.log().contains(text).then_some(());
    assert!(wait_until(TIMEOUT, is_there).is_some(), "no {text:?}: {}", server.log_tail());
}

#[test]
fn snapshot_that_does_not_fit_is_written_when_there_is_space() {
    if !SmallDisk::is_possible() {
        return;
    }
    let (disk, directory) =
        (SmallDisk::new(DISK_BYTES), TempDir::with_prefix("zabkeeper-test-").unwrap());
    let conf = [
        format!("dataDir={}", disk.path().join("data").display()),
        format!("dataLogDir={}", directory.path().join("log").display()),
    ];
    let mut server = start(directory.path(), &conf, &["zookeeper.snapCount=20"]);
    let mut client = client(&server);
    disk.leave(0);
    let mut written = 0;
    let failed = wait_until(TIMEOUT, || {
        create(&mut client, &format!("/{written}")).unwrap();
        written += 1;
        server.log().contains("Snapshot not written").then_some(())
    });
    assert!(failed.is_some(), "{}", server.log_tail());
    assert!(server.log().contains("No space left on device"), "{}", server.log_tail());
    for n in written..written + 50 {
        create(&mut client, &format!("/{n}")).unwrap();
    }
    disk.resize(DISK_BYTES);
    let before = server.log().matches("Snapshot taken").count();
    let taken = || (server.log().matches("Snapshot taken").count() > before).then_some(());
    assert!(wait_until(TIMEOUT, taken).is_some(), "{}", server.log_tail());
    assert!(server.is_running());
}

#[test]
fn old_snapshots_free_space_for_the_next_if_they_may_be_purged() {
    if !SmallDisk::is_possible() {
        return;
    }
    let (disk, directory) =
        (SmallDisk::new(DISK_BYTES), TempDir::with_prefix("zabkeeper-test-").unwrap());
    let conf = [
        format!("dataDir={}", disk.path().join("data").display()),
        format!("dataLogDir={}", directory.path().join("log").display()),
        "autopurge.purgeInterval=1".to_owned(),
    ];
    let mut server = start(directory.path(), &conf, &["zookeeper.snapCount=20"]);
    let mut client = client(&server);
    let taken = |server: &Server| server.log().matches("Snapshot taken").count();
    let mut written = 0;
    // More than purging keeps.
    while taken(&server) < 8 {
        create(&mut client, &format!("/{written}")).unwrap();
        written += 1;
        assert!(written < 10_000, "{}", server.log_tail());
    }
    disk.leave(0);
    let before = taken(&server);
    while taken(&server) == before {
        create(&mut client, &format!("/{written}")).unwrap();
        written += 1;
        assert!(written < 10_000, "{}", server.log_tail());
    }
    await_log(&server, "Trying again after purging old files");
    assert!(server.is_running());
}

#[test]
fn restart_on_a_full_disk_serves() {
    if !SmallDisk::is_possible() {
        return;
    }
    let disk = SmallDisk::new(DISK_BYTES);
    let directory = TempDir::with_prefix("zabkeeper-test-").unwrap();
    let conf = [format!("dataDir={}", disk.path().join("data").display())];
    let properties = ["zookeeper.preAllocSize=64", "zookeeper.snapCount=100000"];
    let mut server = start(directory.path(), &conf, &properties);
    let mut writer = client(&server);
    let mut written = 0;
    while create(&mut writer, &format!("/{written}")).is_ok() {
        written += 1;
    }
    assert!(written > 100, "{}", server.log_tail());
    // Without its log it ends, and a supervisor starts it again.
    let has_ended = wait_until(TIMEOUT, || (!server.is_running()).then_some(()));
    assert!(has_ended.is_some(), "{}", server.log_tail());
    server.restart().unwrap();
    // A new session would have to be logged.
    let session = writer.credentials();
    let again = ZooKeeper::reattach(server.addr(), 20_000, &session, Zxid(0), TIMEOUT);
    let mut client = again.unwrap();
    for n in 0..written {
        assert!(client.exists(&format!("/{n}"), false).unwrap().is_some(), "/{n}");
    }
    await_log(&server, "Snapshot not written");
    assert!(server.is_running());
    disk.resize(4 * DISK_BYTES);
    create(&mut client, "/with-space").unwrap();
    await_log(&server, "Snapshot taken");
}
