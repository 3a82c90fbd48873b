//! The log of the process: levels, layout, writers, and limits on what clients can cause.

pub mod client_lines;
pub mod log_levels;
pub mod log_line;
pub mod log_writer;
pub mod logging;
pub mod notes;
pub mod rate_logger;
pub mod rolling_file;
