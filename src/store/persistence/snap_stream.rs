//! The byte streams of snapshots: `org.apache.zookeeper.server.persistence.SnapStream`.
//!
//! A snapshot is one stream of bytes with a running Adler-32. It is stored plain, as gzip, or in
//! the framing of snappy-java's `SnappyOutputStream`:
//!
//! ```text
//! header  82 53 4e 41 50 50 59 00 ("\x82SNAPPY\0") · int version 1 · int compatible version 1
//! block   int length · raw snappy block (of up to 32 KiB uncompressed)
//! ```
//!
//! A seal is the checksum of everything before it as a long, then the string "/".

use std::io::{self, BufRead, Read, Write};
use std::num::NonZeroUsize;
use std::path::Path;
use std::time::Instant;

use flate2::Compression;
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;
use simd_adler32::Adler32;

use super::disk::{Disk, InputFile, OutputFile, read_full};
use super::error::{AtPath, PersistenceError};
use super::file_names::{SNAPSHOT_FILE_PREFIX, zxid_from_name};
use super::snapshot::read_ahead::{self, ReadAhead};
use super::snapshot::stream_mode::StreamMode;
use super::snapshot::sync_pace::{Pace, SyncSteps};
use crate::jute::OutputExt;

/// The number of bytes to write at once.
const BUFFER_BYTES: usize = 512 << 10;
/// The number of bytes to read at once. They are still in the processor's cache when they are
/// decoded.
const READ_BYTES: usize = 128 << 10;
/// The beginning of a new snapshot that stays in the system's cache, for a quick restart. The rest
/// of a large one would push out what the machine needs now.
const CACHED_BYTES_MAX: u64 = 256 << 20;
/// Longer files are read by a thread of their own.
const READ_HERE_BYTES_MAX: u64 = 1 << 20;
/// The number of bytes to decompress at once. It fits the cache.
const INFLATED_BYTES: usize = 64 << 10;
const SNAPPY_MAGIC: [u8; 8] = *b"\x82SNAPPY\0";
/// Magic, version, compatible version.
const SNAPPY_HEADER_BYTES: usize = 16;
/// Uncompressed bytes of a block, as `SnappyOutputStream` makes them by default.
const SNAPPY_BLOCK_BYTES: usize = 32 << 10;
/// Larger blocks count as damage, compressed or not. (Java writers can make blocks of up to 512
/// MiB, but ZooKeeper always uses the default size.)
const SNAPPY_BLOCK_BYTES_MAX: usize = 64 << 20;
/// Bytes of a seal.
pub(super) const SEAL_BYTES: usize = 13;
/// The end of every seal: the string "/".
const SEAL_PATH: [u8; 5] = [0, 0, 0, 1, b'/'];

/// Java's quick check (`SnapStream.isValidSnapshot`): looks at the name, and at the last bytes of a
/// plain file or the first ones of a compressed one. A damaged file may pass.
pub fn is_valid_snapshot(disk: &dyn Disk, path: &Path) -> Result<bool, PersistenceError> {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    if zxid_from_name(name, SNAPSHOT_FILE_PREFIX).is_none() {
        return Ok(false);
    }
    let mut file = disk.open(path).at("open", path)?;
    let size = file.size().at("stat", path)?;
    let check = |file: &mut dyn InputFile, offset, want: &[u8]| {
        let mut bytes = vec![0; want.len()];
        let count = read_full(file, offset, &mut bytes).at("read", path)?;
        Ok(count == want.len() && bytes == want)
    };
    match StreamMode::of_file(name) {
        StreamMode::Checked if size < 10 => Ok(false),
        StreamMode::Checked => check(file.as_mut(), size - SEAL_PATH.len() as u64, &SEAL_PATH),
        StreamMode::Gzip => check(file.as_mut(), 0, &[0x1f, 0x8b]),
        StreamMode::Snappy => check(file.as_mut(), 0, &SNAPPY_MAGIC),
    }
}

/// Reads the whole file and verifies its last seal, without decoding the content. All errors except
/// those of opening the file count as damage.
pub fn verify_last_seal(disk: &dyn Disk, path: &Path) -> Result<bool, PersistenceError> {
    let (stored, _) = StoredBytes::open(disk, path)?;
    let mut stream = expand(buffered(stored), mode_of(path));
    // The last bytes may be the seal, so they stay out of the checksum.
    let mut tail: Vec<u8> = Vec::new();
    let mut adler = Adler32::new();
    loop {
        let chunk = match stream.fill_buf() {
            Ok([]) => break,
            Ok(chunk) => chunk,
            Err(_) => return Ok(false),
        };
        tail.extend_from_slice(chunk);
        let count = chunk.len();
        stream.consume(count);
        let certain = tail.len().saturating_sub(SEAL_BYTES);
        adler.write(tail.drain(..certain).as_slice());
    }
    Ok(tail == seal(adler.finish()))
}

/// The bytes of a seal.
pub(super) fn seal(checksum: u32) -> Vec<u8> {
    let mut out = Vec::with_capacity(SEAL_BYTES);
    out.put_i64(checksum.into());
    out.extend_from_slice(&SEAL_PATH);
    out
}

/// Writes a snapshot's stream into a file: checksum, compression, large writes.
pub struct SnapWriter {
    adler: Adler32,
    bytes: u64,
    encoder: Encoder,
}

enum Encoder {
    Checked(IncrementalSyncFile),
    Gzip(Box<GzEncoder<IncrementalSyncFile>>),
    Snappy(Box<SnappyWriter>),
}

impl SnapWriter {
    /// Begins a stream.
    pub fn new(file: Box<dyn OutputFile>, mode: StreamMode) -> SnapWriter {
        let buffer = Vec::with_capacity(BUFFER_BYTES);
        let file =
            IncrementalSyncFile { file, buffer, written: 0, synced: 0, steps: SyncSteps::new() };
        let encoder = match mode {
            StreamMode::Checked => Encoder::Checked(file),
            // Java's default level is also zlib's 6.
            StreamMode::Gzip => Encoder::Gzip(Box::new(GzEncoder::new(file, Compression::new(6)))),
            StreamMode::Snappy => Encoder::Snappy(Box::new(SnappyWriter::new(file))),
        };
        SnapWriter { adler: Adler32::new(), bytes: 0, encoder }
    }

    /// Appends bytes.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.adler.write(bytes);
        self.bytes += bytes.len() as u64;
        match &mut self.encoder {
            Encoder::Checked(file) => file.write_all(bytes),
            Encoder::Gzip(encoder) => encoder.write_all(bytes),
            Encoder::Snappy(encoder) => encoder.write_all(bytes),
        }
    }

    /// Sets how much of the disk's time to leave to others, for example the log.
    pub fn set_pace(&mut self, pace: Pace) {
        let file = match &mut self.encoder {
            Encoder::Checked(file) => file,
            Encoder::Gzip(encoder) => encoder.get_mut(),
            Encoder::Snappy(encoder) => &mut encoder.file,
        };
        file.steps.pace = pace;
    }

    /// Appends a seal over all bytes so far (`SnapStream.sealStream`).
    pub fn seal(&mut self) -> io::Result<()> {
        self.write(&seal(self.adler.finish()))
    }

    /// Writes all buffered bytes and makes the file durable. Returns the length of the stream before
    /// compression.
    pub fn finish(self) -> io::Result<u64> {
        let mut file = match self.encoder {
            Encoder::Checked(file) => file,
            Encoder::Gzip(encoder) => encoder.finish()?,
            Encoder::Snappy(encoder) => encoder.finish()?,
        };
        file.write_out()?;
        file.sync()?;
        Ok(self.bytes)
    }
}

/// The file below the encoders. Collects large writes, and syncs in steps.
struct IncrementalSyncFile {
    file: Box<dyn OutputFile>,
    buffer: Vec<u8>,
    written: u64,
    synced: u64,
    steps: SyncSteps,
}

impl IncrementalSyncFile {
    fn write_out(&mut self) -> io::Result<()> {
        let end = self.written + self.buffer.len() as u64;
        self.file.write(&self.buffer)?;
        self.written = end;
        self.buffer.clear();
        let unsynced = self.written - self.synced;
        if unsynced < self.steps.step_bytes() {
            return Ok(());
        }
        let started = Instant::now();
        self.sync()?;
        std::thread::sleep(self.steps.synced(unsynced, started.elapsed()));
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        self.file.sync()?;
        let from = self.synced.max(CACHED_BYTES_MAX);
        if self.written > from {
            self.file.uncache(from, self.written - from);
        }
        self.synced = self.written;
        Ok(())
    }
}

impl Write for IncrementalSyncFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let space = BUFFER_BYTES.saturating_sub(self.buffer.len());
        let (now, _) = bytes.split_at(space.min(bytes.len()));
        self.buffer.extend_from_slice(now);
        if self.buffer.len() >= BUFFER_BYTES {
            self.write_out()?;
        }
        Ok(now.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct SnappyWriter {
    file: IncrementalSyncFile,
    encoder: snap::raw::Encoder,
    block: Vec<u8>,
    has_header: bool,
}

impl SnappyWriter {
    fn new(file: IncrementalSyncFile) -> SnappyWriter {
        let block = Vec::with_capacity(SNAPPY_BLOCK_BYTES);
        SnappyWriter { file, encoder: snap::raw::Encoder::new(), block, has_header: false }
    }

    fn write_all(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let space = SNAPPY_BLOCK_BYTES.saturating_sub(self.block.len());
            let (now, later) = bytes.split_at(space.min(bytes.len()));
            self.block.extend_from_slice(now);
            bytes = later;
            if self.block.len() >= SNAPPY_BLOCK_BYTES {
                self.write_block()?;
            }
        }
        Ok(())
    }

    fn write_block(&mut self) -> io::Result<()> {
        let mut out = Vec::new();
        if !self.has_header {
            self.has_header = true;
            out.extend_from_slice(&SNAPPY_MAGIC);
            out.put_i32(1);
            out.put_i32(1);
        }
        let compressed = self.encoder.compress_vec(&self.block).map_err(io::Error::other)?;
        out.put_bytes(Some(&compressed));
        self.block.clear();
        self.file.write_all(&out)
    }

    fn finish(mut self) -> io::Result<IncrementalSyncFile> {
        if !self.block.is_empty() || !self.has_header {
            self.write_block()?;
        }
        Ok(self.file)
    }
}

/// Reads a snapshot's stream: expands it, and keeps the checksum of the consumed bytes. Decoders
/// use [`BufRead`] or [`Read`].
pub struct SnapReader {
    source: SnapInput,
    bytes_read: u64,
}

enum SnapInput {
    /// Read by the thread that decodes.
    Here { stream: Box<dyn BufRead + Send>, adler: Adler32 },
    /// Read by another thread.
    Ahead(ReadAhead),
}

impl SnapReader {
    /// Opens a snapshot. Its name tells the compression. Another thread reads a large one, unless
    /// the decoder and the thread that builds the tree have all processors.
    pub fn open(disk: &dyn Disk, path: &Path) -> Result<SnapReader, PersistenceError> {
        let mode = mode_of(path);
        let (stored, size) = StoredBytes::open(disk, path)?;
        let processors = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
        let is_compressed = mode != StreamMode::Checked;
        if size <= READ_HERE_BYTES_MAX || (processors <= 2 && !is_compressed) {
            return Ok(SnapReader::new(buffered(stored), mode));
        }
        let ahead = match mode {
            // Straight into the blocks of that thread.
            StreamMode::Checked => ReadAhead::start(stored),
            StreamMode::Gzip => ReadAhead::start(MultiGzDecoder::new(buffered(stored))),
            StreamMode::Snappy => ReadAhead::start(SnappyReader::new(buffered(stored))),
        };
        Ok(match ahead {
            Ok(ahead) => SnapReader { source: SnapInput::Ahead(ahead), bytes_read: 0 },
            Err(error) => {
                log::debug!("Reading {} on one thread: {error}", path.display());
                SnapReader::new(buffered(StoredBytes::open(disk, path)?.0), mode)
            }
        })
    }

    /// Opens a file whose name does not tell the compression: its first bytes do. Returns that, too.
    pub(super) fn open_by_content(
        disk: &dyn Disk,
        path: &Path,
    ) -> Result<(SnapReader, StreamMode), PersistenceError> {
        let (mut stored, _) = StoredBytes::open(disk, path)?;
        let mut head = [0; SNAPPY_MAGIC.len()];
        read_full(stored.file.as_mut(), 0, &mut head).at("read", path)?;
        let mode = mode_of_content(&head);
        Ok((SnapReader::new(buffered(stored), mode), mode))
    }

    /// Reads a stream from any source, compressed as its first bytes say. Waits for these.
    pub fn by_content(mut stored: impl BufRead + Send + 'static) -> io::Result<SnapReader> {
        let mut head = Vec::new();
        stored.by_ref().take(SNAPPY_MAGIC.len() as u64).read_to_end(&mut head)?;
        let mode = mode_of_content(&head);
        Ok(SnapReader::new(io::Cursor::new(head).chain(stored), mode))
    }

    /// Reads a stream from any source, compressed as `mode` says.
    pub fn new(stored: impl BufRead + Send + 'static, mode: StreamMode) -> SnapReader {
        let source = SnapInput::Here { stream: expand(stored, mode), adler: Adler32::new() };
        SnapReader { source, bytes_read: 0 }
    }

    /// The checksum of all bytes read so far.
    pub fn checksum(&self) -> u32 {
        match &self.source {
            SnapInput::Here { adler, .. } => adler.finish(),
            SnapInput::Ahead(ahead) => ahead.checksum(),
        }
    }

    /// The number of bytes read so far, after expansion.
    pub fn bytes_read(&self) -> u64 {
        self.bytes_read
    }

    /// Reads a seal and compares it with the checksum of the bytes before it
    /// (`SnapStream.checkSealIntegrity`).
    pub fn check_seal_integrity(&mut self) -> io::Result<()> {
        let want = seal(self.checksum());
        let mut found = [0; SEAL_BYTES];
        self.read_exact(&mut found)?;
        if want != found {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "CRC corruption"));
        }
        Ok(())
    }

    /// Reads the rest, up to `bytes_max` bytes.
    pub(super) fn rest(&mut self, bytes_max: u64) -> io::Result<Vec<u8>> {
        let mut rest = Vec::new();
        Read::take(self, bytes_max).read_to_end(&mut rest)?;
        Ok(rest)
    }
}

impl Read for SnapReader {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        read_buffered(self, out)
    }
}

impl BufRead for SnapReader {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        match &mut self.source {
            SnapInput::Here { stream, .. } => stream.fill_buf(),
            SnapInput::Ahead(ahead) => ahead.fill_buf(),
        }
    }

    /// `count` is at most what the last `fill_buf` returned.
    fn consume(&mut self, count: usize) {
        self.bytes_read += count as u64;
        match &mut self.source {
            SnapInput::Here { stream, adler } if count > 0 => {
                // The last `fill_buf` left these bytes in place, so this call returns them again
                // without reading.
                if let Ok(bytes) = stream.fill_buf() {
                    adler.write(bytes.split_at(count).0);
                }
                stream.consume(count);
            }
            SnapInput::Here { .. } => {}
            SnapInput::Ahead(ahead) => ahead.consume(count),
        }
    }
}

/// The compression that the name of a file tells.
fn mode_of(path: &Path) -> StreamMode {
    StreamMode::of_file(path.file_name().and_then(|name| name.to_str()).unwrap_or_default())
}

/// The compression that the first bytes of a stream tell.
fn mode_of_content(head: &[u8]) -> StreamMode {
    match head {
        [0x1f, 0x8b, ..] => StreamMode::Gzip,
        _ if head.starts_with(&SNAPPY_MAGIC) => StreamMode::Snappy,
        _ => StreamMode::Checked,
    }
}

fn expand(stored: impl BufRead + Send + 'static, mode: StreamMode) -> Box<dyn BufRead + Send> {
    match mode {
        StreamMode::Checked => Box::new(stored),
        StreamMode::Gzip => {
            Box::new(io::BufReader::with_capacity(INFLATED_BYTES, MultiGzDecoder::new(stored)))
        }
        StreamMode::Snappy => Box::new(SnappyReader::new(stored)),
    }
}

fn buffered(stored: StoredBytes) -> impl BufRead + Send {
    io::BufReader::with_capacity(READ_BYTES, stored)
}

/// The bytes of a file, as they are stored.
struct StoredBytes {
    file: Box<dyn InputFile>,
    offset: u64,
}

impl StoredBytes {
    /// Opens a file. Returns its length as well.
    fn open(disk: &dyn Disk, path: &Path) -> Result<(StoredBytes, u64), PersistenceError> {
        let file = disk.open(path).at("open", path)?;
        let size = file.size().at("stat", path)?;
        Ok((StoredBytes { file, offset: 0 }, size))
    }
}

impl Read for StoredBytes {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(self.offset, out)?;
        self.offset += count as u64;
        Ok(count)
    }
}

/// snappy-java's `SnappyInputStream`.
struct SnappyReader<R> {
    source: R,
    decoder: snap::raw::Decoder,
    block: Vec<u8>,
    taken: usize,
    has_header: bool,
}

impl<R: Read> SnappyReader<R> {
    fn new(source: R) -> SnappyReader<R> {
        let decoder = snap::raw::Decoder::new();
        SnappyReader { source, decoder, block: Vec::new(), taken: 0, has_header: false }
    }

    /// Decodes the next block; `false` at the end.
    fn next_block(&mut self) -> io::Result<bool> {
        let damaged = |what: &str| io::Error::new(io::ErrorKind::InvalidData, what.to_owned());
        loop {
            let mut head = [0; 4];
            match read_up_to(&mut self.source, &mut head)? {
                0 if self.has_header => return Ok(false),
                4 => {}
                _ => return Err(io::ErrorKind::UnexpectedEof.into()),
            }
            let [m0, m1, m2, m3, magic_rest @ ..] = SNAPPY_MAGIC;
            if head == [m0, m1, m2, m3] {
                // A header, at the start or between two streams that were joined.
                let mut rest = [0; SNAPPY_HEADER_BYTES - 4];
                self.source.read_exact(&mut rest)?;
                if !rest.starts_with(&magic_rest) {
                    return Err(damaged("invalid snappy header"));
                }
                self.has_header = true;
                continue;
            }
            let length = usize::try_from(i32::from_be_bytes(head)).unwrap_or(usize::MAX);
            if !self.has_header || length > SNAPPY_BLOCK_BYTES_MAX {
                return Err(damaged("invalid snappy block"));
            }
            // Grows with the bytes that arrive, whatever the length claims.
            let mut compressed = Vec::new();
            Read::take(&mut self.source, length as u64).read_to_end(&mut compressed)?;
            if compressed.len() < length {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let plain = snap::raw::decompress_len(&compressed).map_err(io::Error::other)?;
            if plain > SNAPPY_BLOCK_BYTES_MAX {
                return Err(damaged("invalid snappy block"));
            }
            self.block.resize(plain, 0);
            self.decoder.decompress(&compressed, &mut self.block).map_err(io::Error::other)?;
            self.taken = 0;
            if plain > 0 {
                return Ok(true);
            }
        }
    }
}

impl<R: Read> BufRead for SnappyReader<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.taken >= self.block.len() && !self.next_block()? {
            self.block.clear();
            self.taken = 0;
        }
        Ok(self.block.split_at(self.taken).1)
    }

    fn consume(&mut self, count: usize) {
        self.taken += count;
    }
}

impl<R: Read> Read for SnappyReader<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        read_buffered(self, out)
    }
}

fn read_buffered(source: &mut impl BufRead, out: &mut [u8]) -> io::Result<usize> {
    let mut bytes = source.fill_buf()?;
    let count = bytes.read(out)?;
    source.consume(count);
    Ok(count)
}

/// Fills `out` as far as the source has bytes.
fn read_up_to(source: &mut impl Read, out: &mut [u8]) -> io::Result<usize> {
    match read_ahead::fill(source, out) {
        (count, None) => Ok(count),
        (_, Some(error)) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::super::disk::sim_disk::SimDisk;
    use super::*;

    const MODES: [StreamMode; 3] = [StreamMode::Checked, StreamMode::Gzip, StreamMode::Snappy];

    fn path(mode: StreamMode) -> PathBuf {
        format!("/snapshot.1{}", mode.file_extension()).into()
    }

    /// Bytes that compress a little.
    fn content(size: usize) -> Vec<u8> {
        let mut state = 1u32;
        let mut next = || {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            (state >> 28) as u8
        };
        (0..size).map(|_| next()).collect()
    }

    fn stored(mode: StreamMode, pieces: &[&[u8]]) -> SimDisk {
        let disk = SimDisk::default();
        let mut writer = SnapWriter::new(disk.create(&path(mode)).unwrap(), mode);
        for piece in pieces {
            writer.write(piece).unwrap();
        }
        writer.seal().unwrap();
        writer.finish().unwrap();
        disk
    }

    #[test]
    fn modes_are_told_by_name() {
        let check = |name, mode| assert_eq!(StreamMode::of_file(name), mode, "{name}");
        check("snapshot.1", StreamMode::Checked);
        check("snapshot.1.gz", StreamMode::Gzip);
        check("snapshot.1.GZ", StreamMode::Gzip);
        check("snapshot.1.snappy", StreamMode::Snappy);
        check("snapshot.1.xz", StreamMode::Checked);
        check("gz", StreamMode::Checked);
    }

    #[test]
    fn what_is_written_is_read_in_every_mode() {
        for mode in MODES {
            for size in [0, 1, 100, SNAPPY_BLOCK_BYTES - 13, SNAPPY_BLOCK_BYTES, 3 * BUFFER_BYTES] {
                let bytes = content(size);
                let (head, tail) = bytes.split_at(size / 3);
                let disk = stored(mode, &[head, tail]);
                let mut reader = SnapReader::open(&disk, &path(mode)).unwrap();
                let mut read = vec![0; size];
                reader.read_exact(&mut read).unwrap();
                assert!(read == bytes, "{mode:?} {size}");
                reader.check_seal_integrity().unwrap();
                assert!(reader.rest(10).unwrap().is_empty());
                assert!(is_valid_snapshot(&disk, &path(mode)).unwrap());
                assert!(verify_last_seal(&disk, &path(mode)).unwrap());
            }
        }
    }

    #[test]
    fn a_polite_writer_syncs_often() {
        let disk = SimDisk::default();
        let bytes = content(4 * BUFFER_BYTES);
        let mut syncs = Vec::new();
        for pace in [Pace::Urgent, Pace::Polite] {
            let calls = disk.calls();
            let file = disk.create(&path(StreamMode::Checked)).unwrap();
            let mut writer = SnapWriter::new(file, StreamMode::Checked);
            writer.set_pace(pace);
            writer.write(&bytes).unwrap();
            assert_eq!(writer.finish().unwrap(), bytes.len() as u64);
            assert!(disk.read(&path(StreamMode::Checked)).unwrap() == bytes);
            syncs.push(disk.calls() - calls);
        }
        assert!(syncs[1] > syncs[0], "{syncs:?}");
    }

    #[test]
    fn reading_through_the_buffer_counts_in_the_checksum() {
        for mode in MODES {
            let disk = stored(mode, &[&content(100_000)]);
            let mut reader = SnapReader::open(&disk, &path(mode)).unwrap();
            let mut left = 100_000;
            while left > 0 {
                let count = reader.fill_buf().unwrap().len().min(left).min(777);
                reader.consume(count);
                left -= count;
            }
            reader.check_seal_integrity().unwrap();
        }
    }

    #[test]
    fn a_cut_file_never_verifies() {
        for mode in MODES {
            let whole = stored(mode, &[&content(500)]).read(&path(mode)).unwrap();
            for cut in 0..whole.len() {
                let disk = SimDisk::default();
                disk.put(&path(mode), &whole[..cut]);
                assert!(!verify_last_seal(&disk, &path(mode)).unwrap(), "{mode:?} {cut}");
            }
        }
    }

    #[test]
    fn a_flipped_byte_is_found() {
        for mode in MODES {
            let whole = stored(mode, &[&content(500)]).read(&path(mode)).unwrap();
            for at in 0..whole.len() {
                let disk = SimDisk::default();
                let mut flipped = whole.clone();
                flipped[at] ^= 0x10;
                disk.put(&path(mode), &flipped);
                // Readers ignore the time, flags and system of a gzip header, and snappy's
                // versions.
                let is_idle = match mode {
                    StreamMode::Gzip => (3..10).contains(&at),
                    StreamMode::Snappy => (8..16).contains(&at),
                    StreamMode::Checked => false,
                };
                let verified = verify_last_seal(&disk, &path(mode)).unwrap();
                assert!(is_idle || !verified, "{mode:?} {at}");
            }
        }
    }

    #[test]
    fn the_quick_check_is_that_of_java() {
        let check = |name: &str, bytes: &[u8], want| {
            let disk = SimDisk::default();
            disk.put(Path::new(name), bytes);
            assert_eq!(is_valid_snapshot(&disk, Path::new(name)).unwrap(), want, "{name}");
        };
        check("/snapshot.1", b"12345\0\0\0\x01/", true);
        check("/snapshot.1", b"1234\0\0\0\x01/", false);
        check("/snapshot.1", b"12345\0\0\0\x01.", false);
        check("/snapshot.1", b"", false);
        check("/snapshot.1.gz", b"\x1f\x8b", true);
        check("/snapshot.1.gz", b"\x1f", false);
        check("/snapshot.1.snappy", &SNAPPY_MAGIC, true);
        check("/snapshot.1.snappy", b"\x1f\x8b", false);
        check("/snapshot.x", b"12345\0\0\0\x01/", false);
        check("/other.1", b"12345\0\0\0\x01/", false);
    }

    #[test]
    fn lengths_in_snappy_blocks_are_not_believed() {
        for length in [-1, i32::MIN, i32::MAX, 1000] {
            let mut bytes = SNAPPY_MAGIC.to_vec();
            bytes.put_i64(0x1_0000_0001);
            bytes.put_i32(length);
            bytes.extend_from_slice(&[0xff; 100]);
            let disk = SimDisk::default();
            disk.put(&path(StreamMode::Snappy), &bytes);
            let mut reader = SnapReader::open(&disk, &path(StreamMode::Snappy)).unwrap();
            assert!(reader.read_exact(&mut [0; 10]).is_err());
        }
    }
}
