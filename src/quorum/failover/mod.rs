//! The rules of the quick failover: what zabkeeper adds to the [port](crate::zab) so that a leader
//! is replaced sooner. They are as pure as the port's rules. `docs/internals/leader-change.md` has
//! the reasons.

pub mod avoided;
pub(crate) mod election;
pub(crate) mod epoch;
pub mod expiry;
pub mod hand_over;
pub mod hold_times;
pub mod lease;
pub mod role_memory;
pub mod silence;
pub mod successor;
pub mod times;
pub(crate) mod yielding;
