//! A standalone server, as its clients see it. Nearly every test is a scenario that runs on Java's
//! server and on zabkeeper; `support` explains how.
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

#[path = "../support/mod.rs"]
mod support;

mod acls;
mod admin;
mod advisories;
mod audit;
mod concurrency;
mod defaults;
mod hostile;
mod in_process;
mod limits;
mod log_records;
mod metrics_page;
mod nodes;
mod parked;
mod revocation;
mod roles;
mod sasl;
mod scenarios;
mod secrets;
mod sessions;
mod settings;
mod signals;
mod starts;
mod storage_settings;
mod sweeps;
mod tls;
mod tree_limit;
mod words;
mod written;

use support::both::Flavor;

/// Everything on: all four-letter words, TTL nodes, sessions up to a minute; the reaper hardly ever.
pub static PLAIN: Flavor = Flavor::named("plain");

/// As it comes: nothing configured.
pub static DEFAULTS: Flavor = Flavor::named("defaults");

/// Short sessions, so that expiry is seen soon.
pub static QUICK: Flavor = Flavor::named("quick");
