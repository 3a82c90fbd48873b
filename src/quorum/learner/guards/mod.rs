//! A learner's side of the [guards](crate::guards).

pub(crate) mod own_data;
pub(crate) mod tree_check;
