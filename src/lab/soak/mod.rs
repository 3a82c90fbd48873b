//! `zabkeeper soak`: hours of load and faults on a local cluster, with a verdict.
//!
//! `run` is the place to start reading. `schedule` chooses the faults, `growth` judges the samples
//! and `report` words the verdict; these three are pure. `servers` drives `zabkeeper cluster`.

mod args;
mod error;
mod files;
mod growth;
mod load;
mod report;
mod run;
mod schedule;
mod servers;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::Parser;

/// The syntax, for completions.
#[must_use]
pub fn syntax() -> clap::Command {
    <args::Options as clap::CommandFactory>::command().name("soak")
}

/// Runs the command with the arguments after `soak`.
pub fn run(args: impl Iterator<Item = OsString>) -> ExitCode {
    ExitCode::from(run::soak(&args::Options::parse_from(args)).unwrap_or_else(|error| {
        eprintln!("zabkeeper soak: {error}");
        2
    }))
}
