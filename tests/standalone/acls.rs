//! ACLs and authentication.

use zabkeeper::proto::{Acl, Code, SessionId, perms};

use crate::PLAIN;
use crate::support::peer::ScenarioRun;
use crate::support::server::{Setup, Target, TestServer, targets};
use crate::support::wire::old_session;

fn one(perms: i32, scheme: &str, id: &str) -> Vec<Acl> {
    vec![Acl::new(perms, scheme, id)]
}

// In a pipeline Java checks later requests against the old ACL until the new one is applied,
// because its pending record lacks the ACL. A client's permissions must not depend on the speed of
// the disk.
#[test]
fn requests_after_a_set_acl_are_checked_against_the_new_one() {
    if !targets().contains(&Target::Zabkeeper) {
        return;
    }
    PLAIN.run_scenario(Target::Zabkeeper, &|s| {
        let mut a = s.client("a");
        for _ in 0..20 {
            a.create("/t/n", "", 0);
            a.begin_burst();
            a.set_acl("/t/n", one(perms::READ | perms::ADMIN, "world", "anyone"), -1);
            a.set("/t/n", "refused", -1);
            a.set_acl("/t/n", Acl::open_unsafe(), -1);
            a.set("/t/n", "done", -1);
            let codes: Vec<i32> = a.end_burst();
            assert_eq!(codes, [0, -102, 0, 0]);
            a.delete("/t/n", -1);
        }
    });
}

/// Clients may not send the server's own requests: deleteContainer checks no ACL.
#[test]
fn a_client_cannot_delete_a_node_as_the_server_does() {
    if !targets().contains(&Target::Zabkeeper) {
        return;
    }
    PLAIN.run_scenario(Target::Zabkeeper, &|s| {
        let mut alice = s.client("alice");
        alice.auth("digest", "alice:secret");
        alice.create_acl("/t/locked", "", one(perms::ALL, "auth", ""), 0);
        let mut eve = s.client("eve");
        let refused = eve.delete_container("/t/locked").unwrap();
        assert_eq!(refused.header.err, Code::Unimplemented.as_i32());
        eve.expect_closed();
        assert_eq!(alice.exists("/t/locked", false).unwrap().header.err, 0);
    });
}

/// The owner of an ephemeral node is in its Stat for everybody to see.
#[test]
fn a_wrong_password_does_not_cost_the_owner_its_connection() {
    if !targets().contains(&Target::Zabkeeper) {
        return;
    }
    PLAIN.run_scenario(Target::Zabkeeper, &|s| {
        let mut alice = s.client("alice");
        assert!(s.connect("eve", &old_session(alice.id, &[7; 16], 10_000)).is_none());
        alice.ping().expect("still connected");
        let mut again = s.reattach("again", &alice);
        alice.expect_closed();
        again.ping().expect("the right password moves the session");
    });
}

/// With a secret nobody computes a session's password from its id.
#[test]
fn a_session_cannot_be_taken_over_by_who_knows_its_id() {
    if !targets().contains(&Target::Zabkeeper) {
        return;
    }
    let secret = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(secret.path(), "sixteen bytes or more\n").unwrap();
    let line = format!("session.passwordSecretPath={}", secret.path().display());
    let mut server = TestServer::start(Target::Zabkeeper, &Setup::new(&[&line], &[]));
    let (id, passwd) = {
        let s = ScenarioRun::new(&server);
        let alice = s.client("alice");
        let guess = zabkeeper::session::password::generate(SessionId(alice.id));
        assert!(s.connect("eve", &old_session(alice.id, &guess, 10_000)).is_none());
        (alice.id, alice.passwd)
    };
    // The next start makes the same.
    server.restart();
    let s = ScenarioRun::new(&server);
    let mut again = s.connect("alice", &old_session(id, &passwd, 10_000)).expect("her session");
    again.close();
}
