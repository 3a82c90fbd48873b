//! What the clients of a trial record. Times are milliseconds from the start of the trial.

use crate::proto::Zxid;

/// What a client does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// Each write creates a node, and takes the owner's node from the previous writer.
    Writer,
    /// A slower writer, which the timeline leaves out.
    ExtraWriter,
    /// Reads and watches the owner's node, and lists the locks, in turn.
    Reader,
    /// Takes a lock, and then only pings.
    Holder,
    /// Takes a lock, and dies.
    Dead,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Event {
    Connected {
        timeout_ms: u64,
    },
    Closed {
        has_write: bool,
    },
    Expired,
    Wrote {
        node: String,
        zxid: Zxid,
    },
    /// `zxid` is the last change of the owner's node.
    Read {
        sent_ms: u64,
        zxid: Zxid,
    },
    Listed {
        locks: Vec<String>,
        zxid: Zxid,
    },
    Locked {
        zxid: Zxid,
    },
    Pinged,
    Error,
    MissedNotification,
}

#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub at_ms: u64,
    pub member: u8,
    pub event: Event,
}

/// The record of one client.
#[derive(Debug, Clone)]
pub(super) struct Log {
    /// Also the name of its lock.
    pub name: String,
    pub role: Role,
    /// The member that it tries first.
    pub home: u8,
    pub entries: Vec<Entry>,
}

impl Event {
    /// Whether it shows that the client gets what it came for.
    pub(super) fn is_service(&self) -> bool {
        use Event::{Listed, Locked, Pinged, Read, Wrote};
        matches!(self, Wrote { .. } | Read { .. } | Listed { .. } | Locked { .. } | Pinged)
    }
}

impl Log {
    /// Whether the last thing that happened to it was an answer, at this time or later.
    pub(super) fn is_served_since(&self, since_ms: u64) -> bool {
        self.entries.last().is_some_and(|last| last.at_ms >= since_ms && last.event.is_service())
    }

    /// When it got its lock, and when a reader first saw that the lock was free again.
    pub(super) fn lock(&self, all: &[Log]) -> Option<(u64, Option<u64>)> {
        let (taken_ms, taken) = self.entries.iter().find_map(|entry| match entry.event {
            Event::Locked { zxid } => Some((entry.at_ms, zxid)),
            _ => None,
        })?;
        let shows_free = |entry: &&Entry| match &entry.event {
            Event::Listed { locks, zxid } => *zxid > taken && !locks.contains(&self.name),
            _ => false,
        };
        let readers = all.iter().filter(|log| log.role == Role::Reader);
        let seen = readers.filter_map(|log| log.entries.iter().find(shows_free));
        Some((taken_ms, seen.map(|entry| entry.at_ms).min()))
    }
}
