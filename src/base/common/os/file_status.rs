//! The length and the inode of a file, at a cost that each commit can afford.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::{AtFlags, CWD, StatxFlags, statx};

/// What a path leads to.
pub struct FileStatus {
    /// The length.
    pub bytes: u64,
    /// Tells the file from a later one of the same name.
    pub inode: u64,
}

impl FileStatus {
    /// Avoids `metadata`, which also asks for the time of the last change. After that the file
    /// system writes the exact time of the next change to the disk with the next sync.
    pub fn of(path: &Path) -> io::Result<FileStatus> {
        let wanted = StatxFlags::SIZE | StatxFlags::INO;
        if let Ok(status) = statx(CWD, path, AtFlags::empty(), wanted)
            && StatxFlags::from_bits_retain(status.stx_mask).contains(wanted)
        {
            return Ok(FileStatus { bytes: status.stx_size, inode: status.stx_ino });
        }
        // Old kernels lack the call, and some containers forbid it.
        let metadata = fs::metadata(path)?;
        Ok(FileStatus { bytes: metadata.len(), inode: metadata.ino() })
    }
}
