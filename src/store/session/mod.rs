//! The table of sessions, their expiry and their passwords (`SessionTracker` and related classes).

mod expiry_queue;
mod java_random;
mod owner;
pub mod password;
#[expect(clippy::module_inception, reason = "the file is named after its type, as all are")]
mod session;
mod session_tracker;
mod sessions_report;
mod stall;
mod tracker;

pub use expiry_queue::ExpiryQueue;
pub use java_random::JavaRandom;
pub use owner::Owner;
pub use session::Session;
pub use session_tracker::{
    Clock, SessionExpirer, SessionTrackerImpl, SessionTrackerSettings, SessionTrackerThread,
    initialize_next_session_id,
};
pub use sessions_report::{ExpiryMap, GlobalSessions, SessionsReport};
pub use tracker::SessionTracker;
