//! `org.apache.zookeeper.server.watch`: the watches of clients.
//!
//! There are two tables, as in Java: data watches (getData, exists, both kinds of addWatch) and
//! child watches (getChildren, persistent addWatch). A watcher is a connection, identified by a
//! number.

mod held_changes;
mod tree_watches;
mod watch_manager;
mod watch_stats;
mod watchers;
mod watches_report;
mod watches_to_set;

pub use held_changes::HeldChanges;
pub(super) use tree_watches::{Table, TreeWatches};
pub use watch_manager::WatchManager;
pub use watch_stats::{WatchStats, WatcherMode};
pub use watches_report::WatchesSummary;
pub(super) use watches_to_set::Kind;
pub use watches_to_set::WatchesToSet;

use crate::proto::{Acl, EventType, Zxid};

/// The server's number of a connection. Live connections have different numbers. A number may be
/// reused after [`DataTree::remove_watcher`](super::DataTree::remove_watcher).
pub type WatcherId = u32;

/// Receives events while a transaction is applied.
///
/// Called under the writer's guard of the tree, in the order in which clients must see the events,
/// and before the reply to the write that caused them. The sink checks for each watcher whether
/// `acl` allows it to read, encodes the event once, and puts it into the outboxes.
pub trait WatchSink {
    /// Transaction `zxid` caused `event` at `path`. `acl` is the node's: the last one of a deleted
    /// node, the new one of a created node. `watchers` are distinct and in rising order.
    fn deliver(
        &mut self,
        event: EventType,
        path: &str,
        zxid: Zxid,
        acl: &[Acl],
        watchers: &[WatcherId],
    );

    /// A table held `count` > 0 watchers of `event`, including those that another table has already
    /// notified. Java adds this to `node_created_watch_count` and the like.
    fn triggered(&mut self, event: EventType, count: usize) {
        let _ = (event, count);
    }

    /// `path` was written with this many bytes of data. Java adds this, and the path's length, to
    /// `write_per_namespace`.
    fn written(&mut self, path: &str, data_bytes: usize) {
        let _ = (path, data_bytes);
    }

    /// A node with a time to live was created.
    fn ttl_node_created(&mut self) {}

    /// A node with a time to live was deleted.
    fn ttl_node_deleted(&mut self) {}
}

/// Ignores all events, for replay.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoWatches;

impl WatchSink for NoWatches {
    fn deliver(&mut self, _: EventType, _: &str, _: Zxid, _: &[Acl], _: &[WatcherId]) {}
}
