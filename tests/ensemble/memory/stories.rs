//! One kind of client at a time, at one server.

use std::thread;

use zabkeeper::client::RawConnection;
use zabkeeper::proto::{Acl, CreateMode};

use super::client::{Client, Failure, Request, stall};
use super::{addr, check, run_all, setup, start};
use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::support::server::Target::Zabkeeper as Z;
use crate::support::server::targets;
use crate::support::slow_link::SlowLink;

const MB: u64 = 1_000_000;

fn crowd(cluster: &Cluster, count: usize, client: &Client) -> Vec<(std::net::SocketAddr, Client)> {
    vec![(addr(cluster, 1), client.clone()); count]
}

fn reads_then_writes(reads: usize, writes: usize) -> Vec<Request> {
    [Request::get("/value-0").times(reads), Request::set("/small", 10_000).times(writes)].concat()
}

/// Lets a client for each list of requests [`stall`], all at the same time.
fn stall_all(addr: std::net::SocketAddr, lists: &[&[Request]]) -> Vec<Option<RawConnection>> {
    thread::scope(|scope| {
        let each = lists.iter().map(|it| scope.spawn(move || stall(addr, 600_000, it)));
        Vec::from_iter(each).into_iter().map(|thread| thread.join().unwrap()).collect()
    })
}

#[test]
fn writes_behind_reads_on_a_slow_link_do_not_fill_the_memory() {
    let Some(mut cluster) = start(&setup(1, 128), 42) else { return };
    let link = SlowLink::to(addr(&cluster, 1), 25 * MB);
    check(&mut cluster, vec![(link.addr(), Client::new(reads_then_writes(30, 2000))); 8]);
}

#[test]
fn clients_that_write_and_read_nothing_make_way_for_others() {
    let Some(mut cluster) = start(&setup(1, 128), 42) else { return };
    let (addr, requests) = (addr(&cluster, 1), reads_then_writes(30, 6000));
    let unfinished = [Request::set("/small", 1_000_000).unfinished()];
    let _writers = stall_all(addr, &[&requests[..]; 5]);
    // The writers leave some memory free. These requests need more than clients may have in all, so some must wait.
    let _unfinished = stall_all(addr, &[&unfinished[..]; 40]);
    check(&mut cluster, vec![(addr, Client::new(Request::set("/value-1", 900_000).times(3))); 20]);
    cluster.node(1).await_log("makes no progress while others wait for memory");
}

#[test]
fn clients_without_a_login_get_almost_no_memory() {
    let setup = ClusterSetup::new(&[Z])
        .memory(128 << 20)
        .conf("maxClientCnxns=0\nenforce.auth.enabled=true\nenforce.auth.schemes=digest");
    let Some(mut cluster) = setup.is_possible().then(|| Cluster::start(&setup)) else { return };
    let addr = addr(&cluster, 1);
    let logins = Request::from(Request::joined(&Request::auth().times(10_000))).times(400);
    let unfinished = [Request::set("/small", 1_000_000).unfinished()];
    let _stalled =
        stall_all(addr, &[[&logins[..]; 3].as_slice(), &[&unfinished[..]; 150]].concat());
    cluster.assert_within_memory();
    let mut session = cluster.node(1).session();
    session.auth("digest", b"user:password").unwrap();
    let value = vec![7; 1_000_000];
    session.create("/value", Some(&value), &Acl::open_unsafe(), CreateMode::Persistent).unwrap();
    assert!(!cluster.node(1).log().contains("others wait for memory"));
}

#[test]
fn two_hundred_writers_of_large_values_all_get_their_turn() {
    let Some(mut cluster) = start(&setup(1, 128), 42) else { return };
    let clients = crowd(&cluster, 200, &Client::new(Request::set("/value-0", 1_000_000).times(2)));
    check(&mut cluster, clients);
}

#[test]
fn multis_with_very_many_operations_take_turns() {
    let Some(mut cluster) = start(&setup(1, 128), 42) else { return };
    let clients = crowd(&cluster, 8, &Client::new(vec![Request::touch("/small", 30_000)]));
    check(&mut cluster, clients);
}

#[test]
fn long_replies_behind_a_write_keep_their_claims() {
    let Some(mut cluster) = start(&setup(1, 128), 42) else { return };
    let requests = [vec![Request::touch("/events", 500)], Request::gather(250).times(20)].concat();
    let clients = crowd(&cluster, 10, &Client::new(requests).reading(10 * MB));
    check(&mut cluster, clients);
}

/// The new connections take memory that the requests which are read ahead have already.
#[test]
fn requests_go_on_when_the_budget_shrinks_below_those_that_wait() {
    let Some(mut cluster) = start(&setup(1, 128), 42) else { return };
    let addr = addr(&cluster, 1);
    let requests = [Request::get("/value-0").times(8), Request::set("/events", 100_000).times(40)];
    let busy = crowd(&cluster, 20, &Client::new(requests.concat()).reading(MB));
    let _idle = thread::scope(|scope| {
        let idle = scope.spawn(|| {
            // The slow readers have sent more than the server reads ahead by then.
            Client::new(Request::get("/value-0").times(2)).reading(MB).run(addr).unwrap();
            Vec::from_iter((0..150).map(|_| stall(addr, 600_000, &[])))
        });
        // Those with the most may be closed, but none may wait for ever.
        let outcomes = run_all(busy);
        let is_ended = |error: &std::io::Error| error.kind() != std::io::ErrorKind::WouldBlock;
        let is_fine = |outcome: &Result<(), Failure>| match outcome {
            Err(Failure::Closed(_, error)) => is_ended(error),
            other => other.is_ok(),
        };
        assert!(outcomes.iter().all(is_fine) && outcomes.iter().any(Result::is_ok), "{outcomes:?}");
        idle.join().unwrap()
    });
    check(&mut cluster, vec![(addr, Client::new(vec![Request::set("/value-0", 900_000)]))]);
}

#[test]
fn long_listings_wait_for_memory_and_one_that_cannot_fit_is_refused() {
    let Some(mut cluster) = start(&setup(1, 256), 1) else { return };
    let clients = crowd(&cluster, 12, &Client::new(vec![Request::list(40)]).reading(20 * MB));
    check(&mut cluster, clients);
    let outcome = Client::new(vec![Request::list(100)]).run(addr(&cluster, 1));
    assert!(matches!(outcome, Err(Failure::Refused(-5))), "{outcome:?}");
    cluster.node(1).await_log("raise the server's limit on memory");
}

#[test]
fn listings_that_nobody_takes_make_way_for_others() {
    let Some(mut cluster) = start(&setup(1, 256), 1) else { return };
    let addr = addr(&cluster, 1);
    let _stalled = Vec::from_iter((0..20).map(|_| stall(addr, 600_000, &[Request::list(25)])));
    check(&mut cluster, vec![(addr, Client::new(vec![Request::list(25)]))]);
    cluster.node(1).await_log("makes no progress while others wait for memory");
}

/// Each client keeps values in memory that the tree no longer has.
#[test]
fn replaced_values_that_nobody_reads_count() {
    let Some(mut cluster) = start(&setup(1, 128), 42) else { return };
    let addr = addr(&cluster, 1);
    let paths = Vec::from_iter((0..40).map(|n| format!("/value-{n}")));
    let reads = Vec::from_iter(paths.iter().map(|path| Request::get(path)));
    let reads = Request::joined(&[&[Request::set("/small", 1)], &reads[..]].concat());
    let writer = Client::new(paths.iter().map(|path| Request::set(path, 900_000)).collect());
    let mut stalled = Vec::new();
    for _ in 0..5 {
        stalled.push(stall(addr, 600_000, &[reads.clone().into()]));
        check(&mut cluster, vec![(addr, writer.clone())]);
    }
}

#[test]
fn a_storm_of_events_closes_only_watchers_that_do_not_read() {
    let Some(mut cluster) = start(&setup(1, 128), 42) else { return };
    let (addr, path) = (addr(&cluster, 1), format!("/events/{}", "e".repeat(400)));
    Client::new(vec![Request::create(&path)]).run(addr).unwrap();
    let _stalled = Vec::from_iter((0..6).map(|_| stall(addr, 600_000, &[Request::watch()])));
    let watcher = Client { events: 60_000, ..Client::new(vec![Request::watch()]) };
    let writer = Client::new(Request::touch(&path, 100).times(600));
    let mut written = None;
    let watched = thread::scope(|scope| {
        watcher.run_with(addr, || _ = scope.spawn(|| written = Some(writer.run(addr))))
    });
    cluster.assert_within_memory();
    assert!(matches!((&watched, &written), (Ok(()), Some(Ok(())))), "{watched:?} {written:?}");
    cluster.node(1).await_log("the memory budget is exceeded");
}

/// The replies take twice the session's timeout.
fn slow_reader() -> Client {
    let requests = [vec![Request::set("/small", 1)], Request::get("/value-0").times(34)].concat();
    Client { timeout_ms: 6000, ..Client::new(requests).reading(2 * MB) }
}

#[test]
fn a_client_that_pings_and_reads_slowly_keeps_its_session_in_each_role() {
    for &target in targets() {
        let Some(cluster) = start(&ClusterSetup::new(&[target; 3]), 1) else { continue };
        let outcomes =
            run_all(cluster.ids().map(|id| (addr(&cluster, id), slow_reader())).collect());
        assert!(outcomes.iter().all(Result::is_ok), "{target}: {outcomes:?}");
    }
}

#[test]
fn a_client_that_only_pings_keeps_its_session_and_one_that_does_nothing_loses_it() {
    let cluster = start(&ClusterSetup::new(&[Z; 3]), 1).unwrap();
    let requests = [Request::from(Request::joined(&slow_reader().requests))];
    let mut pinging =
        Vec::from_iter(cluster.ids().map(|id| stall(addr(&cluster, id), 4000, &requests).unwrap()));
    // Their sessions are younger and longer, so the others would expire first.
    let silent =
        Vec::from_iter(cluster.ids().map(|id| stall(addr(&cluster, id), 8000, &requests).unwrap()));
    let leader = cluster.node(cluster.leader().unwrap());
    cluster.await_that("the expiry of the silent clients", || {
        pinging.iter_mut().for_each(|client| client.send_ping().expect("it is still connected"));
        (leader.log().matches("timeout of 8000ms exceeded").count() == silent.len()).then_some(())
    });
    assert!(!leader.log().contains("timeout of 4000ms exceeded"), "{}", leader.log_tail(20));
}
