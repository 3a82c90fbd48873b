//! The ensemble: elections, the leader and its learners (Java: `o.a.z.server.quorum`).
//!
//! [`verifier`] defines quorums, [`zab`] has the pure state machines, and [`election`] finds a
//! leader.

pub mod abilities;
pub mod activated_config;
pub mod auth;
mod client_hold;
pub mod commit_processor;
pub mod config_files;
mod config_writer;
mod connector;
pub mod election;
pub mod epoch_files;
pub mod extensions;
pub mod leader;
pub mod learner;
pub mod link_security;
pub mod logged_config;
pub mod membership;
pub mod message_tracker;
mod number_file;
pub mod oracle;
pub mod packet_stream;
mod pauses;
pub mod peer_history;
pub mod peer_state;
pub mod quorum_database;
pub mod quorum_peer;
pub mod quorum_peer_thread;
mod quorum_port;
pub mod quorum_reports;
pub mod read_only;
pub mod reconfiguration;
pub mod session;
pub mod start_members;
pub mod txn_logger;
pub mod zab;

use zabkeeper_base::{client_line, common, jute, metrics, proto};
use zabkeeper_net::{sasl, tls};
use zabkeeper_server as server;
use zabkeeper_store::{persistence, tree};

pub use crate::common::verifier;
