//! The digests that Java has for the same tree when its locale is ASCII or Latin-1.
//!
//! Java's `DigestCalculator` hashes a path in the encoding of the locale. A tree follows these
//! digests from the first digest that is not its own, so an ensemble with UTF-8 pays nothing.

use std::collections::BTreeMap;

use super::data_node::NodeId;

/// The last characters of ASCII and of Latin-1.
pub(super) const LAST_CHARACTERS: [u8; 2] = [0x7f, 0xff];

/// For each encoding, Java's digest minus ours.
pub(super) type Offsets = [u64; 2];

#[derive(Debug, Default)]
pub(super) struct LocaleDigests {
    /// Invariant: exactly the nodes whose paths are not ASCII.
    nodes: BTreeMap<NodeId, Offsets>,
    /// Invariant: the sums over `nodes`.
    sums: Offsets,
}

impl LocaleDigests {
    pub(super) fn has(&self, id: NodeId) -> bool {
        self.nodes.contains_key(&id)
    }

    pub(super) fn set(&mut self, id: NodeId, offsets: Offsets) {
        self.remove(id);
        self.nodes.insert(id, offsets);
        for (sum, offset) in self.sums.iter_mut().zip(offsets) {
            *sum = sum.wrapping_add(offset);
        }
    }

    pub(super) fn remove(&mut self, id: NodeId) {
        let Some(offsets) = self.nodes.remove(&id) else { return };
        for (sum, offset) in self.sums.iter_mut().zip(offsets) {
            *sum = sum.wrapping_sub(offset);
        }
    }

    /// Java's digests for a tree that has the digest `own` here.
    pub(super) fn of_tree(&self, own: u64) -> [u64; 2] {
        self.sums.map(|sum| own.wrapping_add(sum))
    }
}
