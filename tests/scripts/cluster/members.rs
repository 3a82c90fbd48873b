//! Nodes join, change their role and leave.

use super::{Cluster, WAIT, cell, column, expect, java};

#[test]
fn nodes_join_change_and_leave() {
    let (cluster, (java, kind_of_java)) = (Cluster::new(), java("5"));
    cluster.run("start -n 3 --tick 500");
    cluster.run("add");
    let table = cluster.run(&format!("add 5 {java}"));
    assert_eq!(column(&table, "id"), ["1", "2", "3", "4", "5"]);
    for (id, kind) in [("4", "zabkeeper"), ("5", kind_of_java)] {
        assert_eq!(cell(&table, id, "role"), "follower", "{table}");
        assert_eq!(cell(&table, id, "kind"), kind, "{table}");
        assert_eq!(cell(&cluster.run(&format!("role {id} observer")), id, "role"), "observer");
        let role = cell(&cluster.run(&format!("role {id} voter")), id, "role");
        assert!(role == "leader" || role == "follower", "{role}");
    }
    // The leader may be among them.
    assert_eq!(column(&cluster.run("replace 1"), "id"), ["2", "3", "4", "5", "6"]);
    let table = cluster.run("replace 5");
    assert_eq!(column(&table, "id"), ["2", "3", "4", "6", "7"]);
    assert_eq!(cell(&table, "7", "kind"), kind_of_java, "{table}");
    assert_eq!(column(&cluster.run("remove 4 7"), "id"), ["2", "3", "6"]);
    cluster.run("restart");
    // Waits for those that have lost their leader meanwhile.
    cluster.run("start");
    cluster.run("stop 2");
    let output = cluster.expect(&format!("add observer {WAIT}"), 1);
    assert!(output.contains("the change is made") && cell(&output, "7", "role") == "observer");
}

#[test]
fn a_change_that_fails_is_undone() {
    let cluster = Cluster::new();
    cluster.run("start -n 2 --conf reconfigEnabled=false");
    cluster.refuses(&format!("add {WAIT}"), "reconfigEnabled=false");
    cluster.refuses(&format!("role 2 observer {WAIT}"), "reconfigEnabled=false");
    let before = cluster.files();
    let mut broken = cluster.command(&format!("replace 2 --java 3 {WAIT}"));
    assert!(expect(broken.env("ZK_JAVA", "false"), 1).contains("node 3 has ended"));
    assert_eq!(cluster.files(), before);
    assert_eq!(column(&cluster.run("status"), "id"), ["1", "2"]);
}
