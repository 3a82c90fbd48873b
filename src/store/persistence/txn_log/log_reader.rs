//! One log file, read record by record through a window: `FileTxnLog.FileTxnIterator` within a file.
//!
//! A record is: long Adler-32 of the payload · int length · payload · byte 0x42.
//! [`log_end`](super::log_end) decides what an unreadable record means.

use std::ops::Range;
use std::path::PathBuf;

use crate::jute::Input;
use crate::persistence::disk::{Disk, InputFile, read_full};
use crate::persistence::error::{AtPath, PersistenceError};
use crate::persistence::file_names::ZxidFile;
use crate::proto::Zxid;

/// Bytes of the file header.
pub const FILE_HEADER_BYTES: u64 = 16;
/// Bytes before a payload: checksum and length.
pub const RECORD_HEAD_BYTES: usize = 12;
/// Bytes of a transaction's header, the shortest payload.
pub(crate) const TXN_HEADER_BYTES: usize = 32;
/// After each payload: 'B'.
pub const RECORD_TRAILER: u8 = 0x42;
/// The longest record to look for where its length is in doubt: 32 times the longest that a server
/// writes by default. It limits the memory that a damaged length can cost.
pub const RECORD_BYTES_MAX: u64 = 64 << 20;
/// The number of bytes to read at once.
pub(crate) const WINDOW_BYTES: usize = 1 << 20;

#[cfg(test)]
thread_local! {
    /// What this thread's readers were asked for. It measures their work without a clock.
    pub(crate) static EXAMINED_BYTES: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// A reader of one log file.
pub(crate) struct LogReader {
    pub(crate) path: PathBuf,
    file: Box<dyn InputFile>,
    pub(crate) size: u64,
    /// The next record; after the end of the file, the length of the readable part.
    pub(crate) offset: u64,
    /// The part of the file in memory.
    window: Vec<u8>,
    /// Offset of the window's first byte.
    window_start: u64,
    /// The last transaction read; `Zxid::NONE` before the first.
    pub(crate) last_zxid: Zxid,
    /// Whether a crash has left data after the readable part.
    pub(crate) is_torn: bool,
    /// The caller does not want records before this zxid.
    pub(crate) from: Zxid,
    /// The caller knows that the records before this zxid were synced.
    pub(crate) synced_before: Zxid,
    /// The zxid in the file's name: no record has a lower one.
    pub(crate) first_zxid: Zxid,
    /// Whether this is the newest file.
    pub(crate) is_newest: bool,
    /// The last record that was offered to a [`LogIndex`](crate::persistence::LogIndex).
    pub(crate) indexed_offset: u64,
    /// No record from this offset on is read. Set when a server is seen to write the file: it may add
    /// records faster than they are read.
    horizon: u64,
}

impl LogReader {
    /// Opens a file. Does not read its header yet.
    pub(crate) fn new(
        disk: &dyn Disk,
        file: ZxidFile,
        from: Zxid,
        is_newest: bool,
    ) -> Result<LogReader, PersistenceError> {
        let ZxidFile { zxid: first_zxid, path } = file;
        let file = disk.open(&path).at("open", &path)?;
        let size = file.size().at("stat", &path)?;
        Ok(LogReader {
            path,
            file,
            size,
            offset: 0,
            window: Vec::new(),
            window_start: 0,
            last_zxid: Zxid::NONE,
            is_torn: false,
            from,
            synced_before: Zxid::NONE,
            first_zxid,
            is_newest,
            indexed_offset: 0,
            horizon: u64::MAX,
        })
    }

    /// The lowest zxid that can follow the last record.
    pub(crate) fn next_zxid(&self) -> Zxid {
        if self.last_zxid == Zxid::NONE { self.first_zxid } else { self.last_zxid.next() }
    }

    /// Loads `bytes` bytes from `offset` into the window. Returns their place in it, or `None`
    /// beyond the end of the file.
    fn load(
        &mut self,
        offset: u64,
        bytes: usize,
    ) -> Result<Option<Range<usize>>, PersistenceError> {
        if offset.checked_add(bytes as u64).is_none_or(|end| end > self.size) {
            return Ok(None);
        }
        #[cfg(test)]
        EXAMINED_BYTES.set(EXAMINED_BYTES.get() + bytes);
        let from =
            offset.checked_sub(self.window_start).and_then(|from| usize::try_from(from).ok());
        if let Some(from) = from
            && from + bytes <= self.window.len()
        {
            return Ok(Some(from..from + bytes));
        }
        // Bounded by the size of the file, checked above.
        let left = usize::try_from(self.size - offset).unwrap_or(usize::MAX);
        let size = bytes.max(WINDOW_BYTES).min(left);
        if self.window.len() < size {
            self.window = vec![0; size];
        }
        self.window.truncate(size);
        self.window_start = offset;
        let count =
            read_full(self.file.as_mut(), offset, &mut self.window).at("read", &self.path)?;
        self.window.truncate(count);
        Ok((bytes <= count).then_some(0..bytes))
    }

    /// Up to `bytes` bytes from `offset` on; fewer at the end of the file.
    pub(crate) fn bytes(&mut self, offset: u64, bytes: usize) -> Result<&[u8], PersistenceError> {
        let left = usize::try_from(self.size.saturating_sub(offset)).unwrap_or(usize::MAX);
        let range = self.load(offset, bytes.min(left))?;
        // None if the file has become shorter.
        Ok(range.map_or(&[], |range| self.loaded(range)))
    }

    /// The bytes at a place in the window that the last reading has returned.
    #[expect(clippy::indexing_slicing, reason = "`load` returns only places in the window")]
    pub(crate) fn loaded(&self, place: Range<usize>) -> &[u8] {
        &self.window[place]
    }

    /// The payload, in the window, of the record at `offset`, if the record is whole: length,
    /// trailer and checksum match.
    pub(crate) fn record_at(
        &mut self,
        offset: u64,
    ) -> Result<Option<Range<usize>>, PersistenceError> {
        let Some(head) = RecordHead::parse(self.bytes(offset, RECORD_HEAD_BYTES)?) else {
            return Ok(None);
        };
        let bytes = RECORD_HEAD_BYTES + head.length + 1;
        if bytes > WINDOW_BYTES && !self.has_trailer(offset + bytes as u64 - 1)? {
            return Ok(None);
        }
        let Some(range) = self.load(offset, bytes)? else { return Ok(None) };
        let payload = range.start + RECORD_HEAD_BYTES..range.end - 1;
        let is_whole = self.window.get(range.end - 1) == Some(&RECORD_TRAILER)
            && self.window.get(payload.clone()).is_some_and(|bytes| head.matches(bytes));
        Ok(is_whole.then_some(payload))
    }

    /// Whether a whole record begins at `self.offset` by now. Reads that place once more.
    ///
    /// A server may write the file meanwhile. Then some of the bytes that were read are older than
    /// others, which looks like damage. But it writes a record's last byte at the end, and later
    /// records after it. So a reader that has seen one of these finds the whole record now.
    pub(crate) fn is_written_now(&mut self) -> Result<bool, PersistenceError> {
        self.window.clear();
        if self.offset < FILE_HEADER_BYTES || self.record_at(self.offset)?.is_none() {
            return Ok(false);
        }
        if self.horizon == u64::MAX {
            self.horizon = self.content_end(self.offset)?.unwrap_or(self.offset);
        }
        Ok(true)
    }

    /// Whether all wanted records of a growing file were read.
    pub(crate) fn is_at_horizon(&self) -> bool {
        self.offset >= self.horizon
    }

    /// Whether a record can end with the byte at `offset`. Checked before reading a long record,
    /// because a damaged length may claim 2 GiB.
    pub(crate) fn has_trailer(&mut self, offset: u64) -> Result<bool, PersistenceError> {
        let place = offset.checked_sub(self.window_start).and_then(|it| usize::try_from(it).ok());
        if let Some(byte) = place.and_then(|place| self.window.get(place)) {
            return Ok(*byte == RECORD_TRAILER);
        }
        let mut trailer = [0];
        let count = read_full(self.file.as_mut(), offset, &mut trailer).at("read", &self.path)?;
        Ok(count == 1 && trailer == [RECORD_TRAILER])
    }

    /// The end of the last byte other than 0 from `from` on; `None` if there are only zeros. Skips
    /// holes without reading them.
    pub(crate) fn content_end(&mut self, from: u64) -> Result<Option<u64>, PersistenceError> {
        let (mut at, mut end) = (from, None);
        while at < self.size {
            match self.file.next_data(at).at("seek", &self.path)? {
                Some(data) => at = data.max(at),
                None => break,
            }
            let bytes = self.bytes(at, WINDOW_BYTES)?;
            if bytes.is_empty() {
                break;
            }
            let last = last_nonzero(bytes);
            end = last.map(|last| at + last as u64 + 1).or(end);
            at += bytes.len() as u64;
        }
        Ok(end)
    }
}

/// The place of the last byte that is not 0. A log ends with up to 64 MiB of zeros, and every start
/// scans them, so this compares whole pages.
pub(crate) fn last_nonzero(bytes: &[u8]) -> Option<usize> {
    const ZEROS: &[u8] = &[0; 4096];
    let mut end = bytes.len();
    for page in bytes.rchunks(ZEROS.len()) {
        end -= page.len();
        if ZEROS.get(..page.len()) != Some(page) {
            return page.iter().rposition(|&byte| byte != 0).map(|last| end + last);
        }
    }
    None
}

/// The twelve bytes before a payload.
pub(crate) struct RecordHead {
    pub(crate) checksum: u32,
    pub(crate) length: usize,
}

impl RecordHead {
    /// `None` if no record can begin like this: the checksum is a 32-bit number in 8 bytes, and the
    /// payload holds at least a header.
    pub(crate) fn parse(bytes: &[u8]) -> Option<RecordHead> {
        let mut input = Input::unbounded(bytes);
        let checksum = u32::try_from(input.read_i64().ok()?).ok()?;
        let length = usize::try_from(input.read_i32().ok()?).ok()?;
        (length >= TXN_HEADER_BYTES).then_some(RecordHead { checksum, length })
    }

    pub(crate) fn matches(&self, payload: &[u8]) -> bool {
        simd_adler32::adler32(&payload) == self.checksum
    }
}
