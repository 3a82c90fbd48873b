//! Lists the ephemerals of a session in pieces, between which the tree may change.

use super::data_node::NodeId;
use super::data_tree::DataTree;
use crate::proto::SessionId;

const NODES_AT_ONCE: usize = 1000;

/// A listing in progress. It gets each node that exists from its beginning to its end.
pub struct EphemeralListing {
    session: SessionId,
    left: std::vec::IntoIter<NodeId>,
    paths: Vec<String>,
}

impl EphemeralListing {
    /// The paths, sorted. Call it without the tree's guard.
    pub fn finish(mut self) -> Vec<String> {
        // A listed node may have been created again, in a slot that came later.
        self.paths.sort_unstable();
        self.paths.dedup();
        self.paths
    }
}

impl DataTree {
    /// Only copies the ids of the nodes, which is far quicker than making their paths.
    pub fn begin_listing_ephemerals(&self, session: SessionId) -> EphemeralListing {
        let ids: Vec<NodeId> = self.ephemerals.of(session).collect();
        EphemeralListing { session, paths: Vec::with_capacity(ids.len()), left: ids.into_iter() }
    }

    /// Adds some paths. Returns whether more are left.
    pub fn list_more_ephemerals(&self, listing: &mut EphemeralListing) -> bool {
        for id in listing.left.by_ref().take(NODES_AT_ONCE) {
            // The node may be gone, and another one may have its id.
            if self.ephemerals.is_owned_by(listing.session, id) {
                listing.paths.push(self.nodes.path(id));
            }
        }
        listing.left.len() > 0
    }
}
