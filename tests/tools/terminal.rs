//! The shell on a terminal, as its user sees it: completion, earlier lines, events above the line that is
//! being typed, colours, and the whole list of a large node.

use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::{Acl, CreateMode};

use crate::support::TIMEOUT;
use crate::support::peer::op_create;
use crate::support::server::{Setup, Target, TestServer};
use crate::support::shell::Shell;

const CHILDREN: usize = 3_000;

/// Waits for the blue prompt of this number, in a connected session.
fn prompt(shell: &mut Shell, server: &str, number: usize) {
    shell.wait_for(&format!("\x1b[1;34m[zk: {server}(CONNECTED) {number}] \x1b[0m"));
}

#[test]
fn a_terminal_has_editing_completion_and_colours() {
    let server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let address = server.connect_string();
    let mut zk = ZooKeeper::connect(server.addr(), 10_000, TIMEOUT).unwrap();
    let mut create = |path: &str| {
        zk.create(path, Some(b"data"), &Acl::open_unsafe(), CreateMode::Persistent).unwrap();
    };
    ["/only-child", "/only-child/below", "/zoo"].into_iter().for_each(&mut create);

    let mut shell = Shell::on_terminal(&address);
    prompt(&mut shell, &address, 0);
    shell.enter("vers\t\r");
    shell.wait_for("ZooKeeper CLI version: 3.9.4");
    prompt(&mut shell, &address, 1);
    shell.enter("ls /on\t\r");
    shell.wait_for("ls /only-child");
    shell.wait_for("\r\n[below]\r\n");
    prompt(&mut shell, &address, 2);
    // Up once, and twice.
    shell.enter("\x1b[A\r");
    shell.wait_for("[below]\r\n");
    prompt(&mut shell, &address, 3);
    shell.enter("get /none\r");
    shell.wait_for("\x1b[31m");
    shell.wait_for("Node does not exist: /none\x1b[0m");
    prompt(&mut shell, &address, 4);

    // The typed part stays, and can be finished.
    shell.enter("get -w /only-child\r");
    prompt(&mut shell, &address, 5);
    shell.enter("get /only");
    shell.wait_for("get /only");
    zk.set("/only-child", Some(b"changed"), -1).unwrap();
    shell.wait_for("type:NodeDataChanged path:/only-child zxid: ");
    shell.wait_for("get /only");
    shell.enter("-child\r");
    shell.wait_for("\r\nchanged\r\n");
    prompt(&mut shell, &address, 6);
    // A long list comes without a pager.
    let child = |n: usize| op_create(&format!("/zoo/child-{n:05}"), 0);
    zk.multi((0..CHILDREN).map(child).collect()).unwrap();
    shell.enter("ls /zoo\r");
    shell.wait_for("[child-00000, child-00001, ");
    shell.wait_for(&format!(", child-{:05}]\r\n", CHILDREN - 1));
    prompt(&mut shell, &address, 7);
    // Ctrl-C drops a line, and Ctrl-D ends the shell.
    shell.enter("deleteall /zoo\x03");
    prompt(&mut shell, &address, 7);
    shell.enter("\x04");
    assert_eq!(shell.wait(), Some(0));
    assert!(zk.exists("/zoo", false).unwrap().is_some());
}
