//! What happens to a tree between two roles of a member, while the member holds its clients.
//!
//! Transactions that are applied then may never be committed, so their events have to wait until
//! the next role serves. A tree that is cut back or replaced is a new one, and has no such record.

use super::{WatchSink, WatcherId};
use crate::proto::{Acl, EventType, Zxid};

/// The record is given up beyond this size. Reconnecting clients find their events by themselves.
const BYTES_MAX: usize = 32 << 20;
/// About the memory of an event, without its path, ACL and watchers.
const ENTRY_BYTES: usize = 128;

#[derive(Debug)]
struct Event {
    kind: EventType,
    path: String,
    zxid: Zxid,
    acl: Vec<Acl>,
    watchers: Vec<WatcherId>,
}

/// The events of some transactions.
#[derive(Debug, Default)]
pub struct HeldChanges {
    events: Vec<Event>,
    bytes: usize,
}

impl HeldChanges {
    /// Passes the events to `sink`, in their order.
    pub fn deliver_to(&self, sink: &mut dyn WatchSink) {
        for Event { kind, path, zxid, acl, watchers } in &self.events {
            sink.deliver(*kind, path, *zxid, acl, watchers);
        }
    }

    pub(in crate::tree) fn is_complete(&self) -> bool {
        self.bytes <= BYTES_MAX
    }
}

impl WatchSink for HeldChanges {
    fn deliver(&mut self, kind: EventType, path: &str, zxid: Zxid, acl: &[Acl], to: &[WatcherId]) {
        if self.is_complete() {
            let acl_bytes: usize = acl.iter().map(|entry| ENTRY_BYTES + entry.id.id.len()).sum();
            self.bytes += ENTRY_BYTES + path.len() + acl_bytes + size_of_val(to);
            let (path, acl, watchers) = (path.to_owned(), acl.to_vec(), to.to_vec());
            self.events.push(Event { kind, path, zxid, acl, watchers });
        }
    }
}
