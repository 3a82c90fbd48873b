//! What the shell has for scripts, and Java's has not: data alone, JSON, a stop at the first error,
//! comments, options with two dashes, and `create -p`.

use std::io::Write as _;
use std::process::{Command, Output, Stdio};

use serde_json::{Value, json};
use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::{Acl, CreateMode};

use crate::support::server::{Setup, Target, TestServer};
use crate::support::{LONG_SESSION_MS, TIMEOUT};

fn start() -> (TestServer, ZooKeeper) {
    let server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let zk = ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap();
    (server, zk)
}

fn shell(server: &TestServer, args: &str, input: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_zabkeeper"));
    command.args(["cli", "--server", &server.connect_string()]).args(args.split_whitespace());
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.env_remove("CLIENT_JVMFLAGS").spawn().unwrap();
    // It may have ended without reading.
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    child.wait_with_output().unwrap()
}

fn text(bytes: &[u8]) -> &str {
    str::from_utf8(bytes).unwrap()
}

fn values(output: &Output) -> Vec<Value> {
    text(&output.stdout).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn quiet_output_is_the_data_alone() {
    let (server, mut zk) = start();
    let bytes: Vec<u8> = (0..=255).collect();
    zk.create("/bytes", Some(&bytes), &Acl::open_unsafe(), CreateMode::Persistent).unwrap();
    zk.create("/no data", None, &Acl::open_unsafe(), CreateMode::Persistent).unwrap();
    let output = shell(&server, "--quiet get /bytes", "");
    assert_eq!((output.status.code(), output.stdout, output.stderr), (Some(0), bytes, vec![]));
    let input = "get '/no data'\nls -w /\ncreate /a 1\nsync /\ngetAcl /a\nget /a\nget /none\n";
    let output = shell(&server, "-q", input);
    assert_eq!(text(&output.stdout), "bytes\nno data\nzookeeper\nworld:anyone:cdrwa\n1");
    assert!(text(&output.stderr).contains("type:NodeChildrenChanged path:/ "), "{output:?}");
    assert_eq!(output.status.code(), Some(1));
    let output = shell(&server, "-q", "get /a\nget /a\ngetAcl /a\nget /a\nstat /a\n");
    assert!(text(&output.stdout).starts_with("1\n1\nworld:anyone:cdrwa\n1\ncZxid"), "{output:?}");
}

#[test]
fn json_has_one_value_for_each_command_and_event() {
    let (server, _) = start();
    let error = |code: Value| json!({"/ok": false, "/error/code": code});
    let cases = [
        ("create -s /a- 'é \"x\"'", json!({"/ok": true, "/path": "/a-0000000000"})),
        ("get /a-0000000000", json!({"/data": "é \"x\"", "/encoding": "utf-8"})),
        ("create /b", json!({"/path": "/b"})),
        ("get -w /b", json!({"/data": null})),
        ("set -b -s /b /wA=", json!({"/stat/dataLength": 2, "/stat/ephemeralOwner": "0x0"})),
        ("get /b", json!({"/data": "/wA=", "/encoding": "base64"})),
        ("get -x /b", json!({"/data": "ff00", "/encoding": "hex"})),
        ("stat /b", json!({"/stat/dataVersion": 1})),
        ("ls /", json!({"/children": ["a-0000000000", "b", "zookeeper"]})),
        ("create -e /b/e", json!({"/ok": true})),
        ("ls -R /b", json!({"/paths": ["/b", "/b/e"]})),
        ("getEphemerals", json!({"/paths": ["/b/e"]})),
        ("getAllChildrenNumber /b", json!({"/count": 1})),
        ("setAcl /b world:anyone:cdrwa", json!({"/ok": true})),
        ("getAcl /b", json!({"/acl": [{"scheme": "world", "id": "anyone", "perms": "cdrwa"}]})),
        ("whoami", json!({"/identities/0/id": "127.0.0.1"})),
        ("addauth digest u:secret", json!({"/ok": true})),
        ("setquota -n 1 /b", json!({"/ok": true})),
        ("listquota /b", json!({"/quota/count": 1, "/quota/bytes": null, "/usage/count": 2})),
        ("delquota /b", json!({"/ok": true})),
        ("listquota /b", error(json!("NONODE"))),
        ("addWatch /w", json!({"/ok": true})),
        ("config", json!({"/config": ""})),
        ("reconfig -remove 1", error(json!("RECONFIGDISABLED"))),
        ("removewatches /none", error(json!("NOWATCHER"))),
        ("sync /", json!({"/ok": true})),
        ("version", json!({"/ok": true})),
        ("delete /b", error(json!("NOTEMPTY"))),
        ("deleteall /b", json!({"/ok": true})),
        ("redo 3", error(json!("NONODE"))),
        ("history", json!({"/history/10/line": "history"})),
        ("printwatches", json!({"/printwatches": true})),
        ("bogus", error(Value::Null)),
        ("close", json!({"/ok": true})),
        ("ls /", json!({"/error/message": "Not connected"})),
        ("connect", json!({"/ok": true})),
        ("quit", json!({"/ok": true})),
    ];
    let input = cases.iter().map(|(line, _)| *line).collect::<Vec<_>>().join("\n");
    let output = shell(&server, "--json", &input);
    assert!(!text(&output.stdout).contains("secret"));
    let (events, results): (Vec<_>, Vec<_>) =
        values(&output).into_iter().partition(|value| value.get("event").is_some());
    assert_eq!(results.len(), cases.len(), "{output:?}");
    for ((line, want), result) in cases.iter().zip(&results) {
        assert_eq!(result["command"], line.split(' ').next().unwrap());
        for (pointer, value) in want.as_object().unwrap() {
            assert_eq!(result.pointer(pointer), Some(value), "{line}: {result}");
        }
    }
    let [event] = &events[..] else { panic!("{events:?}") };
    assert!(event["event"] == "NodeDataChanged" && event["path"] == "/b", "{event}");

    let output = shell(&server, "--json -timeout soon ls /", "");
    assert!(matches!(&values(&output)[..], [one] if one["ok"] == false), "{output:?}");
}

#[test]
fn a_script_stops_at_its_first_error() {
    let (server, mut zk) = start();
    let script = "# A comment\n\n  # with 'blanks\ncreate /a #1\nls /none\n# The end\n";
    let output = shell(&server, "", script);
    assert_eq!(output.status.code(), Some(1), "a comment does not hide the error");
    assert_eq!(text(&output.stderr), "Created /a\nNode does not exist: /none\n");
    assert_eq!(zk.get("/a", false).unwrap().0.as_deref(), Some(&b"#1"[..]));
    for (line, code) in [
        ("get /none", 1),
        ("bogus", 127),
        // Java's shell counts none of these as a failure.
        ("delete /a 7", 1),
        ("set /a two parts", 1),
        ("deleteall /a b", 1),
        ("setAcl /a world:anyone:rz", 1),
        ("setAcl -R -v 7 /a world:anyone:r", 1),
        ("setquota -n 0 /a", 1),
        ("delquota /a", 1),
        ("addauth nosuch scheme", 1),
    ] {
        let output = shell(&server, "--stop-on-error", &format!("# 1\nls /\n{line}\ncreate /b\n"));
        assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
        assert!(text(&output.stderr).ends_with("Stopped at line 3\n"), "{line}: {output:?}");
    }
    assert!(zk.exists("/b", false).unwrap().is_none());
    assert_eq!(zk.exists("/a", false).unwrap().unwrap().aversion, 0);
    assert_eq!(shell(&server, "--stop-on-error", "ls /\n# 2\n").status.code(), Some(0));
}

#[test]
fn options_are_understood_or_refused() {
    let (server, _) = start();
    let output = shell(&server, "--timeout=9000 --waitforconnection -quiet ls /", "");
    assert_eq!(text(&output.stdout), "zookeeper\n");
    for args in ["-q --jsno ls /", "-q --json=no ls /", "-q --history", "-q -x ls /", "-q -timeout"]
    {
        let output = shell(&server, args, "");
        assert_eq!((output.status.code(), text(&output.stdout)), (Some(2), ""), "{args}");
    }
    let output = shell(&server, "-x ls /", "");
    assert_eq!(text(&output.stderr), "Warning: ignoring the unknown option -x\n");
    for option in ["--verbose", "--color=no"] {
        let output = shell(&server, &format!("{option} ls /"), "");
        assert!(output.status.success() && text(&output.stderr).contains("Warning: ignoring"));
    }
    for args in ["--help", "-h"] {
        let output = shell(&server, args, "");
        let help = text(&output.stdout);
        assert!(
            output.status.success() && help.starts_with("Usage: ") && help.contains("Examples:")
        );
    }
}

#[test]
fn create_makes_parents_on_request() {
    let (server, mut zk) = start();
    assert_eq!(shell(&server, "create /a/b/c", "").status.code(), Some(1));
    assert_eq!(shell(&server, "create -p /a/b/", "").status.code(), Some(1));
    assert!(zk.exists("/a", false).unwrap().is_none());
    let input = "create -p /a/b data\ncreate -p -e -s /a/x/y/n- data ip:127.0.0.1:cdrwa\n\
                 getAcl /a/x\ngetAcl /a\nls -R /a\nquit\n";
    let output = shell(&server, "-q --stop-on-error", input);
    assert_eq!(
        text(&output.stdout),
        "ip:127.0.0.1:cdrwa\nworld:anyone:cdrwa\n/a\n/a/b\n/a/x\n/a/x/y\n/a/x/y/n-0000000000\n"
    );
    assert_eq!(zk.get("/a/x/y", false).unwrap().0, None, "a parent is persistent, and has no data");
    assert_eq!(shell(&server, "create -p /a/b", "").status.code(), Some(1));
}
