//! delete and deleteContainer.

use std::sync::Arc;

use super::changes::SharedPath;
use super::{Lifetime, PendingNode, Preparation, check_and_inc_version, parent_path};
use crate::proto::messages::DeleteRequest;
use crate::proto::txn::{DeleteTxn, Txn};
use crate::proto::{Code, EphemeralType, SessionId, perms};
use crate::session::Owner;
use crate::tree::{Counters, DataTree};

impl Preparation<'_, '_, '_> {
    pub(super) fn delete(&mut self, request: &DeleteRequest) -> Result<Txn, Code> {
        self.check_session()?;
        let path = &request.path;
        let parent_path = deletable_parent_path(path)?;
        let parent = self.record_for_path(parent_path)?;
        self.check_acl(&parent.acl, perms::DELETE)?;
        let node = self.record_for_path(path)?;
        check_and_inc_version(node.stat.version, request.version)?;
        if node.child_count > 0 {
            return Err(Code::NotEmpty);
        }
        self.remove_child(parent, path, &node);
        Ok(Txn::Delete(DeleteTxn { path: Arc::clone(path) }))
    }

    /// The request of the container manager, which needs no session or ACL check. So only this
    /// server may send it. In Java any client can use it to delete any node without children.
    pub(super) fn delete_container(&mut self, path: &Arc<str>) -> Result<Txn, Code> {
        if self.header.client_id != SessionId(0) || self.owner != Owner::Unclaimed {
            return Err(Code::Unimplemented);
        }
        let parent_path = deletable_parent_path(path)?;
        let node = self.record_for_path(path)?;
        if node.child_count > 0 {
            return Err(Code::NotEmpty);
        }
        // The manager listed the node a while ago. A client may have refreshed or replaced it since.
        let context = &*self.context;
        let kind =
            EphemeralType::of(node.stat.ephemeral_owner, context.tree.options().extended_types);
        let never_used_ms = context.state.options.container_never_used_ms;
        if !Lifetime::of(&node.stat, 0, kind).is_over(never_used_ms, context.wall_ms) {
            return Err(Code::BadVersion);
        }
        let parent = self.record_for_path(parent_path)?;
        self.remove_child(parent, path, &node);
        Ok(Txn::DeleteContainer(DeleteTxn { path: Arc::clone(path) }))
    }

    pub(super) fn remove_child(
        &mut self,
        mut parent: PendingNode,
        path: impl Into<SharedPath>,
        node: &PendingNode,
    ) {
        let path = path.into();
        let before = Counters::from(&parent.stat);
        parent.lose_child(self.header.zxid);
        self.change_node(path.parent(), parent, before);
        self.remove_node(path, node.digest);
    }
}

/// `getParentPathAndValidate`: the parent's path, "" for the root's. `BadArguments` for the
/// server's own nodes, which cannot be deleted.
pub fn deletable_parent_path(path: &str) -> Result<&str, Code> {
    if DataTree::is_special_path(path) {
        return Err(Code::BadArguments);
    }
    parent_path(path)
}
