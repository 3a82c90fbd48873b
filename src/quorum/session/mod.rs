//! The local and global sessions of an ensemble (Java: `LearnerSessionTracker`,
//! `LeaderSessionTracker` and their common parts).

pub mod leader_session_tracker;
mod learner_session_tracker;
mod upgradeable_session_tracker;

pub use learner_session_tracker::LearnerSessionTracker;
pub use upgradeable_session_tracker::{UpgradeableSessionTracker, check_upgrade_session};
