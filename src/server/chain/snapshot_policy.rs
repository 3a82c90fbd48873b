//! Decides when a server takes a snapshot. Pure functions of counts and sizes.
//!
//! Java takes one every `snapCount` transactions, whatever the size of the tree. Below a large tree
//! that costs far more than the transactions themselves. So by default the next snapshot also waits
//! until the log has grown as large as the last one. Then snapshots cost no more than logging does,
//! and a start reads two to two and a half times the size of the tree.
//!
//! The log of a growing tree consists of nodes that are still there. A snapshot would only write them
//! again, and a start would have as much to read. So once a tree is large, the part of the log that
//! has made it grow does not count.
//!
//! `snapSizeLimitInKb` and `snapshotTxnsMax` limit the log in any case. If `snapCount` is set, Java's
//! rule holds, for each batch of transactions.

use crate::common::config::StorageSettings;
use crate::persistence::LogSinceSnapshot;

/// A snapshot of up to this size takes a moment. So a start writes it, as Java does, and it does not
/// wait for the end of the tree's growth.
const SMALL_SNAPSHOT_BYTES: u64 = 16 << 20;

/// The limits, each with a random part, so that the servers of an ensemble do not all write at
/// once.
#[derive(Debug, Clone, Copy)]
pub struct SnapshotPolicy {
    snap_count: Limit,
    snap_size_bytes: Limit,
    /// `snapshotLogFactor`; 0 means Java's rule.
    log_factor: f64,
    txns_max: Limit,
    /// Between 0 and 1.
    random: f64,
}

/// A limit of 0 or less is none.
#[derive(Debug, Clone, Copy)]
struct Limit {
    limit: i64,
    /// Every transaction asks whether more than this was found.
    found_max: u64,
}

impl Limit {
    fn new(limit: i64) -> Limit {
        Limit { limit, found_max: u64::MAX }
    }

    /// Java's rule: half the limit, and a random part of the other half.
    fn reset(&mut self, random: f64) {
        let half = self.limit / 2;
        if self.limit > 0 {
            self.found_max = (half as f64 + (half as f64 * random).floor()) as u64;
        }
    }
}

impl SnapshotPolicy {
    /// From the settings. Treats a `snapCount` below 2 as 2, and other limits of 0 or less as none.
    pub fn new(settings: &StorageSettings, random: u64) -> Self {
        let mut policy = SnapshotPolicy {
            snap_count: Limit::new(i64::from(settings.snap_count).max(2)),
            snap_size_bytes: Limit::new(settings.snap_size_limit_kb.saturating_mul(1024)),
            log_factor: settings.snapshot_log_factor,
            txns_max: Limit::new(settings.snapshot_txns_max),
            random: 0.0,
        };
        policy.reset(random);
        policy
    }

    /// Sets the random part from any number. Call it after each snapshot.
    pub fn reset(&mut self, random: u64) {
        self.random = random as f64 / u64::MAX as f64;
        for limit in [&mut self.snap_count, &mut self.snap_size_bytes, &mut self.txns_max] {
            limit.reset(self.random);
        }
    }

    /// Whether snapshots wait for the log to grow. If not, Java's rule holds.
    pub fn is_proportional(&self) -> bool {
        self.log_factor > 0.0
    }

    /// Whether to take a snapshot of about `next_bytes`, with this log behind the last one.
    pub fn should_snapshot(&self, log: &LogSinceSnapshot, next_bytes: u64) -> bool {
        if !self.is_proportional() {
            return log.appended_txns > self.snap_count.found_max
                || log.appended_bytes > self.snap_size_bytes.found_max;
        }
        let (txns, bytes) = (log.txns(), log.bytes());
        let is_log_as_large = || {
            let factor = self.log_factor * (1.0 + self.random / 2.0);
            let is_small = next_bytes <= SMALL_SNAPSHOT_BYTES;
            let growth = if is_small { 0 } else { next_bytes.saturating_sub(log.snapshot_bytes) };
            let tree_bytes = log.snapshot_bytes.saturating_add(growth);
            bytes.saturating_sub(growth) as f64 >= tree_bytes as f64 * factor
        };
        txns > self.snap_count.found_max && is_log_as_large()
            || txns > self.txns_max.found_max
            || bytes > self.snap_size_bytes.found_max
    }

    /// Whether a standalone server that has replayed this log at its start writes a snapshot at
    /// once. Java always does.
    pub fn should_snapshot_at_start(&self, log: &LogSinceSnapshot) -> bool {
        !self.is_proportional()
            || log.snapshot_bytes <= SMALL_SNAPSHOT_BYTES
            // The replay has taken its time, whatever the log holds.
            || self.should_snapshot(log, log.snapshot_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;
    const RANDOM: [u64; 3] = [0, u64::MAX / 3, u64::MAX];

    fn by_java(snap_count: i32, snap_size_limit_kb: i64) -> StorageSettings {
        let snapshot_log_factor = 0.0;
        StorageSettings {
            snap_count,
            snap_size_limit_kb,
            snapshot_log_factor,
            ..Default::default()
        }
    }

    fn appended(txns: u64, bytes: u64, snapshot_bytes: u64) -> LogSinceSnapshot {
        let (appended_txns, appended_bytes) = (txns, bytes);
        LogSinceSnapshot { appended_txns, appended_bytes, snapshot_bytes, ..Default::default() }
    }

    /// Asks for a tree that has kept its size.
    fn is_due(policy: &SnapshotPolicy, log: &LogSinceSnapshot) -> bool {
        policy.should_snapshot(log, log.snapshot_bytes)
    }

    #[test]
    fn with_snap_count_snapshots_come_between_half_of_it_and_all_of_it() {
        for random in RANDOM {
            let policy = SnapshotPolicy::new(&by_java(100, -1), random);
            assert!(!is_due(&policy, &appended(50, u64::MAX, 0)));
            assert!(is_due(&policy, &appended(101, 0, u64::MAX)), "whatever the tree");
            let policy = SnapshotPolicy::new(&by_java(i32::MAX, 1), random);
            assert!(!is_due(&policy, &appended(1, 512, 0)));
            assert!(is_due(&policy, &appended(1, 1025, 0)));
            let policy = SnapshotPolicy::new(&by_java(0, -1), random);
            assert!(!is_due(&policy, &appended(1, 0, 0)));
            assert!(is_due(&policy, &appended(3, 0, 0)));
        }
        // The start has put the replayed transactions into the snapshot that it writes.
        let replayed = LogSinceSnapshot { replayed_txns: 1000, ..Default::default() };
        let policy = SnapshotPolicy::new(&by_java(100, -1), 0);
        assert!(!is_due(&policy, &replayed) && policy.should_snapshot_at_start(&replayed));
    }

    #[test]
    fn by_default_a_snapshot_waits_until_the_log_is_as_large_as_the_last_one() {
        for random in RANDOM {
            let policy = SnapshotPolicy::new(&StorageSettings::default(), random);
            assert!(!is_due(&policy, &appended(50_000, 9 * MIB, 0)), "never before Java");
            assert!(is_due(&policy, &appended(100_001, 9 * MIB, 0)));
            assert!(is_due(&policy, &appended(100_001, 9 * MIB, 6 * MIB)));
            assert!(!is_due(&policy, &appended(900_000, 199 * MIB, 200 * MIB)));
            assert!(is_due(&policy, &appended(900_000, 300 * MIB, 200 * MIB)));
        }
    }

    #[test]
    fn the_log_that_has_made_a_large_tree_grow_does_not_count() {
        for random in RANDOM {
            let settings = StorageSettings::default();
            let policy = SnapshotPolicy::new(&settings, random);
            let check = |log_mib, last_mib, next_mib| {
                let log = appended(900_000, log_mib * MIB, last_mib * MIB);
                policy.should_snapshot(&log, next_mib * MIB)
            };
            assert!(!check(500, 20, 480), "all its nodes are still there");
            assert!(!check(179, 20, 100));
            assert!(check(230, 20, 100), "most of it was overwritten or deleted");
            assert!(check(17, 0, 16), "a small tree is written as in Java");
            assert!(!check(199, 200, 1) && check(300, 200, 1), "a shrinking tree is no reason");
            let long = appended(settings.snapshot_txns_max as u64 + 1, 900 * MIB, 0);
            assert!(policy.should_snapshot(&long, 900 * MIB), "the limits hold");
            let java = SnapshotPolicy::new(&by_java(100, -1), random);
            assert!(java.should_snapshot(&appended(101, MIB, 0), 900 * MIB));
        }
    }

    #[test]
    fn the_log_of_a_large_tree_has_limits() {
        for random in RANDOM {
            let settings = StorageSettings::default();
            let policy = SnapshotPolicy::new(&settings, random);
            let txns_max = settings.snapshot_txns_max as u64;
            assert!(!is_due(&policy, &appended(txns_max / 2, 1 << 30, 1 << 40)));
            assert!(is_due(&policy, &appended(txns_max + 1, 1 << 30, 1 << 40)));
            assert!(is_due(&policy, &appended(9, (4 << 30) + 1, 1 << 40)));
        }
    }

    #[test]
    fn replayed_transactions_count_until_the_next_snapshot() {
        let policy = SnapshotPolicy::new(&StorageSettings::default(), u64::MAX);
        let replayed = |replayed_bytes, snapshot_bytes| LogSinceSnapshot {
            replayed_txns: 400_000,
            replayed_bytes,
            snapshot_bytes,
            ..Default::default()
        };
        let (small, large) = (SMALL_SNAPSHOT_BYTES, 100 * SMALL_SNAPSHOT_BYTES);
        assert!(policy.should_snapshot_at_start(&replayed(1, small)));
        assert!(!policy.should_snapshot_at_start(&replayed(large, large)));
        assert!(policy.should_snapshot_at_start(&replayed(2 * large, large)));
        let with_more = LogSinceSnapshot { appended_bytes: large, ..replayed(large, large) };
        assert!(is_due(&policy, &with_more));
    }
}
