//! What this server does beyond Java's. A release always has all of it. The simulator takes it from the
//! members that stand for Java's.

use crate::common::config::QuorumSettings;

#[derive(Debug, Clone, Copy)]
pub struct Abilities {
    /// It holds connections, extends sessions for that, and takes part in hand-overs.
    pub hands_over: bool,
    /// It compares its tree with those of other members, and repairs it.
    pub compares_trees: bool,
    /// It answers late notifications, and gives up a role that cannot get a quorum before `initLimit`.
    pub elects_quickly: bool,
    /// It tells others which configurations are committed, in notifications and in NEWLEADER.
    pub marks_committed_configs: bool,
}

impl Abilities {
    pub const ALL: Abilities = Abilities::each(true);

    pub fn of(settings: &QuorumSettings) -> Abilities {
        Abilities::each(!settings.is_like_java())
    }

    const fn each(has: bool) -> Abilities {
        Abilities {
            hands_over: has,
            compares_trees: has,
            elects_quickly: has,
            marks_committed_configs: has,
        }
    }
}
