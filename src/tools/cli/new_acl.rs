//! The ACLs of the nodes that the shell makes on its own: those of quotas, and of `create -p`.

use super::failure::CallError;
use super::zoo_keeper::ZooKeeper;
use crate::inherited_acl::{self, Lookup};
use crate::proto::{Acl, Code};

/// That of the nearest existing ancestor. Errors: it cannot be read in full.
pub(super) fn inherited(zk: &ZooKeeper, path: &str) -> Result<Vec<Acl>, CallError> {
    let found = inherited_acl::find(path, |ancestor| match zk.acl(ancestor) {
        Ok((acl, _)) => Ok(Lookup::Found(acl)),
        Err(error) if error.code() == Some(Code::NoNode) => Ok(Lookup::Missing),
        Err(error) if error.code() == Some(Code::NoAuth) => Ok(Lookup::Forbidden),
        Err(error) => Err(error),
    })?;
    found.map_err(|why| {
        CallError::Argument(format!(
            "{why}. Log in with that permission, or create it first, with an ACL"
        ))
    })
}

/// For a missing parent of a node with the ACL `named`. Whoever may delete in the parent can remove
/// the node, so the parent gets that ACL too, unless it is more open than the inherited one.
pub(super) fn of_parent(named: &[Acl], inherited: Vec<Acl>) -> Vec<Acl> {
    let is_granted = |entry: &Acl| {
        let granting = inherited.iter().filter(|it| it.id == entry.id || &*it.id.scheme == "world");
        entry.perms & !granting.fold(0, |perms, it| perms | it.perms) == 0
    };
    if named.iter().all(is_granted) { named.to_vec() } else { inherited }
}
