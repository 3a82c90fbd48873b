//! Decides when `SyncRequestProcessor` flushes its appended transactions. Pure functions of counts
//! and times.

use crate::live_settings::LiveSettings;

/// The settings of a flush (`flushDelay`, `maxWriteQueuePollTime`, `maxBatchSize`).
#[derive(Debug, Clone, Copy)]
pub struct FlushPolicy {
    /// The longest time between two flushes. 0 means off: flush as soon as no request is waiting.
    pub flush_delay_ms: i64,
    /// How long to wait on an empty queue before a flush, within the delay.
    pub max_write_queue_poll_time_ms: i64,
    /// The most requests in one flush; 0 means no limit. The log itself syncs at
    /// the latest after as many as recovery expects, see `docs/internals/storage.md`.
    pub max_batch_size: usize,
}

impl FlushPolicy {
    /// The policy of these settings.
    pub fn of(settings: &LiveSettings) -> FlushPolicy {
        FlushPolicy {
            flush_delay_ms: settings.flush_delay_ms.get(),
            max_write_queue_poll_time_ms: settings.max_write_queue_poll_time_ms.get(),
            max_batch_size: usize::try_from(settings.max_batch_size.get()).unwrap_or(0),
        }
    }

    /// How long to wait for another request, `since_flush_ms` after the last flush; 0 means not at
    /// all.
    pub fn poll_time_ms(&self, since_flush_ms: i64) -> i64 {
        self.max_write_queue_poll_time_ms.min(self.remaining_delay_ms(since_flush_ms)).max(0)
    }

    /// Whether to flush `appended` requests although more are waiting. Asks for the time only if
    /// there is a delay.
    pub fn should_flush(&self, appended: usize, since_flush_ms: impl FnOnce() -> i64) -> bool {
        (self.flush_delay_ms > 0 && self.remaining_delay_ms(since_flush_ms()) == 0)
            || (self.max_batch_size > 0 && appended >= self.max_batch_size)
    }

    /// Whether `more` requests may join `appended` ones in one flush.
    pub fn has_capacity(&self, appended: usize, more: usize) -> bool {
        self.max_batch_size == 0 || appended.saturating_add(more) <= self.max_batch_size
    }

    fn remaining_delay_ms(&self, since_flush_ms: i64) -> i64 {
        (self.flush_delay_ms - since_flush_ms).max(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn by_default_nothing_is_waited_for_and_only_the_batch_size_forces_a_flush() {
        let policy = FlushPolicy {
            flush_delay_ms: 0,
            max_write_queue_poll_time_ms: 0,
            max_batch_size: 1000,
        };
        assert_eq!(policy.poll_time_ms(0), 0);
        assert!(!policy.should_flush(999, || 1_000_000));
        assert!(policy.should_flush(1000, || 0));
        assert!(policy.has_capacity(990, 10) && !policy.has_capacity(990, 11));
    }

    #[test]
    fn a_delay_waits_in_steps_and_ends_in_a_flush() {
        let policy =
            FlushPolicy { flush_delay_ms: 30, max_write_queue_poll_time_ms: 10, max_batch_size: 0 };
        assert_eq!(policy.poll_time_ms(0), 10);
        assert_eq!(policy.poll_time_ms(25), 5);
        assert_eq!(policy.poll_time_ms(40), 0);
        assert!(!policy.should_flush(1_000_000, || 29));
        assert!(policy.should_flush(1, || 30));
        assert!(policy.has_capacity(1_000_000, 1_000_000));
    }
}
