//! Clusters with TLS and SASL.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use super::{BINARY, Cluster, cell, column, expect, java};

#[test]
fn one_command_makes_a_secured_mixed_cluster() {
    let (cluster, (java, kind)) = (Cluster::new(), java("3"));
    let table = cluster.run(&format!("start --tls --sasl --tick 1000 {java}"));
    assert_eq!(column(&table, "kind"), ["zabkeeper", "zabkeeper", kind]);
    cluster.expect("cli 3 create /a secured", 0);
    check_clients(&cluster, &table, &["sasl: client", "x509: CN=client"]);
    check_tools(&cluster, kind == "java");
    for pid in column(&table, "pid") {
        assert_listens_on_loopback(&pid);
    }
    for secret in ["super", "tls/ca.key", "tls/client.key", "tls/client.pem", "1/key.pem"]
        .into_iter()
        .chain(["sasl/server.jaas", "sasl/client.jaas", "sasl/password"])
    {
        assert_eq!(fs::metadata(cluster.dir().join(secret)).unwrap().mode() & 0o777, 0o600);
    }
    assert_eq!(fs::metadata(cluster.dir().join("3")).unwrap().mode() & 0o777, 0o700);
    assert!(!table.contains(&fs::read_to_string(cluster.dir().join("sasl/password")).unwrap()));

    // A later node gets a certificate and the login.
    assert_eq!(cell(&cluster.run("add observer"), "4", "role"), "observer");
    // One address finds all members, although their lines have no ports for clients.
    let top =
        cluster.expect("env", 0) + r#""$0" top --timeout 1m --servers "${ZABKEEPER_SERVERS%%,*}""#;
    let top = expect(Command::new("sh").args(["-c", &top, BINARY]), 0);
    assert!(top.matches(" follower ").count() == 2 && top.contains(" observer "), "{top}");
    assert!(cluster.expect("cli 4 get /a", 0).contains("secured"));
    assert_eq!(cell(&cluster.run("partition 4"), "4", "role"), "looking");
}

#[test]
fn tls_and_sasl_each_work_alone() {
    for (option, identity) in [("--tls", "x509: CN=client"), ("--sasl", "sasl: client")] {
        let cluster = Cluster::new();
        let table = cluster.run(&format!("start -n 2 {option}"));
        check_clients(&cluster, &table, &[identity]);
    }
}

/// The printed command gives a client these identities, and a client without it cannot write.
fn check_clients(cluster: &Cluster, table: &str, identities: &[&str]) {
    let printed = table.lines().find_map(|line| line.strip_prefix("java:")).unwrap();
    let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts");
    let path = format!("{}:{}", scripts.display(), std::env::var("PATH").unwrap());
    let mut shell = Command::new("sh");
    shell.arg("-c").arg(format!("{printed} whoami")).env("PATH", path).env("ZABKEEPER_BIN", BINARY);
    let answer = expect(&mut shell, 0);
    assert!(identities.iter().all(|identity| answer.contains(identity)), "{answer}");

    let server = format!("127.0.0.1:{}", cluster.json()["nodes"][0]["client_port"]);
    let mut plain = Command::new(BINARY);
    plain.args(["cli", "-server", &server, "-timeout", "2000", "create", "/plain"]);
    assert!(!plain.output().unwrap().status.success());
}

/// With the printed variables the commands for an incident need no port and no file.
fn check_tools(cluster: &Cluster, has_java: bool) {
    let variables = cluster.expect("env", 0);
    let run = |line: &str, code| {
        let script = format!("{variables} exec \"$0\" {line} --timeout 1m");
        expect(Command::new("sh").args(["-c", &script, BINARY]), code)
    };
    let top = run("top", 0);
    assert!(top.matches(" follower ").count() == 2 && !top.contains("hidden"), "{top}");
    assert_eq!(top.matches("which SIGHUP would end").count(), usize::from(has_java), "{top}");
    assert!(run("du /", 0).contains(" /a\n"));
    let limited = run("limit --subtree /flood --requests 5", has_java.into());
    assert_eq!(limited.matches("subtree=/flood").count(), 3 - usize::from(has_java), "{limited}");
    assert!(run("status", 0).contains("Rate limits are set: 1 on server 1, 1 on server 2"));
    assert!(run("reconfig --json", 0).contains("\"server.3\":"));
}

fn assert_listens_on_loopback(pid: &str) {
    let files = fs::read_dir(format!("/proc/{pid}/fd")).unwrap().flatten();
    let files = Vec::from_iter(files.filter_map(|file| fs::read_link(file.path()).ok()));
    let tables = ["tcp", "tcp6"].map(|name| fs::read_to_string(format!("/proc/net/{name}")));
    let tables: String = tables.into_iter().flatten().collect();
    let sockets = tables.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let is_own = |inode: &str| files.contains(&format!("socket:[{inode}]").into());
    let listening = Vec::from_iter(sockets.filter(|cells| cells[3] == "0A" && is_own(cells[9])));
    assert!(listening.len() >= 3, "{listening:?}");
    // The kernel prints the first byte of an IPv4 address last.
    assert!(listening.iter().all(|cells| cells[1].contains("7F:")), "{listening:?}");
}
