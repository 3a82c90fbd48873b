//! Reads the records of a log as they stand in the file, from any place on, while a server may be
//! writing it. For programs that copy logs: [`TxnLogIterator`](crate::persistence::TxnLogIterator) always begins
//! at the front, and gives transactions, not bytes.
//!
//! The doctor, backups, the log toolkit and a leader read logs that grow meanwhile. A record that was
//! completed between two reads looks damaged, so they read it again before any verdict. That suffices,
//! because a record's last byte is written last, and later records after it: a reader that has seen
//! either finds the whole record the second time.

use super::log_reader::{FILE_HEADER_BYTES, LogReader, RECORD_HEAD_BYTES};
use crate::jute::{Input, Jute};
use crate::persistence::disk::Disk;
use crate::persistence::error::PersistenceError;
use crate::persistence::file_names::ZxidFile;
use crate::proto::file::{FileHeader, TXNLOG_MAGIC};
use crate::proto::{TxnHeader, TxnLogEntry, Zxid};

/// A whole record whose checksum is right.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogRecord {
    /// The transaction.
    pub zxid: Zxid,
    /// The leader's clock when it made the transaction, in milliseconds since 1970.
    pub time_ms: i64,
    /// Adler-32 of the payload.
    pub checksum: u32,
    /// The record's first byte in the file.
    pub offset: u64,
}

/// A log that is read from a given record on. It has the content of the file at the time of
/// opening.
pub struct LogTail {
    reader: LogReader,
    /// The last returned record, in the reader's window.
    record: std::ops::Range<usize>,
}

impl LogTail {
    /// Opens a log. The next record begins at `offset`; 0 means the first one.
    pub fn open(disk: &dyn Disk, file: ZxidFile, offset: u64) -> Result<LogTail, PersistenceError> {
        let mut reader = LogReader::new(disk, file, Zxid::NONE, false)?;
        reader.offset = offset;
        Ok(LogTail { reader, record: 0..0 })
    }

    /// The next record; `None` if no whole one follows, because the server has not finished it, or
    /// because the file ends.
    ///
    /// Fails if the file is no log, or if a record with a correct checksum has no header.
    pub fn next_record(&mut self) -> Result<Option<LogRecord>, PersistenceError> {
        if self.reader.offset < FILE_HEADER_BYTES && !self.skip_header()? {
            return Ok(None);
        }
        if self.reader.is_at_horizon() {
            return Ok(None);
        }
        let offset = self.reader.offset;
        let Some(payload) = self.reader.record_at(offset)? else { return Ok(None) };
        let bytes = self.reader.loaded(payload.clone());
        let checksum = simd_adler32::adler32(&bytes);
        let header = TxnHeader::decode(&mut Input::unbounded(bytes)).map_err(|source| {
            PersistenceError::Record { path: self.reader.path.clone(), offset, source }
        })?;
        self.record = payload.start - RECORD_HEAD_BYTES..payload.end + 1;
        self.reader.offset += self.record.len() as u64;
        self.reader.last_zxid = header.zxid;
        Ok(Some(LogRecord { zxid: header.zxid, time_ms: header.time, checksum, offset }))
    }

    /// The bytes of the record that `next_record` has just returned, with its head and its last
    /// byte.
    pub fn bytes(&self) -> &[u8] {
        self.reader.loaded(self.record.clone())
    }

    /// The transaction of that record.
    pub fn entry(&self) -> Result<TxnLogEntry, PersistenceError> {
        let payload = self.record.start + RECORD_HEAD_BYTES..self.record.end - 1;
        TxnLogEntry::decode(self.reader.loaded(payload)).map_err(|source| {
            let offset = self.reader.offset - self.record.len() as u64;
            PersistenceError::Record { path: self.reader.path.clone(), offset, source }
        })
    }

    /// The length of the file after the last record, with the padding.
    pub fn bytes_left(&self) -> u64 {
        self.reader.size.saturating_sub(self.reader.offset)
    }

    /// Called when `next_record` has returned `None`. Fails if the log is damaged here. The remains
    /// of a crash are no damage. Returns false if the server has finished a record meanwhile, which
    /// the next `next_record` returns.
    pub fn check_end(&mut self) -> Result<bool, PersistenceError> {
        self.reader.end()
    }

    /// Called after `check_end`. Whether whole records follow a hole. A power failure can leave a batch
    /// so, but a disk that has lost a sector leaves the same.
    pub fn ends_at_hole(&mut self) -> Result<bool, PersistenceError> {
        Ok(self.reader.is_torn && self.reader.has_later_record()?)
    }

    /// False if the header is not there yet.
    fn skip_header(&mut self) -> Result<bool, PersistenceError> {
        let head = self.reader.bytes(0, FILE_HEADER_BYTES as usize)?;
        match FileHeader::decode(&mut Input::unbounded(head)) {
            Ok(header) if header.magic == TXNLOG_MAGIC => {
                self.reader.offset = FILE_HEADER_BYTES;
                Ok(true)
            }
            Ok(header) if header.magic != 0 => {
                let path = self.reader.path.clone();
                Err(PersistenceError::LogHeader { path, magic: header.magic })
            }
            Ok(_) | Err(_) => Ok(false),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::persistence::testing::{entry, log_in, sim_dir};

    fn read(tail: &mut LogTail) -> Vec<(i64, u64, usize)> {
        let mut found = Vec::new();
        while let Some(record) = tail.next_record().unwrap() {
            found.push((record.zxid.0, record.offset, tail.bytes().len()));
        }
        found
    }

    #[test]
    fn reading_goes_on_where_it_ended() {
        let (sim, disk, dir) = sim_dir();
        let mut log = log_in(&disk, &dir);
        let path = dir.join("log.1");
        let open = |offset| {
            LogTail::open(disk.as_ref(), ZxidFile { zxid: Zxid(1), path: path.clone() }, offset)
        };
        for zxid in 1..=3 {
            log.append(&entry(zxid)).unwrap();
        }
        log.commit().unwrap();
        let first = read(&mut open(0).unwrap());
        assert_eq!(first.iter().map(|(zxid, ..)| *zxid).collect::<Vec<_>>(), [1, 2, 3]);
        let (_, offset, length) = first[2];
        log.append(&entry(4)).unwrap();
        log.commit().unwrap();
        let mut tail = open(offset).unwrap();
        let zxids: Vec<i64> = read(&mut tail).iter().map(|(zxid, ..)| *zxid).collect();
        assert_eq!(zxids, [3, 4]);
        // Together the bytes are those of the file.
        let file = sim.read(&path).unwrap();
        let start = offset as usize + length;
        assert_eq!(tail.bytes(), &file[start..start + tail.bytes().len()]);
        assert!(tail.check_end().unwrap());
    }

    #[test]
    fn damage_is_told_from_the_remains_of_a_crash() {
        let (sim, disk, dir) = sim_dir();
        let mut log = log_in(&disk, &dir);
        for zxid in 1..=9 {
            log.append(&entry(zxid)).unwrap();
        }
        log.close().unwrap();
        let path: &Path = &dir.join("log.1");
        sim.flip_bit(path, 300, 3);
        let file = ZxidFile { zxid: Zxid(1), path: path.to_owned() };
        let mut tail = LogTail::open(disk.as_ref(), file, 0).unwrap();
        assert!(read(&mut tail).len() < 9);
        assert!(matches!(tail.check_end(), Err(PersistenceError::DamagedLog { .. })));
    }
}
