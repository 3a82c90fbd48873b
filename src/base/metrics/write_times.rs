//! The time that writes spend in each stage on their way, as histograms. Java has none of this.
//!
//! The threads of the chain read the clock once per batch anyway. A batch reaches a histogram with
//! a few additions, however many requests it has. All stages together take about 30 ns of a write in
//! a batch of 64, 60 ns in one of 8, and 0.3 µs of a lone one (release build).

use std::sync::atomic::{AtomicU64, Ordering};

/// A part of the way of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteStage {
    /// It waits until the first processor takes it.
    Queue,
    /// It is checked, and waits until it is in the log.
    Log,
    /// The log becomes durable.
    Sync,
    /// It waits for the ensemble's commit.
    Quorum,
    /// It waits for the tree, and is applied.
    Apply,
    /// The reply is sent.
    Reply,
}

impl WriteStage {
    /// All stages, in their order.
    pub const ALL: [WriteStage; 6] = [
        WriteStage::Queue,
        WriteStage::Log,
        WriteStage::Sync,
        WriteStage::Quorum,
        WriteStage::Apply,
        WriteStage::Reply,
    ];

    /// The value of the label.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            WriteStage::Queue => "queue",
            WriteStage::Log => "log",
            WriteStage::Sync => "sync",
            WriteStage::Quorum => "quorum",
            WriteStage::Apply => "apply",
            WriteStage::Reply => "reply",
        }
    }
}

/// The upper bounds of the buckets, in microseconds. The last bucket has no bound.
pub const BOUNDS_US: [u32; 19] = [
    10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000,
    500_000, 1_000_000, 2_500_000, 5_000_000, 10_000_000,
];
const BUCKETS: usize = BOUNDS_US.len() + 1;

/// The times that a request has spent in its stages so far.
#[derive(Debug, Clone, Copy)]
pub struct WriteClock {
    /// When its current stage began, in ns of the elapsed clock.
    since_ns: i64,
    /// Nanoseconds by stage; 0 for a stage that it has not had.
    times_ns: [i64; WriteStage::ALL.len()],
}

impl WriteClock {
    /// The clock of a request that arrived at `now_ns` (elapsed clock).
    #[must_use]
    pub fn start(now_ns: i64) -> WriteClock {
        WriteClock { since_ns: now_ns, times_ns: [0; WriteStage::ALL.len()] }
    }

    /// Ends a stage at `now_ns`. The next one begins then.
    pub fn end(&mut self, stage: WriteStage, now_ns: i64) {
        if let Some(time_ns) = self.times_ns.get_mut(stage as usize) {
            // At least 1: the stage was there.
            *time_ns = now_ns.saturating_sub(self.since_ns).max(1);
        }
        self.since_ns = now_ns;
    }

    /// Adds the stages that a batch has had, whose clock was this one, or equal to it, when the request
    /// joined it.
    pub fn follow(&mut self, batch: &WriteClock) {
        for (own_ns, batch_ns) in self.times_ns.iter_mut().zip(batch.times_ns) {
            if *own_ns == 0 {
                *own_ns = batch_ns;
            }
        }
        self.since_ns = batch.since_ns;
    }

    /// Nanoseconds in this stage; `None` if it has not ended, or the request did not have it.
    #[must_use]
    pub fn time_ns(&self, stage: WriteStage) -> Option<i64> {
        self.times_ns.get(stage as usize).copied().filter(|time_ns| *time_ns > 0)
    }
}

/// The times of all writes, by stage.
#[derive(Debug, Default)]
pub struct WriteTimes([StageHistogram; WriteStage::ALL.len()]);

#[derive(Debug, Default)]
struct StageHistogram {
    counts: [AtomicU64; BUCKETS],
    sum_ns: AtomicU64,
}

/// The times of one stage at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct WriteTotals {
    /// The number of times within each bound of [`BOUNDS_US`], and beyond the last one. Not
    /// cumulative.
    pub counts: [u64; BUCKETS],
    /// Their sum in nanoseconds.
    pub sum_ns: u64,
}

impl WriteTotals {
    /// The number of times.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.counts.iter().sum()
    }
}

impl WriteTimes {
    /// Adds the times of a batch of writes in this stage, each with the number of writes that have it.
    pub fn add(&self, stage: WriteStage, times_ns: impl IntoIterator<Item = (i64, u64)>) {
        let Some(histogram) = self.0.get(stage as usize) else { return };
        let mut batch = WriteTotals::default();
        // Writes that wait together have equal times.
        let (mut last_ns, mut bucket) = (0, 0);
        for (time_ns, writes) in times_ns {
            let time_ns = u64::try_from(time_ns).unwrap_or(0);
            if time_ns != last_ns {
                last_ns = time_ns;
                bucket = BOUNDS_US.partition_point(|bound| u64::from(*bound) * 1000 < time_ns);
            }
            if let Some(count) = batch.counts.get_mut(bucket) {
                *count += writes;
            }
            batch.sum_ns = batch.sum_ns.saturating_add(time_ns.saturating_mul(writes));
        }
        // Relaxed: a reader may see the buckets and the sum of different moments.
        for (sum, count) in histogram.counts.iter().zip(batch.counts) {
            if count > 0 {
                sum.fetch_add(count, Ordering::Relaxed);
            }
        }
        if batch.sum_ns > 0 {
            histogram.sum_ns.fetch_add(batch.sum_ns, Ordering::Relaxed);
        }
    }

    /// Adds this stage of all `clocks` that have it.
    pub fn add_clocks(&self, stage: WriteStage, clocks: &[WriteClock]) {
        self.add(stage, clocks.iter().filter_map(|clock| Some((clock.time_ns(stage)?, 1))));
    }

    /// All times since the start. No reset concerns them.
    #[must_use]
    pub fn totals(&self, stage: WriteStage) -> WriteTotals {
        let Some(histogram) = self.0.get(stage as usize) else { return WriteTotals::default() };
        WriteTotals {
            counts: std::array::from_fn(|bucket| {
                histogram.counts.get(bucket).map_or(0, |count| count.load(Ordering::Relaxed))
            }),
            sum_ns: histogram.sum_ns.load(Ordering::Relaxed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_divides_the_time_between_the_stages() {
        let mut clock = WriteClock::start(1000);
        clock.end(WriteStage::Queue, 1500);
        clock.end(WriteStage::Quorum, 9500);
        // Another thread has read the clock a little earlier.
        clock.end(WriteStage::Apply, 9400);
        let times = WriteStage::ALL.map(|stage| clock.time_ns(stage));
        assert_eq!(times, [Some(500), None, None, Some(8000), Some(1), None]);
    }

    #[test]
    fn the_requests_of_a_batch_share_its_stages() {
        let (mut first, mut second) = (WriteClock::start(1000), WriteClock::start(1200));
        first.end(WriteStage::Queue, 1500);
        second.end(WriteStage::Queue, 1500);
        let mut batch = first;
        batch.end(WriteStage::Log, 2000);
        batch.end(WriteStage::Sync, 5000);
        second.follow(&batch);
        second.end(WriteStage::Apply, 5100);
        let times = WriteStage::ALL.map(|stage| second.time_ns(stage));
        assert_eq!(times, [Some(300), Some(500), Some(3000), None, Some(100), None]);
    }

    #[test]
    fn times_are_counted_within_their_bounds() {
        let times = WriteTimes::default();
        let once = [-5, 10_000, 10_001, 10_000_000_000, 10_000_000_001].map(|ns| (ns, 1));
        times.add(WriteStage::Sync, once);
        times.add(WriteStage::Sync, [(25_000, 2)]);
        let totals = times.totals(WriteStage::Sync);
        assert_eq!((totals.counts[0], totals.counts[1]), (2, 3));
        assert_eq!((totals.counts[BUCKETS - 2], totals.counts[BUCKETS - 1]), (1, 1));
        assert_eq!((totals.count(), totals.sum_ns), (7, 20_000_070_002));
        assert_eq!(times.totals(WriteStage::Log), WriteTotals::default());
    }

    #[test]
    fn clocks_without_the_stage_do_not_count() {
        let times = WriteTimes::default();
        let mut clock = WriteClock::start(0);
        clock.end(WriteStage::Queue, 30_000);
        times.add_clocks(WriteStage::Queue, &[clock, clock, WriteClock::start(0)]);
        assert_eq!(times.totals(WriteStage::Queue).counts[2], 2);
    }
}
