//! Clients that each have several requests in flight, of all kinds. They expect their answers in
//! order, and to read what they have written.

use std::net::SocketAddr;

use zabkeeper::client::{Reply, ZooKeeper, request_frame};
use zabkeeper::jute::Jute;
use zabkeeper::proto::messages::{
    ExistsRequest, GetChildrenRequest, GetChildrenResponse, GetDataRequest, GetDataResponse,
    PING_XID, SetDataRequest, SetDataResponse, SyncRequest,
};
use zabkeeper::proto::{Acl, CreateMode, OpCode, Zxid};

use super::TIMEOUT;

/// With this setting, half of the clients have their own threads, and the others share some.
pub const HALF_SHARE_THREADS: &str = "dedicatedConnectionThreads=20";
const CLIENTS: usize = 40;
/// The number of times that each client sends something.
const ROUNDS: usize = 120;
/// The number of requests that it sends at once.
const AT_ONCE_MAX: u64 = 12;

/// Lets many clients talk to the server at the same time. Fails if an answer is out of order, older than
/// an earlier one, or not what the client has written.
pub fn check_pipelines(server: SocketAddr) {
    std::thread::scope(|scope| {
        for number in 0..CLIENTS {
            scope.spawn(move || converse(server, number));
        }
    });
}

/// A request that waits for its answer.
struct PendingRequest {
    xid: i32,
    op: OpCode,
    /// The number of times that the client has set its node by then.
    version: i32,
}

fn converse(server: SocketAddr, number: usize) {
    let mut client = ZooKeeper::connect(server, 20_000, TIMEOUT).unwrap();
    let path = format!("/pipeline-{number}");
    client.create(&path, Some(b"0"), &Acl::open_unsafe(), CreateMode::Ephemeral).unwrap();
    let mut random = 0x9e37_79b9_7f4a_7c15 ^ number as u64;
    let mut next = |below: u64| {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        random % below
    };
    let (mut xid, mut version, mut last) = (1000, 0, Zxid(0));
    for round in 0..ROUNDS {
        // Some rounds have reads only, so that a server may answer them at once.
        let kinds = if round % 3 == 0 { 12 } else { 20 };
        let (mut asked, mut bytes) = (Vec::new(), Vec::new());
        for _ in 0..=next(AT_ONCE_MAX) {
            let (op, body) = match next(kinds) {
                0..8 => (
                    OpCode::GetData,
                    GetDataRequest { path: path.clone(), watch: false }.to_bytes(),
                ),
                8 => {
                    (OpCode::Exists, ExistsRequest { path: path.clone(), watch: false }.to_bytes())
                }
                9 => {
                    let request = GetChildrenRequest { path: path.clone(), watch: false };
                    (OpCode::GetChildren, request.to_bytes())
                }
                10 | 11 => (OpCode::Ping, Vec::new()),
                12 => (OpCode::Sync, SyncRequest { path: Some(path.clone()) }.to_bytes()),
                _ => {
                    version += 1;
                    let data = Some(version.to_string().into_bytes().into());
                    let request =
                        SetDataRequest { path: path.as_str().into(), data, version: version - 1 };
                    (OpCode::SetData, request.to_bytes())
                }
            };
            xid += 1;
            let sent = if op == OpCode::Ping { PING_XID } else { xid };
            bytes.extend(request_frame(sent, op.as_i32(), &body));
            asked.push(PendingRequest { xid: sent, op, version });
        }
        client.raw().send_bytes(&bytes).unwrap();
        for asked in asked {
            let reply = client.raw().read_reply().unwrap();
            let place = format!("client {number}, round {round}, {:?}", asked.op);
            check(&reply, &asked, &place);
            assert!(reply.header.zxid >= last, "{place}: older than the answer before");
            last = reply.header.zxid;
        }
    }
    client.close().unwrap();
}

fn check(reply: &Reply, asked: &PendingRequest, place: &str) {
    assert_eq!((reply.header.xid, reply.header.err), (asked.xid, 0), "{place}");
    match asked.op {
        OpCode::GetData => {
            let answer: GetDataResponse = reply.decode().unwrap();
            assert_eq!(
                answer.data.as_deref(),
                Some(asked.version.to_string().as_bytes()),
                "{place}"
            );
            assert_eq!(answer.stat.version, asked.version, "{place}");
        }
        OpCode::SetData => {
            let answer: SetDataResponse = reply.decode().unwrap();
            assert_eq!(answer.stat.version, asked.version, "{place}");
        }
        OpCode::GetChildren => {
            let answer: GetChildrenResponse = reply.decode().unwrap();
            assert!(answer.children.is_empty(), "{place}");
        }
        _ => {}
    }
}
