//! Connections without a thread wait in a selector. They are called *parked*.
//!
//! The threads `ParkedCnxns` read from them, and a `SelectorThread` sends what a socket did not take
//! at once. These are two kinds, because the first may wait for the tree, and the second must not.

mod held_back;
pub(super) mod inbox;
mod parked_cnxns;
pub(super) mod parked_thread;
pub mod quick_request;
mod round;
pub mod selector_thread;
mod waker;
