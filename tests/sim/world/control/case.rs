//! The faults of one comparison. They name roles, because each run has its own elections.

use std::collections::BTreeSet;

use crate::kernel::rng::Rng;
use crate::kernel::{MILLISECOND, Nanos, SECOND};
use crate::world::ensemble::Ensemble;
use crate::world::fault::Fault;
use crate::world::members::Sid;
use crate::world::procedures::steps;
use crate::world::{log, nemesis};

/// The default of `leaderChange.silenceTime`.
const SILENCE_MS: u64 = 1000;

#[derive(Debug)]
pub struct Case {
    kind: Kind,
    target: Target,
    pub length_ms: u64,
    rounds: u64,
    /// Between two rounds.
    pause_ms: u64,
    has_voter_down: bool,
    /// Of all disks.
    pub fsync_ms: u64,
    /// The members that are far from the others, with their round trip in milliseconds.
    far: Option<(Target, u64)>,
    timeout_ms: u64,
    /// Chooses the member of a client that dies with its lock.
    pub dead_client_at: usize,
    /// From its death to the first fault.
    delay_ms: u64,
    /// Whether some members of the tested ensemble have `failover=java` too.
    pub is_mixed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Pause,
    /// Of the packets between members.
    Loss,
    Reset,
    StuckDisk,
    Kill,
    Terminate,
    PowerOff,
    EmptyDisk,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Target {
    Leader,
    Follower,
    All,
}

impl Case {
    pub fn choose(rng: &mut Rng) -> Case {
        use Kind::{EmptyDisk, Kill, Loss, Pause, PowerOff, Reset, StuckDisk, Terminate};
        let passing = rng.pick(&[Pause, Pause, Loss, Loss, Loss, StuckDisk, StuckDisk, Reset]);
        let ending = rng.pick(&[Kill, Terminate, PowerOff, EmptyDisk]);
        let kind = rng.pick(&[passing, passing, ending]);
        let targets = [Target::All, Target::Follower, Target::Leader, Target::Leader];
        let (least, most) = rng.pick(&[(200, 1000), (1000, 3000), (1000, 3000), (3000, 14_000)]);
        // No setting keeps the data if a quorum lacks them.
        let keeps_disks = kind != EmptyDisk;
        Case {
            kind,
            target: rng.pick(&targets[usize::from(!keeps_disks)..]),
            length_ms: rng.between(least, most),
            rounds: if keeps_disks && most <= 3000 { rng.pick(&[1, 1, 3]) } else { 1 },
            pause_ms: rng.between(2000, 5000),
            has_voter_down: keeps_disks && rng.is_one_in(4),
            fsync_ms: rng.pick(&[2, 2, 2, 2, 50, 300, 1200]),
            far: rng.is_one_in(4).then(|| (rng.pick(&targets), rng.pick(&[80, 300]))),
            timeout_ms: rng.pick(&[6000, 6000, 10_000]),
            dead_client_at: rng.index(60),
            delay_ms: rng.below(4000),
            is_mixed: rng.is_one_in(8),
        }
    }

    /// That of all sessions.
    pub fn timeout(&self) -> Nanos {
        self.timeout_ms * MILLISECOND
    }

    /// That of each fault.
    pub fn length(&self) -> Nanos {
        self.length_ms * MILLISECOND
    }

    /// Whether another member may do better than the leader. It cannot if all are equally sick.
    pub fn may_move_leader(&self) -> bool {
        match self.kind {
            Kind::Pause | Kind::Loss | Kind::StuckDisk => {
                self.target == Target::Leader && self.length_ms > SILENCE_MS
            }
            _ => self.target != Target::Follower,
        }
    }

    /// Whether the leader cannot know that it still leads.
    pub fn cuts_leader_off(&self) -> bool {
        self.kind == Kind::Loss && self.target != Target::Follower && self.length_ms > SILENCE_MS
    }

    /// Whether the others cannot replace that leader either.
    pub fn isolates_all(&self) -> bool {
        self.cuts_leader_off() && self.target == Target::All
    }

    /// Returns the members that serve, the leader first.
    pub fn prepare(&self, ensemble: &mut Ensemble) -> Vec<Sid> {
        if self.has_voter_down {
            let follower = Target::Follower.members(ensemble);
            steps::stop(ensemble, &follower);
        }
        let leader = Target::Leader.members(ensemble);
        let others = steps::without(&ensemble.enabled(), &leader);
        [leader, others].concat()
    }

    /// Sets the lasting delays, and gives the servers time to measure them.
    pub fn slow_down(&self, ensemble: &mut Ensemble, mut each_second: impl FnMut()) {
        ensemble.set_sync_time(self.fsync_ms * MILLISECOND);
        if let Some((target, round_trip_ms)) = self.far {
            for sid in target.members(ensemble) {
                ensemble.set_round_trip(sid, round_trip_ms * MILLISECOND);
            }
        }
        for _ in 0..if self.far.is_some() || self.fsync_ms > 2 { 5 } else { 1 } {
            ensemble.wait(SECOND);
            each_second();
        }
        // The faults come at any moment of a tick.
        let phase = ensemble.rng.below(ensemble.settings.tick);
        ensemble.wait(phase);
        each_second();
    }

    /// Returns after the last fault, with the members that had one.
    pub fn strike(&self, ensemble: &mut Ensemble) -> BTreeSet<Sid> {
        let (length, mut sick) = (self.length(), BTreeSet::new());
        for round in 0..self.rounds {
            ensemble.wait(if round == 0 { self.delay_ms } else { self.pause_ms } * MILLISECOND);
            for sid in self.target.members(ensemble) {
                self.kind.begin(ensemble, sid, length);
                sick.insert(sid);
            }
            ensemble.wait(length);
        }
        sick
    }
}

impl Kind {
    fn begin(self, ensemble: &mut Ensemble, sid: Sid, length: Nanos) {
        match self {
            Kind::Pause => ensemble.inject(Fault::Paused(sid), length),
            Kind::Loss => nemesis::cut_from_servers(ensemble, sid, length),
            Kind::Reset => nemesis::reset_links(ensemble, sid),
            Kind::StuckDisk => ensemble.inject(Fault::StuckDisk(sid, 3600 * SECOND), length),
            Kind::Kill => ensemble.inject(Fault::Killed(sid), length),
            Kind::Terminate => ensemble.inject(Fault::Terminated(sid), length),
            Kind::PowerOff => ensemble.inject(Fault::PowerOff(sid), length),
            Kind::EmptyDisk => {
                ensemble.inject(Fault::Killed(sid), length);
                steps::empty(ensemble, sid);
                steps::start(ensemble, &[sid]);
            }
        }
    }
}

impl Target {
    fn members(self, ensemble: &Ensemble) -> Vec<Sid> {
        let (leader, _) = log::leaders_since(0)[0];
        match self {
            Target::Leader => vec![leader],
            // Observers have the highest ids.
            Target::Follower => vec![steps::without(&ensemble.enabled(), &[leader])[0]],
            Target::All => ensemble.enabled(),
        }
    }
}
