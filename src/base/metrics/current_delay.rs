//! An estimate of a delay that ignores outliers.

use std::sync::atomic::{AtomicI64, AtomicU32, Ordering::Relaxed};

const NONE: i64 = i64::MAX;

/// The lowest measurement of the present block of `BLOCK` measurements, and of the block before it.
/// One thread adds them. Relaxed: it is only an estimate.
#[derive(Debug)]
pub struct CurrentDelay<const BLOCK: u32> {
    count: AtomicU32,
    present_ms: AtomicI64,
    before_ms: AtomicI64,
}

impl<const BLOCK: u32> Default for CurrentDelay<BLOCK> {
    fn default() -> Self {
        CurrentDelay { count: 0.into(), present_ms: NONE.into(), before_ms: NONE.into() }
    }
}

impl<const BLOCK: u32> CurrentDelay<BLOCK> {
    /// Adds a measurement.
    pub fn add(&self, delay_ms: i64) {
        if self.count.fetch_add(1, Relaxed).is_multiple_of(BLOCK) {
            self.before_ms.store(self.present_ms.swap(NONE, Relaxed), Relaxed);
        }
        self.present_ms.fetch_min(delay_ms, Relaxed);
    }

    /// `None` before the first measurement.
    pub fn get_ms(&self) -> Option<i64> {
        let lowest_ms = self.present_ms.load(Relaxed).min(self.before_ms.load(Relaxed));
        (lowest_ms != NONE).then_some(lowest_ms)
    }
}
