//! Rolling restarts, and `zabkeeper status` on local clusters.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;

use serde_json::Value;

use super::{BINARY, Cluster, cell, column, expect, java, leader};

fn restarted(output: &str) -> Vec<&str> {
    output.lines().filter_map(|line| line.strip_prefix("restarting node ")).collect()
}

#[test]
fn a_secured_mixed_cluster_is_upgraded_with_its_leader_last() {
    let (cluster, (java, _)) = (Cluster::new(), java("1"));
    let before = cluster.run(&format!("start --tls --sasl --observers 1 --tick 1000 {java}"));
    cluster.expect("cli create /a kept", 0);

    let facts = cluster.json();
    let flags = facts["client_flags"].as_array().unwrap().iter();
    let flags = Vec::from_iter(flags.map(|flag| flag.as_str().unwrap()));
    // The directory has a blank and quotes, so the flags name it by a relative path.
    let flags = flags.join(" ").replace(cluster.dir().to_str().unwrap(), ".");
    let mut status = Command::new(BINARY);
    status.args(["status", "--secure", "--timeout", "30", facts["clients"].as_str().unwrap()]);
    let text = expect(status.env("CLIENT_JVMFLAGS", flags).current_dir(cluster.dir()), 0);
    assert!(text.contains("survives 1 more failure"), "{text}");

    let page = cell(&before, "2", "page");
    let mut page =
        TcpStream::connect(page.trim_start_matches("http://").trim_end_matches('/')).unwrap();
    page.write_all(b"GET /page/overview HTTP/1.0\r\n\r\n").unwrap();
    let mut answer = String::new();
    page.read_to_string(&mut answer).unwrap();
    let overview: Value = serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap();
    for (at, name) in ["clients", "members"].into_iter().enumerate() {
        let certificate = &overview["certificates"][at];
        assert!(
            certificate["name"] == name && certificate["left_ms"].as_i64() > Some(0),
            "{answer}"
        );
    }

    let after = cluster.run("roll --ours all");
    let order = restarted(&after);
    assert_eq!((order.len(), order[0], order[3]), (4, "4", &*leader(&before)), "{after}");
    assert_eq!(column(&after, "kind"), ["zabkeeper"; 4]);
    assert!(column(&after, "pid").iter().all(|pid| !column(&before, "pid").contains(pid)));
    assert!(cluster.expect("cli get /a", 0).contains("kept"));
}

#[test]
fn a_roll_does_not_cost_the_quorum() {
    let cluster = Cluster::new();
    let table = cluster.run("start --observers 1");
    let stopped = if leader(&table) == "1" { "2" } else { "1" };
    cluster.run(&format!("stop {stopped}"));

    // One address leads to the others, also to that of the stopped node.
    let host = format!("127.0.0.1:{}", cell(&table, &leader(&table), "client"));
    let text = expect(Command::new(BINARY).args(["status", &host]), 1);
    assert!(text.contains(&format!("Not serving: server {stopped}.")), "{text}");
    assert_eq!(text.matches(" follower ").count(), 1, "{text}");

    cluster.refuses("roll 3 --wait 1", "node 3 may not be stopped. No quorum serves without it.");
    cluster.refuses("roll 3 --wait 3600", &format!("Not serving: server {stopped}."));
    // The observer could be restarted, but then the roll would wait for ever.
    cluster.refuses("roll 3,4 --wait 3600", "node 3 may not be stopped");
    cluster.refuses("roll --wait 0", "has to wait");
    // Starting the observer is a change, so this is a failure and no refusal.
    cluster.run("stop 4");
    let text = cluster.expect("roll 3,4 --wait 3600", 1);
    assert!(text.contains("node 3 may not be stopped") && restarted(&text).is_empty(), "{text}");
    // The stopped node starts first, and then the others have their turns.
    assert_eq!(restarted(&cluster.run("roll")).len(), 3);

    // Both groups are needed, so node 3 is, and the roll does not begin.
    cluster.run("start --fresh -n 4 --groups 1,2,4/3");
    cluster.refuses("roll", "node 3 may not be stopped");
}
