//! `zabkeeper top` at one server.

use serde_json::{Value, json};
use zabkeeper::client::ZooKeeper;
use zabkeeper::proto::messages::GetDataRequest;
use zabkeeper::proto::{Acl, CreateMode, OpCode};

use super::{ServerWithAdmin, start};
use crate::support::outcome::zabkeeper;
use crate::support::peer::op_set;
use crate::support::server::Target;
use crate::support::shell::Shell;
use crate::support::{TIMEOUT, wait_until};

fn create(client: &mut ZooKeeper, path: &str, bytes: usize) {
    client
        .create(path, Some(&vec![7; bytes]), &Acl::open_unsafe(), CreateMode::Persistent)
        .unwrap();
}

/// Repeats `load` until the answer has the expected values, because it covers only the last seconds.
#[track_caller]
fn await_top(
    server: &ServerWithAdmin,
    args: &str,
    expected: &[(&str, Value)],
    mut load: impl FnMut(),
) -> Value {
    let mut top = Value::Null;
    let is_shown = wait_until(TIMEOUT, || {
        load();
        top = server.run("top", &format!("--json {args}")).json();
        expected
            .iter()
            .all(|(at, value)| top.pointer(at).unwrap_or(&Value::Null) == value)
            .then_some(())
    });
    assert!(is_shown.is_some(), "{args}: expected {expected:?}: {top:#}");
    top
}

#[test]
fn each_kind_of_flood_is_first_by_its_measure() {
    let server = start(Target::Zabkeeper, &["forceSync=no"]);
    let [mut writer, mut reader, mut scanner, mut watcher] = [0; 4].map(|_| server.session());
    let [writes, reads, scans, watches] =
        [&writer, &reader, &scanner, &watcher].map(|it| json!(it.session_id().to_string()));
    writer.auth("digest", b"bob:secret").unwrap();
    create(&mut writer, "/hot", 1);
    create(&mut writer, "/big", 900_000);
    let mut load = || {
        watcher.get("/hot", true).unwrap();
        (0..20).for_each(|_| _ = writer.set("/hot", None, -1).unwrap());
        (0..5).for_each(|_| drop(reader.get("/big", false).unwrap()));
        (0..200).for_each(|n| _ = scanner.exists(&format!("/many/{n}"), false).unwrap());
    };
    for (sort, session, path) in [
        ("load", &reads, "/big"),
        ("writes", &writes, "/hot"),
        ("bytes", &reads, "/big"),
        ("requests", &scans, "/many/*"),
        ("EVENTS", &watches, "/hot"),
    ] {
        let expected = [
            ("/sessions/0/session", session.clone()),
            ("/sessions/0/path", json!(path)),
            ("/sessions/0/address", json!("127.0.0.1")),
            ("/paths/0/path", json!(path)),
        ];
        let top = await_top(&server, &format!("--sort {sort}"), &expected, &mut load);
        assert_eq!(top["sessions"][0]["identity"] == "digest:bob", sort == "writes", "{top:#}");
    }
    let short_session = || server.session().close().unwrap();
    await_top(
        &server,
        "--sort new_sessions",
        &[("/addresses/0/address", json!("127.0.0.1"))],
        short_session,
    );
}

#[test]
fn each_operation_of_a_multi_counts_at_its_own_path() {
    let server = start(Target::Zabkeeper, &["forceSync=no"]);
    let [mut batches, mut singles] = [0; 2].map(|_| server.session());
    ["/first", "/batch", "/single"].iter().for_each(|path| create(&mut singles, path, 0));
    let expected = [
        ("/sessions/0/session", json!(batches.session_id().to_string())),
        ("/paths/0/path", json!("/batch")),
    ];
    await_top(&server, "", &expected, || {
        let paths = ["/first"].into_iter().chain(["/batch"; 200]);
        batches.multi(paths.map(|path| op_set(path, "", -1)).collect()).unwrap();
        (0..40).for_each(|_| _ = singles.set("/single", None, -1).unwrap());
    });
}

#[test]
fn sampled_rates_keep_their_proportion() {
    let server = start(Target::Zabkeeper, &[]);
    let mut client = server.session();
    // Far more than the samples of a second.
    for _ in 0..10 {
        let send = |n: usize| {
            let path = if n.is_multiple_of(4) { "/quarter" } else { "/rest" }.into();
            client.send(OpCode::GetData, &GetDataRequest { path, watch: false }).unwrap()
        };
        let xids: Vec<i32> = (0..2000).map(send).collect();
        xids.into_iter().for_each(|xid| drop(client.receive(xid).unwrap()));
    }
    let top = server.run("top", "--json").json();
    let rate = |at: usize| top["paths"][at]["requests"].as_f64().unwrap();
    assert!(
        top["paths"][0]["path"] == "/rest" && (2.0..4.5).contains(&(rate(0) / rate(1))),
        "{top:#}"
    );
}

#[test]
fn paths_and_identities_need_their_permissions() {
    let server = start(Target::Zabkeeper, &[]);
    let (mut client, own) = (server.session(), Acl::new(31, "auth", ""));
    client.auth("digest", b"bob:secret").unwrap();
    client.create("/own", None, std::slice::from_ref(&own), CreateMode::Persistent).unwrap();
    create(&mut client, "/own/hidden", 10_000);
    client.set_acl("/", &[own, Acl::new(1, "world", "anyone")], -1).unwrap();
    let mut load = || drop(client.get("/own/hidden", false).unwrap());
    let top = await_top(&server, "", &[("/paths/0/path", json!("/own/*"))], &mut load).to_string();
    assert!(!top.contains("hidden") && !top.contains("bob") && top.contains("permission"), "{top}");
    let expected =
        [("/paths/0/path", json!("/own/hidden")), ("/identities/0/identity", json!("digest:bob"))];
    await_top(&server, &server.as_bob(), &expected, &mut load);
    let anonymous = server.get("/commands/top").text();
    assert!(!anonymous.contains("hidden\"") && !anonymous.contains("bob"), "{anonymous}");
}

#[test]
fn open_nodes_below_an_unreadable_one_stay_hidden() {
    let server = start(Target::Zabkeeper, &["admin.page.enabled=true"]);
    let mut client = server.session();
    client.auth("digest", b"bob:secret").unwrap();
    client.create("/own", None, &[Acl::new(31, "auth", "")], CreateMode::Persistent).unwrap();
    create(&mut client, "/own/customer", 0);
    create(&mut client, "/own/customer/token", 10_000);
    client.create("/own/customer/lock", None, &Acl::open_unsafe(), CreateMode::Ephemeral).unwrap();
    let session = client.session_id();
    let mut load = || {
        client.get("/own/customer/token", true).unwrap();
        client.exists("/own/customer/missing/child", true).unwrap();
    };
    let expected = [("/paths/0/path", json!("/own/customer/token"))];
    await_top(&server, &server.as_bob(), &expected, &mut load);
    let card = format!("/page/client?session={session}");
    for path in ["/commands/top", "/page/top", "/commands/du", "/page/du", &card] {
        load();
        let answer = server.get(path);
        assert!(answer.status == 200 && !answer.text().contains("customer"), "{}", answer.text());
    }
    // Who knows a name may look below it, as with a session.
    assert!(server.run("du", "/own/customer").done().contains("/own/customer/token"));
}

#[test]
fn the_live_view_sorts_by_keys_and_keeps_clients_texts_harmless() {
    let server = start(Target::Zabkeeper, &[]);
    let mut client = server.session();
    client.auth("digest", b"\x1b[2Jeve:secret").unwrap();
    let mut load = || drop(client.exists("/\x1b]0;title\x07", false));
    await_top(&server, "", &[("/identities/0/identity", json!("digest:\x1b[2Jeve"))], &mut load);
    load();
    let once = server.run("top", "--once").done();
    assert!(once.contains(r"digest:\u{1b}[2Jeve") && !once.contains(['\x1b', '\x07']), "{once:?}");

    let mut terminal = Shell::command_on_terminal(&format!("top {}", server.admin.addr()));
    terminal.wait_for("by load");
    terminal.enter("b");
    terminal.wait_for("by bytes");
    (0..100).for_each(|_| drop(client.exists("/later", false)));
    terminal.wait_for("/later");
    let long = format!("/apps/{}/daily", "reports".repeat(20));
    (0..500).for_each(|_| drop(client.exists(&long, false)));
    terminal.wait_for("…");
    assert!(terminal.seen.contains("/apps/reports") && !terminal.seen.contains("daily"));
    terminal.enter("q");
    // It leaves the alternate screen.
    terminal.wait_for("\x1b[?1049l");
    assert_eq!(terminal.wait(), Some(0));
    assert!(!terminal.seen.contains("\x1b[2Jeve") && !terminal.seen.contains('\x07'));
}

#[test]
fn wrong_arguments_exit_with_2() {
    for args in [
        "top",
        "top localhost:x",
        "top localhost --sort size",
        "du localhost",
        "du localhost / --rows 0",
        "limit localhost --requests 5",
        "limit localhost --address ::1",
        "limit localhost --address ::1 --requests 0",
        "limit localhost --address ::1 --bytes lots",
        "limit localhost --address ::1 --requests 5 --remove",
        "limit localhost --report-only",
        "close-session localhost",
    ] {
        let outcome = zabkeeper(args);
        assert!(
            outcome.code == Some(2) && outcome.err.starts_with("error: "),
            "{args}: {outcome:?}"
        );
    }
}
