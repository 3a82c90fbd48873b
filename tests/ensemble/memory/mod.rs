//! Servers in small containers, with clients on slow links. `tests/interop/backlogs.rs` has the same with
//! Java's client and kazoo.
//!
//! With `ZABKEEPER_TEST_TARGETS=java` the stories under a limit run on Java. That is a control, and it
//! fails those that exhaust its heap.

mod client;
mod members;
mod mixes;
mod stories;

use std::net::SocketAddr;

use zabkeeper::proto::{Acl, CreateMode};

use self::client::{Client, Failure, Request};
use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::support::memory_group::MIB;
use crate::support::server::target_under_limit;

/// The length of the values that fill a tree.
const VALUE_BYTES: usize = 900_000;
/// The number of children of `/list`, and the length of their names.
const CHILDREN: usize = 600;
const NAME_BYTES: usize = 1000;

fn setup(voters: usize, limit_mib: u64) -> ClusterSetup {
    ClusterSetup::new(&vec![target_under_limit(); voters])
        .memory(limit_mib * MIB)
        .conf("maxClientCnxns=0\nsyncLimit=60")
}

/// Starts the servers, with `/value-0` and so on in about `tree_mib`, and with `/list`.
fn start(setup: &ClusterSetup, tree_mib: u64) -> Option<Cluster> {
    let cluster = setup.is_possible().then(|| Cluster::start(setup))?;
    let mut session = cluster.node(1).session();
    let mut create = |path: &str, bytes| {
        let data = vec![7; bytes];
        session.create(path, Some(&data), &Acl::open_unsafe(), CreateMode::Persistent).unwrap();
    };
    (0..values_in(tree_mib)).for_each(|n| create(&format!("/value-{n}"), VALUE_BYTES));
    ["/list", "/small", "/events"].into_iter().for_each(|path| create(path, 4000));
    let names = (0..CHILDREN).map(|n| Request::create(&format!("/list/{n:0NAME_BYTES$}")));
    Client::new(names.collect()).run(addr(&cluster, 1)).unwrap();
    Some(cluster)
}

fn values_in(tree_mib: u64) -> usize {
    (tree_mib * MIB) as usize / VALUE_BYTES
}

fn addr(cluster: &Cluster, id: usize) -> SocketAddr {
    ([127, 0, 0, 1], cluster.node(id).ports()[0]).into()
}

/// Runs the clients at the same time, each at its address.
fn run_all(clients: Vec<(SocketAddr, Client)>) -> Vec<Result<(), Failure>> {
    std::thread::scope(|scope| {
        let threads =
            Vec::from_iter(clients.iter().map(|(addr, client)| scope.spawn(|| client.run(*addr))));
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    })
}

/// Runs the clients. All servers must live, and each client that behaves must get all answers.
#[track_caller]
fn check(cluster: &mut Cluster, clients: Vec<(SocketAddr, Client)>) {
    let outcomes = run_all(clients);
    cluster.assert_within_memory();
    let failures = Vec::from_iter(outcomes.iter().filter_map(|it| it.as_ref().err()));
    assert!(failures.is_empty(), "of {}: {failures:?}\n{}", outcomes.len(), cluster.report());
}
