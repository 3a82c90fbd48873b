//! The commits that a follower keeps for its observers (Java: `proposedPkts` and `committedPkts` of
//! `ObserverMaster`).
//!
//! Together with the committed log they are the history for an observer that connects. The caller
//! holds one lock while it adds a commit and passes it on, and while it plans a synchronisation and
//! makes the observer a receiver. So an observer gets each transaction exactly once.
//!
//! Deliberate differences:
//! - The first commit that the follower passes to its own CommitProcessor is here, too. Java starts
//!   later, and loses proposals that are outstanding then, and commits that are not applied yet
//!   (ZOOKEEPER-5088).
//! - A commit stays until it is in the committed log, even beyond the limit. Otherwise an observer
//!   that connects in between could not have it.

use std::collections::VecDeque;
use std::sync::Arc;

use super::sync_plan::LeaderHistory;
use crate::proto::{Epoch, TxnLogEntry, Zxid};

/// The size of a packet without its data, as Java estimates it.
const PACKET_BYTES: usize = 28;

/// The latest commits of a follower's leader.
#[derive(Debug)]
pub struct RetainedInforms {
    /// Invariant: no transaction is missing between the first and the last.
    entries: VecDeque<Arc<TxnLogEntry>>,
    /// The size of `entries` as packets.
    bytes: usize,
    bytes_max: usize,
    /// The zxid before the first transaction of the leader's epoch.
    epoch_start: Zxid,
    /// The last transaction of earlier epochs; [`Zxid::NONE`] if it is not known.
    base: Zxid,
}

impl RetainedInforms {
    /// Starts for a follower that has just been synchronised by the leader of `epoch`, and has
    /// applied everything up to `applied`. Keeps at most `bytes_max` of what the committed log has.
    pub fn new(epoch: Epoch, applied: Zxid, bytes_max: usize) -> RetainedInforms {
        let epoch_start = Zxid::new(epoch, 0);
        RetainedInforms {
            entries: VecDeque::new(),
            bytes: 0,
            bytes_max,
            epoch_start,
            base: if applied < epoch_start { applied } else { Zxid::NONE },
        }
    }

    /// Adds the next commit. While there are too many bytes, removes the oldest ones, but none
    /// after `logged`, the last one in the committed log.
    pub fn add(&mut self, entry: Arc<TxnLogEntry>, logged: Zxid) {
        assert!(
            self.entries.is_empty() || entry.zxid().follows(self.last()),
            "a commit is missing"
        );
        self.bytes = self.bytes.saturating_add(packet_bytes(&entry));
        self.entries.push_back(entry);
        while self.bytes > self.bytes_max
            && let Some(oldest) = self.entries.pop_front_if(|oldest| oldest.zxid() <= logged)
        {
            self.bytes = self.bytes.saturating_sub(packet_bytes(&oldest));
        }
    }

    /// The last commit; 0 before the first, as in Java's pings.
    pub fn last(&self) -> Zxid {
        self.entries.back().map_or(Zxid(0), |entry| entry.zxid())
    }

    /// The history for an observer. `committed` is the committed log, and `applied` the last
    /// transaction in the tree.
    pub fn history<'a>(
        &'a self,
        committed: &'a VecDeque<Arc<TxnLogEntry>>,
        applied: Zxid,
    ) -> LeaderHistory<'a> {
        // Both end at the same place, apart from commits that are not applied yet.
        let reaches_further = match (self.entries.front(), committed.front()) {
            (Some(own), Some(logged)) => own.zxid() <= logged.zxid(),
            (Some(_), None) => true,
            (None, _) => false,
        };
        LeaderHistory {
            base: self.base,
            last_processed: applied.max(self.epoch_start),
            last_applied: applied,
            committed: if reaches_further { &self.entries } else { committed },
            to_be_applied: &self.entries,
        }
    }

    /// The commits after `last_seen`, which an observer has after its synchronisation. `None` if
    /// one of them is missing.
    pub fn after(
        &self,
        last_seen: Zxid,
    ) -> Option<impl ExactSizeIterator<Item = &Arc<TxnLogEntry>>> {
        let known = self.entries.partition_point(|entry| entry.zxid() <= last_seen);
        let rest = self.entries.range(known..);
        let has_hole = rest.clone().next().is_some_and(|first| !first.zxid().follows(last_seen));
        (!has_hole).then_some(rest)
    }
}

fn packet_bytes(entry: &TxnLogEntry) -> usize {
    entry.bytes().len().saturating_add(PACKET_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zab::sync_plan::{SyncOptions, SyncPlan, SyncStart, sync_follower};
    use crate::zab::testing::entry;

    const START: i64 = 5 << 32;
    const BEFORE: i64 = (4 << 32) + 100;

    /// No transactions.
    #[expect(clippy::reversed_empty_ranges, reason = "it is meant to be empty")]
    const NONE: std::ops::RangeInclusive<i64> = 1..=0;

    fn informs(counters: std::ops::RangeInclusive<i64>, applied: i64) -> RetainedInforms {
        let mut informs = RetainedInforms::new(Epoch(5), Zxid(BEFORE), 10_000);
        counters.for_each(|counter| informs.add(entry(START + counter), Zxid(applied)));
        informs
    }

    /// All that an observer with the last zxid `peer` gets: the start, then the counters in the
    /// DIFF, then those of the INFORMs.
    fn check(
        informs: &RetainedInforms,
        logged: std::ops::RangeInclusive<i64>,
        applied: i64,
        peer: i64,
        expected: Option<(SyncStart, &[i64], &[i64])>,
    ) {
        let committed: VecDeque<_> = logged.map(|counter| entry(START + counter)).collect();
        let history = informs.history(&committed, Zxid(applied));
        let options = SyncOptions {
            force_snapshot: false,
            is_txn_log_sync_enabled: true,
            has_unproven_data: false,
        };
        let counters = |entries: Vec<&Arc<TxnLogEntry>>| -> Vec<i64> {
            entries.iter().map(|entry| entry.zxid().counter()).collect()
        };
        let found = match sync_follower(Zxid(peer), &history, options) {
            SyncPlan::Packets(packets) => {
                let later = informs.after(packets.last).unwrap().collect();
                let sent = counters(packets.entries.iter().collect());
                Some((packets.start, sent, counters(later)))
            }
            SyncPlan::TxnLog | SyncPlan::Snapshot(_) => None,
        };
        let expected = expected.map(|(start, diff, rest)| (start, diff.to_vec(), rest.to_vec()));
        assert_eq!(found, expected, "{peer:x}");
    }

    #[test]
    fn an_observer_gets_each_transaction_once_wherever_the_follower_is() {
        // 3 is applied, but not in the committed log yet; 4 and 5 are not applied.
        let informs = informs(1..=5, START + 3);
        let diff = |counter| SyncStart::Diff(Zxid(START + counter));
        let applied = START + 3;
        check(&informs, 1..=2, applied, START + 1, Some((diff(5), &[2, 3, 4, 5], &[])));
        check(&informs, 1..=2, applied, START + 3, Some((diff(3), &[], &[4, 5])));
        check(&informs, 1..=2, applied, START + 5, Some((diff(5), &[], &[])));
        // It has seen more than this follower, from another master or the leader.
        let trunc = SyncStart::Trunc(Zxid(START + 5));
        check(&informs, 1..=2, applied, START + 7, Some((trunc, &[], &[])));
        // From here on only the log has everything.
        check(&informs, 1..=2, applied, BEFORE - 1, None);
    }

    #[test]
    fn an_observer_of_the_last_epoch_needs_no_snapshot() {
        let informs = informs(1..=2, BEFORE);
        let diff = SyncStart::Diff(Zxid(BEFORE));
        check(&informs, NONE, BEFORE, BEFORE, Some((diff, &[], &[1, 2])));
        // It was synchronised by this epoch's leader, and has received nothing since.
        check(&informs, NONE, BEFORE, START, Some((SyncStart::Diff(Zxid(START)), &[], &[1, 2])));
        let nothing = RetainedInforms::new(Epoch(5), Zxid(BEFORE), 10_000);
        check(&nothing, NONE, BEFORE, BEFORE, Some((SyncStart::Diff(Zxid(BEFORE)), &[], &[])));
        assert_eq!(nothing.last(), Zxid(0));
    }

    #[test]
    fn a_snapshot_is_followed_by_the_commits_that_it_lacks() {
        let informs = informs(1..=5, START + 3);
        let later: Vec<_> = informs.after(Zxid(START + 3)).unwrap().collect();
        assert_eq!(later, [&entry(START + 4), &entry(START + 5)]);
        assert_eq!(informs.last(), Zxid(START + 5));
    }

    #[test]
    fn the_limit_holds_only_for_those_in_the_committed_log() {
        let size = packet_bytes(&entry(START + 1));
        let mut informs = RetainedInforms::new(Epoch(5), Zxid(BEFORE), 3 * size);
        for counter in 1..=10 {
            informs.add(entry(START + counter), Zxid(BEFORE));
        }
        assert_eq!(informs.bytes, 10 * size);
        informs.add(entry(START + 11), Zxid(START + 4));
        assert_eq!(informs.bytes, 7 * size);
        informs.add(entry(START + 12), Zxid(START + 12));
        assert_eq!(informs.bytes, 3 * size);
        assert!(informs.after(Zxid(START + 9)).is_some());
        assert!(informs.after(Zxid(START + 8)).is_none(), "10 follows, but 9 is missing");
        assert_eq!(informs.after(Zxid(START + 20)).unwrap().len(), 0);
    }
}
