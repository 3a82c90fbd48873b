//! Predicts the tree's digest after a transaction: `precalculateDigest` and `setTxnDigest`.
//!
//! The tree's digest is the wrapping sum of its nodes' digests (`AdHash`). Each change subtracts a
//! node's old digest and adds its new one. Nodes below /zookeeper count 0.

use super::changes::SharedPath;
use super::{PendingNode, Preparation};
use crate::jute::Buffer;
use crate::proto::txn::{Txn, TxnDigest};
use crate::tree::{Counters, DIGEST_VERSION};

impl Preparation<'_, '_, '_> {
    /// Queues that `path` becomes `node`, with new `data`. `node.digest` must be the digest before the
    /// change, 0 for a new node.
    pub(super) fn write_node(
        &mut self,
        path: impl Into<SharedPath>,
        mut node: PendingNode,
        data: &Buffer,
    ) {
        let (path, old_digest) = (path.into(), node.digest);
        let calculator = self.context.tree.digest_calculator();
        node.data_len = data.as_ref().map_or(0, |data| data.len());
        node.digest = calculator.calculate(&path, data, &node.stat);
        let context = &mut *self.context;
        context.changes.add(context.tree, self.header.zxid, path, Some(node), old_digest);
    }

    /// Queues that `path` becomes `node`, whose counters were `before`. Otherwise its statistics and its
    /// data stay as they are, and `node.digest` is that of before.
    pub(super) fn change_node(
        &mut self,
        path: impl Into<SharedPath>,
        mut node: PendingNode,
        before: Counters,
    ) {
        let (path, old_digest) = (path.into(), node.digest);
        let after = Counters::from(&node.stat);
        let calculator = self.context.tree.digest_calculator();
        node.digest = calculator.recalculate(&path, old_digest, before, after);
        let context = &mut *self.context;
        context.changes.add(context.tree, self.header.zxid, path, Some(node), old_digest);
    }

    /// Queues the deletion of the node at `path`, which has `digest` until then.
    pub(super) fn remove_node(&mut self, path: impl Into<SharedPath>, digest: u32) {
        let context = &mut *self.context;
        context.changes.add(context.tree, self.header.zxid, path, None, digest);
    }

    /// The digest to write after the transaction: that of the tree with all outstanding changes.
    /// None after a closeSession without its list, because Java would take the digest for the list
    /// and end.
    pub(super) fn txn_digest(&self, txn: &Txn) -> Option<TxnDigest> {
        let context = &*self.context;
        let is_wanted = context.tree.options().digest_enabled && *txn != Txn::CloseSession(None);
        is_wanted.then(|| {
            let digest = context.changes.current_tree_digest(context.tree);
            #[cfg(feature = "testing")]
            let digest = digest
                ^ u64::from(context.ensemble.is_some_and(|it| it.mispredicts(self.header.zxid)));
            TxnDigest { version: DIGEST_VERSION, tree_digest: digest as i64 }
        })
    }
}
