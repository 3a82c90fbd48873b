//! The request processors that leaders and learners have in common.

pub mod commit_processor;
pub mod txn_logger;
