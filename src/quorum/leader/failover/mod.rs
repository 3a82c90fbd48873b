//! The leader's side of the quick [failover](crate::failover).

pub(crate) mod epoch_gate;
pub(crate) mod failover_state;
pub(crate) mod hand_over;
pub(crate) mod hand_over_steps;
pub(crate) mod heartbeat;
pub(crate) mod holds;
pub(crate) mod lead_loop;
pub(crate) mod leader;
pub(crate) mod learner_handler;
