//! The order of children: the newest first, and those of one multi by falling names. It follows from
//! the nodes alone, so all members have the same one, from whichever snapshot and log. Java's order is
//! that of a hash set.
//!
//! After a load only the nodes of the current transaction move. So an open walk, which has not seen
//! these, still meets each older node once.

use std::cmp::Ordering;

use super::{NodeHashMap, NodeId};

/// A fuzzy snapshot of Java's has nodes that are newer than the transactions that follow it. Without
/// a limit on passing these, the replay would take quadratic time. The next load sorts all.
const NEWER_SIBLINGS_MAX: usize = 4096;

impl NodeHashMap {
    fn order(&self, one: NodeId, other: NodeId) -> Ordering {
        let (one, other) = (self.node(one), self.node(other));
        // With `config` before `quota`, the snapshot of an empty tree is Java's, byte for byte.
        let rank = |node| (self.name(node) == b"config", self.name(node));
        other.czxid.cmp(&one.czxid).then_with(|| rank(other).cmp(&rank(one)))
    }

    /// Takes a new node, which is in front of its siblings. Nearly always that is its place.
    #[inline]
    pub(super) fn place(&mut self, id: NodeId) {
        let next = self.node(id).next.some();
        if !self.unplaced.is_empty() || next.is_some_and(|next| self.order(id, next).is_gt()) {
            self.unplaced.push(id);
            if !self.is_in_multi {
                self.merge_unplaced();
            }
        }
    }

    /// The nodes of a multi are placed together at its end. One by one would take quadratic time.
    pub(in crate::tree) fn begin_multi(&mut self) {
        self.is_in_multi = true;
    }

    pub(in crate::tree) fn end_multi(&mut self) {
        self.is_in_multi = false;
        if !self.unplaced.is_empty() {
            self.merge_unplaced();
        }
    }

    fn merge_unplaced(&mut self) {
        let mut ids = std::mem::take(&mut self.unplaced);
        // The multi may have deleted some again, and reused their slots.
        ids.retain(|id| !self.node(*id).is_freed());
        let parent_of = |id: &NodeId| self.node(*id).parent;
        ids.sort_unstable_by(|a, b| {
            parent_of(a).0.cmp(&parent_of(b).0).then_with(|| self.order(*a, *b))
        });
        ids.dedup();
        for id in &ids {
            let node = self.node(*id);
            self.join(node.parent, node.prev, node.next);
        }
        let (mut parent, mut before, mut after) = (NodeId::NONE, NodeId::NONE, NodeId::NONE);
        for id in ids {
            if self.node(id).parent != parent {
                parent = self.node(id).parent;
                (before, after) = (NodeId::NONE, self.extras(self.node(parent)).first_child);
            }
            let mut newer = 0;
            while after != NodeId::NONE
                && newer < NEWER_SIBLINGS_MAX
                && self.order(after, id).is_lt()
            {
                newer += usize::from(self.node(after).czxid != self.node(id).czxid);
                (before, after) = (after, self.node(after).next);
            }
            self.join(parent, before, id);
            self.join(parent, id, after);
            before = id;
        }
    }

    /// Sorts the children of all nodes, at the end of a load.
    pub(in crate::tree) fn sort_loaded(&mut self) {
        let mut children = Vec::new();
        for parent in (0..self.nodes.end()).map(NodeId) {
            let extras = self.extras(self.node(parent));
            if extras.child_count < 2 {
                continue;
            }
            let ids =
                std::iter::successors(extras.first_child.some(), |id| self.node(*id).next.some());
            // With the zxid at hand, most comparisons touch no node.
            children.extend(ids.map(|id| (self.node(id).czxid, id)));
            children.sort_unstable_by(|a, b| b.0.cmp(&a.0).then_with(|| self.order(a.1, b.1)));
            let mut before = NodeId::NONE;
            for (_, id) in children.drain(..) {
                self.join(parent, before, id);
                before = id;
            }
            self.join(parent, before, NodeId::NONE);
        }
    }

    /// Makes two children of `parent` neighbours. `NONE` stands for an end of the list.
    fn join(&mut self, parent: NodeId, before: NodeId, after: NodeId) {
        match before.some() {
            Some(before) => self.node_mut(before).next = after,
            None => self.extras_mut(parent).first_child = after,
        }
        if let Some(after) = after.some() {
            self.node_mut(after).prev = before;
        }
    }
}
