//! `treeMaxBytes`, which Java lacks.

use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::messages::CreateRequest;
use zabkeeper::proto::{Acl, Code, CreateMode, OpCode};

use crate::support::server::{Setup, Target, TestServer};
use crate::support::{TIMEOUT, wait_until};

static DATA: [u8; 100_000] = [7; 100_000];

fn gauge(server: &TestServer, name: &str) -> i64 {
    let answer = server.word("mntr");
    let value = answer.lines().find_map(|line| line.strip_prefix(&format!("zk_{name}\t")));
    value.unwrap_or_else(|| panic!("{name}: {answer}")).parse().unwrap()
}

fn connect(server: &TestServer) -> ZooKeeper {
    ZooKeeper::connect(server.addr(), 20_000, TIMEOUT).unwrap()
}

fn create(client: &mut ZooKeeper, path: &str) -> Result<String, Option<Code>> {
    let created = client.create(path, None, &Acl::open_unsafe(), CreateMode::Persistent);
    created.map_err(|error| error.code())
}

#[test]
fn a_full_server_warns_refuses_starts_again_and_can_be_cleaned_up() {
    let conf = ["4lw.commands.whitelist=*", "treeMaxBytes=2097152"];
    let mut server = TestServer::start(Target::Zabkeeper, &Setup::new(&conf, &[]));
    let mut client = connect(&server);
    let acl = [Acl::open_unsafe(), vec![Acl::new(1, "ip", "10.0.0.1")]].concat();
    let send = |n| {
        let (path, data) = (format!("/n{n}").into(), Some(DATA.into()));
        let request = CreateRequest { path, data, acl: acl.clone(), flags: 0 };
        client.send(OpCode::Create, &request).unwrap()
    };
    let xids: Vec<i32> = (0..30).map(send).collect();
    let codes: Vec<_> = xids.iter().map(|xid| client.receive(*xid).unwrap().code()).collect();
    assert_eq!(codes, [&[Some(Code::Ok); 20][..], &[Some(Code::BadArguments); 10]].concat());
    let size_bytes = gauge(&server, "tree_size_bytes");
    assert!((2_000_000..2_010_000).contains(&size_bytes), "{size_bytes}");
    assert_eq!(gauge(&server, "tree_size_limit_bytes"), 2 << 20);
    let log = wait_until(TIMEOUT, || Some(server.log()).filter(|log| log.contains("tree is full")));
    let log = log.expect("a warning");
    assert_eq!(log.matches("81% of treeMaxBytes=2097152").count(), 1, "{log}");
    assert_eq!(log.matches("of treeMaxBytes=").count(), 2, "{log}");

    // The first start replays the log, and the second loads the snapshot that the first wrote.
    server.setup_mut().conf[1] = "treeMaxBytes=1048576".to_owned();
    for _ in 0..2 {
        server.kill();
        server.restart();
        assert_eq!(gauge(&server, "tree_size_bytes"), size_bytes);
    }
    let mut client = connect(&server);
    assert_eq!(create(&mut client, "/small"), Err(Some(Code::BadArguments)));
    assert_eq!(client.get("/n0", false).unwrap().0.as_deref(), Some(&DATA[..]));
    client.set("/n0", Some(&DATA), -1).unwrap();
    (0..10).for_each(|n| client.delete(&format!("/n{n}"), -1).unwrap());
    assert_eq!(create(&mut client, "/small"), Ok("/small".to_owned()));
}

#[test]
fn a_wrong_limit_stops_the_start() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("zoo.cfg");
    for value in ["2X", "512", "-1", ""] {
        let text = format!(
            "dataDir=data\nclientPort=0\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n\
             treeMaxBytes={value}\n"
        );
        std::fs::write(&file, text).unwrap();
        let mut command = Target::Zabkeeper.command(&file, &[]);
        let output = command.current_dir(directory.path()).output().unwrap();
        let log = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.code(), Some(2), "{log}");
        assert!(log.contains(&format!("treeMaxBytes={value}: write a number of bytes")), "{log}");
    }
}
