//! The simulator: whole servers and their clients in one process, one thread at a time, from a seed.
//! `docs/internals/SIMULATOR.md` describes it, and `scripts/simulate.sh` runs it.
//!
//! - `kernel` is the operating system that they run on.
//! - `world` sets up an ensemble, disturbs it, and checks it.
//! - `runner` gives each seed a process, and `suite` has the tests of `cargo test`.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test: failing is its work")]

mod kernel;
mod runner;
mod suite;
mod world;

use std::process::ExitCode;

use clap::Parser;
use runner::{Output, Sweep};

/// Runs seeds of the simulator.
#[derive(Parser)]
#[command(name = "scripts/simulate.sh")]
struct Args {
    /// The number of seeds
    #[arg(long, default_value_t = 500)]
    seeds: u64,
    /// The first seed
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// So many seeds at a time [default: one for each core]
    #[arg(long)]
    jobs: Option<usize>,
    /// Begin no seed after so many seconds
    #[arg(long)]
    seconds: Option<u64>,
    /// Begin no seed after so many have failed
    #[arg(long, default_value_t = 10)]
    failures: usize,
    /// Run one seed, and print its whole trace
    #[arg(long, value_name = "SEED", conflicts_with_all = ["seeds", "from", "jobs", "seconds"])]
    replay: Option<u64>,
    /// With --replay: add the servers' debug lines
    #[arg(long, requires = "replay")]
    verbose: bool,
    /// With --replay: print the stack of each thread at the end
    #[arg(long, requires = "replay")]
    stacks: bool,
}

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let is_clean = match args.first().map(String::as_str) {
        Some("simulate") => simulate(&Args::parse_from(&args)),
        _ => suite::run(&args),
    };
    if is_clean { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn simulate(args: &Args) -> bool {
    let sweep = match args.replay {
        Some(seed) => Sweep {
            output: Output::Trace { is_verbose: args.verbose, has_stacks: args.stacks },
            ..Sweep::new(seed..seed + 1)
        },
        None => Sweep::new(args.from..args.from + args.seeds),
    };
    let summary = Sweep {
        jobs: args.jobs.unwrap_or(sweep.jobs),
        time_max: args.seconds.map(std::time::Duration::from_secs),
        failures_max: args.failures,
        ..sweep
    }
    .run();
    print!("{summary}");
    summary.failures().next().is_none()
}
