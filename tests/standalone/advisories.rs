//! Apache's advisories for the releases 3.9.6 and 3.9.7, each under its number. Java 3.9.4 has these
//! faults, so only zabkeeper is asked. `docs/operate/security.md` lists these tests and those elsewhere.

use std::fs;

use zabkeeper::client::{ClientError, ZooKeeper, request_frame};
use zabkeeper::jute::Jute;
use zabkeeper::proto::messages::{
    DeleteRequest, GetDataRequest, SetAclRequest, SetDataRequest, SetWatches, SetWatches2,
};
use zabkeeper::proto::multi::MultiOperationRecord;
use zabkeeper::proto::{Acl, Code, CreateMode, OpCode, Zxid, perms};
use zabkeeper::sasl::digest_md5::QUORUM_DOMAIN;

use crate::sasl::{BOB, LOGIN, PROVIDER, Response, log_in, nonce};
use crate::support::peer::{
    ScenarioRun, create, op_children, op_create, op_delete, op_get, op_set, text,
};
use crate::support::quorum_auth::Leader;
use crate::support::server::{Setup, Target, TestServer};
use crate::support::{LONG_SESSION_MS, TIMEOUT, wait_until};

fn start(conf: &[&str], properties: &[&str]) -> TestServer {
    TestServer::start(Target::Zabkeeper, &Setup::new(conf, properties).tick(2000))
}

fn connect(server: &TestServer) -> ZooKeeper {
    ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap()
}

fn make(client: &mut ZooKeeper, path: &str, data: &[u8]) -> Result<String, ClientError> {
    client.create(path, Some(data), &Acl::open_unsafe(), CreateMode::Persistent)
}

/// A client with an id, and an ACL for it alone.
fn owner(server: &TestServer) -> (ZooKeeper, Vec<Acl>) {
    let mut client = connect(server);
    client.auth("digest", b"owner:secret").unwrap();
    (client, vec![Acl::new(perms::ALL, "auth", "")])
}

/// CVE-2026-79993: deleteContainer checks no ACL, and any client could send it.
#[test]
fn cve_2026_79993_a_client_cannot_send_delete_container() {
    let server = start(&[], &[]);
    let (mut owner, private) = owner(&server);
    owner.create("/p", None, &private, CreateMode::Persistent).unwrap();
    owner.create("/p/plain", None, &private, CreateMode::Persistent).unwrap();
    owner.create_container("/p/container", None, &private).unwrap();
    for path in ["/p/plain", "/p/container"] {
        // The server's own request has the bare path. Later releases have a record.
        for body in [path.as_bytes().to_vec(), path.to_owned().to_bytes()] {
            let mut other = connect(&server).into_raw();
            other.send_request_bytes(1, OpCode::DeleteContainer.as_i32(), &body).unwrap();
            assert_eq!(other.read_reply().unwrap().code(), Some(Code::Unimplemented));
        }
        owner.sync("/").unwrap();
        assert!(owner.exists(path, false).unwrap().is_some(), "{path}");
    }
}

/// CVE-2026-59739: the events of setWatches told of nodes that the client may not read.
#[test]
fn cve_2026_59739_set_watches_says_nothing_of_unreadable_nodes() {
    let server = start(&[], &[]);
    let (mut owner, private) = owner(&server);
    owner.create("/hidden", None, &private, CreateMode::Persistent).unwrap();
    make(&mut owner, "/open", b"").unwrap();
    let paths = || vec!["/hidden".to_owned(), "/open".to_owned()];
    let first = SetWatches {
        relative_zxid: Zxid(0),
        data_watches: paths(),
        exist_watches: paths(),
        child_watches: paths(),
    };
    let second = SetWatches2 {
        relative_zxid: Zxid(0),
        data_watches: paths(),
        exist_watches: paths(),
        child_watches: paths(),
        persistent_watches: paths(),
        persistent_recursive_watches: paths(),
    };
    for (op, body) in
        [(OpCode::SetWatches, first.to_bytes()), (OpCode::SetWatches2, second.to_bytes())]
    {
        let mut other = connect(&server).into_raw();
        other.send_request_bytes(-8, op.as_i32(), &body).unwrap();
        let mut events = Vec::new();
        let mut read_to_reply = |other: &mut zabkeeper::client::RawConnection| {
            while let Some(event) = other.read_reply().unwrap().event().unwrap() {
                events.push(event.path);
            }
        };
        read_to_reply(&mut other);
        owner.set("/hidden", Some(b"x"), -1).unwrap();
        other.send_ping().unwrap();
        read_to_reply(&mut other);
        assert_eq!(format!("{events:?}").matches("/open").count(), 3, "{op:?}: {events:?}");
        assert_eq!(events.len(), 3, "{op:?}: {events:?}");
    }
}

/// CVE-2026-84439 and CVE-2026-84501: tabs and line breaks in a client's texts made fields and lines
/// of the audit log and of the log.
#[test]
fn cve_2026_84439_and_84501_clients_forge_no_fields_and_no_lines() {
    const FORGED: &str = "x\tresult=forged\nforged\rforged\u{85}forged\u{2028}forged";
    let dir = tempfile::tempdir().unwrap();
    let log_dir = format!("zookeeper.log.dir={}", dir.path().display());
    let conf = [
        "audit.enable=true",
        "auditlog.file=audit.log",
        "log.level=DEBUG",
        "authProvider.1=org.apache.zookeeper.server.auth.EnsembleAuthenticationProvider",
    ];
    let mut server = start(&conf, &[&log_dir, "zookeeper.ensembleAuthName=ours"]);
    let mut client = connect(&server);
    client.auth("digest", format!("{FORGED}:secret").as_bytes()).unwrap();
    make(&mut client, "/a", b"").unwrap();
    make(&mut client, &format!("/{FORGED}"), b"").unwrap_err();
    client.delete(&format!("/{FORGED}"), -1).unwrap_err();
    client.set_acl("/a", &[Acl::new(perms::ALL, FORGED, FORGED)], -1).unwrap_err();
    client.set_acl("/a", &[Acl::new(perms::ALL, "digest", &format!("{FORGED}:h"))], -1).unwrap();
    for scheme in [FORGED, "ensemble"] {
        connect(&server).auth(scheme, FORGED.as_bytes()).unwrap_err();
    }
    server.stop();
    let audit = fs::read_to_string(dir.path().join("audit.log")).unwrap();
    let log = server.log();
    for text in [&audit, &log] {
        assert!(text.contains("forged"), "{text}");
        for line in text.split_terminator(['\n', '\r', '\u{85}', '\u{2028}']) {
            assert!(line.starts_with(|c: char| c.is_ascii_digit()), "{line:?} in {text}");
        }
    }
    assert_eq!(audit.lines().filter(|line| line.contains("forged")).count(), 5, "{audit}");
    for line in audit.lines() {
        assert_eq!(line.matches("\tresult=").count(), 1, "{line}");
    }
}

/// CVE-2026-100235: until a setACL was applied, later writes were checked against the old ACL.
#[test]
fn cve_2026_100235_no_write_passes_behind_a_pending_set_acl() {
    let server = start(&[], &[]);
    let mut client = connect(&server);
    for round in 0..20 {
        let (path, child) = (format!("/{round}"), format!("/{round}/child"));
        make(&mut client, &path, b"old").unwrap();
        make(&mut client, &child, b"").unwrap();
        let set_acl = |perms| {
            let acl = vec![Acl::new(perms, "world", "anyone")];
            SetAclRequest { path: (&*path).into(), acl, version: -1 }.to_bytes()
        };
        let set = SetDataRequest { path: (&*path).into(), data: text("new"), version: -1 };
        let new = create(&format!("{path}/new"), "", Acl::open_unsafe(), 0);
        let ops = vec![op_set(&path, "new", -1)];
        let requests = [
            (OpCode::SetAcl, set_acl(perms::READ), Code::Ok),
            (OpCode::SetData, set.to_bytes(), Code::NoAuth),
            (OpCode::Create, new.to_bytes(), Code::NoAuth),
            (
                OpCode::Delete,
                DeleteRequest { path: child.into(), version: -1 }.to_bytes(),
                Code::NoAuth,
            ),
            (OpCode::SetAcl, set_acl(perms::ALL), Code::NoAuth),
            // Its error is in its results.
            (OpCode::Multi, MultiOperationRecord { ops }.to_bytes(), Code::Ok),
        ];
        // In one piece, so that they are checked before the first is synced.
        let frames = requests.iter().flat_map(|(op, body, _)| request_frame(1, op.as_i32(), body));
        client.raw().send_bytes(&frames.collect::<Vec<u8>>()).unwrap();
        for (op, _, expected) in requests {
            assert_eq!(client.raw().read_reply().unwrap().code(), Some(expected), "{op:?}");
        }
        assert_eq!(client.get(&path, false).unwrap().0, text("old"));
    }
}

/// CVE-2026-100252: a client got the authorization id that it asked for. `tests/kerberos` has the
/// same for GSSAPI.
#[test]
fn cve_2026_100252_nobody_chooses_an_id_with_digest_md5() {
    let leader = Leader::start(&[PROVIDER, "superUser=admin"], &[LOGIN]);
    let run = ScenarioRun::new(&leader.server);
    let mut maker = run.client("maker");
    maker.create_acl("/zoe", "", vec![Acl::new(perms::ALL, "sasl", "zoe")], 0);
    maker.create_acl("/bob", "", vec![Acl::new(perms::ALL, "sasl", "bob")], 0);
    for authzid in ["zoe", "admin", "super", "zoe@ELSEWHERE"] {
        let mut bob = run.client("bob");
        log_in(&run, &mut bob, &Response { authzid: Some(authzid), ..BOB });
        let codes = ["/bob", "/zoe"].map(|path| bob.get(path, false).unwrap().code());
        assert_eq!(codes, [Some(Code::Ok), Some(Code::NoAuth)], "{authzid}");
    }
    run.finish();

    let (realm, uri) = (QUORUM_DOMAIN.realm, QUORUM_DOMAIN.uri);
    let member = Response { user: "member", password: b"the ensemble's secret", realm, uri, ..BOB };
    for (authzid, expected) in [("member", true), ("zkquorum/127.0.0.1@R", false)] {
        let response = Response { authzid: Some(authzid), ..member };
        let answer = |challenge: &[u8]| {
            response.text(nonce(str::from_utf8(challenge).unwrap()).unwrap()).into_bytes()
        };
        assert_eq!(leader.accepts(Vec::new(), answer), expected, "{authzid}");
    }
}

/// CVE-2026-100300: a quota node with a malformed text ended the server, and each start after that.
#[test]
fn cve_2026_100300_malformed_quotas_end_no_server() {
    let valid: [&[u8]; 4] = [
        b"",
        b"count=1",
        b"count=1=2,bytes=3=4",
        b"count=9223372036854775807,bytes=9223372036854775807",
    ];
    let malformed: [&[u8]; 10] = [
        b"count",
        b"count=,bytes=",
        b"count=1000,bytes=10MB",
        b"count=1,bytes=1\n",
        b"=5",
        b"=,=;=",
        b"count=99999999999999999999,bytes=1",
        b"count=-1,bytes=-1=;countHardLimit=x",
        b"\xff\0\xfe",
        &[b'1'; 100_000],
    ];
    let mut server = start(&["enforceQuota=true"], &[]);
    let mut client = connect(&server);
    let mut tops = Vec::new();
    for (number, data) in valid.into_iter().chain(malformed).map(Some).chain([None]).enumerate() {
        for names in [&["limits"][..], &["stats"], &["limits", "stats"], &["stats", "limits"]] {
            let top = format!("/{number}-{}", names.join("-"));
            let quota = format!("/zookeeper/quota{top}");
            make(&mut client, &top, b"").unwrap();
            make(&mut client, &quota, b"").unwrap();
            for name in names {
                let path = format!("{quota}/zookeeper_{name}");
                let created =
                    client.create(&path, data, &Acl::open_unsafe(), CreateMode::Persistent);
                assert_eq!(created.is_ok(), number < valid.len(), "{path}");
                if created.is_err() {
                    make(&mut client, &path, b"").unwrap();
                    assert_eq!(
                        client.set(&path, data, -1).unwrap_err().code(),
                        Some(Code::BadArguments)
                    );
                }
            }
            tops.push(top);
        }
    }
    // A quota for the root, and a quota node with a child.
    for path in ["zookeeper_limits", "zookeeper_stats", "0-limits/zookeeper_limits/zookeeper_stats"]
    {
        let made = make(&mut client, &format!("/zookeeper/quota/{path}"), b"count=1");
        assert_eq!(made.is_ok(), path.contains('/'), "{path}");
    }
    let write_below_each = |server: &TestServer| {
        let mut client = connect(server);
        for top in &tops {
            let path = format!("{top}/n");
            let ops = vec![op_create(&path, 0), op_set(&path, "data", -1), op_delete(&path, -1)];
            client.multi(ops).unwrap();
        }
        assert!(server.word("mntr").contains("zk_znode_count"));
        make(&mut client, &format!("/after-{}", server.pid().unwrap()), b"").unwrap();
    };
    server.setup_mut().conf.push("4lw.commands.whitelist=*".to_owned());
    // The first start replays the log and writes a snapshot, which the second one reads.
    for _ in 0..2 {
        server.kill();
        server.restart();
        write_below_each(&server);
    }
}

/// The code of a multiRead that names a node of 500 kB, or its parent, so many times.
fn multi_read(client: &mut ZooKeeper, gets: usize, listings: usize) -> Code {
    let gets = (0..gets).map(|_| op_get("/p/big"));
    let ops: Vec<_> = gets.chain((0..listings).map(|_| op_children("/p"))).collect();
    let count = ops.len();
    match client.multi_read(ops) {
        Ok(results) => {
            assert_eq!(results.len(), count);
            Code::Ok
        }
        Err(error) => error.code().unwrap_or_else(|| panic!("{error}")),
    }
}

/// CVE-2026-100302: a short multiRead could fill the memory.
#[test]
fn cve_2026_100302_multi_read_has_the_limits_of_later_releases() {
    use Code::{BadArguments, MarshallingError, Ok};
    let check = |properties: &[&str], cases: &[(usize, usize, Code)]| {
        let server = start(&["kerberos.shutdownTimeoutMs=100"], properties);
        let mut client = connect(&server);
        make(&mut client, "/p", b"").unwrap();
        make(&mut client, "/p/big", &vec![7; 500_000]).unwrap();
        for &(gets, listings, expected) in cases {
            let code = multi_read(&mut client, gets, listings);
            assert_eq!(code, expected, "{properties:?}: {gets} and {listings}");
        }
        // The connection goes on.
        let request = GetDataRequest { path: "/p".into(), watch: false };
        assert_eq!(client.raw().call(1, OpCode::GetData, &request).unwrap().code(), Some(Ok));
        let log = wait_until(TIMEOUT, || Some(server.log()).filter(|log| log.contains("binding")));
        let log = log.unwrap();
        assert!(!log.to_lowercase().contains("unknown"), "{log}");
    };
    check(&[], &[(40, 0, Ok), (140, 0, BadArguments), (0, 1000, Ok), (0, 1001, BadArguments)]);
    check(&["zookeeper.multiRead.maxOps=10"], &[(5, 5, Ok), (5, 6, BadArguments)]);
    check(
        &["zookeeper.multiRead.maxResponseBytes=1000000"],
        &[(2, 0, Ok), (2, 1, BadArguments), (3, 0, BadArguments)],
    );
    check(
        &["zookeeper.multiRead.maxOps=0", "zookeeper.multiRead.maxResponseBytes=-1"],
        &[(0, 5000, Ok), (140, 0, Ok), (5000, 0, MarshallingError)],
    );
    check(&["zookeeper.replyMaxBytes=1200000"], &[(2, 0, Ok), (4, 0, MarshallingError)]);
    check(&["zookeeper.replyMaxBytes=80000000"], &[(140, 0, Ok), (200, 0, MarshallingError)]);
}

/// CVE-2026-115448: a deep tree overflowed the stack of the thread that wrote a snapshot.
#[test]
fn cve_2026_115448_a_deep_tree_is_written_and_read() {
    // The time grows with the square. The stack of most threads has 100 bytes for each of these.
    const LEVELS: usize = 2600;
    let mut server = start(&["snapCount=100"], &[]);
    let mut client = connect(&server);
    // The usage of a quota is counted by a walk, too.
    for path in ["/zookeeper/quota/a", "/zookeeper/quota/a/zookeeper_limits"] {
        make(&mut client, path, b"count=-1,bytes=-1").unwrap();
    }
    for first in (1..=LEVELS).step_by(40) {
        let ops = (first..first + 40).map(|level| op_create(&"/a".repeat(level), 0));
        client.multi(ops.collect()).unwrap();
    }
    make(&mut client, "/zookeeper/quota/a/zookeeper_stats", b"").unwrap();
    // The first start writes a snapshot with the whole tree, which the second one reads.
    for _ in 0..2 {
        server.kill();
        server.restart();
    }
    let mut client = connect(&server);
    assert_eq!(client.all_children_number("/a").unwrap() as usize, LEVELS - 1);
    let (usage, _) = client.get("/zookeeper/quota/a/zookeeper_stats", false).unwrap();
    assert_eq!(usage, text(&format!("count={LEVELS},bytes={LEVELS}")));
    client.delete(&"/a".repeat(LEVELS), -1).unwrap();
    assert!(server.stop().success(), "{}", server.log_tail());
}

#[test]
fn a_read_beyond_a_limit_is_logged_with_its_client_and_the_option() {
    for (option, reads, what) in [
        ("multiRead.maxOps", 101, "a multiRead of 101 operations"),
        ("multiRead.maxResponseBytes", 2, "a multiRead of 2 operations with more than 100 bytes"),
        ("replyMaxBytes", 0, "a listing of / with more than 400 bytes"),
    ] {
        let server = start(&[], &[&format!("zookeeper.{option}=100")]);
        let mut client = connect(&server);
        let path = make(&mut client, &format!("/{}", "n".repeat(500)), &[0; 60]).unwrap();
        match reads {
            0 => assert!(client.children("/", false).is_err()),
            _ => assert!(client.multi_read(vec![op_get(&path); reads]).is_err()),
        }
        let session = client.session_id();
        let line =
            format!("{what}, of session {session} at 127.0.0.1. To allow it, raise {option}");
        let logged = wait_until(TIMEOUT, || server.log().contains(&line).then_some(()));
        assert!(logged.is_some(), "no {line} in {}", server.log());
    }
}
