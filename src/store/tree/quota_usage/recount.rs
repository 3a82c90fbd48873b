//! Counts the usage of quotas from scratch: when their statistics are created, and when a tree is
//! loaded.

use std::collections::HashMap;

use crate::common::hashing::FastState;
use crate::tree::DataTree;
use crate::tree::data_node::NodeId;
use crate::tree::quotas::{LIMIT_NODE, QUOTA_ZOOKEEPER, QuotaPaths, StatsTrack, stat_path};

/// When a transaction creates the statistics of quotas, it counts this many at once, as Java does
/// for all.
const AT_ONCE_MAX: usize = 16;

/// A number of nodes, and the bytes of their data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Usage {
    count: i64,
    bytes: i64,
}

/// The usage of subtrees, by their topmost node.
type Usages = HashMap<NodeId, Usage, FastState>;

impl DataTree {
    /// Called when the statistics of the quota of `path` were created. Counts the usage
    /// (`updateQuotaForPath`), now or at the end of the transaction.
    pub(super) fn recount_quota(&mut self, path: &str) {
        let recounts = &mut self.quotas.recounts;
        if recounts.at_once < AT_ONCE_MAX {
            recounts.at_once += 1;
            self.recount_quotas(&[path.to_owned()]);
        } else {
            recounts.later.push(path.to_owned());
        }
    }

    /// Called at the end of a transaction. Does the counts that were put off.
    pub(in crate::tree) fn finish_recounts(&mut self) {
        if self.quotas.recounts.at_once > 0 {
            let recounts = std::mem::take(&mut self.quotas.recounts);
            self.recount_quotas(&recounts.later);
        }
    }

    /// Finds the quotas of a loaded tree and counts their usage (`setupQuota`).
    pub(in crate::tree) fn setup_quota(&mut self) {
        self.quotas = QuotaPaths::default();
        let Some(top) = self.nodes.find(QUOTA_ZOOKEEPER) else { return };
        let mut quotas = Vec::new();
        for id in self.nodes.subtree(top) {
            let node = self.at(id);
            if node.name() != LIMIT_NODE || node.child_count() > 0 {
                continue;
            }
            let path = self.nodes.path(id);
            let real = path.strip_prefix(QUOTA_ZOOKEEPER).unwrap_or_default();
            // Compat: traverseNode uses the first occurrence of the name.
            let real = real.split_once(&format!("/{LIMIT_NODE}")).map_or(real, |(real, _)| real);
            if !real.is_empty() {
                quotas.push(real.to_owned());
            }
        }
        let missing = self.recount_quotas(&quotas);
        if missing > 0 {
            log::warn!("Missing quota stat nodes: {missing}");
        }
        quotas.iter().for_each(|path| self.quotas.add(path));
    }

    /// Counts the subtrees at `paths` and writes their usage. Returns the number of those without a
    /// statistics node.
    fn recount_quotas(&mut self, paths: &[String]) -> usize {
        let mut usages: Usages = HashMap::default();
        let mut stats = Vec::with_capacity(paths.len());
        for path in paths {
            if let Some(stat) = self.nodes.find(&stat_path(path)) {
                let top = self.nodes.find(path);
                usages.extend(top.map(|top| (top, Usage::default())));
                stats.push((stat, top));
            }
        }
        self.count_subtrees(&mut usages);
        let missing = paths.len() - stats.len();
        for (stat, top) in stats {
            let usage = top.and_then(|top| usages.get(&top)).copied().unwrap_or_default();
            let mut track = StatsTrack::default();
            track.set_count(usage.count);
            track.set_bytes(usage.bytes);
            self.write_usage(stat, &track);
        }
        missing
    }

    /// Counts each subtree. Visits no node twice, even if the subtrees are nested.
    fn count_subtrees(&self, usages: &mut Usages) {
        let parent_of = |id: &NodeId| self.nodes.node(*id).parent.some();
        let is_topmost = |id: &NodeId| {
            let mut above = std::iter::successors(parent_of(id), parent_of);
            !above.any(|above| usages.contains_key(&above))
        };
        let topmost: Vec<NodeId> = usages.keys().copied().filter(is_topmost).collect();
        for top in topmost {
            // The open nodes, from `top` down to the current one, each with the count below it.
            let mut open: Vec<(NodeId, Usage)> = Vec::new();
            let mut close = |open: &mut Vec<(NodeId, Usage)>| {
                let Some((id, usage)) = open.pop() else { return };
                if let Some(wanted) = usages.get_mut(&id) {
                    *wanted = usage;
                }
                if let Some((_, above)) = open.last_mut() {
                    above.count += usage.count;
                    above.bytes += usage.bytes;
                }
            };
            for id in self.nodes.subtree(top) {
                let node = self.at(id);
                while open.last().is_some_and(|(above, _)| *above != node.node.parent) {
                    close(&mut open);
                }
                open.push((id, Usage { count: 1, bytes: node.data_len() as i64 }));
            }
            while !open.is_empty() {
                close(&mut open);
            }
        }
    }
}
