//! Requests that arrive faster than the disk can write. Only the limits on memory matter here,
//! because the time of a write depends on the disk.

use zabkeeper::client::{RawConnection, new_session_request};
use zabkeeper::jute::Jute;
use zabkeeper::proto::OpCode;
use zabkeeper::proto::messages::SetDataRequest;

use crate::cost::{AttackCost, MIB, measure_cost};
use crate::support::TIMEOUT;
use crate::support::peer::create;
use crate::support::server::{Setup, Target, TestServer};

/// The cost of `connections` that write `bytes` per request, `times` in all, without waiting for
/// answers.
fn flood(connections: usize, times: usize, bytes: usize, xid: fn(usize) -> i32) -> AttackCost {
    let mut server = TestServer::start(Target::Zabkeeper, &Setup::default());
    let data = Some(vec![7; bytes].into());
    let body = SetDataRequest { path: "/big".into(), data, version: -1 }.to_bytes();
    let mut clients: Vec<RawConnection> = (0..connections)
        .map(|_| {
            let mut client = RawConnection::connect(server.addr(), 3 * TIMEOUT).unwrap();
            client.handshake(&new_session_request(30_000)).unwrap();
            client
        })
        .collect();
    let acl = zabkeeper::proto::Acl::open_unsafe();
    clients[0].call(1, OpCode::Create, &create("/big", "", acl, 0)).unwrap();
    let cost = measure_cost(&server, || {
        std::thread::scope(|scope| {
            for client in &mut clients {
                scope.spawn(|| {
                    for n in 0..times / connections {
                        let op = OpCode::SetData.as_i32();
                        client.send_request_bytes(xid(n), op, &body).unwrap();
                    }
                    for n in 0..times / connections {
                        let header = client.read_reply().unwrap().header;
                        assert_eq!((header.xid, header.err), (xid(n), 0));
                    }
                });
            }
        });
    });
    assert!(server.is_running());
    cost
}

/// Java counts only requests with a positive xid.
#[test]
fn requests_without_a_number_do_not_fill_the_memory() {
    flood(1, 300, 1_000_000, |_| 0).assert_memory_within(100 * MIB);
}

#[test]
fn large_requests_of_one_client_do_not_fill_the_memory() {
    flood(1, 300, 1_000_000, |n| n as i32 + 1).assert_memory_within(100 * MIB);
}

/// Each connection also has a request that waits outside of the chain. With requests of 1 MB, those would
/// bring a healthy server close to the bound.
#[test]
fn large_requests_of_many_connections_are_bounded_in_total() {
    flood(40, 2400, 250_000, |n| n as i32 + 1).assert_memory_within(250 * MIB);
}
