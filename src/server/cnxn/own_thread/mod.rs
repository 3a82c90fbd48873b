//! Each active connection has its own thread, while the system has threads to spare.

pub(super) mod own_threads;
pub mod read_turns;
