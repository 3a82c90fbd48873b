//! Keeps a log out of a file that somebody has cut or overwritten, and writes the last records of
//! lost logs again. A snapshot saves the earlier ones.

use std::path::PathBuf;
use std::sync::Arc;

use super::{FileTxnLog, TxnLogOptions};
use crate::persistence::disk::LogFile;
use crate::persistence::error::{AtPath, PersistenceError};
use crate::persistence::file_names::{ZxidFile, find_logs, make_log_name};
use crate::persistence::history::own_files::{OPEN, OwnFile};
use crate::persistence::txn_log::sync_mark::MARK_BYTES;
use crate::proto::Zxid;

impl FileTxnLog {
    /// Whether the next append continues a log.
    pub(crate) fn is_open(&self) -> bool {
        self.failure.is_none() && (self.current.is_some() || self.is_abandoned)
    }

    /// The directory of the open log, if somebody has moved that file into another one.
    pub(crate) fn moved_to(&self) -> Option<PathBuf> {
        let dir = self.current.as_ref()?.file.present_path()?.parent()?.to_owned();
        let id = |dir| self.disk.status(dir).ok().map(|status| status.id);
        (id(&dir) != id(&self.log_dir)).then(|| dir.clone())
    }

    /// Makes the transactions after `saved`, which a snapshot has, durable again. All appended
    /// ones must be committed.
    pub(crate) fn write_again(&mut self, saved: Zxid) -> Result<(), PersistenceError> {
        self.await_mark();
        self.to_continue = None;
        self.index.clear();
        self.check_current();
        let present = find_logs(self.disk.as_ref(), &self.log_dir)?;
        // Without the lost logs an older one is the newest, and that may be gone too.
        while let Some(lost) = self.own_files.lost_logs().first() {
            // Java reads the last log that begins at or before the snapshot, and fails if that is cut.
            let has_remains = present.iter().any(|log| log.zxid == lost.file.zxid);
            let first = if has_remains { saved } else { saved.next() };
            self.recent.check_reaches(saved)?;
            let copy = self.write_copy(first.max(lost.file.zxid), lost.last_zxid)?;
            if lost.last_zxid == OPEN {
                self.current = None;
                self.is_abandoned = false;
            }
            self.own_files.update_logs(|logs| logs.retain(|log| log.file != lost.file));
            if let Some(copy) = copy {
                self.own_files.set_log(copy);
            }
        }
        Ok(())
    }

    /// Writes the records in this range, as far as memory has them, into a complete log.
    fn write_copy(&mut self, first: Zxid, last: Zxid) -> Result<Option<OwnFile>, PersistenceError> {
        let entries = self.recent.entries();
        let mut entries = entries.filter(|it| (first..=last).contains(&it.zxid())).peekable();
        let Some(zxid) = entries.peek().map(|entry| entry.zxid()) else { return Ok(None) };
        let path = self.log_dir.join(make_log_name(zxid));
        if self.disk.exists(&path) {
            // It is cut, and has a part of the same records. Java's new logs overwrite their namesakes too.
            self.disk.remove(&path).at("remove", &path)?;
        }
        self.own_files.announce((super::LOG_FILE_PREFIX, zxid));
        let options = TxnLogOptions { pre_alloc_bytes: 0, ..self.options };
        let mut copy = FileTxnLog::new(Arc::clone(&self.disk), self.log_dir.clone(), options);
        entries.try_for_each(|entry| copy.append(&entry))?;
        copy.close()?;
        Ok(Some(self.own_files.describe(&ZxidFile { zxid, path }, copy.last_zxid_seen)))
    }

    /// Java writes on at its offset, where no start finds the records. That would damage a file
    /// which an operator has copied over the log.
    pub(crate) fn check_current(&mut self) {
        self.abandon_if(|file| !file.is_intact());
    }

    pub(crate) fn abandon_if(&mut self, is_useless: fn(&dyn LogFile) -> bool) {
        let Some(log) = self.current.take_if(|log| is_useless(log.file.as_ref())) else { return };
        let bytes = Some(log.file.position() + MARK_BYTES as u64);
        self.own_files.set_log(OwnFile { bytes, is_damaged: true, ..log.describe() });
        self.is_abandoned = true;
        self.buffer.clear(0);
        self.unsynced_txns = 0;
    }
}
