//! The two tables of watches of a tree, and the events that they cause together.

use parking_lot::Mutex;

use super::{HeldChanges, WatchManager, WatchSink, WatcherId};
use crate::proto::{Acl, EventType, Zxid};

/// One of the two tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::tree) enum Table {
    /// `dataWatches`.
    Data,
    /// `childWatches`.
    Child,
}

/// Both tables, and reusable lists for events.
#[derive(Debug, Default)]
pub(in crate::tree) struct TreeWatches {
    pub(in crate::tree) data: Mutex<WatchManager>,
    pub(in crate::tree) child: Mutex<WatchManager>,
    /// If set, it gets the events in place of the callers' sinks.
    pub(in crate::tree) held: Option<Box<HeldChanges>>,
    fired: Vec<WatcherId>,
    processed: Vec<WatcherId>,
}

impl TreeWatches {
    /// Whether there is no watch.
    pub(in crate::tree) fn is_empty(&mut self) -> bool {
        self.data.get_mut().size() == 0 && self.child.get_mut().size() == 0
    }

    /// An event for one table (`triggerWatch`).
    pub(in crate::tree) fn trigger(
        &mut self,
        table: Table,
        event: EventType,
        path: &str,
        zxid: Zxid,
        acl: &[Acl],
        sink: &mut dyn WatchSink,
    ) {
        let manager = match table {
            Table::Data => &mut self.data,
            Table::Child => &mut self.child,
        };
        manager.get_mut().trigger_watch(path, &mut self.fired);
        if !self.fired.is_empty() {
            sink.triggered(event, self.fired.len());
            self.deliver(event, path, zxid, acl, sink);
        }
    }

    /// Handles the deletion of a node. A watcher in both tables gets one event.
    pub(in crate::tree) fn trigger_deleted(
        &mut self,
        path: &str,
        zxid: Zxid,
        acl: &[Acl],
        sink: &mut dyn WatchSink,
    ) {
        let event = EventType::NodeDeleted;
        self.trigger(Table::Data, event, path, zxid, acl, sink);
        std::mem::swap(&mut self.fired, &mut self.processed);
        self.child.get_mut().trigger_watch(path, &mut self.fired);
        if self.fired.is_empty() {
            return;
        }
        sink.triggered(event, self.fired.len());
        let processed = &self.processed;
        self.fired.retain(|watcher| processed.binary_search(watcher).is_err());
        if !self.fired.is_empty() {
            self.deliver(event, path, zxid, acl, sink);
        }
    }

    fn deliver(
        &mut self,
        event: EventType,
        path: &str,
        zxid: Zxid,
        acl: &[Acl],
        sink: &mut dyn WatchSink,
    ) {
        match &mut self.held {
            Some(held) => held.deliver(event, path, zxid, acl, &self.fired),
            None => sink.deliver(event, path, zxid, acl, &self.fired),
        }
    }
}
