//! Limits the work under one hold of the tree's lock. Pure decisions on counts and times.
//!
//! Requests differ by orders of magnitude: a multi may hold 50,000 operations, and a write to a
//! deep path or a large node takes as long as a hundred others. So this counts operations, not
//! requests. A transaction is never interrupted; `jute.maxbuffer` limits its length, to some 20 ms.
//!
//! A thread that takes a lock again at once is faster than any thread that has to wake up for it.
//! So once a millisecond the lock is handed to a waiting thread: see [`LockHandover`].

use crate::proto::Txn;

/// The limit of operations. High enough to make locking cheap, and low enough that others wait for
/// only about 100 µs.
const OPERATIONS_MAX: usize = 64;
/// The time limit, for slow operations.
const TIME_NS_MAX: i64 = 1_000_000;
/// The number of operations between two reads of the clock.
const OPERATIONS_UNTIMED_MAX: usize = 8;

/// The work done since the lock was taken.
#[derive(Debug, Default)]
pub struct GuardBudget {
    operations: usize,
    untimed: usize,
    /// Set at the first read of the clock. Most holds end before that.
    end_ns: Option<i64>,
}

impl GuardBudget {
    /// Counts `operations`. Returns false if the lock should be released before the next request.
    /// Calls `now_ns` only now and then.
    pub fn spend(&mut self, operations: usize, now_ns: impl FnOnce() -> i64) -> bool {
        self.operations = self.operations.saturating_add(operations);
        self.untimed = self.untimed.saturating_add(operations);
        if self.operations >= OPERATIONS_MAX {
            return false;
        }
        if self.untimed < OPERATIONS_UNTIMED_MAX {
            return true;
        }
        self.untimed = 0;
        let now_ns = now_ns();
        now_ns < *self.end_ns.get_or_insert(now_ns.saturating_add(TIME_NS_MAX))
    }
}

/// Decides when to hand a lock that a thread takes again and again to a waiting thread. Doing so
/// more often would cost a switch of threads every few requests.
#[derive(Debug, Default)]
pub struct LockHandover {
    handed_over_ns: i64,
}

impl LockHandover {
    /// Whether to hand over the lock at `now_ns`.
    pub fn is_due(&mut self, now_ns: i64) -> bool {
        let is_due = now_ns.saturating_sub(self.handed_over_ns) >= TIME_NS_MAX;
        if is_due {
            self.handed_over_ns = now_ns;
        }
        is_due
    }
}

/// The number of operations that a transaction counts for.
#[must_use]
pub fn operations_of(txn: &Txn) -> usize {
    match txn {
        Txn::Multi(txns) => txns.len().max(1),
        // Its list of nodes may be missing, so let the clock decide.
        Txn::CloseSession(_) => OPERATIONS_UNTIMED_MAX,
        _ => 1,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of calls until the lock should be released, if each takes `each_ns`.
    fn rounds(operations: usize, each_ns: i64) -> usize {
        let (mut budget, mut now_ns) = (GuardBudget::default(), 100);
        let is_last = |_: &usize| {
            now_ns += each_ns;
            !budget.spend(operations, || now_ns)
        };
        (1..=OPERATIONS_MAX).find(is_last).expect("the hold ends")
    }

    #[test]
    fn many_small_requests_few_long_ones_or_one_large_one_end_a_hold() {
        assert_eq!(rounds(1, 4_000), OPERATIONS_MAX);
        assert_eq!(rounds(1, 100_000), 24);
        assert_eq!(rounds(1, 1_000_000), 2 * OPERATIONS_UNTIMED_MAX);
        assert_eq!(rounds(8, 1_000_000), 2);
        assert_eq!(rounds(40_000, 1), 1);
        assert_eq!(rounds(usize::MAX, 1), 1);
    }

    #[test]
    fn the_lock_is_handed_over_once_a_millisecond() {
        let mut handover = LockHandover::default();
        let due = (1..=40).map(|hold| hold * 250_000).filter(|now_ns| handover.is_due(*now_ns));
        assert_eq!(due.count(), 10);
        assert!(handover.is_due(50_000_000));
    }
}
