//! A member's tree, log and epochs.

pub mod epoch_files;
pub mod guards;
pub mod lost_logs;
pub(crate) mod number_file;
pub mod quorum_database;
