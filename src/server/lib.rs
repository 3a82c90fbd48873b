//! The server: connections, the processor chain, the four letter words.
//! `docs/internals/threads.md` describes the threads.
//!
//! The folders are layers. Each imports only those below it:
//!
//! ```text
//! standalone, running_server, server_cnxn_factory
//! held_clients
//! chain       transactions: prepared, logged, applied
//! answer      replies and events for clients
//! command     four-letter words
//! state       data that the threads share, and report, its facts as structs
//! timers
//! request
//! prep        the rules: a request becomes a transaction
//! cnxn        sockets, buffers and their threads
//! throttle
//! audit       its log
//! request_body, restore_request, live_settings, version
//! ```
//!
//! Start with [`state::zookeeper_server`]. [`running_server`] starts and ends a server of any role,
//! and [`standalone`] is the simplest one.

pub mod answer;
pub mod audit;
pub mod chain;
pub mod cnxn;
pub mod command;
mod held_clients;
pub mod live_settings;
pub mod prep;
pub mod report;
pub mod request;
pub mod request_body;
pub mod restore_request;
pub mod running_server;
pub mod server_cnxn_factory;
pub mod standalone;
pub mod state;
pub mod throttle;
pub mod timers;
pub mod version;

use zabkeeper_base::{client_line, common, jute, metrics, proto};
use zabkeeper_net::{sasl, status, tls};
use zabkeeper_store::{auth, persistence, session, tree};
