//! The records of one log as Java's tools read them, damaged ones too (`TxnLogToolkit.dump`,
//! `LogChopper.chop`). A server stops at damage; a tool goes on wherever a length leads to the
//! next record. A length of 0, or the end of the file, ends the records.

use std::path::Path;

use super::log_reader::{
    FILE_HEADER_BYTES, LogReader, RECORD_HEAD_BYTES, RECORD_TRAILER, WINDOW_BYTES,
};
use crate::jute::{Input, Jute};
use crate::persistence::disk::Disk;
use crate::persistence::error::PersistenceError;
use crate::persistence::file_names::ZxidFile;
use crate::proto::Zxid;
use crate::proto::file::FileHeader;

/// The longest mark that a server may write after its last record.
const MARK_BYTES_MAX: u64 = 32;

/// The reason why a scan stops early.
#[derive(Debug, thiserror::Error)]
pub enum ScanError {
    /// A system call failed.
    #[error(transparent)]
    Io(#[from] PersistenceError),
    /// The length of a record is impossible, so the start of the next record is unknown.
    #[error("Unreasonable length = {length} at offset {offset}")]
    Length {
        /// The length in the file.
        length: i32,
        /// The start of the record.
        offset: u64,
    },
}

/// A record in the reader's memory.
#[derive(Debug, Clone, Copy)]
pub struct RawRecord<'a> {
    /// Its offset in the file.
    pub offset: u64,
    pub stored_checksum: i64,
    /// The correct checksum of the payload.
    pub checksum: i64,
    /// The transaction.
    pub payload: &'a [u8],
    /// Whether 'B' follows it. If not, the next record's place is doubtful.
    pub has_trailer: bool,
}

impl RawRecord<'_> {
    /// Whether the payload matches its checksum.
    pub fn is_sound(&self) -> bool {
        self.stored_checksum == self.checksum
    }

    /// Appends the record in its stored form, with this checksum.
    pub fn encode(&self, checksum: i64, out: &mut Vec<u8>) {
        out.extend_from_slice(&checksum.to_be_bytes());
        // Fits: it was read as a 32-bit length.
        out.extend_from_slice(&(self.payload.len() as u32).to_be_bytes());
        out.extend_from_slice(self.payload);
        out.push(RECORD_TRAILER);
    }
}

/// Reads a log from front to back, while a server may be writing it.
pub struct LogScan {
    reader: LogReader,
    record_bytes_max: u64,
    /// Whether a wrong checksum was still wrong when it was read again.
    is_damaged: bool,
}

impl LogScan {
    /// Opens a log and reads its header; `None` if it is too short for one. The caller has to check
    /// the magic number.
    pub fn open(
        disk: &dyn Disk,
        path: &Path,
        record_bytes_max: u64,
    ) -> Result<Option<(LogScan, FileHeader)>, PersistenceError> {
        let file = ZxidFile { zxid: Zxid(0), path: path.to_owned() };
        let mut reader = LogReader::new(disk, file, Zxid::NONE, true)?;
        let header = reader.bytes(0, FILE_HEADER_BYTES as usize)?;
        let header = FileHeader::decode(&mut Input::unbounded(header)).ok();
        reader.offset = FILE_HEADER_BYTES;
        Ok(header.map(|header| (LogScan { reader, record_bytes_max, is_damaged: false }, header)))
    }

    /// The length of the file.
    pub fn size(&self) -> u64 {
        self.reader.size
    }

    /// The next record; `None` where Java prints "EOF reached": at an empty record, at the end of
    /// the file, or if the file ends within a payload.
    pub fn next_record(&mut self) -> Result<Option<RawRecord<'_>>, ScanError> {
        if self.reader.is_at_horizon() {
            return Ok(None);
        }
        let mut frame = self.read_frame();
        let is_doubtful = match &frame {
            Ok(None) => false,
            // Another reading costs a whole window, so a log full of wrong checksums gets only one.
            Ok(Some((record, _))) => {
                !(record.has_trailer && (record.is_sound() || self.is_damaged))
            }
            Err(_) => true,
        };
        if is_doubtful {
            self.is_damaged |= !self.reader.is_written_now()?;
            frame = self.read_frame();
        }
        let Some((record, length)) = frame? else { return Ok(None) };
        let payload = record.offset + RECORD_HEAD_BYTES as u64;
        self.reader.offset = payload + length as u64 + 1;
        Ok(Some(RawRecord { payload: self.reader.bytes(payload, length)?, ..record }))
    }

    /// The record at the reader's place without its payload, and the length of that. The payload
    /// stays in the window.
    fn read_frame(&mut self) -> Result<Option<(RawRecord<'static>, usize)>, ScanError> {
        let offset = self.reader.offset;
        let mut head = Input::unbounded(self.reader.bytes(offset, RECORD_HEAD_BYTES)?);
        let (Ok(stored_checksum), Ok(length)) = (head.read_i64(), head.read_i32()) else {
            return Ok(None);
        };
        let length = match usize::try_from(length) {
            Ok(0) => return Ok(None),
            Ok(bytes) if bytes as u64 <= self.record_bytes_max => bytes,
            _ => return Err(ScanError::Length { length, offset }),
        };
        let rest = self.reader.bytes(offset + RECORD_HEAD_BYTES as u64, length + 1)?;
        let Some((payload, trailer)) = rest.split_at_checked(length) else { return Ok(None) };
        let checksum = simd_adler32::adler32(&payload).into();
        let has_trailer = trailer == [RECORD_TRAILER];
        Ok(Some((
            RawRecord { offset, stored_checksum, checksum, payload: &[], has_trailer },
            length,
        )))
    }

    /// The offset of any data after the last record that `next_record` has returned. Zeros are
    /// padding, and do not count, nor do records that a server has added meanwhile.
    pub fn data_after(&mut self) -> Result<Option<u64>, PersistenceError> {
        let mut at = self.reader.offset + MARK_BYTES_MAX;
        loop {
            let bytes = self.reader.bytes(at, WINDOW_BYTES)?;
            if bytes.is_empty() {
                return Ok(None);
            }
            if let Some(place) = bytes.iter().position(|byte| *byte != 0) {
                return Ok((!self.reader.is_written_now()?).then_some(at + place as u64));
            }
            at += bytes.len() as u64;
        }
    }
}
