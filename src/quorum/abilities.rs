//! What this server does beyond Java's. `failover=java` turns off the part that concerns timing. The
//! simulator takes all of it from the members that stand for Java's.

use crate::common::config::{Failover, QuorumSettings};

#[derive(Debug, Clone, Copy)]
pub struct Abilities {
    /// It holds connections, extends sessions for that, and takes part in hand-overs.
    pub hands_over: bool,
    /// It answers late notifications, and gives up a role that cannot get a quorum before `initLimit`.
    pub elects_quickly: bool,
    /// It compares its tree with those of other members, and repairs it.
    pub compares_trees: bool,
    /// It tells others which configurations are committed, in notifications and in NEWLEADER.
    pub marks_committed_configs: bool,
    /// It lets no empty voter outvote a longer history.
    pub remembers_histories: bool,
}

impl Abilities {
    pub const ALL: Abilities = Abilities::new(true, true);

    pub fn of(settings: &QuorumSettings) -> Abilities {
        Abilities::new(settings.maintenance.failover == Failover::Fast, !settings.is_like_java())
    }

    const fn new(is_fast: bool, protects_data: bool) -> Abilities {
        Abilities {
            hands_over: is_fast,
            elects_quickly: is_fast,
            compares_trees: protects_data,
            marks_committed_configs: protects_data,
            remembers_histories: protects_data,
        }
    }
}
