//! Packets that no client sends. Each costs its own connection and nothing else.

use zabkeeper::jute::{Input, Jute, OutputExt};
use zabkeeper::proto::messages::ConnectResponse;
use zabkeeper::proto::{OpCode, SessionId};

use crate::PLAIN;
use crate::support::peer::ScenarioRun;
use crate::support::server::{Setup, Target, TestServer, targets};
use crate::support::wire::{Received, new_session, request_frame};

fn framed(bytes: &[u8]) -> Vec<u8> {
    let mut frame = Vec::new();
    frame.put_bytes(Some(bytes));
    frame
}

#[test]
fn an_undecodable_write_leaves_the_server_working() {
    if !targets().contains(&Target::Zabkeeper) {
        return;
    }
    PLAIN.run_scenario(Target::Zabkeeper, &|s| {
        let mut a = s.client("a");
        for op in [OpCode::Create, OpCode::Delete, OpCode::SetData, OpCode::SetAcl] {
            let before = a.ping().unwrap().header.zxid;
            let reply = a.call_raw(op.as_i32(), &[0, 0], op.name()).unwrap();
            assert_eq!(reply.header.err, -5);
            assert!(reply.header.zxid >= before);
            let next = a.create("/t/n", "", 0).unwrap();
            assert_eq!(next.header.err, 0);
            assert!(next.header.zxid > reply.header.zxid, "a zxid was used twice");
            a.delete("/t/n", -1);
        }
    });
}

// Known bug of Java, not copied: the reply is a connect response, and the timeout changes.
#[test]
fn create_session_by_a_client_is_refused() {
    if !targets().contains(&Target::Zabkeeper) {
        return;
    }
    PLAIN.run_scenario(Target::Zabkeeper, &|s| {
        let mut a = s.client("a");
        let reply = a.call_raw(OpCode::CreateSession.as_i32(), &[0, 0, 0x10, 0], "createSession");
        assert_eq!(reply.unwrap().header.err, -6);
        a.expect_closed();
    });
}

// Known bug of Java, not copied: there the transaction is logged, and no start succeeds any more.
#[test]
fn create_ttl_without_a_ttl_flag_is_refused() {
    if !targets().contains(&Target::Zabkeeper) {
        return;
    }
    PLAIN.run_scenario(Target::Zabkeeper, &|s| {
        let mut a = s.client("a");
        for flags in 0..=4 {
            let reply = a.create_ttl("/t/n", flags, -1).unwrap();
            assert_eq!(reply.header.err, -8, "flags {flags}");
        }
        a.children("/t", false);
    });
}

// In Java it depends on the timing.
#[test]
fn a_client_gets_its_session_before_a_bad_frame_ends_the_connection() {
    if !targets().contains(&Target::Zabkeeper) {
        return;
    }
    PLAIN.run_scenario(Target::Zabkeeper, &|s| {
        for length in [-1_i32, 2 << 20] {
            let mut wire = s.raw();
            let hello = framed(&new_session(10_000).to_bytes());
            wire.send_raw(&[&*hello, &length.to_be_bytes()].concat());
            let Received::Frame(answer) = wire.receive() else { panic!("{length}: no answer") };
            let answer = ConnectResponse::decode(&mut Input::unbounded(&answer)).unwrap();
            assert_ne!(answer.session_id, SessionId(0));
            s.close_at_end(&answer);
            assert!(wire.is_closed_by_server(), "{length}");
        }
    });
}

/// The thread of its connection must end, and so must the server when it is told to.
#[test]
fn a_client_that_closes_its_session_and_takes_no_reply_holds_nothing_up() {
    if !targets().contains(&Target::Zabkeeper) {
        return;
    }
    let reads: Vec<u8> = (2..40)
        .flat_map(|xid| {
            let mut body = "/big".to_owned().to_bytes();
            body.push(0);
            framed(&request_frame(xid, OpCode::GetData.as_i32(), &body))
        })
        .collect();
    let close = framed(&request_frame(99, OpCode::CloseSession.as_i32(), &[]));
    let big = Some(vec![7; 1_000_000].into());
    // After a write all reads are answered with it. Without one the unsent bytes stop them.
    for first in [framed(&request_frame(1, OpCode::Sync.as_i32(), &[0; 4])), {
        let (path, data, version) = ("/big".to_owned(), big.clone(), -1);
        let request =
            zabkeeper::proto::messages::SetDataRequest { path: path.into(), data, version };
        framed(&request_frame(1, OpCode::SetData.as_i32(), &request.to_bytes()))
    }] {
        let mut server = TestServer::start(Target::Zabkeeper, &Setup::default());
        let scenario = ScenarioRun::new(&server);
        assert_eq!(scenario.client("a").create_buffer("/big", big.clone()).unwrap().header.err, 0);
        let mut silent = scenario.raw();
        assert!(silent.handshake(&new_session(30_000)).is_some());
        silent.send_raw(&[&*first, &reads, &close].concat());
        // It is in progress once the first reply has come.
        silent.packet();
        drop(scenario);
        assert!(server.stop().success());
        assert!(server.log().contains("Exiting normally"));
    }
}
