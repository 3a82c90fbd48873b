//! The raw records of a log file, including damaged ones. The server uses
//! [`TxnLogIterator`](crate::persistence::TxnLogIterator), which stops at damage; the tools have to
//! go on.
//!
//! A record is: long checksum · int length · payload · byte 'B'. A length of 0, or the end of the
//! file, ends the records (`TxnLogToolkit.dump`, `LogChopper.chop`).

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::ToolError;
use super::java_flags::system_properties;
use crate::common::os::exit_code::ExitCode;
use crate::common::progress::Progress;
use crate::jute::{Input, Jute};
use crate::persistence::{FILE_HEADER_BYTES, RECORD_BYTES_MAX, RECORD_HEAD_BYTES, RECORD_TRAILER};
use crate::proto::file::{FileHeader, TXNLOG_MAGIC};

/// The number of bytes before a payload.
const HEAD_BYTES: u64 = RECORD_HEAD_BYTES as u64;
/// The longest mark that a server may write after its last record.
const NOTE_BYTES_MAX: u64 = 32;
/// The number of bytes to read at once.
const BUFFER_BYTES: usize = 1 << 20;

/// The reason why reading a file stops.
#[derive(Debug, thiserror::Error)]
pub enum TxnFileError {
    /// A system call failed.
    #[error("{path}: {source}", path = path.display())]
    Io {
        /// The log.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The file is too short for a header.
    #[error("{0} is empty or has no whole header")]
    NoHeader(String),
    /// The length of a record is impossible, so the start of the next record is unknown.
    #[error("Unreasonable length = {length} at offset {offset}")]
    Length {
        /// The length in the file.
        length: i32,
        /// The start of the record.
        offset: u64,
    },
}

impl From<TxnFileError> for ToolError {
    fn from(error: TxnFileError) -> ToolError {
        ToolError::unexpected(error)
    }
}

/// The first line of a dump.
pub(super) fn header_line(header: &FileHeader) -> String {
    let FileHeader { dbid, version, .. } = header;
    format!("ZooKeeper Transactional Log File with dbid {dbid} txnlog format version {version}")
}

/// Opens a log and checks its header.
pub(super) fn open_log(log: &Path, is_chatty: bool) -> Result<(TxnRecords, FileHeader), ToolError> {
    let (records, header) = TxnRecords::open(log, is_chatty)?;
    if header.magic != TXNLOG_MAGIC {
        let name = log.file_name().unwrap_or_default().to_string_lossy();
        let message = format!("Invalid magic number for {name}");
        return Err(ToolError::new(ExitCode::InvalidInvocation, message));
    }
    Ok((records, header))
}

/// A record in the reader's memory.
#[derive(Debug, Clone, Copy)]
pub(super) struct TxnRecord<'a> {
    /// Its offset in the file.
    pub offset: u64,
    /// The stored checksum.
    pub stored_checksum: i64,
    /// The correct checksum of the payload.
    pub checksum: i64,
    /// The transaction.
    pub payload: &'a [u8],
    /// Whether 'B' follows it. If not, the next record's place is doubtful.
    pub has_trailer: bool,
}

impl TxnRecord<'_> {
    /// Whether the payload matches its checksum.
    pub(super) fn is_sound(&self) -> bool {
        self.stored_checksum == self.checksum
    }

    /// Appends the record in its stored form, with this checksum.
    pub(super) fn encode(&self, checksum: i64, out: &mut Vec<u8>) {
        out.extend_from_slice(&checksum.to_be_bytes());
        // Fits: it was read as a 32-bit length.
        out.extend_from_slice(&(self.payload.len() as u32).to_be_bytes());
        out.extend_from_slice(self.payload);
        out.push(RECORD_TRAILER);
    }
}

/// The parts of a record besides its payload.
struct Frame {
    stored_checksum: i64,
    checksum: i64,
    has_trailer: bool,
}

impl Frame {
    fn is_whole(&self) -> bool {
        self.has_trailer && self.stored_checksum == self.checksum
    }
}

/// The checksum and the length at the beginning of a record.
fn parse_head(bytes: &[u8]) -> Option<(i64, i32)> {
    let mut head = Input::unbounded(bytes);
    Some((head.read_i64().ok()?, head.read_i32().ok()?))
}

/// Reads a log from front to back, and keeps one record in memory.
pub(super) struct TxnRecords {
    path: PathBuf,
    input: BufReader<File>,
    /// The next record.
    offset: u64,
    record_bytes_max: u64,
    payload: Vec<u8>,
    /// Shows how much was read.
    pub progress: Progress,
}

impl TxnRecords {
    /// Opens a log and reads its header. The caller has to check the magic number. `is_chatty`: the
    /// caller prints all records.
    pub(super) fn open(
        path: &Path,
        is_chatty: bool,
    ) -> Result<(TxnRecords, FileHeader), TxnFileError> {
        let at_path = |source| TxnFileError::Io { path: path.to_owned(), source };
        let file = File::open(path).map_err(at_path)?;
        let size = file.metadata().map_err(at_path)?.len();
        let mut records = TxnRecords {
            path: path.to_owned(),
            input: BufReader::with_capacity(BUFFER_BYTES, file),
            offset: FILE_HEADER_BYTES,
            record_bytes_max: record_bytes_max().map_err(at_path)?,
            payload: Vec::new(),
            progress: Progress::new(size, is_chatty),
        };
        let header = match records.take(FILE_HEADER_BYTES)? {
            true => FileHeader::decode(&mut Input::unbounded(&records.payload)).ok(),
            false => None,
        };
        let header = header.ok_or_else(|| TxnFileError::NoHeader(path.display().to_string()))?;
        Ok((records, header))
    }

    /// The next record; `None` where Java prints "EOF reached": at an empty record, at the end of
    /// the file, or if the file ends within a payload.
    pub(super) fn next_record(&mut self) -> Result<Option<TxnRecord<'_>>, TxnFileError> {
        let offset = self.offset;
        self.progress.advance(offset);
        let mut frame = self.read_frame();
        let is_sound = match &frame {
            Ok(Some(frame)) => frame.is_whole(),
            // This is the end. A caller that read on while a server writes might never come to
            // another one.
            Ok(None) => true,
            Err(_) => false,
        };
        // A server may have been writing the record. Then it is whole by now.
        if !is_sound && self.is_written_now() {
            let at_path = |source| TxnFileError::Io { path: self.path.clone(), source };
            self.input.seek(SeekFrom::Start(offset)).map_err(at_path)?;
            frame = self.read_frame();
        }
        let Some(Frame { stored_checksum, checksum, has_trailer }) = frame? else {
            return Ok(None);
        };
        self.offset += HEAD_BYTES + self.payload.len() as u64 + 1;
        let payload = &self.payload;
        Ok(Some(TxnRecord { offset, stored_checksum, checksum, payload, has_trailer }))
    }

    /// Reads the record at the reader's place, with its payload.
    fn read_frame(&mut self) -> Result<Option<Frame>, TxnFileError> {
        if !self.take(HEAD_BYTES)? {
            return Ok(None);
        }
        let Some((stored_checksum, length)) = parse_head(&self.payload) else { return Ok(None) };
        let bytes = match u64::try_from(length) {
            Ok(0) => return Ok(None),
            Ok(bytes) if bytes <= self.record_bytes_max => bytes,
            _ => return Err(TxnFileError::Length { length, offset: self.offset }),
        };
        if !self.take(bytes)? {
            return Ok(None);
        }
        let has_trailer = self.read_trailer()? == Some(RECORD_TRAILER);
        let checksum = simd_adler32::adler32(&self.payload.as_slice()).into();
        Ok(Some(Frame { stored_checksum, checksum, has_trailer }))
    }

    /// Whether a whole record is at the reader's place by now. Reads the file, not the buffer.
    fn is_written_now(&self) -> bool {
        let file = self.input.get_ref();
        let read = |offset: u64, bytes: u64| {
            // No memory for a length that the file does not have.
            let end = offset.checked_add(bytes)?;
            file.metadata().ok().filter(|file| file.is_file() && end <= file.len())?;
            let mut found = vec![0; usize::try_from(bytes).ok()?];
            file.read_exact_at(&mut found, offset).ok().map(|()| found)
        };
        let whole = || {
            let (checksum, length) = parse_head(&read(self.offset, HEAD_BYTES)?)?;
            let length = u64::try_from(length).ok();
            let bytes = length.filter(|bytes| (1..=self.record_bytes_max).contains(bytes))?;
            let payload = self.offset + HEAD_BYTES;
            if read(payload + bytes, 1)? != [RECORD_TRAILER] {
                return None;
            }
            let payload = read(payload, bytes)?;
            Some(i64::from(simd_adler32::adler32(&payload.as_slice())) == checksum)
        };
        whole().unwrap_or(false)
    }

    /// The offset of any data after the last record that `next_record` has returned. Zeros are
    /// padding, and do not count, nor do records that a server has added meanwhile.
    pub(super) fn data_after(&mut self) -> Result<Option<u64>, TxnFileError> {
        let mut at = self.offset + NOTE_BYTES_MAX;
        let at_path = |source| TxnFileError::Io { path: self.path.clone(), source };
        self.input.seek(SeekFrom::Start(at)).map_err(at_path)?;
        loop {
            let bytes = self.input.fill_buf().map_err(at_path)?;
            if bytes.is_empty() {
                return Ok(None);
            }
            if let Some(place) = bytes.iter().position(|byte| *byte != 0) {
                let found = at + place as u64;
                return Ok((!self.is_written_now()).then_some(found));
            }
            let count = bytes.len();
            self.input.consume(count);
            at += count as u64;
            self.progress.advance(at);
        }
    }

    /// Reads `bytes` bytes into `payload`. Returns false if the file ends before that.
    fn take(&mut self, bytes: u64) -> Result<bool, TxnFileError> {
        self.payload.clear();
        // Grows with the bytes that arrive. A claimed length costs no memory.
        let read = Read::take(&mut self.input, bytes).read_to_end(&mut self.payload);
        let at_path = |source| TxnFileError::Io { path: self.path.clone(), source };
        Ok(read.map_err(at_path)? as u64 == bytes)
    }

    fn read_trailer(&mut self) -> Result<Option<u8>, TxnFileError> {
        let bytes = self.input.fill_buf();
        let at_path = |source| TxnFileError::Io { path: self.path.clone(), source };
        let trailer = bytes.map_err(at_path)?.first().copied();
        self.input.consume(usize::from(trailer.is_some()));
        Ok(trailer)
    }
}

/// Java's limit, if it is higher: `jute.maxbuffer`, and as much again for everything except data.
fn record_bytes_max() -> io::Result<u64> {
    let system = system_properties().map_err(io::Error::other)?;
    let buffer_bytes_max = system.int("jute.maxbuffer", 0);
    Ok(RECORD_BYTES_MAX.max(u64::try_from(buffer_bytes_max).unwrap_or(0).saturating_mul(2)))
}
