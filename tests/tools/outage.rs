//! Commands that read for long, while no server serves for a moment.

use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::process::{Command, Stdio};

use zabkeeper::client::ZooKeeper;
use zabkeeper::compare::launch::process::Process;
use zabkeeper::proto::{Acl, CreateMode};

use crate::support::server::{Setup, Target, TestServer};
use crate::support::{LONG_SESSION_MS, TIMEOUT, wait_until};

#[test]
fn an_export_waits_until_a_server_serves_again() {
    let mut server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let mut zk = ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap();
    // More than the export reads at once, so it waits for the pipe with reads left.
    for _ in 0..12 {
        let mode = CreateMode::PersistentSequential;
        zk.create("/n", Some(&vec![b'x'; 900_000]), &Acl::open_unsafe(), mode).unwrap();
    }
    let mut export = Command::new(env!("CARGO_BIN_EXE_zabkeeper"));
    export.args(["export", "--servers", &server.connect_string()]).stdout(Stdio::piped());
    let mut export = export.spawn().unwrap();
    let mut lines = BufReader::new(export.stdout.take().unwrap()).lines();
    lines.next().unwrap().unwrap();
    server.kill();
    let electing = TcpListener::bind(server.addr()).unwrap();
    electing.set_nonblocking(true).unwrap();
    let rest = std::thread::spawn(move || lines.count());
    for _ in 0..3 {
        wait_until(TIMEOUT, || electing.accept().ok()).unwrap();
    }
    drop(electing);
    let mut again = Target::Zabkeeper.command(&server.dir().join("zabkeeper.cfg"), &[]);
    let _again = Process::spawn(again.stdout(Stdio::null()), None).unwrap();
    assert!(export.wait().unwrap().success());
    assert_eq!(rest.join().unwrap(), 14, "the root, its children and the end");
}
