//! What the clients notice during one run of the command, or during all.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

/// Connections that had a session and ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Closed {
    with_write: u64,
    without_write: u64,
}

/// The counts of a period.
#[derive(Debug, Clone, Default)]
pub(super) struct Tally {
    /// By the server's index, and by whether the command stopped that server.
    closed: BTreeMap<(usize, bool), Closed>,
    /// Writes that were in flight when their connection ended.
    writes_in_doubt: u64,
    /// Replies with an error code, and sessions that expired.
    pub(super) errors: u64,
    /// Reads that showed a change of a watched node before its event.
    pub(super) missed_events: u64,
    /// The longest time between two answered writes, of any clients.
    pub(super) write_gap_ns: u64,
    /// The longest time that one write took.
    pub(super) slowest_write_ns: u64,
}

impl Tally {
    /// Counts a connection to `server` that ended with so many writes in flight.
    pub(super) fn count_closed(&mut self, server: usize, writes: u64) {
        let closed = self.closed.entry((server, false)).or_default();
        *(if writes > 0 { &mut closed.with_write } else { &mut closed.without_write }) += 1;
        self.writes_in_doubt += writes;
    }

    /// Says that the command has stopped `server`.
    pub(super) fn mark_stopped(&mut self, server: usize) {
        if let Some(closed) = self.closed.remove(&(server, false)) {
            self.closed.insert((server, true), closed);
        }
    }

    /// Adds another period.
    pub(super) fn add(&mut self, other: &Tally) {
        for (key, more) in &other.closed {
            let closed = self.closed.entry(*key).or_default();
            closed.with_write += more.with_write;
            closed.without_write += more.without_write;
        }
        self.writes_in_doubt += other.writes_in_doubt;
        self.errors += other.errors;
        self.missed_events += other.missed_events;
        self.write_gap_ns = self.write_gap_ns.max(other.write_gap_ns);
        self.slowest_write_ns = self.slowest_write_ns.max(other.slowest_write_ns);
    }

    /// The counts by name. `names` are those of the servers.
    pub(super) fn to_json(&self, names: &[&str]) -> Value {
        let sum = |is_counted: &dyn Fn(usize, bool) -> bool| {
            let counted = self.closed.iter().filter(|((at, stopped), _)| is_counted(*at, *stopped));
            let (with, without) = counted.fold((0, 0), |(with, without), (_, closed)| {
                (with + closed.with_write, without + closed.without_write)
            });
            json!({"with_write": with, "without_write": without})
        };
        let of_server =
            |(index, name): (usize, &&str)| ((*name).to_owned(), sum(&|server, _| server == index));
        json!({
            "closed_at_stopped": sum(&|_, is_stopped| is_stopped),
            "closed_at_others": sum(&|_, is_stopped| !is_stopped),
            "closed_by_server": names.iter().enumerate().map(of_server).collect::<Map<_, _>>(),
            "writes_in_doubt": self.writes_in_doubt,
            "errors": self.errors,
            "missed_events": self.missed_events,
            "write_gap_ms": (self.write_gap_ns / 1000) as f64 / 1000.0,
            "slowest_write_ms": (self.slowest_write_ns / 1000) as f64 / 1000.0,
        })
    }
}
