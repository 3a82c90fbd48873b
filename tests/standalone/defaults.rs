//! With default settings Java 3.9.4 gives a wrong answer here, or leaks. So only zabkeeper is asked.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::proto::messages::CreateRequest;
use zabkeeper::proto::{Acl, Code, CreateMode, OpCode, perms};

use crate::support::counter::log_with_counter;
use crate::support::peer::op_create;
use crate::support::server::{Setup, Target, TestServer};
use crate::support::{LONG_SESSION_MS, TIMEOUT};

fn start(conf: &[&str]) -> TestServer {
    TestServer::start(Target::Zabkeeper, &Setup::new(conf, &[]))
}

fn connect(server: &TestServer) -> ZooKeeper {
    ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap()
}

fn make(client: &mut ZooKeeper, path: &str, data: &str) -> Result<String, ClientError> {
    client.create(path, Some(data.as_bytes()), &Acl::open_unsafe(), CreateMode::Persistent)
}

/// A server whose `/q` has counted this far.
fn start_with_counter(counter: i32) -> TestServer {
    let mut server = start(&[]);
    server.stop();
    log_with_counter(&server.version_dir(), counter);
    server.restart();
    server
}

#[test]
fn no_sequence_number_is_given_out_twice() {
    let mut server = start_with_counter(i32::MAX - 2);
    let mut client = connect(&server);
    let request = |path: &str, flags| CreateRequest {
        path: path.into(),
        data: None,
        acl: Acl::open_unsafe(),
        flags,
    };
    // In one pipeline, so that the later ones meet the counter of outstanding creates.
    let requests = [("/q/s-", 2), ("/q/s-", 3), ("/q/s-", 2), ("/q/plain", 0), ("/q/s-", 3)];
    let xids = requests.map(|(path, flags)| client.send(OpCode::Create, &request(path, flags)));
    let codes = xids.map(|xid| client.receive(xid.unwrap()).unwrap().code().unwrap());
    assert_eq!(codes, [Code::Ok, Code::Ok, Code::BadArguments, Code::Ok, Code::BadArguments]);
    client.multi(vec![op_create("/q/more", 0), op_create("/q/s-", 2)]).unwrap();
    let mut children = client.children("/q", false).unwrap();
    children.sort();
    assert_eq!(children, ["old", "plain", "s-2147483645", "s-2147483646"]);

    server.stop();
    assert!(server.log().contains("below /q, whose numbers have ended: use another parent"));
    server.restart();
    let mode = CreateMode::PersistentSequential;
    let refused = connect(&server).create("/q/t-", None, &Acl::open_unsafe(), mode).unwrap_err();
    assert_eq!(refused.code(), Some(Code::BadArguments));
}

#[test]
fn no_client_ends_the_quota_of_another() {
    let server = start(&["enforceQuota=true"]);
    let mut client = connect(&server);
    for (path, data) in [
        ("/app", ""),
        ("/app/sub", ""),
        ("/zookeeper/quota/app", ""),
        ("/zookeeper/quota/app/zookeeper_limits", "count=-1,bytes=-1=;countHardLimit=2"),
        ("/zookeeper/quota/app/zookeeper_stats", "count=0,bytes=0"),
    ] {
        make(&mut client, path, data).unwrap();
    }
    client.set_acl("/zookeeper/quota", &[Acl::new(perms::READ, "world", "anyone")], -1).unwrap();
    let assert_full = |client: &mut ZooKeeper, after: &str| {
        let refused = make(client, "/app/sub/more", "").expect_err(after);
        assert_eq!(refused.code(), Some(Code::QuotaExceeded), "{after}");
    };
    assert_full(&mut client, "the start");
    // Each has the length or the text of /zookeeper/quota at its start.
    for parent in ["/zookeeper/saved/app", "/zookeeper-other/app", "/zookeeper/quotaapp/sub"] {
        make(&mut client, parent.rsplit_once('/').unwrap().0, "").unwrap();
        make(&mut client, parent, "").unwrap();
        let limits = format!("{parent}/zookeeper_limits");
        make(&mut client, &limits, "count=9").unwrap();
        assert_full(&mut client, &limits);
        client.delete(&limits, -1).unwrap();
        assert_full(&mut client, &limits);
    }
}

#[test]
fn a_watched_path_forges_no_line_of_a_word() {
    let server = start(&["4lw.commands.whitelist=*"]);
    let mut client = connect(&server);
    assert!(client.exists("/a\n\t0x1\x1b[2J", true).unwrap().is_none());
    for word in ["wchp", "wchc"] {
        let text = server.word(word);
        assert!(text.contains("/a\\n\t0x1\\u{1b}[2J\n"), "{text:?}");
    }
}

#[test]
fn other_users_get_no_access_to_a_new_data_directory() {
    let mode = |dir: &Path| fs::metadata(dir).unwrap().permissions().mode() & 0o777;
    let mut server = start(&[]);
    assert_eq!(mode(&server.version_dir()) & 0o007, 0);
    server.stop();
    fs::set_permissions(server.version_dir(), fs::Permissions::from_mode(0o755)).unwrap();
    server.restart();
    assert_eq!(mode(&server.version_dir()), 0o755);
}
