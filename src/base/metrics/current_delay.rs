//! An estimate of a delay that follows a change at once, and ignores a single outlier.

use std::sync::atomic::{AtomicI64, Ordering};

const NONE: i64 = i64::MAX;

/// The lower one of the last two measurements. One thread adds them. Relaxed: it is only an estimate.
#[derive(Debug)]
pub struct CurrentDelay {
    last_ms: AtomicI64,
    lower_ms: AtomicI64,
}

impl Default for CurrentDelay {
    fn default() -> CurrentDelay {
        CurrentDelay { last_ms: NONE.into(), lower_ms: NONE.into() }
    }
}

impl CurrentDelay {
    /// Adds a measurement.
    pub fn add(&self, delay_ms: i64) {
        let before_ms = self.last_ms.swap(delay_ms, Ordering::Relaxed);
        self.lower_ms.store(before_ms.min(delay_ms), Ordering::Relaxed);
    }

    /// `None` before the first measurement.
    pub fn get_ms(&self) -> Option<i64> {
        Some(self.lower_ms.load(Ordering::Relaxed)).filter(|ms| *ms != NONE)
    }
}
