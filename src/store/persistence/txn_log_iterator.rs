//! Reads transactions from the log files of a directory: `FileTxnLog.FileTxnIterator`.
//!
//! Deliberate differences: Java silently ends a file at a missing trailer byte, whatever follows.
//! Here one rule covers every unreadable record. If a crash can have left it, it is a torn tail,
//! reported in [`TxnLogIterator::torn_tails`] so that recovery can cut it off. Everything else is
//! an error that names the place. See [`log_end`](super::txn_log::log_end). Files without a whole header
//! hold no transaction and count as absent (ZOOKEEPER-2332); Java refuses older ones.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::disk::Disk;
use super::error::{AtPath, PersistenceError};
use super::file_names::{LOG_FILE_PREFIX, ZxidFile, find_logs, log_files_from};
use super::txn_log::log_end::LogEnd;
use super::txn_log::log_index::{LogIndex, LogPosition, SPACING_BYTES};
use super::txn_log::log_reader::{FILE_HEADER_BYTES, LogReader, RECORD_HEAD_BYTES};
use crate::jute::{Input, Jute};
use crate::proto::file::{FileHeader, TXNLOG_MAGIC};
use crate::proto::{TxnHeader, TxnLogEntry, Zxid};

/// The unreadable end of a file, left by a crash in the middle of a write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TornTail {
    /// The log file.
    pub path: PathBuf,
    /// The end of the readable part, and so the length to cut the file to. If it is less than the
    /// 16 bytes of a header, the file holds nothing at all.
    pub offset: u64,
    /// The last transaction of the readable part; `Zxid::NONE` if there is none.
    pub last_zxid: Zxid,
    /// The lowest zxid that can have followed it.
    pub(super) next_zxid: Zxid,
}

/// An iterator over the transactions from a zxid on, through all later files.
pub struct TxnLogIterator {
    disk: Arc<dyn Disk>,
    from: Zxid,
    synced_before: Zxid,
    files: VecDeque<ZxidFile>,
    reader: Option<LogReader>,
    torn_tails: Vec<TornTail>,
    /// The end of the records in the last file that was read to its end.
    pub(super) records_end: u64,
    /// How far the files go that were read to their end. A whole log without records goes up to its name.
    pub(super) logged: Zxid,
    /// The number of torn tails that [`take_doubt`](TxnLogIterator::take_doubt) has checked.
    settled_tails: usize,
    has_failed: bool,
    /// Tells where to begin, and learns the positions that are passed.
    index: Option<LogIndex>,
    /// The transaction to look up there.
    wanted: Zxid,
}

impl TxnLogIterator {
    /// Transactions with a zxid of at least `from` in the logs of `dir`.
    pub fn new(
        disk: &Arc<dyn Disk>,
        dir: &Path,
        from: Zxid,
    ) -> Result<TxnLogIterator, PersistenceError> {
        Ok(TxnLogIterator::among(disk, &find_logs(disk.as_ref(), dir)?, from))
    }

    /// The same among these logs.
    pub(super) fn among(disk: &Arc<dyn Disk>, logs: &[ZxidFile], from: Zxid) -> TxnLogIterator {
        TxnLogIterator::over(disk, log_files_from(logs, from).iter().cloned().collect(), from)
    }

    /// The same transactions, and some before them. The first one is after `zxid` only if the logs do
    /// not go back so far.
    pub fn near(
        disk: &Arc<dyn Disk>,
        dir: &Path,
        zxid: Zxid,
        index: &LogIndex,
    ) -> Result<TxnLogIterator, PersistenceError> {
        let entries = TxnLogIterator::new(disk, dir, zxid)?.with_index(index);
        Ok(TxnLogIterator { from: Zxid(0), synced_before: Zxid::NONE, ..entries })
    }

    /// Skips as much of the first file as `index` allows. Damage in that part goes unnoticed.
    pub(super) fn with_index(self, index: &LogIndex) -> TxnLogIterator {
        TxnLogIterator { index: Some(index.clone()), ..self }
    }

    /// No crash has torn a transaction before `zxid`. By default that is the first one wanted.
    pub(super) fn with_synced_before(self, zxid: Zxid) -> TxnLogIterator {
        TxnLogIterator { synced_before: zxid, ..self }
    }

    /// All transactions of one log, whatever its name.
    pub fn of_file(disk: &Arc<dyn Disk>, path: &Path) -> TxnLogIterator {
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let zxid = super::file_names::zxid_from_name(name, LOG_FILE_PREFIX).unwrap_or(Zxid(0));
        let file = ZxidFile { zxid, path: path.to_owned() };
        TxnLogIterator::over(disk, VecDeque::from([file]), Zxid(0))
    }

    /// Transactions with a zxid of at least `from` in these files.
    pub(super) fn over(
        disk: &Arc<dyn Disk>,
        files: VecDeque<ZxidFile>,
        from: Zxid,
    ) -> TxnLogIterator {
        TxnLogIterator {
            disk: Arc::clone(disk),
            from,
            synced_before: from,
            files,
            reader: None,
            torn_tails: Vec::new(),
            records_end: 0,
            logged: Zxid::NONE,
            settled_tails: 0,
            has_failed: false,
            index: None,
            wanted: from,
        }
    }

    /// The size of the open file and of the files after it (`FileTxnIterator.getStorageSize`,
    /// called before the first transaction).
    pub fn storage_size(&self) -> Result<u64, PersistenceError> {
        let mut sum = 0u64;
        for file in &self.files {
            let input = self.disk.open(&file.path).at("open", &file.path)?;
            sum = sum.saturating_add(input.size().at("stat", &file.path)?);
        }
        Ok(sum.saturating_add(self.reader.as_ref().map_or(0, |reader| reader.size)))
    }

    /// The file of the last transaction returned.
    pub fn current_path(&self) -> Option<&Path> {
        self.reader.as_ref().map(|reader| reader.path.as_path())
    }

    /// The end of the last returned transaction in its file.
    pub fn position(&self) -> u64 {
        self.reader.as_ref().map_or(0, |reader| reader.offset)
    }

    /// The files not yet opened.
    pub(super) fn following_files(&self) -> impl Iterator<Item = &ZxidFile> {
        self.files.iter()
    }

    /// The torn tails found so far, oldest file first.
    pub fn torn_tails(&self) -> &[TornTail] {
        &self.torn_tails
    }

    /// The torn tail before `zxid`, the transaction just returned, if transactions may be missing
    /// between them. None if `zxid` is exactly the one that had to follow.
    pub(super) fn take_doubt(&mut self, zxid: Zxid) -> Option<TornTail> {
        let new = self.torn_tails.split_at(self.settled_tails).1;
        let is_gap = |tail: &&TornTail| tail.offset >= FILE_HEADER_BYTES && tail.next_zxid < zxid;
        let found = new.iter().find(is_gap).cloned();
        self.settled_tails = self.torn_tails.len();
        found
    }

    /// The next transaction, for callers that must not miss one, while the newest file is being
    /// written. An unreadable record in the newest file counts as its end. Fails if a transaction
    /// is missing, or may be.
    pub fn next_of_history(&mut self) -> Result<Option<TxnLogEntry>, PersistenceError> {
        match self.next().transpose() {
            Ok(Some(entry)) => match self.take_doubt(entry.zxid()) {
                None => Ok(Some(entry)),
                Some(TornTail { path, last_zxid, .. }) => {
                    Err(PersistenceError::Gap { path, after: last_zxid, found: entry.zxid() })
                }
            },
            Err(error) if self.files.is_empty() => {
                log::debug!("Txnlog read up to here: {error}");
                Ok(None)
            }
            other => other,
        }
    }

    fn read_next(&mut self) -> Result<Option<TxnLogEntry>, PersistenceError> {
        loop {
            let reader = match &mut self.reader {
                Some(reader) => reader,
                None => {
                    let Some(file) = self.files.pop_front() else { return Ok(None) };
                    let is_newest = self.files.is_empty();
                    let disk = self.disk.as_ref();
                    let mut reader = LogReader::open(disk, file, self.from, is_newest)?;
                    reader.synced_before = self.synced_before;
                    if let Some(index) = &self.index {
                        reader.skip_towards(self.wanted, index)?;
                    }
                    self.reader.insert(reader)
                }
            };
            match reader.next_record(self.index.as_ref())? {
                Some(entry) => return Ok(Some(entry)),
                None => {
                    self.records_end = reader.offset;
                    let is_whole = !reader.is_torn && reader.offset >= FILE_HEADER_BYTES;
                    let last =
                        if is_whole { Zxid(reader.next_zxid().0 - 1) } else { reader.last_zxid };
                    self.logged = self.logged.max(last);
                    if let Some(reader) = self.reader.take()
                        && reader.is_torn
                    {
                        self.torn_tails.push(TornTail {
                            offset: reader.offset,
                            last_zxid: reader.last_zxid,
                            next_zxid: reader.next_zxid(),
                            path: reader.path,
                        });
                    }
                }
            }
        }
    }
}

impl Iterator for TxnLogIterator {
    type Item = Result<TxnLogEntry, PersistenceError>;

    /// Ends after an error.
    fn next(&mut self) -> Option<Self::Item> {
        if self.has_failed {
            return None;
        }
        let result = self.read_next();
        self.has_failed = result.is_err();
        result.transpose()
    }
}

impl LogReader {
    /// Opens a file and checks its header. A file with an incomplete or zero header counts as
    /// empty.
    pub(super) fn open(
        disk: &dyn Disk,
        file: ZxidFile,
        from: Zxid,
        is_newest: bool,
    ) -> Result<LogReader, PersistenceError> {
        let mut reader = LogReader::new(disk, file, from, is_newest)?;
        let head = reader.bytes(0, FILE_HEADER_BYTES as usize)?;
        match FileHeader::decode(&mut Input::unbounded(head)) {
            Ok(header) if header.magic == TXNLOG_MAGIC => reader.offset = FILE_HEADER_BYTES,
            Ok(header) if !is_torn_magic(header.magic) => {
                return Err(PersistenceError::LogHeader { path: reader.path, magic: header.magic });
            }
            // The file was created, but its header never reached the disk.
            Ok(_) | Err(_) => {
                reader.end()?;
            }
        }
        Ok(reader)
    }

    /// Goes to the last record that `index` knows and that is not after `zxid`, if it is still there.
    fn skip_towards(&mut self, zxid: Zxid, index: &LogIndex) -> Result<(), PersistenceError> {
        if self.offset == FILE_HEADER_BYTES
            && let Some(known) = index.find(self.first_zxid, zxid)
            && let Some(payload) = self.record_at(known.offset)?
            && TxnHeader::decode(&mut Input::unbounded(self.loaded(payload)))
                .is_ok_and(|header| header.zxid == known.zxid)
        {
            self.offset = known.offset;
        }
        Ok(())
    }

    /// The next record that the caller wants, decoded, or `None` at the end of the file.
    fn next_record(
        &mut self,
        index: Option<&LogIndex>,
    ) -> Result<Option<TxnLogEntry>, PersistenceError> {
        loop {
            if self.is_torn || self.offset < FILE_HEADER_BYTES || self.is_at_horizon() {
                return Ok(None);
            }
            let Some(range) = self.record_at(self.offset)? else {
                if self.end()? {
                    return Ok(None);
                }
                continue;
            };
            let start = self.offset;
            self.offset += (RECORD_HEAD_BYTES + range.len() + 1) as u64;
            let decode_error = |source| PersistenceError::Record {
                path: self.path.clone(),
                offset: start,
                source,
            };
            let header = TxnHeader::decode(&mut Input::unbounded(self.loaded(range.clone())));
            let header = header.map_err(decode_error)?;
            self.last_zxid = header.zxid;
            if let Some(index) = index
                && start >= self.indexed_offset + SPACING_BYTES
            {
                self.indexed_offset = start;
                index.add(self.first_zxid, LogPosition { zxid: header.zxid, offset: start });
            }
            if header.zxid >= self.from {
                return Ok(Some(TxnLogEntry::decode(self.loaded(range)).map_err(decode_error)?));
            }
        }
    }

    /// No readable record begins at `self.offset`. Fails if that is damage. Returns false if a server
    /// has written one there meanwhile.
    pub(super) fn end(&mut self) -> Result<bool, PersistenceError> {
        if self.is_at_horizon() {
            return Ok(true);
        }
        let end = self.judge_end()?;
        if end != LogEnd::Clean && self.is_written_now()? {
            return Ok(false);
        }
        match end {
            LogEnd::Clean => {}
            LogEnd::Torn => self.is_torn = true,
            LogEnd::OlderThanRest => {
                return Err(PersistenceError::OlderThanRest {
                    path: self.path.clone(),
                    offset: self.offset,
                    last_zxid: self.last_zxid,
                });
            }
            LogEnd::Damaged(what) => {
                return Err(PersistenceError::DamagedLog {
                    path: self.path.clone(),
                    offset: self.offset,
                    last_zxid: self.last_zxid,
                    what,
                });
            }
        }
        Ok(true)
    }
}

/// Whether these are the first bytes of the magic number, followed by zeros: only a part of a new
/// file's header, or nothing of it, reached the disk.
fn is_torn_magic(magic: i32) -> bool {
    [0, 8, 16, 24].iter().any(|bits| magic == TXNLOG_MAGIC & !(u32::MAX >> bits) as i32)
}

#[cfg(test)]
mod tests;
