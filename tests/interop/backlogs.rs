//! Java's client and kazoo on a slow link, with backlogs that outlast their sessions, or that would fill
//! a small container. `tests/ensemble/memory` has the same kinds with a raw client, which takes less time.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::support::memory_group::MIB;
use crate::support::server::{Target, java_command, java_home, target_under_limit, targets};
use crate::support::slow_link::SlowLink;
use crate::{kazoo, run};

fn source(name: &str) -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/interop").join(name)
}

fn java() -> Option<Command> {
    let mut java = java_command(java_home()?);
    // The client keeps each request until its answer.
    java.args(["-Xmx1g", "-Dzk.log.level=error"]).arg(source("java/Backlogs.java"));
    Some(java)
}

fn python() -> Option<Command> {
    let mut python = Command::new(kazoo::python()?);
    python.arg(source("python/backlogs.py"));
    Some(python)
}

fn check(servers: &[Target], client: fn() -> Option<Command>, story: &str, megabits: u64) {
    for &target in servers {
        let setup = ClusterSetup::new(&[target]).memory(256 * MIB);
        let Some(mut client) = client().filter(|_| setup.is_possible()) else { return };
        let mut cluster = Cluster::start(&setup);
        let direct = SocketAddr::from(([127, 0, 0, 1], cluster.node(1).ports()[0]));
        let link = SlowLink::to(direct, megabits * 125_000);
        client.args([&link.addr().to_string(), &direct.to_string(), story]);
        let (is_done, output) = run(&mut client, Duration::from_mins(5));
        cluster.assert_within_memory();
        assert!(is_done && output.contains(": ok"), "{target}: {output}\n{}", cluster.report());
    }
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn writes_of_eight_java_clients_behind_their_reads_do_not_fill_the_memory() {
    check(&[target_under_limit()], java, "pipelines", 100);
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn writes_of_eight_kazoo_clients_behind_their_reads_do_not_fill_the_memory() {
    check(&[target_under_limit()], python, "pipelines", 100);
}

#[test]
fn a_large_pipeline_of_kazoo_works_in_a_small_container() {
    check(targets(), python, "alternating", 1000);
}

#[test]
fn a_java_client_keeps_its_lock_while_it_reads_a_backlog() {
    check(targets(), java, "reads", 16);
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn kazoo_keeps_its_lock_while_it_reads_a_backlog() {
    check(targets(), python, "reads", 16);
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn a_java_client_keeps_its_lock_in_a_storm_of_events() {
    check(targets(), java, "events", 4);
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn kazoo_keeps_its_lock_in_a_storm_of_events() {
    check(targets(), python, "events", 4);
}
