//! Tests the limits on transactions, and the operations that clients may not send.

use super::*;
use crate::session::Owner;

#[test]
fn a_transaction_that_nobody_could_read_back_is_refused_and_undone() {
    let limit = 1000;
    let header_and_digest = 44;
    for lag in [0, usize::MAX] {
        let mut server = Server::with_options(lag, |options| options.txn_bytes_max = limit);
        assert_eq!(server.code(create("/a", 0)), 0);
        let set = |bytes: usize| {
            let data = data(&vec![1; bytes]);
            RequestBody::SetData(SetDataRequest { data, ..set_request("/a", 0) })
        };
        let fixed = "/a".len() + 3 * 4;
        let before = server.changes.current_tree_digest(&server.tree);
        assert_eq!(server.code(set(limit - header_and_digest - fixed + 1)), -5);
        assert_eq!(server.changes.current_tree_digest(&server.tree), before);
        assert_eq!(server.code(set(limit - header_and_digest - fixed)), 0);

        // Each id is short, but all together are too long. All are refused.
        server.auth = (0..6).map(|at| Id::new("digest", &format!("u{at}:hash"))).collect();
        let auth = |path: &str| {
            let acl = vec![Acl::new(31, "auth", "")];
            MultiOp::Create(CreateRequest { acl, ..create_request(path, 0) })
        };
        assert_eq!(server.multi((0..9).map(|at| auth(&format!("/m{at}"))).collect()), Err(-5));
        assert_eq!(server.multi(vec![auth("/m0"), auth("/m1")]), Ok(vec![0, 0]));
        server.apply_all_but(0);
    }
}

#[test]
fn java_writes_some_characters_longer_than_they_came() {
    let mut server = Server::with_options(0, |options| options.txn_bytes_max = 1000);
    let acl = |text: &str, count| {
        create_acl("/a", vec![Acl::new(31, "digest", &format!("u:{}", text.repeat(count)))])
    };
    assert_eq!(server.code(acl("\u{1f600}", 200)), -5);
    assert_eq!(server.code(acl("xxxx", 200)), 0);
}

#[test]
fn only_the_server_itself_deletes_containers() {
    let mut server = Server::new(0);
    assert_eq!(server.code(create_container("/c", 4)), 0);
    server.state.options.container_never_used_ms = i64::MIN;
    let body = delete_container("/c");
    let mut ask = |session, owner| {
        let mut context = PrepContext {
            state: &mut server.state,
            tree: &server.tree,
            changes: &mut server.changes,
            sessions: &server.sessions,
            acl_policy: &server.acl_policy,
            ensemble: None,
            metrics: &server.metrics,
            wall_ms: WallMs(0),
            elapsed_ms: ElapsedMs(0),
        };
        let request = PrepRequest { owner, ..PrepRequest::new(session, 1, &body, &[]) };
        prepare(&mut context, &request).error
    };
    // A client of a learner, and a request of a learner itself.
    assert_eq!(ask(ALICE, Owner::Learner(7)), Some(Code::Unimplemented));
    assert_eq!(ask(SessionId(0), Owner::Learner(7)), Some(Code::Unimplemented));
    assert_eq!(ask(ALICE, Owner::Me), Some(Code::Unimplemented));
    assert_eq!(ask(SessionId(0), Owner::Unclaimed), None);
}

#[test]
fn the_end_of_a_parents_numbers_is_said_long_before() {
    let mut server = Server::new(0);
    assert_eq!(server.code(create("/p", 0)), 0);
    let txn = CreateTxn {
        path: "/p/x".into(),
        data: None,
        acl: Acl::open_unsafe(),
        ephemeral: false,
        parent_cversion: 0x5fff_ffff,
    };
    let zxid = server.state.last_zxid.next();
    server.state.last_zxid = zxid;
    let txn_type = OpCode::Create.as_i32();
    let header = TxnHeader { client_id: ALICE, cxid: 0, zxid, time: 0, txn_type };
    server.tree.process_txn(&header, &Txn::Create(txn), &mut NoWatches);
    for expected in [0, 1, 2] {
        assert_eq!(server.code(create("/p/s-", 2)), 0);
        assert_eq!(server.metrics.sequence_numbers_near_end.get(), expected);
    }
}
