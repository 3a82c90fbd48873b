//! Applies a transaction to the tree and to the table of sessions, for a running server and for the
//! replay of a log alike.

use std::ops::DerefMut;

use crate::persistence::file_snap::Sessions;
use crate::proto::TxnLogEntry;
use crate::proto::txn::SessionChange;
use crate::tree::{DataTree, ProcessTxnResult, WatchSink};

/// Applies a transaction to the tree, then to the sessions (`FileTxnSnapLog.processTransaction`).
/// Sends events to `sink`.
///
/// `sessions` gives access to the table. It may take a lock, so it is called only if the transaction
/// begins or ends a session.
pub fn apply_txn<'t, S: DerefMut<Target = Sessions>>(
    tree: &mut DataTree,
    sessions: impl FnOnce() -> S,
    entry: &'t TxnLogEntry,
    sink: &mut dyn WatchSink,
) -> ProcessTxnResult<'t> {
    let result = tree.process_entry(entry, sink);
    if entry.session_change().is_some() {
        change_sessions(&mut sessions(), entry);
    }
    result
}

/// Applies a transaction to the sessions alone, for callers without a tree.
pub fn change_sessions(sessions: &mut Sessions, entry: &TxnLogEntry) {
    match entry.session_change() {
        Some(SessionChange::Created { timeout_ms }) => {
            sessions.insert(entry.header.client_id, timeout_ms);
        }
        Some(SessionChange::Closed) => {
            sessions.remove(&entry.header.client_id);
        }
        None => {}
    }
}
