//! A learner's side of the [guards](crate::guards).

pub(super) mod last_changes;
pub(super) mod own_data;
pub(crate) mod tree_check;
