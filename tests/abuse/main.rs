//! Clients that try to harm the server and its other clients. Each case starts a server, lets one
//! client do its worst, and limits the memory that this costs. Other clients must be served meanwhile.
//!
//! A case is a function in the file of its topic:
//!
//! ```ignore
//! let mut server = TestServer::start(Target::Zabkeeper, &Setup::default());
//! let cost = measure_cost(&server, || { /* the attack, with `Wire`, `Peer` or `ZooKeeper` */ });
//! cost.assert_memory_within(100 * MIB);
//! assert!(server.is_running());
//! ```
//!
//! The bounds are far above what a healthy server needs and far below what each case costs without
//! its guard: a loaded machine must not fail them.
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

#[path = "../support/mod.rs"]
mod support;

mod cost;
mod floods;
mod full_disk;
mod limits;
mod locks;
mod log_pipe;
mod replies;
mod requests;
mod transactions;
mod watches;
