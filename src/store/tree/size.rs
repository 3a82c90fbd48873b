//! What a node counts: in Java's `approximate_data_size`, and in the size that `treeMaxBytes` limits.
//!
//! The latter is a sum over the nodes, and not the memory in use. So it is the same on all members,
//! the leader can tell what a write adds, and a delete lowers it at once.

use crate::proto::Acl;

/// What a node counts besides its path, data and ACL.
const NODE_BYTES: i64 = 64;
/// What an entry of an ACL counts besides its scheme and id.
const ACL_ENTRY_BYTES: i64 = 64;
/// What the open ACL counts.
const OPEN_ACL_BYTES: i64 = ACL_ENTRY_BYTES + ("world".len() + "anyone".len()) as i64;

/// What an empty node with the open ACL counts besides its path.
pub(super) const PLAIN_NODE_BYTES: i64 = NODE_BYTES + OPEN_ACL_BYTES;

/// The share of a node in [`DataTree::size_bytes`](super::DataTree::size_bytes).
pub fn node_size_bytes(path: &str, data_len: usize, acl: &[Acl]) -> i64 {
    PLAIN_NODE_BYTES + node_size(path, data_len) + acl_surplus_bytes(acl)
}

/// How much more than the open ACL this one counts. Nodes share equal ACLs, but each counts its
/// own: otherwise the effect of a write would depend on all other nodes.
pub(super) fn acl_surplus_bytes(acl: &[Acl]) -> i64 {
    let bytes = |entry: &Acl| ACL_ENTRY_BYTES + (entry.id.scheme.len() + entry.id.id.len()) as i64;
    acl.iter().map(bytes).sum::<i64>() - OPEN_ACL_BYTES
}

/// The share of a node in the data size (`getNodeSize`).
pub(super) fn node_size(path: &str, data_len: usize) -> i64 {
    java_length(path) + data_len as i64
}

/// `String.length()`: UTF-16 units.
pub(super) fn java_length(text: &str) -> i64 {
    let units = if text.is_ascii() { text.len() } else { text.encode_utf16().count() };
    units as i64
}
