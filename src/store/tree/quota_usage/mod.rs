//! `QuotaMetricsUtils` and the quotas of `DataTree`: keeps the usage of quotas up to date.
//!
//! Each server writes the usage itself while it applies transactions; version, zxids and digest of
//! that node do not change. Of nested quotas only the deepest is kept up to date. [`DataTree`]
//! counts all of them when it loads, as Java does.
//!
//! Counting visits all nodes below a path. If one transaction asks for it many times, it counts the
//! first few at once and the others together at its end, in one visit.

mod recount;

use std::collections::BTreeMap;

use log::Level;

use super::DataTree;
use super::contents::Data;
use super::data_node::NodeId;
use super::quotas::{
    LIMIT_NODE, QUOTA_ZOOKEEPER, STAT_NODE, StatsTrack, limited_path, stat_path, top_namespace,
};

/// The quotas of a namespace, for metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct QuotaUsage {
    /// `quota_count_limit_per_namespace`; `None` if no quota of the namespace has it.
    pub count_limit: Option<i64>,
    /// `quota_bytes_limit_per_namespace`.
    pub bytes_limit: Option<i64>,
    /// `quota_count_usage_per_namespace`.
    pub count_usage: Option<i64>,
    /// `quota_bytes_usage_per_namespace`.
    pub bytes_usage: Option<i64>,
}

impl DataTree {
    /// The deepest path with a quota that is equal to `path` or above it (`getMaxPrefixWithQuota`).
    pub fn quota_path(&self, path: &str) -> Option<&str> {
        self.quotas.max_prefix(path)
    }

    /// Limits and usage of all quotas, summed up by namespace (`QuotaMetricsUtils`). Compat: a
    /// limit of -1, "none", counts as -1 in the sum.
    pub fn quota_usage(&self) -> BTreeMap<String, QuotaUsage> {
        let mut all: BTreeMap<String, QuotaUsage> = BTreeMap::new();
        let Some(top) = self.nodes.find(QUOTA_ZOOKEEPER) else { return all };
        for id in self.nodes.subtree(top) {
            let node = self.at(id);
            let is_limit = node.name() == LIMIT_NODE;
            if node.child_count() > 0 || !(is_limit || node.name() == STAT_NODE) {
                continue;
            }
            let path = self.nodes.path(id);
            let namespace = path.strip_prefix(QUOTA_ZOOKEEPER).and_then(top_namespace);
            let (Some(namespace), Some(data)) = (namespace, node.data()) else {
                continue;
            };
            let Ok(track) = StatsTrack::parse(data) else { continue };
            let usage = all.entry(namespace.to_owned()).or_default();
            let add = |to: &mut Option<i64>, value: i64| {
                *to = Some(to.unwrap_or(0).wrapping_add(value));
            };
            if is_limit {
                let hard_or = |hard: i64, soft: i64| if hard > -1 { hard } else { soft };
                add(&mut usage.count_limit, hard_or(track.count_hard_limit(), track.count()));
                add(&mut usage.bytes_limit, hard_or(track.byte_hard_limit(), track.bytes()));
            } else {
                add(&mut usage.count_usage, track.count());
                add(&mut usage.bytes_usage, track.bytes());
            }
        }
        all
    }

    /// Adds a node's change to the usage of its quota (`updateQuotaStat`).
    pub(super) fn update_quota(&mut self, path: &str, bytes: i64, count: i64) {
        let Some(prefix) = self.quotas.max_prefix(path) else { return };
        let stat_path = stat_path(prefix);
        let Some(id) = self.nodes.find(&stat_path) else {
            self.notes.add(Level::Debug, || format!("Missing node for stat {stat_path}"));
            return;
        };
        let data = self.at(id).data().unwrap_or_default();
        // Java fails on a text that is not a usage. Any client with the permission can write one.
        let mut track = StatsTrack::parse_valid_parts(data);
        track.set_count(track.count().wrapping_add(count));
        track.set_bytes(track.bytes().wrapping_add(bytes));
        self.write_usage(id, &track);
    }

    /// Each server does this for itself, so version, zxids and digest of the node do not change.
    fn write_usage(&mut self, stat_node: NodeId, track: &StatsTrack) {
        self.nodes.set_data(stat_node, Data::Own(track.to_string().as_bytes()));
    }

    /// Called when a node was created below [`QUOTA_ZOOKEEPER`]. It may belong to a quota.
    pub(super) fn quota_node_created(&mut self, parent: &str, name: &str) {
        let Some(real) = limited_path(parent) else { return };
        match name {
            LIMIT_NODE => self.quotas.add(real),
            STAT_NODE => self.recount_quota(real),
            _ => {}
        }
    }

    /// Called when a node was deleted. It may have held the limits of a quota.
    pub(super) fn quota_node_deleted(&mut self, parent: &str, name: &str) {
        if name == LIMIT_NODE
            && let Some(real) = limited_path(parent)
        {
            self.quotas.remove(real);
        }
    }
}
