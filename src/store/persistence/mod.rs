//! `org.apache.zookeeper.server.persistence`: transaction log and snapshots, byte-compatible with
//! Java's in both directions.
//!
//! [`FileTxnSnapLog`] is a whole data directory. [`FileTxnLog`] appends to and reads logs,
//! [`FileSnap`] writes and reads snapshots. Both use a [`disk::Disk`], which tests can simulate.
//! All parts follow two rules: nothing is acknowledged before it is durable, directory entries
//! included, and Java can read the files at any instant.

mod apply_txn;
mod bus_error;
pub mod disk;
mod error;
mod file_content;
pub mod file_names;
mod file_snap;
mod file_txn_log;
mod file_txn_snap_log;
mod hidden_gap;
mod listing;
mod log_end;
mod log_feed;
mod log_index;
mod log_reader;
mod log_records;
mod log_rest;
mod log_scan;
mod log_since_snapshot;
mod log_survey;
mod log_tail;
mod loss_marks;
mod mapped_file;
mod options;
mod own_files;
mod padding;
mod purge_txn_log;
mod read_ahead;
pub mod real_disk;
mod recent_records;
mod removed_files;
mod replaced;
mod replaced_cleanup;
mod replaced_sets;
mod restore_marks;
mod rules;
#[cfg(any(test, feature = "testing"))]
pub mod sim_disk;
pub mod snap_stream;
mod snapshot_check;
mod stream_mode;
mod sync_mark;
mod sync_pace;
#[cfg(test)]
mod testing;
mod tree_snapshot;
mod trial_disk;
mod txn_log_iterator;

pub use apply_txn::{apply_txn, change_sessions};
pub use bus_error::explain_bus_errors;
pub use error::{PersistenceError, describe_position, packed_with};
pub use file_content::FileContent;
pub use file_snap::{
    FileSnap, LoadedSnapshot, PartialSnapshot, Sessions, SnapshotInfo, SnapshotSink,
    SnapshotSource, SnapshotTrailer, TEMPORARY_PREFIX, read_snapshot,
};
pub use file_txn_log::{CommitReport, FileTxnLog, TxnLogOptions};
pub use file_txn_snap_log::{
    FileTxnSnapLog, ReplayedTxn, RestoreReport, RestoreTarget, SnapLogOptions, VERSION_DIR,
};
pub use listing::{Listing, NO_LOG_FILE};
pub use log_index::LogIndex;
pub use log_reader::{FILE_HEADER_BYTES, RECORD_BYTES_MAX, RECORD_HEAD_BYTES, RECORD_TRAILER};
pub use log_records::LogRecords;
pub use log_rest::{LogRest, find_log_rest};
pub use log_scan::{LogScan, RawRecord, ScanError};
pub use log_since_snapshot::LogSinceSnapshot;
pub use log_survey::{LogSurvey, survey_log};
pub use log_tail::{LogRecord, LogTail};
pub use options::snap_log_options;
pub use own_files::{FileChange, OwnFiles};
pub use purge_txn_log::{RETAIN_COUNT_MIN, purge, purge_with};
pub use replaced::REPLACING_DIR;
pub use replaced_cleanup::follow_cleanup;
pub use replaced_sets::{REPLACED_DIR, replaced_sets};
pub use restore_marks::{
    RESTORED_AT_FILE, begin_restore, check_restored, end_restore, restored_at,
};
pub use rules::{Gap, History, Loss};
pub use snap_stream::SnapReader;
pub use snapshot_check::SnapshotCheck;
pub use stream_mode::StreamMode;
pub use sync_pace::Pace;
pub use tree_snapshot::TreeSnapshot;
pub use trial_disk::{TrialChange, TrialDisk};
pub use txn_log_iterator::{TornTail, TxnLogIterator};
