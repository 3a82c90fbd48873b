//! Notices that somebody has removed or cut a log which a start needs, and writes its last records
//! again. A snapshot saves the earlier ones.

use std::collections::BTreeMap;
use std::path::Path;

use super::{ClosedLog, FileTxnLog};
use crate::persistence::error::PersistenceError;
use crate::persistence::file_names::find_logs;
use crate::persistence::recent_records::RecentRecords;
use crate::proto::Zxid;

impl FileTxnLog {
    /// Frees the records of the transactions that the tree has.
    pub fn forget_applied(&mut self, applied: Zxid) {
        self.recent.forget_up_to(applied);
    }

    /// Called before the server itself changes or reads all files.
    pub(crate) fn forget_files(&mut self) {
        self.closed.clear();
        self.lost = None;
    }

    /// Watches the files that are there now. `before_epochs` has the transaction before the first one
    /// of each epoch, as far as a replay has shown.
    pub(crate) fn watch_files(
        &mut self,
        before_epochs: &BTreeMap<Zxid, Zxid>,
    ) -> Result<(), PersistenceError> {
        self.forget_files();
        let mut last_zxid = self.last_zxid_seen;
        self.last_durable = last_zxid;
        if self.recent.last() != last_zxid {
            self.recent = RecentRecords::after(last_zxid);
        }
        for log in find_logs(self.disk.as_ref(), &self.log_dir)?.into_iter().rev() {
            // A purge may have removed an old log since the listing.
            if let Ok(bytes) = self.disk.length(&log.path) {
                self.closed.push(ClosedLog { is_damaged: false, path: log.path, bytes, last_zxid });
            }
            let before = before_epochs.get(&log.zxid).copied().unwrap_or(Zxid(log.zxid.0 - 1));
            last_zxid = last_zxid.min(before);
        }
        self.closed.reverse();
        Ok(())
    }

    /// Fails if the newest log is gone, or one with transactions after `snapshot`.
    pub(crate) fn check_files(&mut self, snapshot: Zxid) -> Result<(), PersistenceError> {
        let needless = self.closed.partition_point(|log| log.last_zxid <= snapshot);
        let older = self.closed.len().saturating_sub(self.current.is_none().into());
        self.closed.drain(..needless.min(older));
        self.check_current();
        self.check_not_lost()?;
        match self.closed.iter().find(|log| self.is_gone(log)) {
            Some(log) => Err(PersistenceError::Removed(log.path.clone())),
            None => Ok(()),
        }
    }

    /// Makes the transactions after `saved`, which a snapshot has, durable again. `discard` must take
    /// a file out of the directory, if it is still there: a cut log, or one after a hole.
    pub(crate) fn write_again(
        &mut self,
        saved: Zxid,
        discard: &dyn Fn(&Path) -> Result<(), PersistenceError>,
    ) -> Result<(), PersistenceError> {
        self.check_failure()?;
        self.to_continue = None;
        while let Some(at) =
            self.closed.iter().position(|log| log.last_zxid <= saved && self.is_gone(log))
        {
            discard(&self.closed.remove(at).path)?;
        }
        let whole_count = self.closed.iter().take_while(|log| !self.is_gone(log)).count();
        if whole_count < self.closed.len() {
            self.abandon_current();
        } else if self.lost.is_none() {
            return Ok(());
        }
        let (whole, broken) = self.closed.split_at(whole_count);
        let durable = whole.last().map_or(saved, |log| log.last_zxid.max(saved));
        if durable < self.recent.after {
            let why =
                format!("the transactions after {durable} are neither in a file nor in memory");
            return self.note_failure(Err(PersistenceError::Poisoned(why)));
        }
        for path in broken.iter().map(|log| &log.path).chain(&self.lost).rev() {
            discard(path)?;
        }
        self.closed.truncate(whole_count);
        self.lost = None;
        self.index.clear();
        self.append_again(durable)
    }

    /// Lets the closed log at `path` count as removed. Returns whether this process has written it.
    pub(crate) fn note_damage(&mut self, path: &Path) -> bool {
        let Some(log) = self.closed.iter_mut().find(|log| log.path == path) else { return false };
        log.is_damaged = true;
        true
    }

    pub(crate) fn is_open(&self) -> bool {
        self.current.is_some()
    }

    /// Whether a write or a sync has failed, after which the log takes nothing more.
    pub(crate) fn has_failed(&self) -> bool {
        self.failure.is_some()
    }

    fn append_again(&mut self, durable: Zxid) -> Result<(), PersistenceError> {
        let kept = self.recent.batches.partition_point(|batch| batch.last <= durable);
        let last_zxid_seen = std::mem::replace(&mut self.last_zxid_seen, Zxid::NONE);
        for batch in self.recent.batches.split_off(kept) {
            self.append_records(batch)?;
        }
        self.make_durable()?;
        self.last_zxid_seen = last_zxid_seen;
        self.check_not_lost()
    }

    pub(super) fn check_current(&mut self) {
        if self.current.as_ref().is_some_and(|log| !log.file.is_in_place()) {
            self.abandon_current();
        }
    }

    pub(super) fn check_not_lost(&self) -> Result<(), PersistenceError> {
        self.lost.clone().map_or(Ok(()), |path| Err(PersistenceError::Removed(path)))
    }

    /// Closing a removed file frees its blocks, which the snapshot may need.
    fn abandon_current(&mut self) {
        if let Some(log) = self.current.take() {
            self.lost = Some(log.path);
            self.buffer.clear(0);
            self.unsynced_txns = 0;
        }
    }

    fn is_gone(&self, log: &ClosedLog) -> bool {
        if log.is_damaged {
            return true;
        }
        self.disk.is_removed_or_cut(&log.path, log.bytes)
    }
}
