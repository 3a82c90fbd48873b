//! One voter lags, one has lost its disk, and the only one with all writes is sick for a while.

use super::acknowledged::Acknowledged;
use super::{Procedure, can_lose_a_voter, steps, voter_count};
use crate::kernel::SECOND;
use crate::world::ensemble::Ensemble;
use crate::world::fault::Fault;

pub const SICK_WINNER: Procedure = Procedure {
    name: "procedures: a lost disk and a sick winner",
    fits: |settings| voter_count(settings) == 3 && can_lose_a_voter(settings),
    steps: sick_winner,
};

fn sick_winner(ensemble: &mut Ensemble, data: &mut Acknowledged) {
    let voters = steps::shuffled_voters(ensemble);
    let (lagging, emptied, winner) = (voters[0], voters[1], voters[2]);
    steps::stop(ensemble, &[lagging]);
    data.write(ensemble, &[winner]);
    steps::stop(ensemble, &[emptied]);
    steps::empty(ensemble, emptied);
    // It may still lead, or look for a leader.
    let pause = ensemble.rng.skewed(ensemble.settings.ticks(3));
    ensemble.wait(pause);

    let time = (3 + ensemble.rng.below(8)) * SECOND;
    let port = ensemble.members.lines[&winner].quorum_port;
    let fault =
        ensemble.rng.pick(&[Fault::StuckDisk(winner, time), Fault::ClosedPort(winner, port)]);
    ensemble.inject(fault, time);
    // Nobody waits for a history that it has not heard of.
    steps::start(ensemble, &[emptied]);
    ensemble.wait(2 * SECOND);
    steps::start(ensemble, &[lagging]);
    ensemble.wait(time);
    ensemble.repair(|_, _| true);
}
