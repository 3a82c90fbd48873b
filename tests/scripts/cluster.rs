//! Uses `scripts/zkCluster.sh` like a person who tries an ensemble.

use std::path::Path;
use std::process::{Command, Stdio};

use tempfile::TempDir;

use crate::Outcome;

/// A directory for a cluster, which ends with it.
struct Cluster {
    dir: TempDir,
}

impl Cluster {
    fn new() -> Cluster {
        Cluster { dir: TempDir::with_prefix("zabkeeper cluster ").unwrap() }
    }

    fn run(&self, arguments: &[&str]) -> Outcome {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/zkCluster.sh");
        let output = Command::new(script)
            .args(arguments)
            .arg("--dir")
            .arg(self.dir.path().join("nodes"))
            .env("ZABKEEPER_BIN", env!("CARGO_BIN_EXE_zabkeeper"))
            .env_remove("ZK_JAVA")
            .env_remove("SERVER_JVMFLAGS")
            .stdin(Stdio::null())
            .output()
            .unwrap();
        output.into()
    }

    /// Runs a command that must end with this code. Returns its output.
    fn expect(&self, arguments: &[&str], code: i32) -> String {
        let outcome = self.run(arguments);
        let (stdout, stderr) = (outcome.stdout, outcome.stderr);
        assert_eq!(outcome.code, code, "{arguments:?}\n{stdout}\n{stderr}");
        format!("{stdout}{stderr}")
    }

    /// A column of the table, by its head, for each node.
    fn column(table: &str, head: &str) -> Vec<String> {
        let mut lines = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
        let heads = lines.next().unwrap();
        let at = heads.iter().position(|name| *name == head).unwrap();
        lines.filter(|cells| cells.len() == heads.len()).map(|cells| cells[at].to_owned()).collect()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.run(&["clean"]);
    }
}

#[test]
fn cluster_is_started_broken_repaired_and_removed() {
    let cluster = Cluster::new();
    assert!(cluster.expect(&["status"], 2).contains("there is no cluster in"));
    let table = cluster.expect(&["start", "-n", "3", "--observers", "1", "--tick", "500"], 0);
    let roles = Cluster::column(&table, "role");
    assert_eq!(roles.iter().filter(|role| *role == "leader").count(), 1, "{table}");
    assert_eq!(roles[3], "observer");
    assert_eq!(Cluster::column(&table, "epoch"), ["1"; 4]);
    assert_eq!(Cluster::column(&table, "kind"), ["zabkeeper"; 4]);
    cluster.expect(&["status"], 0);

    let leader = (roles.iter().position(|role| role == "leader").unwrap() + 1).to_string();
    cluster.expect(&["kill", &leader], 0);
    let table = cluster.expect(&["status"], 1);
    assert!(Cluster::column(&table, "role").contains(&"stopped".to_owned()), "{table}");
    cluster.expect(&["kill", &leader], 1);
    cluster.expect(&["start", &leader], 0);
    cluster.expect(&["start"], 0);

    cluster.expect(&["pause", "4"], 0);
    let table = cluster.expect(&["status"], 1);
    assert_eq!(Cluster::column(&table, "role")[3], "paused");
    // One that is paused is ended as well.
    cluster.expect(&["stop", "4"], 0);
    let pids = Cluster::column(&cluster.expect(&["start"], 0), "pid");
    cluster.expect(&["restart", "1,4"], 0);
    let later = Cluster::column(&cluster.expect(&["status"], 0), "pid");
    assert!(pids[0] != later[0] && pids[1] == later[1] && pids[3] != later[3]);
    assert!(cluster.expect(&["logs", "2"], 0).contains("myid:2"));

    cluster.expect(&["stop"], 0);
    let table = cluster.expect(&["status"], 1);
    assert_eq!(Cluster::column(&table, "role"), ["stopped"; 4]);
    cluster.expect(&["clean"], 0);
    assert_eq!(std::fs::read_dir(cluster.dir.path()).unwrap().count(), 0);
}

#[test]
fn wrong_arguments_are_refused() {
    let cluster = Cluster::new();
    for (arguments, part) in [
        (&["fly"][..], "Usage:"),
        (&["start", "-n", "0"], "not a number of nodes"),
        (&["start", "-n", "x"], "not a number of nodes"),
        (&["start", "--wings"], "unknown option"),
        (&["start", "x"], "not an id"),
        (&["kill"], "there is no cluster"),
        (&["add"], "there is no cluster"),
    ] {
        assert!(cluster.expect(arguments, 2).contains(part), "{arguments:?}");
    }
}

/// A node of Java's server is among those that join, change and leave, if there is one.
#[test]
fn nodes_join_change_and_leave() {
    let cluster = Cluster::new();
    let (java, kind_of_java): (&[&str], _) =
        if has_java() { (&["--java", "5"], "java") } else { (&[], "zabkeeper") };
    cluster.expect(&["start", "-n", "3", "--tick", "500"], 0);
    let ids = |table: &str| Cluster::column(table, "id");
    let cell = |table: &str, id: &str, head: &str| {
        let at = ids(table).iter().position(|one| one == id).unwrap();
        Cluster::column(table, head).swap_remove(at)
    };
    assert!(cluster.expect(&["remove"], 2).contains("which nodes?"));
    assert!(cluster.expect(&["role", "1"], 2).contains("voter or observer?"));
    assert!(cluster.expect(&["add", "3"], 2).contains("there is a node 3 already"));

    cluster.expect(&["add"], 0);
    let table = cluster.expect(&[&["add", "5"], java].concat(), 0);
    assert_eq!(ids(&table), ["1", "2", "3", "4", "5"]);
    for (id, kind) in [("4", "zabkeeper"), ("5", kind_of_java)] {
        assert_eq!(cell(&table, id, "role"), "follower", "{table}");
        assert_eq!(cell(&table, id, "kind"), kind, "{table}");
        let table = cluster.expect(&["role", id, "observer"], 0);
        assert_eq!(cell(&table, id, "role"), "observer");
        let table = cluster.expect(&["role", id, "voter"], 0);
        assert!(["leader", "follower"].contains(&&*cell(&table, id, "role")), "{table}");
    }
    // The leader may be among them.
    assert_eq!(ids(&cluster.expect(&["replace", "1"], 0)), ["2", "3", "4", "5", "6"]);
    let table = cluster.expect(&["replace", "5"], 0);
    assert_eq!(ids(&table), ["2", "3", "4", "6", "7"]);
    assert_eq!(cell(&table, "7", "kind"), kind_of_java, "{table}");
    assert_eq!(ids(&cluster.expect(&["remove", "4", "7"], 0)), ["2", "3", "6"]);
    cluster.expect(&["restart"], 0);
    // Waits for those that have lost their leader meanwhile.
    cluster.expect(&["start"], 0);
}

fn has_java() -> bool {
    let home = std::env::var("ZOOKEEPER_HOME").unwrap_or_default();
    !home.is_empty() && Path::new(&home).join("lib").is_dir()
}

#[test]
fn java_nodes_are_replaced_one_after_the_other() {
    if !has_java() {
        crate::skip::skip_unless_required("JAVA", "no Java server: ZOOKEEPER_HOME is not set");
        return;
    }
    let cluster = Cluster::new();
    let table = cluster.expect(&["start", "-n", "3", "--java", "2"], 0);
    assert_eq!(Cluster::column(&table, "kind"), ["zabkeeper", "java", "zabkeeper"]);
    cluster.expect(&["restart", "2", "--ours", "2"], 0);
    let table = cluster.expect(&["status"], 0);
    assert_eq!(Cluster::column(&table, "kind"), ["zabkeeper"; 3]);
}
