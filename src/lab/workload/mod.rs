//! Random clients that record what they send and receive, and a checker of that history.
//!
//! A [`Round`] runs the clients of a [`Plan`] while its caller disturbs the servers. [`check`] then
//! holds the [`History`] against ZooKeeper's guarantees. All choices come from the plan's seed, and
//! the clients use only the standard library's clock and sockets, so a simulator can run them.

mod client;
mod connection;
mod history;
mod plan;
mod records;
#[cfg(feature = "testing")]
mod register_calls;
mod round;
mod rules;
mod session;
mod subtree;

pub use history::{Counts, History};
pub use plan::Plan;
pub use round::Round;
pub use rules::{Conditions, Rule, Violation, check};
pub use subtree::{WorkloadError, delete_subtree, verify_final_state};
