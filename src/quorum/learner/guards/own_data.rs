//! What a learner remembers of its own data, to notice that a leader's history lacks them.

use super::last_changes::LastChanges;
use crate::proto::Zxid;
use crate::tree::DataTree;

/// What the learner had before the leader changed anything.
#[derive(Default)]
pub(crate) struct OwnData {
    /// The last logged transaction.
    pub(crate) last: Zxid,
    /// The last transaction that is known to be committed.
    pub(crate) committed: Option<Zxid>,
    pub(crate) last_changes: LastChanges,
    pub(crate) top_level: TopLevel,
    /// Whether this server has made those znodes as a standalone server or as the only voter.
    pub(crate) was_alone: bool,
}

/// The zxid and the time of each lasting child of `/`, sorted. They tell two histories apart that have used
/// the same zxids.
#[derive(Default)]
pub(crate) struct TopLevel(Vec<(Zxid, i64)>);

impl TopLevel {
    pub(crate) fn of(tree: &DataTree) -> TopLevel {
        let children = tree.node("/").into_iter().flat_map(|root| root.child_nodes());
        let lasting = children.filter(|it| it.name() != "zookeeper" && it.ephemeral_owner() == 0);
        let stats = lasting.map(|node| node.stat());
        let mut creations = Vec::from_iter(stats.map(|stat| (stat.czxid, stat.ctime)));
        creations.sort_unstable();
        TopLevel(creations)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl OwnData {
    /// Whether the leader has none of these znodes. Clients may have deleted them since.
    pub(crate) fn is_missing_in(&self, leaders: &TopLevel) -> bool {
        let is_kept = |creation| leaders.0.binary_search(creation).is_ok();
        !self.top_level.is_empty() && !self.top_level.0.iter().any(is_kept)
    }

    /// Whether the leader has other znodes from the same zxids, so that its ensemble has begun again.
    pub(crate) fn is_foreign_to(&self, leaders: &TopLevel) -> bool {
        self.is_missing_in(leaders) && leaders.0.first().is_some_and(|(zxid, _)| *zxid <= self.last)
    }
}
