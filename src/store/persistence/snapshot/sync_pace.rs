//! Decides how often a snapshot is synced while it is written. Java syncs once, or never.
//!
//! One large sync would fill the disk's queue, and delay the syncs of the log. So a snapshot beside
//! clients' writes is synced in steps. On a disk where even a small sync is slow the steps are
//! larger, or the snapshot would spend its time waiting.

use std::time::Duration;

/// On a fast disk a sync of the log that meets such a step waits for about a millisecond.
const STEP_BYTES_MIN: u64 = 512 << 10;
/// The end of a role waits for the current step.
const STEP_BYTES_MAX: u64 = 32 << 20;
/// Only synced pages can be dropped from the system's cache, so a huge file has steps in any case.
const URGENT_STEP_BYTES: u64 = 256 << 20;
/// Another member's log may be on the same disk, and waits for a whole step.
const URGENT_SHORT_STEP_BYTES: u64 = 8 << 20;
/// On a disk whose syncs take longer, short steps would keep a learner from its ensemble for too long.
const SHORT_SYNC_MS_MAX: u64 = 30;
/// Short steps are tried for so long, because the first syncs may meet a busy moment.
const SHORT_STEPS_TRIAL: Duration = Duration::from_millis(250);
/// The time that a disk of 125 MB/s needs for the smallest step. The rest of a sync is latency.
const TRANSFER_MS: u64 = 4;
/// With such steps that disk spends a third of its time on latency.
const BYTES_PER_LATENCY_MS: u64 = 256 << 10;
/// The longest rest between two steps.
const REST_MAX: Duration = Duration::from_millis(50);

/// How much of the disk's time a snapshot takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pace {
    /// Half of it, in small steps: clients are served.
    Polite,
    /// All of it, in growing steps: somebody waits, and no client has written so far.
    Quick,
    /// All of it: this server writes no log meanwhile.
    Urgent,
}

/// The steps of one file.
pub(crate) struct SyncSteps {
    pub(crate) pace: Pace,
    last_bytes: u64,
    /// The fastest sync, so that a busy moment does not count as the disk's latency.
    fastest_ms: u64,
    /// The time of all syncs.
    total: Duration,
}

impl SyncSteps {
    pub(crate) fn new() -> SyncSteps {
        SyncSteps { pace: Pace::Urgent, last_bytes: 0, fastest_ms: u64::MAX, total: Duration::ZERO }
    }

    /// The number of bytes to write before the next sync.
    pub(crate) fn step_bytes(&self) -> u64 {
        let latency_ms = self.fastest_ms.saturating_sub(TRANSFER_MS);
        let wanted = match self.pace {
            Pace::Urgent => return self.urgent_step_bytes(),
            Pace::Quick => STEP_BYTES_MAX,
            Pace::Polite => latency_ms.saturating_mul(BYTES_PER_LATENCY_MS),
        };
        wanted.min(2 * self.last_bytes).clamp(STEP_BYTES_MIN, STEP_BYTES_MAX)
    }

    fn urgent_step_bytes(&self) -> u64 {
        let is_slow = self.total >= SHORT_STEPS_TRIAL && self.fastest_ms > SHORT_SYNC_MS_MAX;
        if is_slow { URGENT_STEP_BYTES } else { URGENT_SHORT_STEP_BYTES }
    }

    /// Notes a sync. Returns how long to leave the disk to others.
    pub(crate) fn synced(&mut self, bytes: u64, took: Duration) -> Duration {
        self.last_bytes = bytes;
        self.total += took;
        self.fastest_ms = self.fastest_ms.min(took.as_millis() as u64);
        if self.pace == Pace::Polite { took.min(REST_MAX) } else { Duration::ZERO }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The syncs and seconds for 200 MB at 125 MB/s.
    fn cost(pace: Pace, latency_ms: u64) -> (u32, u64) {
        let mut steps = SyncSteps { pace, ..SyncSteps::new() };
        let (mut left, mut syncs, mut time) = (200_000_000, 0, Duration::ZERO);
        while left > 0 {
            let bytes = steps.step_bytes().min(left);
            let took = Duration::from_micros(latency_ms * 1000 + bytes / 125);
            time += took + steps.synced(bytes, took);
            (left, syncs) = (left - bytes, syncs + 1);
        }
        (syncs, time.as_secs())
    }

    #[test]
    fn steps_grow_with_the_latency_of_the_disk() {
        assert_eq!(cost(Pace::Polite, 1), (382, 3));
        assert_eq!(cost(Pace::Polite, 50), (20, 3));
        assert_eq!(cost(Pace::Quick, 5), (11, 1));
        assert_eq!(cost(Pace::Urgent, 300), (2, 2));
    }

    #[test]
    fn an_urgent_snapshot_has_short_steps_on_a_fast_disk() {
        let mut steps = SyncSteps::new();
        for took_ms in [100, 15, 400, 15] {
            assert_eq!(steps.step_bytes(), 8 << 20);
            assert_eq!(steps.synced(8 << 20, Duration::from_millis(took_ms)), Duration::ZERO);
        }
    }
}
