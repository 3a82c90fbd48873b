//! Partitions, and the relay that makes them.

use std::io::ErrorKind;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use super::{Cluster, WAIT, cell, column, java, leader};

#[test]
fn a_partition_separates_members_and_survives_its_relay() {
    let (cluster, (java, _)) = (Cluster::new(), java("1"));
    cluster.run(&format!("start --tick 500 {java}"));
    // So that all members have one text of addresses.
    let table = cluster.run("replace 2");
    let old_leader = leader(&table);
    let other = column(&table, "id").into_iter().find(|id| *id != old_leader).unwrap();

    let table = cluster.run(&format!("partition {old_leader}"));
    assert_eq!(cell(&table, &old_leader, "role"), "looking");
    assert!(table.contains(&format!("partition: {old_leader}/")), "{table}");
    cluster.expect(&format!("cli {other} create /during written"), 0);
    cluster.refuses("add", "heal it first");

    let relay = cluster.json()["relay"]["pid"].as_i64().unwrap();
    kill_process(Pid::from_raw(relay as i32).unwrap(), Signal::KILL).unwrap();
    let deadline = Instant::now() + Duration::from_secs(60);
    while !cluster.expect("status", 1).contains("relay:     down") {
        assert!(Instant::now() < deadline, "the end of the relay is not reported");
    }
    let table = cluster.run("partition 1");
    assert_eq!(cell(&table, "1", "role"), "looking");
    assert_ne!(cluster.json()["relay"]["pid"], relay);

    cluster.run("heal");
    assert!(cluster.expect(&format!("cli {old_leader} get /during"), 0).contains("written"));
    assert_eq!(cluster.json()["healthy"], true);
}

#[test]
fn an_ordinary_user_cuts_the_network_so_that_new_connections_get_no_answer() {
    let cluster = Cluster::new();
    let run = cluster.ordinary_user();
    let started = run(&format!("start -n 2 --tick 500 {WAIT}"));
    assert_eq!(started.code, 0, "{started:?}");
    // Where node 1 calls node 2.
    let route = format!("127.1.0.1:{}", cell(&started.stdout, "2", "election")).parse().unwrap();
    let rounds = [(); 2].map(|()| {
        let cut = run("partition 1/2 --wait 0");
        let call = TcpStream::connect_timeout(&route, Duration::from_millis(300));
        (cut, call.map_err(|error| error.kind()).err(), run(&format!("heal {WAIT}")))
    });
    let written = run("cli 1 create /healed");
    assert_eq!(run("clean").code, 0);
    for (cut, call, healed) in rounds {
        assert_eq!((cut.code, healed.code), (0, 0), "{cut:?}\n{healed:?}");
        assert_eq!(call, Some(ErrorKind::TimedOut));
    }
    assert_eq!(written.code, 0, "{written:?}");
}
