//! The leader's side of the quick [failover](crate::failover).

pub(crate) mod failover_state;
pub(crate) mod hand_over;
pub(crate) mod hand_over_steps;
pub(crate) mod heartbeat;
