//! The tools print in Java's hash order.

pub(super) use crate::common::hash_order::{sort, string_hash};
