//! Reconfigurations of an ensemble that clients use at the same time. No acknowledged write may be
//! lost, no read be stale, and no session expire.
//!
//! `ZABKEEPER_ROUNDS` sets how often everything is repeated. With more than one round this is a check
//! for releases: if `ZABKEEPER_TEST_BINARY` names a release build, the longest outage counts, too.
//! This changes the members 350 times, and fails if a write to an ensemble of zabkeeper waits more
//! than 100 ms:
//!
//! ```sh
//! cargo build --release
//! ZABKEEPER_ROUNDS=50 ZABKEEPER_TEST_BINARY=$PWD/target/release/zabkeeper \
//!     cargo test --test ensemble members::under_load -- --nocapture --test-threads 1
//! ```

use std::env;
use std::time::Duration;

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::harness::load::Load;
use crate::harness::scenarios::{reconfigure, stop_and_compare};
use crate::support::server::Target::{self, Java as J, Zabkeeper as Z};

/// The voters after each step. All five servers run all the time; those that have no vote follow
/// without one.
const STEPS: &[&[usize]] = &[
    &[1, 2, 3, 4, 5],
    FIRST,
    // Nobody keeps a vote.
    &[4, 5],
    FIRST,
    &[2, 3, 4, 5],
    &[1],
    FIRST,
];

/// The voters before the first step.
const FIRST: &[usize] = &[1, 2, 3];

/// The goal for the longest time in which a client waits for a write, although the leadership moves.
const OUTAGE_MAX: Duration = Duration::from_millis(100);

#[test]
fn the_members_of_an_ensemble_change_under_load() {
    let (rounds, outage) = change_members(&[Z; 5]);
    // Builds for tests are slow.
    let is_release = env::var_os("ZABKEEPER_TEST_BINARY").is_some() || !cfg!(debug_assertions);
    assert!(rounds < 2 || !is_release || outage <= OUTAGE_MAX, "{outage:?} without a write");
}

/// Here the outages are those of Java's leaders.
#[test]
fn the_members_of_a_mixed_ensemble_change_under_load() {
    change_members(&[J, Z, J, Z, Z]);
}

/// Returns the number of rounds, and the longest outage.
fn change_members(targets: &[Target]) -> (u32, Duration) {
    let setup = ClusterSetup::new(targets)
        .conf("reconfigEnabled=true")
        .conf("standaloneEnabled=false")
        .conf("skipACL=yes");
    let rounds = env::var("ZABKEEPER_ROUNDS").map_or(1, |text| text.parse().unwrap());
    if !setup.is_possible() {
        return (0, Duration::ZERO);
    }
    let mut cluster = Cluster::prepare(&setup);
    let early = [1, 2, 3, 4];
    early.into_iter().for_each(|id| cluster.spawn(id));
    cluster.await_serving(&early);
    let load = Load::start(&cluster, 4, true);
    load.await_progress(&cluster, 5);
    // The last one comes with an empty disk when there is some history. It must not vote then.
    reconfigure(&cluster, &early, &lines(&cluster, FIRST));
    cluster.start_node(5);
    for round in 0..rounds {
        for voters in STEPS {
            eprintln!("round {round}: {voters:?}");
            reconfigure(&cluster, &[1, 2, 3, 4, 5], &lines(&cluster, voters));
            load.await_progress(&cluster, 5);
        }
    }
    let outcome = load.finish(&cluster);
    eprintln!("{outcome:?}");
    assert_eq!(outcome.expired, 0, "{outcome:?}: {}", cluster.report());
    stop_and_compare(&mut cluster);
    (rounds, outcome.outage)
}

fn lines(cluster: &Cluster, voters: &[usize]) -> String {
    let lines = voters.iter().map(|id| cluster.node(*id).line("participant"));
    lines.collect::<Vec<_>>().join(",")
}
