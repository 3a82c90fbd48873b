//! The names of states that random faults hardly reach. A long sweep fails if one never occurs.

pub const CUT_ACROSS_EPOCHS: &str = "rare: a learner loses all transactions of an epoch";
pub const CUT_BELOW_SNAPSHOT: &str = "rare: TRUNC below a snapshot";
pub const POWER_FAILURE_AT_CUT: &str = "rare: a power failure during or right after TRUNC";
pub const EPOCH_AGAINST_ZXID: &str = "rare: a winner has the later epoch and the lower zxid";
pub const FUZZY_DELETION: &str = "rare: a start from a snapshot that deletions have raced";
pub const CLOSE_IN_FLIGHT: &str = "rare: a session closes with changes in flight";
pub const EXPIRY_IN_FLIGHT: &str = "rare: a session expires with changes in flight";
pub const CONTAINER_IN_FLIGHT: &str = "rare: a container is due with changes in flight";
pub const LOST_MOVE: &str = "rare: a power failure takes all copies of an answered move";

pub const ALL: [&str; 9] = [
    CUT_ACROSS_EPOCHS,
    CUT_BELOW_SNAPSHOT,
    POWER_FAILURE_AT_CUT,
    EPOCH_AGAINST_ZXID,
    FUZZY_DELETION,
    CLOSE_IN_FLIGHT,
    EXPIRY_IN_FLIGHT,
    CONTAINER_IN_FLIGHT,
    LOST_MOVE,
];
