//! Waiting for a condition, with a deadline.

use std::time::{Duration, Instant};

/// Polls `probe` until it answers `Some`; `None` once `limit` has passed. Asks less often the longer
/// it takes, because a starting server that has to answer needs more time to start.
pub fn wait_until<T>(limit: Duration, mut probe: impl FnMut() -> Option<T>) -> Option<T> {
    let start = Instant::now();
    loop {
        if let Some(value) = probe() {
            return Some(value);
        }
        let waited = start.elapsed();
        if waited >= limit {
            return None;
        }
        let pause = (waited / 20).clamp(Duration::from_millis(5), Duration::from_millis(100));
        std::thread::park_timeout(pause);
    }
}
