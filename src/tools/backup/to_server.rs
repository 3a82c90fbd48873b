//! Restores a part of the tree into a running ensemble, or lists what that would change.
//!
//! Creates missing nodes, and sets data and ACLs that differ. Deletes nothing. Ephemeral nodes are
//! left out, because their sessions are gone.

use super::error::BackupError;
use crate::client::{ClientError, ZooKeeper};
use crate::common::progress::Progress;
use crate::output::Output;
use crate::proto::{Code, CreateMode, EphemeralType};
use crate::tree::quotas::PROC_ZOOKEEPER;
use crate::tree::{DataTree, NodeRef};

/// Counts nodes by what a restore does with them.
#[derive(Debug, Default)]
pub(super) struct NodeCounts {
    pub(super) created: u64,
    /// Nodes that get other data or another ACL.
    pub(super) changed: u64,
    pub(super) same: u64,
    /// Ephemeral nodes of the backup, which are left out.
    pub(super) ephemerals: u64,
    /// Nodes that only the server has, without those below them. Only a preview counts them.
    pub(super) kept: u64,
}

/// Writes a node and everything below it, parents first. May be repeated after a failure.
pub(super) fn write(
    tree: &DataTree,
    top: &str,
    zk: &mut ZooKeeper,
) -> Result<NodeCounts, BackupError> {
    let failed = |path: &str, error: ClientError| {
        let text =
            format!("{path}: {error}. The nodes before it are written; run the command again");
        BackupError::Refused(text)
    };
    let mut counts = NodeCounts::default();
    for path in above(top) {
        if let Some(node) = tree.node(&path)
            && create(node, &path, zk).map_err(|error| failed(&path, error))?
        {
            counts.created += 1;
        }
    }
    let mut progress = progress(tree, top);
    for (path, node) in nodes(tree, top) {
        write_node(node, &path, zk, &mut counts).map_err(|error| failed(&path, error))?;
        progress.add(1);
    }
    Ok(counts)
}

fn write_node(
    node: NodeRef<'_>,
    path: &str,
    zk: &mut ZooKeeper,
    counts: &mut NodeCounts,
) -> Result<(), ClientError> {
    if node.ephemeral_type() == EphemeralType::Normal {
        counts.ephemerals += 1;
    } else if create(node, path, zk)? {
        counts.created += 1;
    } else {
        let difference = Difference::read(node, path, zk)?;
        if difference.in_data {
            zk.set(path, node.data(), -1)?;
        }
        if difference.in_acl {
            zk.set_acl(path, node.acl(), -1)?;
        }
        *(if difference.name().is_some() { &mut counts.changed } else { &mut counts.same }) += 1;
    }
    Ok(())
}

/// Prints what [`write()`] would do now, and the nodes that it would leave though the backup lacks
/// them. Only reads.
pub(super) fn preview(
    tree: &DataTree,
    top: &str,
    zk: &mut ZooKeeper,
    out: &mut Output,
) -> Result<NodeCounts, BackupError> {
    let failed = |path: &str, error: ClientError| BackupError::Refused(format!("{path}: {error}"));
    let mut counts = NodeCounts::default();
    for path in above(top) {
        match zk.acl(&path) {
            // Only a node that exists has an ACL to refuse with.
            Ok(_) | Err(ClientError::Code(Code::NoAuth)) => {}
            Err(ClientError::Code(Code::NoNode)) => {
                counts.created += 1;
                out.println(format_args!("create {path}"));
            }
            Err(error) => return Err(failed(&path, error)),
        }
    }
    let mut progress = progress(tree, top);
    for (path, node) in nodes(tree, top) {
        let lines = preview_node(tree, node, &path, zk, &mut counts);
        for line in lines.map_err(|error| failed(&path, error))? {
            progress.clear();
            out.println(format_args!("{line}"));
            out.flush();
        }
        progress.add(1);
    }
    Ok(counts)
}

fn preview_node(
    tree: &DataTree,
    node: NodeRef<'_>,
    path: &str,
    zk: &mut ZooKeeper,
    counts: &mut NodeCounts,
) -> Result<Vec<String>, ClientError> {
    if node.ephemeral_type() == EphemeralType::Normal {
        counts.ephemerals += 1;
        return Ok(Vec::new());
    }
    let present = Difference::read(node, path, zk)
        .and_then(|difference| Ok((difference, zk.children(path, false)?)));
    let (difference, mut children) = match present {
        Err(ClientError::Code(Code::NoNode)) => {
            counts.created += 1;
            return Ok(vec![format!("create {path}")]);
        }
        other => other?,
    };
    let mut lines = Vec::from_iter(difference.name().map(|what| format!("{what} {path}")));
    *(if lines.is_empty() { &mut counts.same } else { &mut counts.changed }) += 1;
    children.sort_unstable();
    for child in children.iter().map(|name| child_path(path, name)) {
        if tree.node(&child).is_none() {
            counts.kept += 1;
            lines.push(format!("keep {child}"));
        }
    }
    Ok(lines)
}

/// How a node of the server differs from that of the backup.
struct Difference {
    in_data: bool,
    in_acl: bool,
}

impl Difference {
    fn read(node: NodeRef<'_>, path: &str, zk: &mut ZooKeeper) -> Result<Difference, ClientError> {
        let (data, _) = zk.get(path, false)?;
        let (acl, _) = zk.acl(path)?;
        Ok(Difference {
            in_data: data.as_deref().unwrap_or_default() != node.data().unwrap_or_default(),
            in_acl: acl.as_slice() != &**node.acl(),
        })
    }

    /// The operations that remove it; `None` if there is none.
    fn name(&self) -> Option<&'static str> {
        match (self.in_data, self.in_acl) {
            (true, true) => Some("setData,setACL"),
            (true, false) => Some("setData"),
            (false, true) => Some("setACL"),
            (false, false) => None,
        }
    }
}

fn progress(tree: &DataTree, top: &str) -> Progress {
    Progress::of_nodes(u64::from(tree.all_children_number(top).unsigned_abs()) + 1)
}

/// A node and those below it, without the server's own: parents first, siblings by name.
fn nodes<'t>(tree: &'t DataTree, top: &str) -> impl Iterator<Item = (String, NodeRef<'t>)> {
    let mut left = Vec::from_iter(tree.node(top).map(|node| (top.to_owned(), node)));
    std::iter::from_fn(move || {
        let (path, node) = left.pop()?;
        let children = node.child_nodes().map(|child| (child_path(&path, child.name()), child));
        let mut children: Vec<_> = children.filter(|(path, _)| path != PROC_ZOOKEEPER).collect();
        children.sort_unstable_by(|(a, _), (b, _)| b.cmp(a));
        left.append(&mut children);
        Some((path, node))
    })
}

fn child_path(parent: &str, name: &str) -> String {
    format!("{}/{name}", parent.trim_end_matches('/'))
}

/// The nodes above a path, from the top, without the root.
fn above(path: &str) -> Vec<String> {
    let ends = path.match_indices('/').map(|(at, _)| at).filter(|at| *at > 0);
    ends.filter_map(|end| path.get(..end)).map(str::to_owned).collect()
}

/// Creates a node; false if it exists.
fn create(node: NodeRef<'_>, path: &str, zk: &mut ZooKeeper) -> Result<bool, ClientError> {
    let (data, acl) = (node.data(), node.acl());
    let created = match node.ephemeral_type() {
        _ if path == "/" => return Ok(false),
        EphemeralType::Container => zk.create_container(path, data, acl).map(drop),
        EphemeralType::Ttl => {
            let ttl_ms = EphemeralType::ttl_of(node.ephemeral_owner());
            zk.create_ttl(path, data, acl, CreateMode::PersistentWithTtl, ttl_ms).map(drop)
        }
        EphemeralType::Void | EphemeralType::Normal => {
            zk.create(path, data, acl, CreateMode::Persistent).map(drop)
        }
    };
    match created {
        Ok(()) => Ok(true),
        Err(ClientError::Code(Code::NodeExists)) => Ok(false),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nodes_above_come_from_the_top() {
        assert_eq!(above("/a/bc/d"), ["/a", "/a/bc"]);
        assert!(above("/a").is_empty() && above("/").is_empty());
    }
}
