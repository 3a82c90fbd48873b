//! The main use of the tools: a server refuses a damaged log, and starts with the repaired one.

use std::fs;

use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::{Acl, CreateMode};

use crate::session::{run, zabkeeper};
use crate::support::server::{Setup, Target, TestServer};
use crate::support::{LONG_SESSION_MS, TIMEOUT};

/// A stopped server with `/n0` to `/n9`, whose log has other data for `/n5` than were written.
fn damaged_server() -> TestServer {
    let mut server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let mut client = ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap();
    for n in 0..10 {
        let data = format!("data of {n}");
        client
            .create(
                &format!("/n{n}"),
                Some(data.as_bytes()),
                &Acl::open_unsafe(),
                CreateMode::Persistent,
            )
            .unwrap();
    }
    drop(client);
    server.stop();
    let log = server.version_dir().join("log.1");
    let mut bytes = fs::read(&log).unwrap();
    let at = bytes.windows(9).position(|bytes| bytes == b"data of 5").unwrap();
    bytes[at] = b'D';
    fs::write(log, bytes).unwrap();
    assert!(server.try_restart().is_err());
    let log = server.log();
    let cause = log.lines().find_map(|line| line.split_once("log.1: transaction log is damaged"));
    let (_, rest) = cause.unwrap_or_else(|| panic!("{log}"));
    // One piece of advice, right after the cause.
    assert!(rest.find("run: zabkeeper doctor ").is_some_and(|at| at < 160), "{log}");
    server
}

/// Runs a command of the toolkit and puts the file it makes in the place of the log.
fn repair(server: &TestServer, line: &str, made: &str) {
    let dir = server.version_dir();
    let output = zabkeeper(&dir, &run(line));
    assert!(output.status.success() && dir.join(made).exists(), "{output:?}");
    fs::rename(dir.join("log.1"), server.dir().join("damaged")).unwrap();
    fs::rename(dir.join(made), dir.join("log.1")).unwrap();
    assert!(zabkeeper(&dir, &run("txn-log-toolkit --verify log.1")).status.success());
}

fn data(client: &mut ZooKeeper, path: &str) -> Option<Vec<u8>> {
    client.get(path, false).ok().map(|(data, _)| data.unwrap_or_default().to_vec())
}

#[test]
fn a_server_starts_with_the_log_whose_checksums_were_fixed() {
    let mut server = damaged_server();
    repair(&server, "txn-log-toolkit -r -y log.1", "log.1.fixed");
    server.restart();
    let mut client = ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap();
    assert_eq!(data(&mut client, "/n5").unwrap(), b"Data of 5");
    assert_eq!(data(&mut client, "/n9").unwrap(), b"data of 9");
}

#[test]
fn a_server_starts_with_the_log_that_was_cut_in_front_of_its_damage() {
    let mut server = damaged_server();
    // The session is the first transaction, `/n4` the sixth.
    repair(&server, "txn-log-toolkit -c -z 6 log.1", "log.1.chopped6");
    server.restart();
    let mut client = ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap();
    assert_eq!(data(&mut client, "/n4").unwrap(), b"data of 4");
    assert_eq!(data(&mut client, "/n5"), None);
}
