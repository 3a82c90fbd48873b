//! The watches that a reconnecting client wants to set again: setWatches and setWatches2 in one
//! form.

use std::ops::Range;

use crate::proto::Zxid;
use crate::proto::messages::{SetWatches, SetWatches2};

/// The kinds of watches, in the order in which Java sets them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::tree) enum Kind {
    Data,
    Exist,
    Child,
    Persistent,
    PersistentRecursive,
}

/// The lists of a request. They may be long, so they are set in parts.
#[derive(Debug, Clone, Copy)]
pub struct WatchesToSet<'r> {
    /// The last zxid that the client has seen.
    pub(in crate::tree) relative_zxid: Zxid,
    lists: [(Kind, &'r [String]); 5],
}

impl WatchesToSet<'_> {
    /// The number of watches.
    #[must_use]
    pub fn len(&self) -> usize {
        self.lists.iter().map(|(_, paths)| paths.len()).sum()
    }

    /// Whether there is nothing to set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The watches with these numbers.
    pub(in crate::tree) fn part(&self, part: Range<usize>) -> impl Iterator<Item = (Kind, &str)> {
        let mut before = 0;
        self.lists.iter().flat_map(move |(kind, paths)| {
            let start = part.start.saturating_sub(before).min(paths.len());
            let end = part.end.saturating_sub(before).min(paths.len());
            before += paths.len();
            let paths = paths.get(start..end).unwrap_or_default();
            paths.iter().map(|path| (*kind, path.as_str()))
        })
    }
}

impl<'r> From<&'r SetWatches> for WatchesToSet<'r> {
    fn from(request: &'r SetWatches) -> Self {
        WatchesToSet {
            relative_zxid: request.relative_zxid,
            lists: [
                (Kind::Data, &request.data_watches),
                (Kind::Exist, &request.exist_watches),
                (Kind::Child, &request.child_watches),
                (Kind::Persistent, &[]),
                (Kind::PersistentRecursive, &[]),
            ],
        }
    }
}

impl<'r> From<&'r SetWatches2> for WatchesToSet<'r> {
    fn from(request: &'r SetWatches2) -> Self {
        WatchesToSet {
            relative_zxid: request.relative_zxid,
            lists: [
                (Kind::Data, &request.data_watches),
                (Kind::Exist, &request.exist_watches),
                (Kind::Child, &request.child_watches),
                (Kind::Persistent, &request.persistent_watches),
                (Kind::PersistentRecursive, &request.persistent_recursive_watches),
            ],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_together_are_all_watches_in_order() {
        let list = |names: &str| names.split_whitespace().map(str::to_owned).collect();
        let request = SetWatches2 {
            relative_zxid: Zxid(5),
            data_watches: list("a b c"),
            exist_watches: list("d"),
            child_watches: list(""),
            persistent_watches: list("e f"),
            persistent_recursive_watches: list("g"),
        };
        let watches = WatchesToSet::from(&request);
        assert_eq!(watches.len(), 7);
        for step in 1..8 {
            let parts = (0..7).step_by(step).flat_map(|at| watches.part(at..at + step));
            let paths: String = parts.map(|(_, path)| path).collect();
            assert_eq!(paths, "abcdefg", "{step}");
        }
        let part: Vec<_> = watches.part(2..5).collect();
        assert_eq!(part, [(Kind::Data, "c"), (Kind::Exist, "d"), (Kind::Persistent, "e")]);
    }
}
