//! The sequence counters that a subtree has reached after a restored state. The ensemble has given out
//! those numbers, although the znodes are not restored.

use std::collections::HashMap;

use super::error::BackupError;
use super::restore_point::RestorePoint;
use super::store::Store;
use crate::common::progress::Progress;
use crate::proto::Txn;
use crate::transfer::node::below;
use crate::tree::DataTree;

/// By the path of the parent.
pub(super) type LaterCounters = HashMap<String, u64>;

/// Reads the logs after `point` in its history and in all later ones. `tree` is the state at `point`.
/// `unreadable` gets each log that has to be left out.
pub(super) fn find(
    store: &Store,
    point: &RestorePoint,
    (tree, top): (&DataTree, &str),
    mut unreadable: impl FnMut(BackupError),
) -> Result<LaterCounters, BackupError> {
    let histories = store.survey()?.sound;
    let later = histories.iter().filter(|(number, _)| *number >= point.history);
    let logs = later.flat_map(|(number, it)| it.segments.iter().map(move |log| (*number, log)));
    let logs = Vec::from_iter(logs.filter(|(_, log)| log.last > point.last));
    let mut progress = Progress::new(logs.iter().map(|(_, log)| log.bytes).sum(), false);
    let mut counters = LaterCounters::new();
    for (number, segment) in logs {
        let mut read = || {
            let mut log = store.open_segment(number, segment)?;
            while log.next_record()?.is_some() {
                let entry = log.entry()?;
                let parts = match &entry.txn {
                    Txn::Multi(parts) if parts.iter().any(|it| matches!(it, Txn::Error(_))) => &[],
                    Txn::Multi(parts) => parts.as_slice(),
                    single => std::slice::from_ref(single),
                };
                for (parent, counter) in parts.iter().filter_map(parent_counter) {
                    let is_restored = below(top, parent).or(below(parent, top)).is_some();
                    if is_restored && tree.node(parent).is_some() {
                        let known = counters.entry(parent.to_owned()).or_default();
                        *known = counter.max(*known);
                    }
                }
            }
            Ok(())
        };
        read().unwrap_or_else(&mut unreadable);
        progress.add(segment.bytes);
    }
    Ok(counters)
}

/// The parent of a created node, and its counter afterwards.
fn parent_counter(txn: &Txn) -> Option<(&str, u64)> {
    let counter = match txn {
        Txn::Create(txn) | Txn::Create2(txn) => txn.parent_cversion,
        Txn::CreateTtl(txn) => txn.parent_cversion,
        Txn::CreateContainer(txn) => txn.parent_cversion,
        _ => return None,
    };
    let path = txn.path()?;
    Some((path.get(..path.rfind('/')?.max(1))?, u64::try_from(counter).ok()?))
}
