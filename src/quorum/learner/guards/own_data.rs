//! What a learner remembers of its own data, to notice that a leader's history lacks them.

use crate::proto::Zxid;
use crate::tree::DataTree;

/// What the learner had before the leader changed anything.
#[derive(Default)]
pub(crate) struct OwnData {
    /// The last transaction that is known to be committed.
    pub(crate) committed: Option<Zxid>,
    /// The children of `/` that a standalone server has made, if this server has had no leader yet.
    pub(crate) standalone: Vec<Creation>,
}

/// The name, zxid and time of a znode.
type Creation = (String, Zxid, i64);

/// Sorted, and without ephemeral ones.
pub(crate) fn children_of_root(tree: &DataTree) -> Vec<Creation> {
    let children = tree.node("/").into_iter().flat_map(|root| root.child_nodes());
    let lasting = children.filter(|node| node.name() != "zookeeper" && node.ephemeral_owner() == 0);
    let mut creations = Vec::from_iter(lasting.map(|node| {
        let stat = node.stat();
        (node.name().to_owned(), stat.czxid, stat.ctime)
    }));
    creations.sort_unstable();
    creations
}
