//! A member's tree, log and epochs.

pub mod doubt;
pub mod epoch_files;
pub mod guards;
pub(crate) mod number_file;
pub mod quorum_database;
