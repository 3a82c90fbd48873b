//! The content of a file, whatever its name. Servers go by the names. A tool may find a log or a
//! snapshot that somebody has renamed, and that no server reads any more.

use std::io::Read;
use std::path::Path;

use super::disk::Disk;
use super::error::{AtPath, PersistenceError, packed_with};
use super::file_snap::SnapshotTrailer;
use super::log_reader::{FILE_HEADER_BYTES, RECORD_HEAD_BYTES, TXN_HEADER_BYTES};
use super::snap_stream::SnapReader;
use super::snapshot_check::SnapshotCheck;
use super::stream_mode::StreamMode;
use crate::jute::{Input, Jute};
use crate::proto::file::{SNAP_MAGIC, TXNLOG_MAGIC};
use crate::proto::{TxnHeader, Zxid};

/// What a file holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileContent {
    /// A log.
    Log,
    /// A log that somebody has packed, and its first transaction; `Zxid::NONE` if it has none.
    PackedLog(Zxid),
    /// A snapshot with this compression, and the sections after its tree. `None`: it is not whole.
    Snapshot(StreamMode, Option<SnapshotTrailer>),
    /// Something that this program has packed.
    Packed(&'static str),
    /// Something else, or nothing.
    Other,
}

impl FileContent {
    /// Looks into a file. Reads a snapshot to its end, and only the beginning of anything else.
    /// Errors: the system cannot read it.
    pub fn of(disk: &dyn Disk, path: &Path) -> Result<FileContent, PersistenceError> {
        /// Up to the header of the first transaction in a log.
        const HEAD_BYTES: usize = FILE_HEADER_BYTES as usize + RECORD_HEAD_BYTES + TXN_HEADER_BYTES;
        let (mut stream, mode) = SnapReader::open_by_content(disk, path)?;
        let mut head = Vec::new();
        let read = Read::take(&mut stream, HEAD_BYTES as u64).read_to_end(&mut head);
        if mode == StreamMode::Checked {
            read.at("read", path)?;
        }
        let magic = head.first_chunk().map_or(0, |bytes| i32::from_be_bytes(*bytes));
        Ok(match (magic, mode) {
            (TXNLOG_MAGIC, StreamMode::Checked) => FileContent::Log,
            (TXNLOG_MAGIC, _) => {
                let first = FILE_HEADER_BYTES as usize + RECORD_HEAD_BYTES;
                let first = head.get(first..).unwrap_or_default();
                let first = TxnHeader::decode(&mut Input::unbounded(first));
                FileContent::PackedLog(first.map_or(Zxid::NONE, |header| header.zxid))
            }
            (SNAP_MAGIC, _) => {
                let mut check = SnapshotCheck::default();
                check.push(&head);
                FileContent::Snapshot(mode, check.finish_with(stream))
            }
            (_, StreamMode::Gzip) => FileContent::Packed("gzip"),
            (_, StreamMode::Snappy) => FileContent::Packed("snappy"),
            (_, StreamMode::Checked) => {
                packed_with(magic).map_or(FileContent::Other, FileContent::Packed)
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::sync::Arc;

    use super::super::file_snap::{FileSnap, Sessions};
    use super::super::testing::{FakeSource, FakeTree, entry, log_in, sim_dir};
    use super::*;

    #[test]
    fn logs_and_snapshots_are_known_under_any_name() {
        let (sim, disk, dir) = sim_dir();
        let mut log = log_in(&disk, &dir);
        (5..=7).for_each(|zxid| log.append(&entry(zxid)).unwrap());
        log.close().unwrap();
        let path = dir.join("renamed");
        let check = |bytes: &[u8], expected: FileContent| {
            sim.put(&path, bytes);
            assert_eq!(FileContent::of(disk.as_ref(), &path).unwrap(), expected);
        };
        let gzip = |bytes: &[u8]| {
            let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
            packed.write_all(bytes).unwrap();
            packed.finish().unwrap()
        };
        let log = sim.read(&dir.join("log.5")).unwrap();
        check(&log, FileContent::Log);
        check(&gzip(&log), FileContent::PackedLog(Zxid(5)));
        check(&gzip(&log[..16]), FileContent::PackedLog(Zxid::NONE));
        for mode in [StreamMode::Checked, StreamMode::Gzip, StreamMode::Snappy] {
            let snap = FileSnap::new(Arc::clone(&disk), dir.clone(), mode);
            let trailer = SnapshotTrailer { digest: None, last_processed_zxid: Some(Zxid(7)) };
            let tree = FakeTree::with(1..=300);
            let mut source = FakeSource { trailer, ..FakeSource::new(&tree) };
            let written = snap.serialize(Zxid(7), &Sessions::new(), &mut source).unwrap();
            let bytes = sim.read(&written.path).unwrap();
            check(&bytes, FileContent::Snapshot(mode, Some(trailer)));
        }
        let snapshot = sim.read(&dir.join("snapshot.7")).unwrap();
        let half = &snapshot[..snapshot.len() / 2];
        check(half, FileContent::Snapshot(StreamMode::Checked, None));
        check(&gzip(b"notes"), FileContent::Packed("gzip"));
        check(&gzip(b"notes")[..9], FileContent::Packed("gzip"));
        check(&[0x28, 0xb5, 0x2f, 0xfd, 1], FileContent::Packed("zstd"));
        for other in [&b""[..], b"ZK", b"notes", &[0; 100]] {
            check(other, FileContent::Other);
        }
    }
}
