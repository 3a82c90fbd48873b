//! What a leader, or a follower with observers, knows of a learner's part in a hand-over.

use crate::common::config::LeaderPriority;
use crate::common::millis::ElapsedMs;

/// A learner's part in a hand-over.
#[derive(Debug, Clone, Copy, Default)]
pub struct HandOverState {
    /// Set from UPTODATE on, if the learner knows hand-overs.
    pub priority: Option<LeaderPriority>,
    /// Whether it is told how long it may hold its clients.
    pub gets_hold_times: bool,
    /// Set from UPTODATE on, if the learner knows heartbeats.
    pub gets_heartbeats: bool,
    /// Since when it has answered pings and acknowledged proposals within a tick.
    pub healthy_since_ms: ElapsedMs,
    /// Whether it has answered PAUSE.
    pub is_paused: bool,
    /// Whether it has said that it is about to stop.
    pub is_stopping: bool,
}
