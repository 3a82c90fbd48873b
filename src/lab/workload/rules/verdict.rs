//! The rules, the conditions under which they hold, and the list of violations.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::time::{Duration, Instant};

use crate::proto::{SessionId, Zxid};
use crate::workload::history::{History, Operation};

const VIOLATIONS_PER_RULE: usize = 5;

/// What the caller knows about a round.
#[derive(Debug, Clone)]
pub struct Conditions {
    /// The times when links were cut or slow, processes paused, killed or starting, or members
    /// changed. Slow disks are no disturbances.
    pub disturbances: Vec<Range<Instant>>,
    /// The transactions that have closed sessions, as far as the caller has seen them.
    pub session_ends: BTreeMap<SessionId, Zxid>,
    /// The servers' `tickTime`.
    pub tick: Duration,
    /// True if all servers are zabkeeper's. Java's leader may answer a sync or call a session expired
    /// after it has been replaced. Java's servers may skip replies on a connection that the session
    /// has left.
    pub sync_needs_quorum: bool,
}

macro_rules! rules {
    ($($(#[$meta:meta])* $rule:ident = $name:literal,)*) => {
        /// A guarantee.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Rule { $($(#[$meta])* $rule,)* }

        impl Rule {
            /// The name in reports.
            pub fn name(self) -> &'static str {
                match self { $(Rule::$rule => $name,)* }
            }
        }
    };
}

rules! {
    /// Replies can be decoded, and have a code that their request can cause.
    ValidReply = "valid-reply",
    /// The requests of a connection take effect and are answered in their order.
    SessionOrder = "session-order",
    /// A client never sees an older state than before, on any server.
    NeverBackInTime = "never-back-in-time",
    /// A write has its own zxid, after all that anybody had seen when it was sent.
    LinearizableWrites = "linearizable-writes",
    /// A read after a sync sees the writes that were acknowledged before the sync.
    SyncThenRead = "sync-then-read",
    /// All replies agree on the state of a node at a zxid.
    OneState = "one-state",
    /// Each change comes from one request that has not failed.
    ChangeHasCause = "change-has-cause",
    /// Versions and sequence numbers grow, and a conditional write obeys its version.
    Versions = "versions",
    /// A multi happens as a whole or not at all.
    AtomicMulti = "atomic-multi",
    /// Each event belongs to a watch and a change.
    EventOnce = "event-once",
    /// An event comes before any reply that shows its change or a later one.
    EventBeforeData = "event-before-data",
    /// An ephemeral belongs to its session, and exists while that lives.
    EphemeralStays = "ephemeral-stays",
    /// An ephemeral is gone when its session has ended.
    EphemeralGoes = "ephemeral-goes",
    /// A session that keeps sending does not expire.
    NoEarlyExpiry = "no-early-expiry",
    /// A silent session expires.
    SilentSessionExpires = "silent-session-expires",
    /// A read-only server refuses writes.
    ReadOnly = "read-only",
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A broken guarantee.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The guarantee.
    pub rule: Rule,
    /// What is wrong, and a line for each operation that shows it.
    pub text: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.rule, self.text)
    }
}

pub(super) struct Verdict {
    pub violations: Vec<Violation>,
    pub tick: Duration,
    pub sync_needs_quorum: bool,
    /// Sorted by start. Each end is the latest so far, so one search answers a question.
    disturbances: Vec<Range<Duration>>,
}

impl Verdict {
    pub(super) fn new(history: &History, conditions: &Conditions) -> Verdict {
        let since = |time: Instant| time.saturating_duration_since(history.start);
        // One that ended before the round counts as ending at its start, if it is that recent.
        let recent = history.plan.session_timeout + conditions.tick * 10;
        let ranges = conditions.disturbances.iter();
        let mut disturbances: Vec<_> = ranges
            .filter(|range| history.start.saturating_duration_since(range.end) <= recent)
            .map(|range| since(range.start)..since(range.end))
            .collect();
        disturbances.sort_by_key(|range| range.start);
        let mut latest = Duration::ZERO;
        for range in &mut disturbances {
            latest = latest.max(range.end);
            range.end = latest;
        }
        let Conditions { tick, sync_needs_quorum, .. } = *conditions;
        Verdict { violations: Vec::new(), tick, sync_needs_quorum, disturbances }
    }

    /// The latest end of the disturbances that began until `time`.
    pub(super) fn disturbed_until(&self, time: Duration) -> Option<Duration> {
        let count = self.disturbances.partition_point(|range| range.start <= time);
        Some(self.disturbances.get(count.checked_sub(1)?)?.end)
    }

    /// Whether there was no disturbance from some ticks before `from` until `to`.
    pub(super) fn is_calm(&self, from: Duration, to: Duration) -> bool {
        self.disturbed_until(to).is_none_or(|end| end + self.tick * 10 < from)
    }

    pub(super) fn report(&mut self, rule: Rule, what: impl fmt::Display, ops: &[&Operation]) {
        if self.violations.iter().filter(|one| one.rule == rule).count() < VIOLATIONS_PER_RULE {
            let text = ops.iter().fold(what.to_string(), |text, op| format!("{text}\n  {op}"));
            self.violations.push(Violation { rule, text });
        }
    }
}
