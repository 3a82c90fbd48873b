//! `zabkeeper compare` between two zabkeepers and, if Java's server is available, with that.
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

#[path = "../support/certificates.rs"]
#[allow(dead_code, reason = "some of it is for other tests")]
mod certificates;
mod data_dirs;
mod document;
mod engine;
#[path = "../support/executable.rs"]
mod executable;
mod fault_proxy;
mod fault_verdicts;
mod faults;
mod file_table;
mod mutants;
mod operators;
mod protocol;
mod replay;
mod report;
mod roles;
mod servers;
#[path = "../support/skip.rs"]
mod skip;
mod story;
mod story_clients;
mod story_verdicts;
#[path = "../support/wait.rs"]
mod wait;
