//! What scripts rely on: the shell's output has one order, and a script goes on after it.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::{Acl, CreateMode, perms};

use crate::support::outcome::{Outcome, zabkeeper};
use crate::support::peer::op_create;
use crate::support::server::{Setup, Target, TestServer};
use crate::support::{LONG_SESSION_MS, TIMEOUT};

const BINARY: &str = env!("CARGO_BIN_EXE_zabkeeper");

fn start(paths: &[String]) -> (TestServer, ZooKeeper) {
    let server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let mut zk = ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap();
    for part in paths.chunks(1000) {
        zk.multi(part.iter().map(|path| op_create(path, 0)).collect()).unwrap();
    }
    (server, zk)
}

/// Printing a thousand events takes longer than the reply that follows them.
#[test]
fn the_events_before_a_reply_come_before_its_output() {
    let paths = ["/t".to_owned()].into_iter().chain((0..999).map(|n| format!("/t/{n}")));
    let (server, mut zk) = start(&Vec::from_iter(paths));
    zk.set("/", Some(b"the value"), -1).unwrap();
    let mut shell = Command::new(BINARY);
    shell.args(["cli", "-server", &server.connect_string()]);
    let mut shell = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    shell.stdin.take().unwrap().write_all(b"addWatch /t\ndeleteall /t\nget /\n").unwrap();
    let lines = BufReader::new(shell.stdout.take().unwrap()).lines().map(Result::unwrap);
    let lines = Vec::from_iter(lines);
    assert!(shell.wait().unwrap().success());
    assert_eq!(lines[1..3], ["Welcome to ZooKeeper!", "JLine support is enabled"]);
    let next = lines.iter().position(|line| line.ends_with("get /")).unwrap();
    assert_eq!(lines[..next].iter().filter(|line| line.contains("NodeDeleted")).count(), 1000);
    assert_eq!(lines[next + 1], "the value");
}

/// Java's order: a node's children together, then those of each child.
fn list_below(tree: &BTreeSet<String>, parent: &str, lines: &mut Vec<String>) {
    let prefix = format!("{parent}/");
    let below = tree.range(prefix.clone()..).take_while(|path| path.starts_with(&prefix));
    let children = Vec::from_iter(below.filter(|path| !path[prefix.len()..].contains('/')));
    lines.extend(children.iter().map(|path| (*path).clone()));
    children.into_iter().for_each(|child| list_below(tree, child, lines));
}

/// Passes one connection on, and counts the turns from replies to requests.
fn count_round_trips(server: SocketAddr) -> (SocketAddr, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, turns) = (listener.local_addr().unwrap(), Arc::new(AtomicUsize::new(0)));
    let counted = turns.clone();
    std::thread::spawn(move || {
        let (client, server) = (listener.accept().unwrap().0, TcpStream::connect(server).unwrap());
        std::thread::scope(|scope| {
            for (side, mut from, mut to) in [(0, &client, &server), (1, &server, &client)] {
                let counted = &counted;
                scope.spawn(move || {
                    to.set_nodelay(true).unwrap();
                    let mut bytes = vec![0; 1 << 20];
                    while let Ok(length @ 1..) = from.read(&mut bytes) {
                        let turn = |count| (count % 2 == side).then_some(count + 1);
                        let _ = counted.try_update(Ordering::SeqCst, Ordering::SeqCst, turn);
                        let _ = to.write_all(&bytes[..length]); // Either side may end it.
                    }
                    let _ = to.shutdown(Shutdown::Both);
                });
            }
        });
    });
    (address, turns)
}

#[test]
fn recursive_commands_keep_many_requests_in_flight_and_javas_order() {
    // A binary tree, a wide node, and names that sort before a slash.
    let mut paths = vec!["/t".to_owned()];
    for n in 0..2500 {
        paths.extend(["a", "a-"].map(|name| format!("{}/{name}", paths[n])));
    }
    paths.extend((0..2500).map(|n| format!("/t/a/{n}")));
    let (server, mut zk) = start(&paths);
    let mut lines = vec!["/t".to_owned()];
    list_below(&BTreeSet::from_iter(paths.clone()), "/t", &mut lines);
    let run = |command: &str| {
        let (address, turns) = count_round_trips(server.addr());
        let outcome = zabkeeper(&format!("cli -q -server {address} {command}"));
        let round_trips = turns.load(Ordering::SeqCst) / 2;
        assert!(round_trips < paths.len() / 20, "{command}: {round_trips}");
        outcome
    };
    assert!(run("ls -R /t").done().lines().eq(&lines));

    // What is listed ahead of an error is not printed.
    zk.set_acl("/t/a-", &[Acl::new(perms::ADMIN, "world", "anyone")], -1).unwrap();
    let refused = run("ls -R /t");
    assert_eq!((refused.code, &*refused.err), (Some(1), "Insufficient permission : /t/a-\n"));
    assert!(refused.out.lines().eq(lines.iter().take_while(|path| !path.starts_with("/t/a-/"))));

    run("setAcl -R /t world:anyone:dr").done();
    assert!(paths.iter().step_by(50).all(|path| zk.acl(path).unwrap().1.aversion == 1));
    run("deleteall /t").done();
    assert_eq!(zk.exists("/t", false).unwrap(), None);
}

#[test]
fn a_script_that_sources_ours_goes_on_with_its_variables() {
    let (server, mut zk) = start(&[]);
    zk.create("/a", None, &Acl::open_unsafe(), CreateMode::Persistent).unwrap();
    let script = "export ZABKEEPER_TIMEOUT=9
        . ./zkCli.sh -q -server $1 <<END\nls /\nget /none\nEND
        echo $? $ZABKEEPER_TIMEOUT
        for tool in zkCleanup.sh zkSnap*.sh zkTxnLogToolkit.sh; do
            . ./$tool --help >/dev/null; printf %s $?
        done";
    let mut bash = Command::new("bash");
    bash.args(["-c", script, "caller", &server.connect_string()]).env("ZABKEEPER_BIN", BINARY);
    let outcome = Outcome::of(bash.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/scripts")));
    assert_eq!(outcome.done(), "a\nzookeeper\n1 9\n00000");

    // Without bash the script cannot find itself, and must not take its caller for that.
    let caller = server.dir().join("caller");
    std::fs::write(&caller, "echo before; . ./zkCli.sh --help; echo after $?").unwrap();
    let mut dash = Command::new("dash");
    dash.arg(caller).current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/scripts"));
    assert_eq!(Outcome::of(&mut dash).done(), "before\nafter 2\n");
}
