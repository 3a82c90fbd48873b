//! `zabkeeper bench`: a load generator for any ZooKeeper server, with measurements of the machine's
//! own limits. `docs/reference/benchmarks.md` explains its use and its figures.
//!
//! One thread (or a few) drives all sessions with epoll. Requests are encoded beforehand, and each
//! session costs one read and one write per wake-up, whatever its window. So the generator takes
//! little CPU time from a server on the same machine.
//!
//! [`LoadWorker`](load::LoadWorker) sends requests and reads replies. Sessions, watches and pings
//! have their own loops ([`connect`], [`watch`], [`idle`]). All count into an
//! [`Outcome`](outcome::Outcome) under one [`Control`](control::Control), and a
//! [`Report`](report::Report) prints it.

pub mod args;
mod argument_error;
pub mod connect;
pub mod control;
mod cpu_clock;
pub mod echo;
pub mod idle;
pub mod link;
pub mod load;
pub mod maintenance;
pub mod outage;
pub mod outcome;
pub mod poller;
pub mod reconnect;
pub mod replaced_leader;
pub mod report;
pub mod request_source;
pub mod requests;
mod run;
pub mod security_args;
pub mod sessions;
pub mod setup;
pub mod single;
pub mod steadiness;
pub mod sync_file;
pub mod tls_link;
pub mod unfinished;
pub mod usage;
pub mod warmup;
pub mod watch;
mod zone;

pub use run::run;

/// The syntax, for completions.
#[must_use]
pub fn syntax() -> clap::Command {
    <args::BenchArgs as clap::CommandFactory>::command().name("bench")
}
