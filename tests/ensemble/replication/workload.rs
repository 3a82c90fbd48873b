//! A round of the random clients against real servers.

use std::time::{Duration, Instant};

use zabkeeper::workload::{
    Conditions, Plan, Round, WorkloadError, check, delete_subtree, verify_final_state,
};

use crate::harness::cluster::{Cluster, ClusterSetup};
use crate::support::TIMEOUT;
use crate::support::server::Target::Zabkeeper;

#[test]
fn random_clients_keep_their_guarantees_when_the_leader_is_killed() {
    let mut cluster = Cluster::start(&ClusterSetup::new(&[Zabkeeper; 3]).tick(200));
    let plan = Plan {
        seed: 1,
        root: "/rounds/1".into(),
        servers: cluster.ids().map(|id| cluster.node(id).addr()).collect(),
        clients: 8,
        session_timeout: Duration::from_secs(1),
        pause: Duration::from_millis(5),
        value_bytes_max: 2000,
        has_local_sessions: false,
        has_read_only_servers: false,
    };
    let began = Instant::now();
    let round = Round::start(plan.clone(), TIMEOUT).unwrap();
    let await_writes = |cluster: &Cluster| {
        let count = round.acknowledged_writes() + 500;
        cluster.await_that("writes", || (round.acknowledged_writes() >= count).then_some(()));
    };
    await_writes(&cluster);
    let leader = cluster.await_leader(&[1, 2, 3]);
    cluster.node_mut(leader).kill();
    await_writes(&cluster);
    let history = round.finish(TIMEOUT).unwrap();

    // A busy machine may pause any process, so the whole round counts as disturbed.
    let disturbances = vec![began..Instant::now()];
    let tick = Duration::from_millis(200);
    let violations = check(
        &history,
        &Conditions {
            session_ends: Default::default(),
            disturbances,
            tick,
            sync_needs_quorum: true,
        },
    );
    let texts: Vec<_> = violations.iter().map(ToString::to_string).collect();
    assert!(texts.is_empty(), "{}", texts.join("\n"));
    let counts = history.counts();
    assert!(counts.reads * counts.syncs * counts.events * counts.moves > 0, "{counts:?}");

    let server = history.final_servers()[0];
    verify_final_state(&history, server, TIMEOUT).unwrap();
    assert!(matches!(Round::start(plan.clone(), TIMEOUT), Err(WorkloadError::Unusable(_))));
    delete_subtree(&plan, TIMEOUT).unwrap();
    let outcome = verify_final_state(&history, server, TIMEOUT);
    assert!(matches!(outcome, Err(WorkloadError::Changed(_))), "{outcome:?}");
}
