//! `top`, `du`, `limit`, `close-session` and `reload` in an ensemble, also beside Java.

use serde_json::Value;

use crate::harness::administered::{Administered, Outcome, patient};
use crate::harness::scenarios::{create, create_ephemeral};
use crate::support::outcome::zabkeeper;
use crate::support::server::Target::{Java, Zabkeeper as Z};
use crate::support::server::java_home;

fn run(cluster: &Administered, ids: &[usize], command: &str, args: &str) -> Outcome {
    let hosts = Vec::from_iter(ids.iter().map(|id| cluster.admin(*id).to_string()));
    zabkeeper(&format!("{command} {} {args}", hosts.join(",")))
}

/// Closes a session of member `at` by asking member `by`.
fn close_session(cluster: &Administered, at: usize, by: usize) {
    let (mut client, mut other) = (cluster.client(at), cluster.client(by));
    create_ephemeral(&mut client, "/lock");
    other.sync("/").unwrap();
    run(cluster, &[by], "close-session", &client.session_id().to_string()).done();
    cluster.await_that("the node is deleted", || {
        other.exists("/lock", false).unwrap().is_none().then_some(())
    });
    client.raw().expect_closed().unwrap();
}

#[test]
fn the_commands_cover_all_members_and_a_limit_outlives_the_leader() {
    const ALL: &[usize] = &[1, 2, 3];
    let mut cluster = Administered::start(&patient(&[Z; 3]).conf("reconfigEnabled=true"), 3);
    let mut clients = [1, 2, 3].map(|id| cluster.client(id));
    create(&mut clients[0], "/hot", b"");
    let top: Value = cluster.await_that("the sum of three members", || {
        clients.iter_mut().for_each(|client| _ = client.set("/hot", None, -1).unwrap());
        let top = run(&cluster, ALL, "top", "--json --sort writes").json();
        let has_link = |at: usize| top["members"][at]["round_trip_us"]["p50"].is_number();
        (top["paths"][0]["path"] == "/hot" && has_link(0) && has_link(1)).then_some(top)
    });
    let writes = |row: &Value| row["writes"].as_f64().unwrap();
    let sum: f64 = top["members"].as_array().unwrap().iter().map(writes).sum();
    assert!((writes(&top["addresses"][0]) - sum).abs() < 0.2, "{top:#}");
    assert!(top["members"][2]["role"] == "leader" && top["sessions"][2].is_object(), "{top:#}");

    [(1, 1), (3, 3), (2, 3)].into_iter().for_each(|(at, by)| close_session(&cluster, at, by));

    // The members have rewritten their files, which is no change by the operator.
    cluster.node(2).set_conf("log.slowRequestMs", "5s");
    let reloaded = run(&cluster, ALL, "reload", "").done();
    let applied = Vec::from_iter(reloaded.lines().filter_map(|line| line.rsplit(' ').next()));
    assert_eq!(applied, ["nothing", "log.slowRequestMs", "nothing"]);
    cluster.node(2).set_conf("secureClientPortAddress", "127.0.0.1\nsecureClientPort=1");
    let reloaded = run(&cluster, &[2], "reload", "");
    assert!(format!("{reloaded:?}").contains("secureClientPort"), "{reloaded:?}");

    run(&cluster, ALL, "limit", "--subtree /hot --requests 5").done();
    cluster.transfer("--to 2");
    assert_eq!(run(&cluster, ALL, "limit", "").done().matches("subtree=/hot").count(), 3);

    // As after a restart, one member lacks the limit.
    run(&cluster, &[1], "limit", "--subtree /hot --remove").done();
    assert!(run(&cluster, ALL, "limit", "").err.contains("lacks the limit on subtree=/hot"));
    assert_eq!(run(&cluster, ALL, "limit", "--subtree /hot --remove").done(), "No limits.\n");
    assert!(run(&cluster, &[1], "top", "").done().contains("The ensemble has more members"));

    cluster.node_mut(1).kill();
    let top = run(&cluster, ALL, "top", "--once");
    assert!(
        top.code == Some(1) && top.out.contains("refused") && top.out.contains("leader"),
        "{top:?}"
    );
    assert!(run(&cluster, ALL, "du", "/").done().contains("/hot"));
}

#[test]
fn a_member_of_java_shows_its_sessions_and_is_named_where_it_cannot_help() {
    if java_home().is_none() {
        return;
    }
    let cluster = Administered::start(&patient(&[Z, Java]), 2);
    let mut client = cluster.client(2);
    let session = client.session_id().to_string();
    let top = cluster.await_that("Java's client is first", || {
        std::thread::scope(|scope| {
            let asking = scope.spawn(|| run(&cluster, &[1, 2], "top", "--json"));
            while !asking.is_finished() {
                client.exists("/", false).unwrap();
            }
            let top: Value = serde_json::from_str(&asking.join().unwrap().out).unwrap();
            (top["sessions"][0]["session"] == *session).then_some(top)
        })
    });
    assert!(
        top["sessions"][0]["address"] == "127.0.0.1" && top["members"][1]["role"] == "leader",
        "{top:#}"
    );

    let note = top["members"][1]["note"].as_str().unwrap();
    assert!(top["sort"] == "requests" && note.contains("SIGHUP would end"), "{top:#}");

    let limited = run(&cluster, &[1, 2], "limit", "--subtree /a --requests 5");
    assert!(limited.code == Some(1) && limited.out.contains("subtree=/a"), "{limited:?}");
    assert!(
        limited.err.starts_with(&format!("{}: it lacks this command", cluster.admin(2))),
        "{limited:?}"
    );
    assert!(run(&cluster, &[2, 1], "du", "/").done().contains("/zookeeper"));
    close_session(&cluster, 1, 1);
}
