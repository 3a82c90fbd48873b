//! Requests that cause long transactions, ACLs and log records.

use std::time::Instant;

use zabkeeper::client::{RawConnection, new_session_request};
use zabkeeper::jute::Jute;
use zabkeeper::proto::messages::{GetDataRequest, SetDataRequest};
use zabkeeper::proto::multi::{MultiOp, MultiOperationRecord};
use zabkeeper::proto::{Acl, Code, OpCode};

use crate::cost::{MIB, measure_cost};
use crate::support::TIMEOUT;
use crate::support::peer::create;
use crate::support::server::{Setup, Target, TestServer};

/// Identities of a connection.
const IDS_MAX: usize = 128;

struct Client(RawConnection, i32);

impl Client {
    fn new(server: &TestServer) -> Client {
        let mut connection = RawConnection::connect(server.addr(), 3 * TIMEOUT).unwrap();
        connection.handshake(&new_session_request(30_000)).unwrap();
        Client(connection, 0)
    }

    fn ask(&mut self, op: OpCode, body: &impl Jute) -> i32 {
        self.1 += 1;
        self.0.call(self.1, op, body).unwrap().header.err
    }

    fn authenticate(&mut self, user: &str) -> i32 {
        self.0.send_auth("digest", format!("{user}:x").as_bytes()).unwrap();
        self.0.read_reply().unwrap().header.err
    }

    /// As many identities as there may be, the address being one.
    fn with_identities(mut self) -> Client {
        for n in 1..IDS_MAX {
            assert_eq!(self.authenticate(&n.to_string()), 0);
        }
        self
    }
}

fn start() -> TestServer {
    TestServer::start(Target::Zabkeeper, &Setup::default())
}

#[test]
fn entries_for_all_identities_of_a_client_do_not_multiply() {
    let mut server = start();
    let mut client = Client::new(&server).with_identities();
    let acl = (0..900).map(|n| Acl::new(31, "auth", &n.to_string())).collect();
    let request = create("/a", "", acl, 0);
    let cost = measure_cost(&server, || {
        for _ in 0..20 {
            assert_eq!(client.ask(OpCode::Create, &request), Code::InvalidAcl.as_i32());
        }
    });
    cost.assert_memory_within(40 * MIB);
    assert!(server.is_running());
}

#[test]
fn a_connection_has_so_many_identities_and_no_more() {
    let mut server = start();
    let mut client = Client::new(&server).with_identities();
    assert_eq!(client.authenticate("1"), 0, "one that it has");
    assert_eq!(client.authenticate("more"), Code::AuthFailed.as_i32());
    client.0.expect_closed().unwrap();
    assert!(server.is_running());
}

/// Each create is 60 bytes of the request and 6 kB of the transaction.
#[test]
fn a_transaction_that_nobody_could_read_back_is_never_logged() {
    let mut server = start();
    let mut client = Client::new(&server).with_identities();
    let acl = || vec![Acl::new(31, "auth", "")];
    let op = |n: usize| MultiOp::Create(create(&format!("/n{n}"), "", acl(), 0));
    let ops = MultiOperationRecord { ops: (0..15_000).map(op).collect() };
    let cost = measure_cost(&server, || {
        for _ in 0..5 {
            assert_eq!(client.ask(OpCode::Multi, &ops), Code::MarshallingError.as_i32());
        }
    });
    cost.assert_memory_within(100 * MIB);
    assert_eq!(
        client.ask(OpCode::Create, &create("/n0", "", acl(), 0)),
        0,
        "nothing is left of it"
    );
    server.restart();
    let mut client = Client::new(&server);
    let get = GetDataRequest { path: "/witness".into(), watch: false };
    assert_eq!(client.ask(OpCode::GetData, &get), Code::NoNode.as_i32());
}

#[test]
fn long_acls_are_refused_before_their_entries_are_compared() {
    let mut server = start();
    let mut client = Client::new(&server);
    let acl = (0..40_000).map(|n| Acl::new(31, "digest", &format!("{n}:x"))).collect();
    let request = create("/a", "", acl, 0);
    let cost = measure_cost(&server, || {
        for _ in 0..10 {
            assert_eq!(client.ask(OpCode::Create, &request), Code::InvalidAcl.as_i32());
        }
    });
    cost.assert_memory_within(60 * MIB);
    assert!(server.is_running());
}

#[test]
fn the_longest_acl_of_networks_holds_nobody_up() {
    let mut server = start();
    let mut client = Client::new(&server);
    let network = |n: usize| Acl::new(31, "ip", &format!("10.{}.{}.0/24", n / 250, n % 250));
    let mut acl: Vec<Acl> = (0..999).map(network).collect();
    acl.push(Acl::new(31, "ip", "127.0.0.1"));
    assert_eq!(client.ask(OpCode::Create, &create("/a", "", acl, 0)), 0);
    let get = GetDataRequest { path: "/a".into(), watch: false };
    let cost = measure_cost(&server, || {
        for _ in 0..1000 {
            assert_eq!(client.ask(OpCode::GetData, &get), 0);
        }
    });
    cost.assert_memory_within(40 * MIB);
    assert!(server.is_running());
}

#[test]
fn what_a_client_sends_does_not_fill_the_log() {
    let mut server = start();
    let mut client = Client::new(&server);
    let (before, start) = (server.log().len(), Instant::now());
    let path = format!("/{}", "\u{1}".repeat(900_000));
    let set = SetDataRequest { path: path.into(), data: None, version: -1 };
    for _ in 0..20 {
        assert_eq!(client.ask(OpCode::SetData, &set), Code::BadArguments.as_i32());
    }
    let short = SetDataRequest { path: "no slash".into(), data: None, version: -1 };
    // In batches, because each is a transaction and waits for the disk.
    for _ in 0..100 {
        for _ in 0..200 {
            client.0.send_request(1, OpCode::SetData.as_i32(), &short).unwrap();
        }
        for _ in 0..200 {
            client.0.read_reply().unwrap();
        }
    }
    // The limit is one of lines per second.
    let seconds = usize::try_from(start.elapsed().as_secs()).unwrap();
    let written = server.log().len() - before;
    assert!(written < 500_000 + 50_000 * seconds, "{written} bytes in {seconds} s");
    assert!(server.is_running());
}
