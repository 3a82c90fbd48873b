//! For unit tests: waits that fail instead of hanging.

use std::time::{Duration, Instant};

/// Calls `is_done` until it returns true. Panics if a minute passes first.
#[track_caller]
pub(crate) fn wait_until(mut is_done: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !is_done() {
        assert!(Instant::now() < deadline, "the condition did not come true within a minute");
        std::thread::yield_now();
    }
}
