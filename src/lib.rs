//! Apache ZooKeeper's server in Rust.
//!
//! Each layer sees only those before it: [`jute`] · [`proto`] · [`common`] · [`tls`], [`sasl`],
//! [`http`], [`metrics`] · [`tree`] · [`persistence`] · [`session`], [`auth`] · [`server`] ·
//! [`quorum`] · [`inspect`] · [`run`]. Beside them stand [`client`], [`mod@bench`], [`compare`] and [`tools`].
//! `tests/tidy.rs` has the exact table.
//!
//! `ARCHITECTURE.md` describes the threads, the locks and the flow of a request. Start reading at
//! [`server`].
#![deny(
    unreachable_pub,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used
)]

pub mod auth;
pub mod bench;
pub mod client;
pub mod common;
pub mod compare;
pub mod http;
pub mod inspect;
pub mod jute;
pub mod metrics;
pub mod persistence;
pub mod proto;
pub mod quorum;
pub mod run;
pub mod sasl;
pub mod server;
pub mod session;
pub mod tls;
pub mod tools;
pub mod tree;
