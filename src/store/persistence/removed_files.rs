//! The steps by which a server makes its data directory whole again, after somebody has removed
//! files from it. Java goes on with the removed files, and is safe again after its next snapshot.
//!
//! 1. [`check_files`](FileTxnSnapLog::check_files) fails.
//! 2. [`begin_saving`](FileTxnSnapLog::begin_saving) leaves a mark for the next start.
//! 3. The server writes a snapshot.
//! 4. [`finish_saving`](FileTxnSnapLog::finish_saving) writes what that lacks, and removes the mark.

use std::path::Path;
use std::sync::Arc;

use super::error::{AtPath, PersistenceError};
use super::file_names::find_logs;
use super::file_txn_snap_log::FileTxnSnapLog;
use super::loss_marks::{
    NO_LOG_FILE, limit_gap, mark_gap, mark_no_log, mark_unsaved, unmark_no_log,
};
use super::replaced_sets::{free_name, prepare_replaced};
use crate::proto::Zxid;

impl FileTxnSnapLog {
    /// Fails with [`Removed`](PersistenceError::Removed) if a start would miss a file.
    pub fn check_files(&mut self) -> Result<(), PersistenceError> {
        let snapshot = self.last_snapshot_info();
        self.txn_log.check_files(snapshot.as_ref().map_or(Zxid::NONE, |info| info.zxid))?;
        match snapshot.filter(|info| self.snap_log().is_removed_or_cut(&info.path)) {
            Some(info) => Err(PersistenceError::Removed(info.path)),
            None => Ok(()),
        }
    }

    /// Lets a log that a replay has found damaged count as removed. Returns whether `error` names one.
    pub fn note_damage(&mut self, error: &PersistenceError) -> bool {
        match error {
            PersistenceError::DamagedLog { path, .. }
            | PersistenceError::OlderThanRest { path, .. }
            | PersistenceError::LogHeader { path, .. } => self.txn_log.note_damage(path),
            _ => false,
        }
    }

    /// Frees the records of the transactions that the tree has.
    pub fn forget_applied(&mut self, applied: Zxid) {
        self.txn_log.forget_applied(applied);
    }

    /// Whether the log takes nothing more, so that no further attempt to save can succeed.
    pub fn has_failed(&self) -> bool {
        self.txn_log.has_failed()
    }

    /// Creates the directory of the snapshots if it is gone. From now on no start serves older data.
    pub fn begin_saving(&mut self) -> Result<(), PersistenceError> {
        self.begin_snapshot();
        let mark = |dir| mark_unsaved(self.disk().as_ref(), dir, self.txn_log.last_durable);
        mark(self.snap_dir()).or_else(|_| mark(self.data_log_dir()))
    }

    /// Call it once a durable snapshot has all transactions up to `saved`.
    pub fn finish_saving(&mut self, saved: Zxid) -> Result<(), PersistenceError> {
        let disk = Arc::clone(self.disk());
        let log_dir = self.data_log_dir().to_owned();
        let snap_dir = self.snap_dir().to_owned();
        if let Some(write_side_files) = &self.write_side_files {
            write_side_files().at("write the files of a member in", &snap_dir)?;
        }
        disk.create_dir_all(&log_dir).at("create", &log_dir)?;
        let discard = |path: &Path| {
            match disk.length(path) {
                Err(_) => return Ok(()),
                Ok(0) => disk.remove(path).at("remove", path)?,
                Ok(_) => {
                    let folder = prepare_replaced(disk.as_ref(), &log_dir)?;
                    let kept = folder.join(path.strip_prefix(&log_dir).unwrap_or(path));
                    disk.rename(path, &free_name(disk.as_ref(), &kept)).at("rename", path)?;
                }
            }
            disk.sync_dir(&log_dir).at("sync", &log_dir)
        };
        self.txn_log.write_again(saved, &discard)?;
        mark_gap(disk.as_ref(), &log_dir, saved)?;
        if !self.txn_log.is_open() && self.txn_log.last_durable <= saved {
            mark_no_log(disk.as_ref(), &log_dir)?;
        }
        disk.sync_dir(&log_dir).at("sync", &log_dir)?;
        self.check_files()?;
        self.mark_saved(self.txn_log.last_durable)
    }

    /// Whether there is no log, and no mark that explains that.
    pub fn lacks_logs(&self) -> Result<bool, PersistenceError> {
        let disk = self.disk().as_ref();
        let is_marked = disk.exists(&self.data_log_dir().join(NO_LOG_FILE));
        Ok(!is_marked && find_logs(disk, self.data_log_dir())?.is_empty())
    }

    /// Records that no log is missing, even if there is none.
    pub fn mark_logs_complete(&self) -> Result<(), PersistenceError> {
        let disk = self.disk().as_ref();
        let log_dir = self.data_log_dir();
        let snapshot = self.last_snapshot_info().map_or(Zxid(0), |info| info.zxid);
        limit_gap(disk, log_dir, self.last_zxid_seen().max(Zxid(0)))?;
        if self.txn_log.last_durable > snapshot {
            // Java may have written the log.
            unmark_no_log(disk, log_dir);
        } else if self.lacks_logs()? {
            mark_no_log(disk, log_dir)?;
            // A new member syncs that directory next, for its epochs.
            if !self.is_new() || log_dir != self.snap_dir() {
                disk.sync_dir(log_dir).at("sync", log_dir)?;
            }
        }
        Ok(())
    }
}
