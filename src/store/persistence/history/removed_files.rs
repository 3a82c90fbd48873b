//! What a data directory does about lost logs: while the server runs, and at its start.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::loss_marks::{limit_gap, mark_no_log, unmark_no_log};
use super::own_files::{FileChange, OwnFiles};
use crate::persistence::error::{AtPath, PersistenceError};
use crate::persistence::file_names::{ZxidFile, find_logs};
use crate::persistence::file_txn_snap_log::{FileTxnSnapLog, VERSION_DIR};
use crate::persistence::txn_log::recent_records::RecentRecords;
use crate::proto::Zxid;

impl FileTxnSnapLog {
    /// What the server has left in its directories.
    pub fn own_files(&self) -> &Arc<OwnFiles> {
        &self.txn_log.own_files
    }

    /// Takes the files that are there now for the server's own. `before_epochs` has the transaction
    /// before the first one of each epoch, as far as a replay has shown.
    pub(crate) fn watch_files(
        &mut self,
        before_epochs: &BTreeMap<Zxid, Zxid>,
    ) -> Result<(), PersistenceError> {
        let mut last_zxid = self.last_zxid_seen();
        self.txn_log.last_durable = last_zxid;
        if self.txn_log.recent.last() != last_zxid {
            self.txn_log.recent = RecentRecords::after(last_zxid);
        }
        let own = self.own_files();
        let mut logs = Vec::new();
        for log in find_logs(self.disk().as_ref(), self.data_log_dir())?.iter().rev() {
            logs.push(own.describe(log, last_zxid));
            let before = before_epochs.get(&log.zxid).copied().unwrap_or(Zxid(log.zxid.0 - 1));
            last_zxid = last_zxid.min(before);
        }
        logs.reverse();
        let snapshot =
            self.last_snapshot_info().map(|it| ZxidFile { zxid: it.zxid, path: it.path });
        let snapshot = snapshot.map(|file| own.describe(&file, file.zxid));
        own.watch(snapshot, logs).at("list", self.snap_dir())
    }

    /// Whether a start would miss a log. Cheap enough for each commit.
    pub fn has_lost_log(&mut self) -> bool {
        self.txn_log.check_current();
        !self.own_files().lost_logs().is_empty()
    }

    /// As [`OwnFiles::find_change`], after a look into the open log.
    pub fn find_change(&mut self) -> Option<FileChange> {
        self.txn_log.check_current();
        let mut change = self.own_files().find_change()?;
        // That is a move to a new `dataLogDir`, where the next start needs the later writes too.
        // With the admin command `snapshot` or `restore`, the operator has chosen this directory again.
        if change.is_loss_of_logs
            && self.txn_log.moved_to().is_some_and(|dir| dir.ends_with(VERSION_DIR))
            && !self.own_files().lost_logs().iter().any(|log| log.is_given_up)
        {
            change.what = "the open log was moved into another version-2".to_owned();
            change.is_loss_of_logs = false;
        }
        Some(change)
    }

    /// Lets a log that a replay has found damaged count as lost. Returns whether `error` names one.
    pub(crate) fn note_damage(&self, error: &PersistenceError) -> bool {
        let (PersistenceError::DamagedLog { path, .. }
        | PersistenceError::OlderThanRest { path, .. }
        | PersistenceError::LogHeader { path, .. }) = error
        else {
            return false;
        };
        self.own_files().update_logs(|logs| {
            logs.iter_mut().for_each(|log| log.is_damaged |= log.file.path == *path);
        });
        true
    }

    /// Closes the open log if it was deleted. That frees its blocks, and no start could read it.
    pub fn free_deleted_log(&mut self) {
        self.txn_log.abandon_if(|file| file.is_deleted());
    }

    /// Frees the records of the transactions that the tree has.
    pub fn forget_applied(&mut self, applied: Zxid) {
        self.txn_log.recent.forget_before(applied);
    }

    /// Call it once a durable snapshot has all transactions up to `saved`. Rolls a lost log, and
    /// writes the records again that the snapshot lacks.
    pub fn continue_after_loss(&mut self, saved: Zxid) -> Result<(), PersistenceError> {
        self.txn_log.write_again(saved)?;
        let disk = self.disk().as_ref();
        if !self.txn_log.is_open() && self.last_zxid_seen() <= saved {
            mark_no_log(disk, self.data_log_dir())?;
        }
        disk.sync_dir(self.data_log_dir()).at("sync", self.data_log_dir())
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
        } else if self.loss().is_some() {
            mark_no_log(disk, log_dir)?;
            // A new member syncs that directory next, for its epochs.
            if !self.is_new() || log_dir != self.snap_dir() {
                disk.sync_dir(log_dir).at("sync", log_dir)?;
            }
        }
        Ok(())
    }
}
