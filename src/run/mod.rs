//! The process of a server: its start, its signals and its exit code. `docs/internals/tour.md` follows
//! the start beside Java's.

mod admin;
mod certificate_gauge;
mod data_dir;
mod metrics_page;
mod quorum_peer;
pub mod quorum_peer_main;
mod quorum_roles;
mod readiness_gauge;
mod reload;
mod server_process;
mod service;
mod service_manager;
mod signals;
mod start_failure;
mod super_digest;
mod temporary;
mod thread_dump;
mod zookeeper_server_main;
