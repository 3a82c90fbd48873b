//! reconfig on the leader of an ensemble. `Members` stands for the part that decides.

use std::sync::atomic::{AtomicI64, Ordering};

use super::*;
use crate::answer::write_replies::encode_write_reply;
use crate::jute::{Input, Jute};
use crate::proto::messages::GetDataResponse;

/// Refuses requests that expect version 99, and agrees to all others.
#[derive(Default)]
struct Members {
    version: AtomicI64,
}

impl Ensemble for Members {
    fn config_version(&self) -> Zxid {
        Zxid(self.version.load(Ordering::Relaxed))
    }

    fn reconfigured(
        &self,
        request: &ReconfigRequest,
        zxid: Zxid,
    ) -> Result<String, ReconfigRefusal> {
        match request.cur_config_id {
            Zxid(99) => {
                Err(ReconfigRefusal { code: Code::NewConfigNoQuorum, reason: "lost".into() })
            }
            _ => Ok(format!("version={zxid:x}")),
        }
    }
}

struct Leader {
    server: Server,
    members: Members,
}

impl Leader {
    fn new() -> Leader {
        let server = Server::with_options(0, |options| options.reconfig_enabled = true);
        Leader { server, members: Members::default() }
    }

    fn ask(&mut self, expected_version: i64, auth: &[Id]) -> Prepared {
        let server = &mut self.server;
        let mut context = PrepContext {
            state: &mut server.state,
            tree: &server.tree,
            changes: &mut server.changes,
            sessions: &server.sessions,
            acl_policy: &server.acl_policy,
            ensemble: Some(&self.members),
            metrics: &server.metrics,
            wall_ms: WallMs(70),
            elapsed_ms: ElapsedMs(1),
        };
        let body = RequestBody::Reconfig(ReconfigRequest {
            joining_servers: None,
            leaving_servers: None,
            new_members: None,
            cur_config_id: Zxid(expected_version),
        });
        prepare(&mut context, &PrepRequest::new(ALICE, 1, &body, auth))
    }

    fn code(&mut self, expected_version: i64, auth: &[Id]) -> i32 {
        self.ask(expected_version, auth).error.map_or(0, Code::as_i32)
    }
}

#[test]
fn rights_are_checked_last() {
    let mut leader = Leader::new();
    let superuser = [Id::new("super", "")];
    assert_eq!(leader.code(99, &[]), -13);
    assert_eq!(leader.code(-1, &[]), -102);
    // The refused one is not pending.
    assert_eq!(leader.code(-1, &superuser), 0);
    leader.server.sessions.closing.borrow_mut().insert(ALICE);
    assert_eq!(leader.code(99, &superuser), -112);
    leader.server.state.options.reconfig_enabled = false;
    assert_eq!(leader.code(99, &superuser), -123);
}

#[test]
fn a_second_one_waits_for_the_commit_of_the_first() {
    let mut leader = Leader::new();
    let superuser = [Id::new("super", "")];
    assert_eq!(leader.code(-1, &superuser), 0);
    assert_eq!(leader.code(-1, &superuser), -14);
    assert_eq!(leader.code(99, &[]), -14);
    leader.members.version.store(1, Ordering::Relaxed);
    assert_eq!(leader.code(-1, &superuser), 0);
}

#[test]
fn the_transaction_sets_the_node_of_the_configuration() {
    let mut leader = Leader::new();
    let digest = leader.server.tree.tree_digest();
    let txn = leader.ask(-1, &[Id::new("super", "")]).txn.unwrap();
    assert_eq!((txn.header.txn_type, txn.header.zxid), (16, Zxid(1)));
    assert_eq!(txn.digest.map(|digest| digest.tree_digest as u64), Some(digest));
    let path = "/zookeeper/config".to_owned();
    let expected = SetDataTxn { path: path.into(), data: data(b"version=1"), version: -1 };
    assert_eq!(txn.txn, Txn::Reconfig(expected));

    let result = leader.server.tree.process_txn(&txn.header, &txn.txn, &mut NoWatches);
    let mut reply = Vec::new();
    assert_eq!(encode_write_reply(&txn.txn, &result, &mut reply), Code::Ok);
    let reply = GetDataResponse::decode(&mut Input::unbounded(&reply)).unwrap();
    assert_eq!(reply.data, data(b"version=1"));
    let stat = reply.stat;
    assert_eq!((stat.version, stat.czxid, stat.mzxid, stat.mtime), (-1, Zxid(0), Zxid(1), 70));
}

#[test]
fn a_full_tree_does_not_stop_it() {
    let server = Server::with_options(0, |options| {
        (options.reconfig_enabled, options.tree_max_bytes) = (true, Some(1));
    });
    let mut leader = Leader { server, members: Members::default() };
    assert_eq!(leader.server.code(create("/a", 0)), -8);
    assert_eq!(leader.code(-1, &[Id::new("super", "")]), 0);
}
