//! A learner's side of the quick [failover](crate::failover).

pub(crate) mod hand_over;
pub(crate) mod quorum_loss_watch;
pub(crate) mod silence_watch;
