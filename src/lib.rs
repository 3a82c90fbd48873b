//! Apache ZooKeeper's server in Rust.
//!
//! # Interface
//!
//! Programs may use three modules. Their public items stay from release to release.
//!
//! - [`client`]: a blocking client, typed or frame by frame.
//! - [`proto`]: the records and constants of the protocol and of the files.
//! - [`jute`]: their serialisation. [`records!`] declares further records.
//!
//! The types that the signatures of [`client`] name keep their paths too: `common::wire::Wire`,
//! `common::config::{TlsSettings, TlsSide, SystemProperties, ConfigError}`, `sasl::SaslError` and
//! `tls::tls_error::TlsError`.
//!
//! # Insides
//!
//! All other modules are the insides of the binary, and change without notice. They are public
//! only for the binary and its tests. `cargo doc --features testing --document-private-items`
//! shows them.
//!
//! Each layer sees only those before it: [`jute`] · [`proto`] · `common` · `tls`, `sasl`,
//! `http`, `metrics` · `tree` · `persistence` · `session`, `auth` · `server` ·
//! `quorum` · `inspect` · `run`. Beside them stand [`client`], `bench`, `cluster`, `compare`,
//! `soak`, `status`, `tools` and `workload`. `tests/tidy.rs` has the exact table.
//!
//! `ARCHITECTURE.md` describes the layers, the invariants and the way of a request. Start reading at
//! `server`.
#![deny(
    unreachable_pub,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used
)]

pub mod client;
pub mod jute;
pub mod proto;

#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod auth;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod bench;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod cluster;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod common;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod compare;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod http;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod inspect;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod metrics;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod persistence;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod quorum;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod run;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod sasl;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod server;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod session;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod soak;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod status;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod tls;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod tools;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod tree;
#[cfg_attr(not(feature = "testing"), doc(hidden))]
pub mod workload;
