//! Ephemeral nodes by their sessions (`DataTree.dumpEphemerals`).

use crate::proto::SessionId;
use crate::state::zk_database::ZkDatabase;

/// The sessions that have, or had, ephemeral nodes, with their paths. Locks the tree for a few
/// nodes at a time, because there may be hundreds of thousands of nodes.
pub fn ephemerals(db: &ZkDatabase) -> Vec<(SessionId, Vec<String>)> {
    let sessions = db.tree().sessions_with_ephemerals();
    sessions.into_iter().map(|id| (id, paths_of(db, id))).collect()
}

fn paths_of(db: &ZkDatabase, session: SessionId) -> Vec<String> {
    let mut listing = db.tree().begin_listing_ephemerals(session);
    while db.tree().list_more_ephemerals(&mut listing) {}
    listing.finish()
}
