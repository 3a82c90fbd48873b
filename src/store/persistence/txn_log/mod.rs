//! The records of one log file: how they are written, found and read, and what an unreadable one means.

pub(super) mod log_end;
pub(super) mod log_feed;
pub(super) mod log_index;
pub(super) mod log_reader;
pub(super) mod log_records;
pub(super) mod log_rest;
pub(super) mod log_scan;
pub(super) mod log_since_snapshot;
pub(super) mod log_survey;
pub(super) mod log_tail;
pub(super) mod recent_records;
pub(super) mod sync_mark;
