//! Detects that this process stood still: suspended, swapped out or throttled, or because its
//! machine was. The pings of clients then wait in the sockets, and no session may expire because of
//! that. In Java all sessions expire. Pure: time is an argument.

use crate::common::millis::ElapsedMs;

/// Compares the times at which the tracker checks its sessions with the times at which it should.
#[derive(Debug)]
pub(super) struct StallDetector {
    tick_ms: i64,
    /// When the next check is due; `None` before the first one.
    next_check_ms: Option<ElapsedMs>,
}

/// Shorter delays are normal on a busy machine.
const STALL_MS_MIN: i64 = 250;

impl StallDetector {
    /// Creates a detector. `tick_ms` is the width of an expiry bucket.
    pub(super) fn new(tick_ms: i32) -> StallDetector {
        StallDetector { tick_ms: tick_ms.into(), next_check_ms: None }
    }

    /// The tracker starts a check. After a stall this returns the time by which to extend all
    /// deadlines: the stall plus a tick, so that the clients' pings can be read, or arrive through
    /// the learners.
    pub(super) fn on_check(&mut self, now_ms: ElapsedMs) -> Option<i64> {
        let late_ms = now_ms - self.next_check_ms.replace(now_ms)?;
        (late_ms >= STALL_MS_MIN.max(self.tick_ms / 2))
            .then(|| late_ms.saturating_add(self.tick_ms))
    }

    /// The tracker will sleep until then at most.
    pub(super) fn sleep_until(&mut self, next_check_ms: ElapsedMs) {
        self.next_check_ms = Some(next_check_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_check_that_is_late_by_half_a_tick_reports_a_stall() {
        let check = |tick_ms, next_check_ms, now_ms, expected| {
            let mut stalls = StallDetector::new(tick_ms);
            assert_eq!(stalls.on_check(ElapsedMs(0)), None);
            stalls.sleep_until(ElapsedMs(next_check_ms));
            assert_eq!(
                stalls.on_check(ElapsedMs(now_ms)),
                expected,
                "{tick_ms} {next_check_ms} {now_ms}"
            );
            assert_eq!(stalls.on_check(ElapsedMs(now_ms)), None, "told twice");
        };
        check(2000, 1000, 1000, None);
        check(2000, 1000, 500, None);
        check(2000, 1000, 1999, None);
        check(2000, 1000, 2000, Some(3000));
        check(2000, 1000, 8000, Some(9000));
        // On a busy machine threads may be late by more than a short tick.
        check(1, 1000, 1249, None);
        check(1, 1000, 1250, Some(251));
        check(2000, i64::MIN, i64::MAX, Some(i64::MAX));
    }
}
