//! The simulator: runs whole ensembles of the product's cores in one thread, from one seed. See
//! `docs/internals/TESTING.md`; `scripts/simulate.sh` runs many seeds, replays one and prints
//! traces.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test: failing is its work")]

mod chain;
mod check;
mod client;
mod leader;
mod learner;
mod mail;
mod members;
mod mutants;
mod names;
mod net;
mod node;
mod observer_master;
mod reconfig;
mod rng;
mod shared;
mod store;
mod sync;
mod trace;
mod world;

use std::env;
use std::ops::Range;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::Instant;

use crate::mutants::Mutant;
use crate::world::{Options, Outcome, run};

/// Seeds that `cargo test` runs.
const SEEDS_IN_CI: u64 = 150;

fn report(seed: u64, outcome: &Outcome) {
    let Some(violation) = &outcome.violation else { return };
    for line in &outcome.tail {
        println!("{line}");
    }
    println!("seed {seed}: {violation}");
    println!("replay: scripts/simulate.sh --replay {seed} --trace");
}

/// Runs the seeds, some in each of `jobs` threads. `Err`: the first that has failed.
fn check_seeds(seeds: Range<u64>, jobs: u64, options: Options) -> Result<RunTotals, u64> {
    let failed = AtomicU64::new(u64::MAX);
    let check_part = |job: u64| {
        let mut sum = RunTotals::default();
        for seed in seeds.clone().skip(job as usize).step_by(jobs as usize) {
            if failed.load(Relaxed) < seed {
                break;
            }
            let outcome = run(seed, options);
            if outcome.violation.is_some() {
                failed.fetch_min(seed, Relaxed);
                report(seed, &outcome);
            }
            sum.add(&outcome);
        }
        sum
    };
    let sums: Vec<RunTotals> = thread::scope(|scope| {
        let check_part = &check_part;
        let threads: Vec<_> = (0..jobs).map(|job| scope.spawn(move || check_part(job))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    });
    match failed.load(Relaxed) {
        u64::MAX => Ok(sums.into_iter().fold(RunTotals::default(), RunTotals::plus)),
        seed => Err(seed),
    }
}

/// The statistics of many runs.
#[derive(Debug, Default)]
struct RunTotals {
    seeds: u64,
    actions: u64,
    crashes: u64,
    elections: u64,
    committed: u64,
    replies: u64,
    truncations: u64,
    diffs: u64,
    diffs_from_log: u64,
    snapshots: u64,
    reconfigurations: u64,
    from_files: u64,
    forced: u64,
}

impl RunTotals {
    fn add(&mut self, outcome: &Outcome) {
        let counts = &outcome.counts;
        *self = std::mem::take(self).plus(RunTotals {
            seeds: 1,
            actions: outcome.actions,
            crashes: outcome.crashes,
            elections: counts.elections,
            committed: counts.committed,
            replies: counts.replies,
            truncations: counts.truncations,
            diffs: counts.diffs,
            diffs_from_log: counts.diffs_from_log,
            snapshots: counts.snapshots,
            reconfigurations: counts.reconfigurations,
            from_files: counts.from_files,
            forced: counts.forced,
        });
    }

    fn plus(self, other: RunTotals) -> RunTotals {
        RunTotals {
            seeds: self.seeds + other.seeds,
            actions: self.actions + other.actions,
            crashes: self.crashes + other.crashes,
            elections: self.elections + other.elections,
            committed: self.committed + other.committed,
            replies: self.replies + other.replies,
            truncations: self.truncations + other.truncations,
            diffs: self.diffs + other.diffs,
            diffs_from_log: self.diffs_from_log + other.diffs_from_log,
            snapshots: self.snapshots + other.snapshots,
            reconfigurations: self.reconfigurations + other.reconfigurations,
            from_files: self.from_files + other.from_files,
            forced: self.forced + other.forced,
        }
    }
}

#[test]
fn seeds_are_clean() {
    let sum = check_seeds(1..SEEDS_IN_CI + 1, 2, Options::default());
    let sum = sum.unwrap_or_else(|seed| panic!("seed {seed}"));
    println!("{sum:?}");
    // A run in which nothing happens proves nothing.
    assert!(sum.crashes > SEEDS_IN_CI && sum.elections > SEEDS_IN_CI, "{sum:?}");
    assert!(sum.replies > 20 * SEEDS_IN_CI, "{sum:?}");
    assert!(sum.truncations > 0 && sum.diffs > 0 && sum.snapshots > 0, "{sum:?}");
    assert!(sum.diffs_from_log > 0 && sum.reconfigurations > SEEDS_IN_CI, "{sum:?}");
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    for seed in 1..=4 {
        let (one, two) = (run(seed, Options::default()), run(seed, Options::default()));
        assert_eq!((one.fingerprint, one.lines), (two.fingerprint, two.lines), "seed {seed}");
    }
}

/// Checks that find nothing prove nothing.
#[test]
fn bugs_that_are_put_back_are_found_soon() {
    let is_found = |mutant: &Mutant| {
        let options = Options { mutant: Some(*mutant), ..Options::default() };
        (1..=4).any(|seed| run(seed, options).violation.is_some())
    };
    let (some, others) = Mutant::ALL.split_at(Mutant::ALL.len() / 2);
    let found = thread::scope(|scope| {
        let count = |mutants: &[Mutant]| mutants.iter().filter(|one| is_found(one)).count();
        let other = scope.spawn(move || count(others));
        count(some) + other.join().unwrap()
    });
    // The others need rarer histories than a few seeds have.
    assert!(found >= 3, "{found} of {}", Mutant::ALL.len());
}

/// Each bug that is put back must be found; says by which seed and how.
#[test]
#[ignore = "searches up to 3000 seeds for each bug, which takes minutes; run scripts/simulate.sh --mutants"]
fn mutants_are_found() {
    let seeds = env::var("SIM_SEEDS").map_or(3000, |text| text.parse().unwrap());
    let is_global_only = env::var_os("SIM_GLOBAL_ONLY").is_some();
    let mut missed = Vec::new();
    for mutant in Mutant::ALL {
        let options = Options { mutant: Some(mutant), is_global_only, ..Options::default() };
        let found = (1..=seeds).find_map(|seed| Some((seed, run(seed, options).violation?)));
        match found {
            Some((seed, violation)) => println!("{mutant}: seed {seed}: {violation}"),
            None => missed.push(mutant.name()),
        }
    }
    assert!(missed.is_empty(), "not found in {seeds} seeds: {missed:?}");
}

/// For a tree that a patch has put a bug into: some seed must find it.
#[test]
#[ignore = "passes only with a bug patched into the sources; run scripts/simulate.sh --patches"]
fn a_mutant_is_found() {
    let seeds = env::var("SIM_SEEDS").map_or(3000, |text| text.parse().unwrap());
    let is_global_only = env::var_os("SIM_GLOBAL_ONLY").is_some();
    let options = Options { is_global_only, mutant: mutant_of_environment(), ..Options::default() };
    let found = (1..=seeds).find_map(|seed| Some((seed, run(seed, options).violation?)));
    let (seed, violation) = found.unwrap_or_else(|| panic!("not found in {seeds} seeds"));
    println!("found by seed {seed}: {violation}");
}

fn mutant_of_environment() -> Option<Mutant> {
    let name = env::var("SIM_MUTANT").ok().filter(|name| !name.is_empty())?;
    Some(Mutant::of_name(&name).unwrap_or_else(|| panic!("no such mutant: {name}")))
}

/// Runs the simulation that `scripts/simulate.sh` describes in environment variables.
#[test]
#[ignore = "the caller chooses the seeds, and seeds_are_clean runs a few of them; run scripts/simulate.sh --seeds N"]
fn simulate() {
    let number = |name: &str| env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let options = Options {
        is_traced: env::var_os("SIM_TRACE").is_some(),
        is_global_only: env::var_os("SIM_GLOBAL_ONLY").is_some(),
        mutant: mutant_of_environment(),
    };
    if let Some(seed) = number("SIM_REPLAY") {
        let outcome = run(seed, options);
        report(seed, &outcome);
        println!("seed {seed}: {} lines, fingerprint {:x}", outcome.lines, outcome.fingerprint);
        assert!(outcome.violation.is_none(), "seed {seed}");
        return;
    }
    let from = number("SIM_FROM").unwrap_or(1);
    let count = number("SIM_SEEDS").unwrap_or(SEEDS_IN_CI);
    let started = Instant::now();
    let jobs = number("SIM_JOBS").unwrap_or(1).max(1);
    match check_seeds(from..from.saturating_add(count), jobs, options) {
        Ok(sum) => println!("clean: {sum:?} in {:.1} s", started.elapsed().as_secs_f64()),
        Err(seed) => panic!("seed {seed}, the {}th", seed - from + 1),
    }
}
