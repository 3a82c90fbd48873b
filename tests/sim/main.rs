//! The simulator: whole servers and their clients in one process, one thread at a time, from a seed.
//! `README.md` describes it, and `scripts/simulate.sh` runs it.
//!
//! - `kernel` is the operating system that they run on.
//! - `world` sets up an ensemble, disturbs it, and checks it.
//! - `runner` gives each seed a process, and `suite` has the tests of `cargo test`.
// With Rust's own `main`, each thread gets a stack for signals, which is a twentieth of a seed's time.
#![no_main]

mod kernel;
mod runner;
mod suite;
mod world;

use std::num::NonZeroUsize;

use clap::{Parser, value_parser};
use runner::{Output, Sweep};
use zabkeeper_allocator as _;

/// jemalloc reads these options after the server's own. One thread runs at a time, and most live
/// briefly, so their caches of memory would cause half of all page faults.
#[expect(unsafe_code, reason = "jemalloc reads its options from a symbol of this name")]
#[unsafe(export_name = "_rjem_malloc_conf_2_conf_harder")]
static ALLOCATOR_OPTIONS: &[u8; 52] = b"narenas:1,tcache_max:1024,tcache_nslots_small_max:8\0";

/// So that a first seed and a number of seeds can be added.
const SEED_MAX: u64 = u64::MAX / 2;

/// `scripts/simulate.sh --help` explains them.
#[derive(Parser)]
#[command(name = "scripts/simulate.sh")]
struct Args {
    #[arg(long, default_value_t = 500, value_parser = value_parser!(u64).range(1..=SEED_MAX))]
    seeds: u64,
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u64).range(..=SEED_MAX))]
    from: u64,
    #[arg(long, value_name = "TEXT")]
    with: Vec<String>,
    #[arg(long)]
    jobs: Option<NonZeroUsize>,
    #[arg(long, value_parser = value_parser!(u64).range(1..))]
    seconds: Option<u64>,
    #[arg(long, default_value = "10")]
    failures: NonZeroUsize,
    #[arg(long, value_name = "SEED", conflicts_with_all = ["seeds", "from", "with", "jobs", "seconds"])]
    #[arg(value_parser = value_parser!(u64).range(..=SEED_MAX))]
    replay: Option<u64>,
    #[arg(long, requires = "replay")]
    verbose: bool,
    #[arg(long, requires = "replay")]
    stacks: bool,
}

#[expect(unsafe_code, reason = "see `no_main`")]
#[unsafe(no_mangle)]
extern "C" fn main() -> std::ffi::c_int {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let is_clean = match args.first().map(String::as_str) {
        Some("simulate") => simulate(&Args::parse_from(&args)),
        _ => suite::run(&args),
    };
    (!is_clean).into()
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
        with: args.with.clone(),
        jobs: args.jobs.map_or(sweep.jobs, NonZeroUsize::get),
        time_max: args.seconds.map(std::time::Duration::from_secs),
        failures_max: args.failures.get(),
        ..sweep
    }
    .run();
    if let (Some(_), [report]) = (args.replay, &summary.reports[..]) {
        println!("digest {}", report.digest);
    }
    print!("{summary}");
    summary.is_clean()
}
