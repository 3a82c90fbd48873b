//! Which paths a viewer may learn of.

use std::sync::Arc;

use crate::authorization::Caller;
use crate::proto::perms;
use crate::server::state::zk_database::ZkDatabase;

/// Each level costs a lookup from the root, and clients choose the depth. Deeper paths stay hidden.
const LEVELS_MAX: usize = 128;

/// Whether a viewer who knows `top` could find `path` below it, by listing one node after the other.
/// The ACLs are checked without the tree's guard.
pub(super) fn is_visible(db: &ZkDatabase, viewer: &Caller<'_>, top: &str, path: &str) -> bool {
    let ancestors = path.match_indices('/').map(|(at, _)| &path[..at.max(1)]);
    ancestors
        .filter(|ancestor| ancestor.len() >= top.len())
        .map_while(|ancestor| db.tree().node(ancestor).map(|node| Arc::clone(node.acl())))
        .enumerate()
        .all(|(level, acl)| level < LEVELS_MAX && viewer.may(perms::READ, &acl))
}
