//! The watches of a client's session (`ZKWatchManager`). The server forgets them with the
//! connection, so they are kept here and set again after a reconnect. All of them have the same
//! watcher.

use std::collections::BTreeSet;

use crate::proto::messages::SetWatches2;
use crate::proto::{Code, WatcherType, Zxid};

/// A kind of watch, and how the server keeps it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WatchKind {
    /// Of `getData`, and of `exists` if there is a node.
    Data,
    /// Of `exists` if there is no node.
    Exist,
    /// Of `getChildren`.
    Child,
    /// Of `addWatch`.
    Persistent,
    /// Of `addWatch` with its default mode.
    PersistentRecursive,
}

/// A watch to keep if the request that sets it succeeds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Registration {
    /// The kind of the request.
    pub kind: WatchKind,
    /// The path as the server knows it.
    pub path: String,
}

impl Registration {
    /// The kind of watch that a reply with this code has set; `None` if it has set none.
    fn kind_after(&self, code: Option<Code>) -> Option<WatchKind> {
        match (self.kind, code) {
            (kind, Some(Code::Ok)) if kind != WatchKind::Exist => Some(kind),
            (WatchKind::Exist, Some(Code::Ok)) => Some(WatchKind::Data),
            (WatchKind::Exist, Some(Code::NoNode)) => Some(WatchKind::Exist),
            _ => None,
        }
    }
}

/// An event, named and located as Java prints it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// `NodeCreated` or `NodeDataChanged`.
    Data,
    /// `NodeDeleted`.
    Deleted,
    /// `NodeChildrenChanged`.
    Children,
}

impl Change {
    /// Java's name of a type of event, and its change. `None` for an unknown type.
    pub fn of(event_type: i32) -> Option<(&'static str, Change)> {
        Some(match event_type {
            1 => ("NodeCreated", Change::Data),
            2 => ("NodeDeleted", Change::Deleted),
            3 => ("NodeDataChanged", Change::Data),
            4 => ("NodeChildrenChanged", Change::Children),
            _ => return None,
        })
    }
}

/// The paths that are watched.
#[derive(Debug, Default)]
pub struct WatchManager {
    data: BTreeSet<String>,
    exist: BTreeSet<String>,
    child: BTreeSet<String>,
    persistent: BTreeSet<String>,
    recursive: BTreeSet<String>,
}

impl WatchManager {
    /// Keeps the watch of a request that was answered with `code`.
    pub fn register(&mut self, registration: Registration, code: Option<Code>) {
        let paths = match registration.kind_after(code) {
            None => return,
            Some(WatchKind::Data) => &mut self.data,
            Some(WatchKind::Exist) => &mut self.exist,
            Some(WatchKind::Child) => &mut self.child,
            Some(WatchKind::Persistent) => &mut self.persistent,
            Some(WatchKind::PersistentRecursive) => &mut self.recursive,
        };
        paths.insert(registration.path);
    }

    /// Removes the watches that an event uses up. Returns whether any watch is for the event.
    pub fn materialize(&mut self, change: Change, path: &str) -> bool {
        let mut is_watched = self.persistent.contains(path);
        if change != Change::Children {
            is_watched |= self.data.remove(path);
            is_watched |= self.exist.remove(path);
            // Recursive watches promise no events about children.
            is_watched |= ancestors(path).any(|path| self.recursive.contains(path));
        }
        if change != Change::Data {
            is_watched |= self.child.remove(path);
        }
        is_watched
    }

    /// Removes watches. Returns Java's names of the events that report it, none if there was no
    /// such watch.
    pub fn remove(&mut self, path: &str, kind: WatcherType) -> Vec<&'static str> {
        let is_any = kind == WatcherType::Any;
        let mut events = Vec::new();
        if (is_any || kind == WatcherType::Children) && self.child.remove(path) {
            events.push("ChildWatchRemoved");
        }
        if is_any || kind == WatcherType::Data {
            let had_data = self.data.remove(path);
            if self.exist.remove(path) || had_data {
                events.push("DataWatchRemoved");
            }
        }
        let had_persistent =
            (is_any || kind == WatcherType::Persistent) && self.persistent.remove(path);
        let had_recursive =
            (is_any || kind == WatcherType::PersistentRecursive) && self.recursive.remove(path);
        if had_persistent || had_recursive {
            events.push("PersistentWatchRemoved");
        }
        events
    }

    /// The requests that set all watches again on a new connection. Each has at most
    /// `SET_WATCHES_BYTES` of paths, because servers refuse long packets.
    pub fn set_again(&self, relative_zxid: Zxid) -> Vec<SetWatches2> {
        let empty = || SetWatches2 {
            relative_zxid,
            data_watches: Vec::new(),
            exist_watches: Vec::new(),
            child_watches: Vec::new(),
            persistent_watches: Vec::new(),
            persistent_recursive_watches: Vec::new(),
        };
        let (mut requests, mut request, mut bytes) = (Vec::new(), empty(), 0);
        type List = fn(&mut SetWatches2) -> &mut Vec<String>;
        let kinds: [(&BTreeSet<String>, List); 5] = [
            (&self.data, |request| &mut request.data_watches),
            (&self.exist, |request| &mut request.exist_watches),
            (&self.child, |request| &mut request.child_watches),
            (&self.persistent, |request| &mut request.persistent_watches),
            (&self.recursive, |request| &mut request.persistent_recursive_watches),
        ];
        for (paths, list) in kinds {
            for path in paths {
                if bytes > 0 && bytes + path.len() > SET_WATCHES_BYTES {
                    requests.push(std::mem::replace(&mut request, empty()));
                    bytes = 0;
                }
                bytes += path.len();
                list(&mut request).push(path.clone());
            }
        }
        if bytes > 0 {
            requests.push(request);
        }
        requests
    }
}

/// `SET_WATCHES_MAX_LENGTH` of Java's client.
const SET_WATCHES_BYTES: usize = 128 * 1024;

/// A path and all those above it (`PathParentIterator`).
fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(path), |path| match path.rfind('/')? {
        0 if path.len() == 1 => None,
        0 => Some("/"),
        end => path.get(..end),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn watching(kind: WatchKind, code: Code) -> WatchManager {
        let mut watches = WatchManager::default();
        watches.register(Registration { kind, path: "/a".to_owned() }, Some(code));
        watches
    }

    #[test]
    fn a_watch_fires_once_and_a_persistent_one_always() {
        let mut watches = watching(WatchKind::Data, Code::Ok);
        assert!(!watches.materialize(Change::Children, "/a"));
        assert!(watches.materialize(Change::Data, "/a"));
        assert!(!watches.materialize(Change::Data, "/a"));
        let mut watches = watching(WatchKind::PersistentRecursive, Code::Ok);
        for _ in 0..2 {
            assert!(watches.materialize(Change::Deleted, "/a/b/c"));
            assert!(!watches.materialize(Change::Data, "/ab"));
            assert!(!watches.materialize(Change::Children, "/a"));
        }
    }

    #[test]
    fn a_failed_request_sets_no_watch_except_for_exists() {
        assert!(!watching(WatchKind::Data, Code::NoNode).materialize(Change::Data, "/a"));
        let mut watches = watching(WatchKind::Exist, Code::NoNode);
        assert_eq!(watches.set_again(Zxid(5))[0].exist_watches, ["/a"]);
        assert!(watches.materialize(Change::Data, "/a"));
        let watches = watching(WatchKind::Exist, Code::Ok);
        assert_eq!(watches.set_again(Zxid(5))[0].data_watches, ["/a"]);
    }

    #[test]
    fn removing_tells_what_there_was() {
        let mut watches = watching(WatchKind::Child, Code::Ok);
        assert_eq!(watches.remove("/a", WatcherType::Data), [""; 0]);
        assert_eq!(watches.remove("/a", WatcherType::Any), ["ChildWatchRemoved"]);
        assert_eq!(watches.remove("/a", WatcherType::Any), [""; 0]);
    }

    #[test]
    fn many_watches_are_set_again_in_several_packets() {
        let mut watches = WatchManager::default();
        for n in 0..3 {
            let path = format!("/{n}{}", "x".repeat(SET_WATCHES_BYTES / 2));
            watches.register(Registration { kind: WatchKind::Data, path }, Some(Code::Ok));
        }
        assert_eq!(watches.set_again(Zxid(1)).len(), 3);
        assert_eq!(WatchManager::default().set_again(Zxid(1)).len(), 0);
    }

    #[test]
    fn the_root_is_above_everything() {
        assert_eq!(ancestors("/a/b").collect::<Vec<_>>(), ["/a/b", "/a", "/"]);
        assert_eq!(ancestors("/").collect::<Vec<_>>(), ["/"]);
    }
}
