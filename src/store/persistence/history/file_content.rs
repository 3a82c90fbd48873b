//! What a file begins like, whatever its name. Servers go by names alone, so a tool needs this to
//! notice a log or snapshot that somebody has renamed.

use std::io::Read;
use std::path::Path;

use crate::persistence::disk::Disk;
use crate::persistence::error::{PersistenceError, packed_with};
use crate::persistence::snap_stream::SnapReader;
use crate::persistence::snapshot::stream_mode::StreamMode;
use crate::proto::file::{SNAP_MAGIC, TXNLOG_MAGIC};

/// What a file begins like.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileContent {
    /// A log that is not compressed.
    Log,
    /// A snapshot with this compression.
    Snapshot(StreamMode),
    /// Anything else that is compressed.
    Packed,
    /// Something else, or nothing.
    Other,
}

impl FileContent {
    /// Reads the first bytes of a file. Errors: the system cannot read it.
    pub fn of(disk: &dyn Disk, path: &Path) -> Result<FileContent, PersistenceError> {
        let (mut stream, mode) = SnapReader::open_by_content(disk, path)?;
        let mut head = [0; 4];
        let magic = stream.read_exact(&mut head).ok().map(|()| i32::from_be_bytes(head));
        Ok(match (magic, mode) {
            (Some(SNAP_MAGIC), _) => FileContent::Snapshot(mode),
            (_, StreamMode::Gzip | StreamMode::Snappy) => FileContent::Packed,
            (Some(TXNLOG_MAGIC), _) => FileContent::Log,
            _ if magic.and_then(packed_with).is_some() => FileContent::Packed,
            _ => FileContent::Other,
        })
    }
}
