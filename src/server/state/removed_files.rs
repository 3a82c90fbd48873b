//! Saves a server's data again after somebody has removed or cut its files. No Java class.
//!
//! The same mistake mostly reaches all members at once, so memory may have the last copy. That is why
//! a server that cannot save keeps trying until it is stopped. The thread that owns the log does
//! this work, so nothing is acknowledged meanwhile.

use std::time::Duration;

use super::open_snapshot::NamedAfter;
use super::snapshot_taker::write_tree;
use super::zk_database::ZkDatabase;
use crate::common::config::StorageSettings;
use crate::metrics::ServerMetrics;
use crate::persistence::{CommitReport, FileTxnSnapLog, PersistenceError};

/// How often a server without writes looks at its files, and how soon it repeats a failed attempt.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A lasting failure gets one line in the log for so many attempts.
const ATTEMPTS_PER_LINE: u64 = 60;

/// What a server needs, besides its log, to save its data again.
pub struct DataSaver<'a> {
    pub db: &'a ZkDatabase,
    pub settings: &'a StorageSettings,
    pub metrics: &'a ServerMetrics,
}

impl DataSaver<'_> {
    /// Commits the log. Afterwards a start finds all transactions, even if files were removed.
    pub fn commit(&self, files: &mut FileTxnSnapLog) -> Result<CommitReport, PersistenceError> {
        let report = match files.commit() {
            Err(PersistenceError::Removed(_)) => CommitReport::default(),
            committed => committed?,
        };
        self.save_if_removed(files)?;
        Ok(report)
    }

    /// Returns when a start would find all durable transactions.
    ///
    /// Errors: the log has failed, or the process ends and the last attempt has failed too.
    pub fn save_if_removed(&self, files: &mut FileTxnSnapLog) -> Result<(), PersistenceError> {
        let Err(removed) = files.check_files() else { return Ok(()) };
        self.metrics.removed_files_count.increment();
        log::error!(
            "{removed}. Writes wait while this server saves its data again. Never remove log.* or \
             snapshot.* of a running server: autopurge and zkCleanup.sh remove the old ones"
        );
        let mut failures = 0;
        while let Err(error) = self.save(files) {
            self.metrics.snapshot_error_count.increment();
            if files.has_failed() || self.db.shutdown().is_stopped() {
                return Err(error);
            }
            if failures % ATTEMPTS_PER_LINE == 0 {
                log::error!(
                    "Cannot save the data again: {error}. Do not stop this server, because its \
                     memory may have the last copy. Fix the cause; it tries again every second"
                );
            }
            failures += 1;
            self.db.shutdown().wait_for(CHECK_INTERVAL);
        }
        log::info!("The data are saved again");
        Ok(())
    }

    fn save(&self, files: &mut FileTxnSnapLog) -> Result<(), PersistenceError> {
        files.begin_saving()?;
        let snap = files.snap_log();
        let written = write_tree(self.db, snap, NamedAfter::LastTxn)?;
        let snapshot = written.finish(self.db.tree(), snap, self.settings, self.metrics)?;
        files.finish_saving(snapshot.zxid)
    }
}
