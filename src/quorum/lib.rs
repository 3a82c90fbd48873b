//! The ensemble: elections, the leader and its learners (Java: `o.a.z.server.quorum`).
//!
//! It has three parts. Folders named `guards` protect data, and those named `failover` make a change of
//! leader quick. All else is the port of Java's classes. The pure rules of the three are in [`zab`],
//! [`guards`] and [`failover`]. `docs/internals/tour.md` walks through the port.

pub mod auth;
pub mod chain;
pub mod election;
pub mod failover;
pub mod guards;
pub mod leader;
pub mod learner;
pub mod links;
pub mod membership;
pub mod peer;
pub mod read_only;
pub mod session;
pub mod storage;
pub mod zab;

use zabkeeper_base::{client_line, common, jute, metrics, proto};
use zabkeeper_net::{sasl, tls};
use zabkeeper_server as server;
use zabkeeper_store::{persistence, tree};

pub use crate::common::verifier;
