//! The shell on a terminal, as its user sees it: completion, earlier lines, events above the line that is
//! being typed, colours, the whole list of a large node, and the file of the history. The progress of
//! the snapshot tools.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::{Acl, CreateMode};

use crate::support::peer::op_create;
use crate::support::server::{Setup, Target, TestServer};
use crate::support::shell::Shell;
use crate::support::{LONG_SESSION_MS, TIMEOUT, wait_until};

const CHILDREN: usize = 3_000;

/// Waits for the blue prompt of this number, in a connected session.
fn prompt(shell: &mut Shell, server: &str, number: usize) {
    shell.wait_for(&format!("\x1b[1;34m[zk: {server}(CONNECTED) {number}] \x1b[0m"));
}

#[test]
fn lines_typed_ahead_all_run() {
    let server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let address = server.connect_string();
    let mut shell = Shell::on_terminal(&address);
    prompt(&mut shell, &address, 0);
    shell.enter("create /a\rcreate /b\rcreate /c\r");
    ["Created /a", "Created /b", "Created /c"].into_iter().for_each(|line| shell.wait_for(line));
}

#[test]
fn a_terminal_has_editing_completion_and_colours() {
    let server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let address = server.connect_string();
    let mut zk = ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap();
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

#[test]
fn ctrl_c_on_an_empty_line_ends_the_shell_and_a_line_in_another_encoding_is_refused() {
    let server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let address = server.connect_string();
    let mut shell = Shell::on_terminal(&address);
    prompt(&mut shell, &address, 0);
    // Two Chinese characters in GBK.
    shell.enter(b"create /a \xd6\xd0\xce\xc4\r");
    shell.wait_for("not valid UTF-8");
    prompt(&mut shell, &address, 0);
    shell.enter("ls /\r");
    shell.wait_for("[zookeeper]");
    prompt(&mut shell, &address, 1);
    shell.enter("ls\x03");
    prompt(&mut shell, &address, 1);
    shell.enter("x\x7f\x03");
    assert_eq!(shell.wait(), Some(130));
}

#[test]
fn each_pasted_line_is_a_command() {
    let server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let address = server.connect_string();
    let mut shell = Shell::on_terminal(&address);
    prompt(&mut shell, &address, 0);
    // A terminal puts these brackets around a paste.
    shell.enter("\x1b[200~# A comment\rcreate /a\rset /a one\rset /a two\rget /a\r\x1b[201~\r");
    shell.wait_for("\r\ntwo\r\n");
    prompt(&mut shell, &address, 4);
}

#[test]
fn completion_quotes_names_with_blanks() {
    let server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let address = server.connect_string();
    let mut zk = ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap();
    for path in ["/my", "/my config", "/my config/it's", "/my config2", "/say \"hi\""] {
        let data = format!("<{path}>");
        zk.create(path, Some(data.as_bytes()), &Acl::open_unsafe(), CreateMode::Persistent)
            .unwrap();
    }
    let mut shell = Shell::on_terminal(&address);
    let lines = [
        ("get /s\t\r", "/say \"hi\""),
        // The common prefix of two names.
        ("get \"/my c\t\r", "/my config"),
        ("get \"/my c\t2\t\r", "/my config2"),
        ("get \"/my c\t/\t\r", "/my config/it's"),
        ("get '/my config'/\t\r", "/my config/it's"),
    ];
    for (number, (keys, path)) in lines.into_iter().enumerate() {
        prompt(&mut shell, &address, number);
        shell.enter(keys);
        shell.wait_for(&format!("\r\n<{path}>\r\n"));
    }
}

#[test]
fn the_history_is_kept_on_request_and_without_secrets() {
    let server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let (address, dir) = (server.connect_string(), tempfile::tempdir().unwrap());
    let file = dir.path().join("history");
    let mode = || fs::metadata(&file).unwrap().permissions().mode() & 0o777;
    let start = || Shell::on_terminal(&format!("{address} --history '{}'", file.display()));
    let mut shell = start();
    let lines = [
        "create /a secret",
        "ls /",
        "addauth digest u:secret",
        "adauth digest u:secret",
        "setAcl /a auth:u:secret:cdrwa",
        "exit",
    ];
    for (number, line) in lines.iter().enumerate() {
        prompt(&mut shell, &address, number);
        shell.enter(&format!("{line}\r"));
    }
    assert_eq!(shell.wait(), Some(0));
    assert_eq!((&*fs::read_to_string(&file).unwrap(), mode()), ("ls /\n", 0o600));

    fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).unwrap();
    let mut shell = start();
    prompt(&mut shell, &address, 0);
    shell.enter("\x1b[A\r");
    shell.wait_for("[a, zookeeper]");
    assert_eq!(mode(), 0o600);
}

#[test]
fn the_snapshot_tools_show_their_progress() {
    let server = TestServer::start(Target::Zabkeeper, &Setup::new(&["snapCount=20"], &[]));
    let mut zk = ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap();
    for n in 0..5 {
        let (path, data) = (format!("/{n}"), vec![1; 1_000_000]);
        zk.create(&path, Some(&data), &Acl::open_unsafe(), CreateMode::Persistent).unwrap();
    }
    let is_large = |entry: &fs::DirEntry| {
        entry.file_name().to_string_lossy().starts_with("snapshot.")
            && entry.path().extension().is_some_and(|ending| ending != "tmp")
            && entry.metadata().is_ok_and(|metadata| metadata.len() > 5_000_000)
    };
    let snapshot = wait_until(TIMEOUT, || {
        zk.set("/", None, -1).unwrap();
        fs::read_dir(server.dir().join("data/version-2")).unwrap().flatten().find(is_large)
    });
    let file = snapshot.unwrap().path().display().to_string();
    for arguments in [
        format!("snapshot-formatter '{file}'"),
        format!("snapshot-recursive-summary '{file}' / 1"),
        format!("snapshot-comparer -l '{file}' -r '{file}' -b 0 -n 0"),
    ] {
        let mut tool = Shell::command_on_terminal(&arguments);
        tool.wait_for(" MiB of 4.");
        tool.wait_for("\r\x1b[2K");
    }
}
