//! Ephemeral nodes by their sessions (`DataTree.dumpEphemerals`).

use crate::proto::SessionId;
use crate::state::zk_database::ZkDatabase;

/// The sessions that have, or had, ephemeral nodes, with their paths. Locks the tree for one
/// session at a time, because there may be hundreds of thousands of nodes.
pub fn ephemerals(db: &ZkDatabase) -> Vec<(SessionId, Vec<String>)> {
    let sessions = db.tree().sessions_with_ephemerals();
    sessions.into_iter().map(|id| (id, db.tree().ephemerals(id))).collect()
}
