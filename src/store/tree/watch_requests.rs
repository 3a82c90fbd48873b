//! The requests that set, check, list and remove watches.

use std::ops::Range;

use parking_lot::{Mutex, MutexGuard};

use super::watch::{HeldChanges, Kind};
use super::{
    DataTree, NodeRef, WatchManager, WatcherId, WatcherMode, WatchesSummary, WatchesToSet,
};

use crate::proto::{AddWatchMode, EventType, WatcherType};

/// The number of watches that are set, removed or listed while the locks are held once: half a
/// millisecond of work.
pub const WATCHES_AT_ONCE: usize = 1000;

/// Readers set watches under a shared guard of the tree. They must hold the guard from the read to
/// the registration, or they miss changes between the two. Each method locks the tables itself.
impl DataTree {
    /// Sets a one-shot watch of getData or exists. The node need not exist.
    pub fn add_data_watch(&self, path: &str, watcher: WatcherId) {
        self.watches.data.lock().add_watch(path, watcher, WatcherMode::Standard);
    }

    /// Sets a one-shot watch of getChildren.
    pub fn add_child_watch(&self, path: &str, watcher: WatcherId) {
        self.watches.child.lock().add_watch(path, watcher, WatcherMode::Standard);
    }

    /// Sets a watch of addWatch: a persistent one in both tables, a recursive one in the data
    /// table.
    pub fn add_watch(&self, path: &str, watcher: WatcherId, mode: AddWatchMode) {
        self.watches.data.lock().add_watch(path, watcher, mode.into());
        if mode != AddWatchMode::PersistentRecursive {
            self.watches.child.lock().add_watch(path, watcher, mode.into());
        }
    }

    /// Answers checkWatches (`containsWatcher`).
    pub fn contains_watcher(&self, path: &str, kind: WatcherType, watcher: WatcherId) -> bool {
        let in_data = |mode| self.watches.data.lock().contains_watcher(path, watcher, mode);
        let in_child = |mode| self.watches.child.lock().contains_watcher(path, watcher, mode);
        match kind {
            WatcherType::Children => in_child(Some(WatcherMode::Standard)),
            WatcherType::Data => in_data(Some(WatcherMode::Standard)),
            WatcherType::Persistent => in_data(Some(WatcherMode::Persistent)),
            WatcherType::PersistentRecursive => in_data(Some(WatcherMode::PersistentRecursive)),
            WatcherType::Any => in_child(None) || in_data(None),
        }
    }

    /// Executes removeWatches (`removeWatch`). Returns false if there was nothing to remove.
    pub fn remove_watch(&self, path: &str, kind: WatcherType, watcher: WatcherId) -> bool {
        let from_data = |mode| self.watches.data.lock().remove_watch(path, watcher, mode);
        let from_child = |mode| self.watches.child.lock().remove_watch(path, watcher, mode);
        match kind {
            WatcherType::Children => from_child(Some(WatcherMode::Standard)),
            WatcherType::Data => from_data(Some(WatcherMode::Standard)),
            WatcherType::Persistent => {
                let persistent = Some(WatcherMode::Persistent);
                from_child(persistent) | from_data(persistent)
            }
            WatcherType::PersistentRecursive => from_data(Some(WatcherMode::PersistentRecursive)),
            WatcherType::Any => from_child(None) | from_data(None),
        }
    }

    /// Sets a part of the watches of a client that reconnects. If something happened to a watched
    /// node after `relative_zxid`, the client gets that event through `catch_up` at once, in Java's
    /// order, instead of the watch. Those events carry zxid -1.
    ///
    /// If the node exists and the client may not read it (`may_read`), the watch is set without an
    /// event, and the permission is checked again when it fires. Java tells any client whether a
    /// node exists, and that it was changed.
    pub fn set_watches(
        &self,
        watches: &WatchesToSet<'_>,
        part: Range<usize>,
        watcher: WatcherId,
        may_read: &dyn Fn(&NodeRef<'_>) -> bool,
        catch_up: &mut dyn FnMut(EventType, &str),
    ) {
        let since = watches.relative_zxid;
        for (kind, path) in watches.part(part) {
            let happened = |node: Option<NodeRef<'_>>| match (kind, node) {
                (Kind::Exist, None) => None,
                (_, None) => Some(EventType::NodeDeleted),
                (_, Some(node)) => {
                    let stat = node.stat_persisted();
                    let event = match kind {
                        Kind::Exist => Some(EventType::NodeCreated),
                        Kind::Child => {
                            (stat.pzxid > since).then_some(EventType::NodeChildrenChanged)
                        }
                        _ => (stat.mzxid > since).then_some(EventType::NodeDataChanged),
                    };
                    event.filter(|_| may_read(&node))
                }
            };
            match kind {
                Kind::Persistent => self.add_watch(path, watcher, AddWatchMode::Persistent),
                Kind::PersistentRecursive => {
                    self.add_watch(path, watcher, AddWatchMode::PersistentRecursive);
                }
                Kind::Data | Kind::Exist | Kind::Child => match happened(self.node(path)) {
                    Some(event) => catch_up(event, path),
                    None if kind == Kind::Child => self.add_child_watch(path, watcher),
                    None => self.add_data_watch(path, watcher),
                },
            }
        }
    }

    /// Removes the watches of a closed connection (`removeCnxn`), or a part of them. Returns true
    /// if there are more; then release the tree's guard and call this again.
    ///
    /// A thread that registers up to [`WATCHES_AT_ONCE`] watches for a connection must check
    /// afterwards whether it was closed meanwhile, and call this once if so.
    pub fn remove_watcher(&self, watcher: WatcherId) -> bool {
        let remove_some = |table: &Mutex<WatchManager>| {
            let mut table = table.lock();
            let has_more = table.remove_watcher(watcher, WATCHES_AT_ONCE);
            // The next call follows at once. Without this, waiting threads would lose against it
            // each time.
            MutexGuard::unlock_fair(table);
            has_more
        };
        remove_some(&self.watches.data) | remove_some(&self.watches.child)
    }

    /// Whether the connection has any watch.
    pub fn has_watcher(&self, watcher: WatcherId) -> bool {
        let tables = [&self.watches.data, &self.watches.child];
        tables.iter().any(|table| table.lock().has_watcher(watcher))
    }

    /// Keeps all further events until [`take_held_changes`](Self::take_held_changes).
    pub fn hold_changes(&mut self) {
        self.watches.held = Some(Box::default());
    }

    /// The changes since [`hold_changes`](Self::hold_changes); `None` if they were too many, or that
    /// was not called on this tree.
    pub fn take_held_changes(&mut self) -> Option<Box<HeldChanges>> {
        self.watches.held.take().filter(|changes| changes.is_complete())
    }

    /// The number of watches in both tables (`getWatchCount`).
    pub fn watch_count(&self) -> usize {
        self.watches.data.lock().size() + self.watches.child.lock().size()
    }

    /// The figures of `wchs`, which cover the data watches.
    pub fn watches_summary(&self) -> WatchesSummary {
        self.watches.data.lock().watches_summary()
    }

    /// About the number of bytes of all watches.
    pub fn watches_memory_bytes(&self) -> usize {
        self.watches.data.lock().memory_bytes() + self.watches.child.lock().memory_bytes()
    }

    /// The paths that one connection watches: up to `max` of each table, so a path may come twice.
    pub fn paths_watched_by(&self, watcher: WatcherId, max: usize) -> Vec<String> {
        let mut paths = Vec::new();
        for table in [&self.watches.data, &self.watches.child] {
            paths.extend(table.lock().paths_of(watcher).take(max).map(str::to_owned));
        }
        paths
    }

    /// The connections that have, or had, data watches, for `wchc`.
    pub fn data_watchers(&self) -> Vec<WatcherId> {
        self.watches.data.lock().watchers()
    }

    /// Calls `each` with some of the paths with data watches, and their watchers, for `wchp` and
    /// `wchc`. Pass 0 as `first`, and then the last result until it is `None`. Locks the table
    /// meanwhile.
    pub fn watched_paths(
        &self,
        first: usize,
        each: &mut dyn FnMut(&str, &[WatcherId]),
    ) -> Option<usize> {
        let table = self.watches.data.lock();
        let next = table.paths_from(first, WATCHES_AT_ONCE, each);
        MutexGuard::unlock_fair(table);
        next
    }
}
