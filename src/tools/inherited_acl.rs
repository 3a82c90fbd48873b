//! The ACL of a znode that a command makes on its own: that of its nearest existing ancestor.
//!
//! ZooKeeper inherits no ACL, so an open znode below a protected one is open to everybody. Where the
//! ancestor's ACL cannot be read in full, the command has to refuse.

use crate::ToolError;
use crate::client::ClientError;
use crate::proto::messages::GetAclResponse;
use crate::proto::{Acl, Code};
use crate::transfer::node::is_masked;
use crate::transfer::pipeline::{LOGIN_ADVICE, Pipeline, Request, refusal};

/// What getACL says about a znode.
pub(crate) enum Lookup {
    Missing,
    Forbidden,
    Found(Vec<Acl>),
}

/// The ACL for a new znode at `path`. The inner error is the refusal, without advice on logging in.
pub(crate) fn find<E>(
    path: &str,
    mut look_up: impl FnMut(&str) -> Result<Lookup, E>,
) -> Result<Result<Vec<Acl>, String>, E> {
    for (end, _) in path.rmatch_indices('/') {
        let ancestor = path.split_at(end.max(1)).0;
        match look_up(ancestor)? {
            Lookup::Missing => {}
            Lookup::Found(acl) if !is_masked(&acl) => return Ok(Ok(acl)),
            Lookup::Found(_) | Lookup::Forbidden => {
                return Ok(Err(format!(
                    "Cannot create {path}: it would get the ACL of {ancestor}, and reading that in \
                     full needs the permission ADMIN"
                )));
            }
        }
    }
    Ok(Err(format!("Cannot create {path}: the chroot does not exist")))
}

/// The same through a pipeline, whose paths have the chroot.
pub(crate) fn read(pipeline: &mut Pipeline, path: &str) -> Result<Vec<Acl>, ToolError> {
    let found = find(path, |ancestor| {
        match pipeline.read(&[Request::get_acl(ancestor)])?.take().decode() {
            Ok(GetAclResponse { acl, .. }) => Ok(Lookup::Found(acl)),
            Err(ClientError::Code(Code::NoNode)) => Ok(Lookup::Missing),
            Err(ClientError::Code(Code::NoAuth)) => Ok(Lookup::Forbidden),
            Err(error) => Err(refusal("read", ancestor, &error)),
        }
    })?;
    found.map_err(|why| {
        ToolError::unexpected(format!(
            "{why}. {LOGIN_ADVICE}, or create it first: zabkeeper cli create PATH '' ACL"
        ))
    })
}
