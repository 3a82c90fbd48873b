//! Tests `treeMaxBytes`.

use super::*;
use crate::restore_request::{Change, RestoreRequest};

const FULL: i32 = -8;
/// A node such as "/a" with the open ACL and one byte of data.
const NODE_BYTES: i64 = 139 + 2 + 1;

/// Runs a story on a server that has room for `room_bytes`, with and without a pipeline.
fn with_room(room_bytes: i64, story: impl Fn(&mut Server, i64)) {
    let max_bytes = Server::new(0).tree.size_bytes() + room_bytes;
    for lag in [0, 2, usize::MAX] {
        let limit = |options: &mut PrepOptions| options.tree_max_bytes = Some(max_bytes);
        story(&mut Server::with_options(lag, limit), max_bytes);
    }
}

fn applied_bytes(server: &mut Server) -> i64 {
    server.apply_all_but(0);
    server.tree.size_bytes()
}

fn digest_acl(user: &str) -> Vec<Acl> {
    vec![Acl::new(31, "ip", "127.0.0.1"), Acl::new(1, "digest", &format!("{user}:hash"))]
}

#[test]
fn a_full_tree_refuses_each_kind_of_growth_and_nothing_else() {
    with_room(2 * NODE_BYTES, |server, max_bytes| {
        assert_eq!(server.code(create("/a", 0)), 0);
        assert_eq!(server.code(create("/e", 1)), 0);
        for growing in [
            create("/b", 0),
            create("/b", 2),
            RequestBody::Create2(create_request("/b", 0)),
            create_ttl("/b", 5, 1000),
            set_bytes("/a", b"12"),
            set_acl("/a", digest_acl("u"), -1),
        ] {
            assert_eq!(server.code(growing), FULL);
        }
        // Recipes rely on these codes, so they come first.
        assert_eq!(server.code(create("/a", 0)), -110);
        assert_eq!(server.code(create("/none/a", 0)), -101);
        assert_eq!(server.code(set_data("/a", 0)), 0);
        assert_eq!(server.code(set_acl("/e", Acl::read_unsafe(), 0)), 0);
        assert_eq!(server.code_of(BOB, RequestBody::CreateSession { timeout_ms: 1000 }), 0);
        // Each way to free room counts at once.
        assert_eq!(server.code(RequestBody::CloseSession), 0);
        assert_eq!(server.code_of(BOB, create("/b", 0)), 0);
        assert_eq!(server.code_of(BOB, delete("/a", -1)), 0);
        assert_eq!(server.code_of(BOB, set_bytes("/b", &[0; 1 + NODE_BYTES as usize])), 0);
        assert_eq!(server.code_of(BOB, set_bytes("/b", &[0; 2 + NODE_BYTES as usize])), FULL);
        assert_eq!(applied_bytes(server), max_bytes);
    });
}

#[test]
fn an_acl_counts_for_each_node_that_has_it() {
    let surplus_bytes = 2 * 64 + "ip127.0.0.1digestu:hash".len() as i64 - 75;
    with_room(2 * (NODE_BYTES + surplus_bytes), |server, max_bytes| {
        assert_eq!(server.code(create_acl("/a", digest_acl("u"))), 0);
        assert_eq!(server.code(create_acl("/b", digest_acl("uu"))), FULL);
        assert_eq!(server.code(create_acl("/b", digest_acl("u"))), 0);
        assert_eq!(server.code(set_acl("/b", digest_acl("v"), -1)), 0);
        assert_eq!(applied_bytes(server), max_bytes);
        assert_eq!(server.code(set_acl("/b", Acl::open_unsafe(), -1)), 0);
        assert_eq!(server.code(delete("/a", -1)), 0);
        assert_eq!(applied_bytes(server), max_bytes - NODE_BYTES - 2 * surplus_bytes);
    });
}

#[test]
fn a_multi_counts_on_balance_and_fails_at_its_first_growing_part() {
    with_room(NODE_BYTES, |server, max_bytes| {
        let create = |path| MultiOp::Create(create_request(path, 0));
        let delete = |path| MultiOp::Delete(delete_request(path, -1));
        assert_eq!(server.multi(vec![create("/a"), create("/b")]), Ok(vec![FULL, -2]));
        assert_eq!(server.multi(vec![create("/a")]), Ok(vec![0]));
        assert_eq!(server.multi(vec![create("/b"), delete("/a")]), Ok(vec![0, 0]));
        let too_much = vec![delete("/b"), create("/c"), create("/d")];
        assert_eq!(server.multi(too_much), Ok(vec![0, FULL, -2]));
        assert_eq!(server.multi(vec![create("/c"), create("/b")]), Ok(vec![0, -110]));
        assert_eq!(applied_bytes(server), max_bytes);
        assert!(server.tree.node("/b").is_some());
    });
}

#[test]
fn a_restore_passes_the_limit_and_the_tree_can_shrink_from_there() {
    with_room(NODE_BYTES, |server, max_bytes| {
        assert_eq!(server.code(create("/a", 0)), 0);
        let change = Change::SetData { path: "/a".into(), data: data(&[0; 101]), version: 1 };
        let restore = RequestBody::Restore(RestoreRequest::Changes(vec![change]));
        assert_eq!(server.code_of(SessionId(0), restore), 0);
        assert_eq!(server.code(set_bytes("/a", &[1; 101])), 0);
        assert_eq!(server.code(set_bytes("/a", &[1; 51])), 0);
        assert_eq!(server.code(set_bytes("/a", &[1; 52])), FULL);
        assert_eq!(applied_bytes(server), max_bytes + 50);
    });
}

fn sized(path: &str, flags: i32, bytes: usize) -> CreateRequest {
    CreateRequest { data: data(&vec![0; bytes]), ..create_request(path, flags) }
}

/// Creates nodes until one is refused.
fn flood(server: &mut Server, request: impl Fn(&str) -> RequestBody, prefix: &str) {
    let codes = (0..10_000).map(|n| server.code(request(&format!("{prefix}{n}"))));
    assert_eq!(codes.into_iter().find(|code| *code != 0), Some(FULL));
}

#[test]
fn a_full_tree_has_a_bounded_reserve_for_locks() {
    const ROOM_BYTES: usize = 200_000;
    with_room(ROOM_BYTES as i64, |server, max_bytes| {
        let plain = |path: &str, flags, bytes| RequestBody::Create(sized(path, flags, bytes));
        let part = |path, flags, bytes| MultiOp::Create(sized(path, flags, bytes));
        assert_eq!(server.code(plain("/a", 0, ROOM_BYTES - 141)), 0);
        for refused in
            [plain("/b", 0, 1), plain("/b", 2, 0), plain("/b", 4, 1), plain("/b", 1, 2000)]
        {
            assert_eq!(server.code(refused), FULL);
        }
        assert_eq!(server.code(create_ttl("/b", 5, 1000)), FULL);
        assert_eq!(server.code(plain("/kazoo", 0, 0)), 0);
        // The reserve is no way around the limit.
        assert_eq!(server.code(set_bytes("/kazoo", b"1")), FULL);
        assert_eq!(server.multi(vec![part("/e", 1, 9), part("/b", 0, 1)]), Ok(vec![FULL, -2]));
        let grow = MultiOp::SetData(sized_set("/e", 3000));
        assert_eq!(server.multi(vec![part("/e", 1, 9), grow]), Ok(vec![FULL, -2]));

        let reserve_bytes = max_bytes / 100 * 5;
        flood(server, |path| plain(path, 0, 0), "/empty");
        assert!(applied_bytes(server) <= max_bytes + reserve_bytes / 2);
        assert_eq!(server.code(plain("/kazoo/lock-", 3, 100)), 0);
        assert_eq!(server.code(create_container("/curator", 4)), 0);
        assert_eq!(server.code(RequestBody::Create2(sized("/curator/latch-", 3, 100))), 0);
        let same = MultiOp::SetData(sized_set("/kazoo", 0));
        let lock = vec![check_op("/a", 0), same, part("/multi", 4, 0), part("/multi/lock-", 3, 9)];
        assert_eq!(server.multi(lock), Ok(vec![0; 4]));

        flood(server, |path| plain(path, 1, 9), "/ephemeral");
        flood(server, |path| create_container(path, 4), "/container");
        assert_eq!(server.multi(vec![part("/one-more-in-a-multi", 1, 9)]), Ok(vec![FULL]));
        let left_bytes = max_bytes + reserve_bytes - applied_bytes(server);
        assert!((0..160).contains(&left_bytes), "{left_bytes}");
    });
}

fn sized_set(path: &str, bytes: usize) -> SetDataRequest {
    SetDataRequest { data: data(&vec![0; bytes]), ..set_request(path, -1) }
}
