//! The disk as the doctor sees it. Nothing can be changed there, and a line on the terminal shows how much
//! was read.

use std::fmt;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::common::progress::Progress;
use crate::common::sync::{Mutex, Rank};
use crate::persistence::disk::{Disk, InputFile, LogFile, OutputFile};
use crate::persistence::real_disk::RealDisk;

/// The real files. Clones share the progress.
#[derive(Clone)]
pub(super) struct WatchedDisk(Arc<ReadProgress>);

struct ReadProgress {
    /// The bytes that were read, by any thread. Only the progress shows them, so their order does not
    /// matter.
    bytes: AtomicU64,
    progress: Mutex<Option<Progress>>,
}

impl WatchedDisk {
    /// About `total` bytes will be read.
    pub(super) fn new(total: u64) -> WatchedDisk {
        let progress = Mutex::new(Rank::Leaf, Some(Progress::new(total, false)));
        WatchedDisk(Arc::new(ReadProgress { bytes: AtomicU64::new(0), progress }))
    }

    /// Removes the line for good, before the report is printed.
    pub(super) fn finish(&self) {
        let progress = self.0.progress.lock().take();
        drop(progress);
    }
}

impl ReadProgress {
    fn count(&self, bytes: usize) {
        let bytes = bytes as u64;
        let total = self.bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        // Another thread that shows its own progress makes up for this one, so nobody waits.
        if let Some(mut progress) = self.progress.try_lock()
            && let Some(progress) = progress.as_mut()
        {
            progress.advance(total);
        }
    }
}

impl fmt::Debug for WatchedDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WatchedDisk")
    }
}

fn refused<T>() -> io::Result<T> {
    Err(ErrorKind::ReadOnlyFilesystem.into())
}

impl Disk for WatchedDisk {
    fn create_log(&self, _: &Path, _: i64) -> io::Result<Box<dyn LogFile>> {
        refused()
    }

    fn create(&self, _: &Path) -> io::Result<Box<dyn OutputFile>> {
        refused()
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn InputFile>> {
        let file = RealDisk.open(path)?;
        Ok(Box::new(WatchedFile { file, reading: Arc::clone(&self.0) }))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        RealDisk.list(dir)
    }

    fn exists(&self, path: &Path) -> bool {
        RealDisk.exists(path)
    }

    fn can_write(&self, dir: &Path) -> bool {
        RealDisk.can_write(dir)
    }

    fn cut_log(&self, _: &Path, _: u64, _: &[u8]) -> io::Result<()> {
        refused()
    }

    fn sync_file(&self, _: &Path) -> io::Result<()> {
        refused()
    }

    fn rename(&self, _: &Path, _: &Path) -> io::Result<()> {
        refused()
    }

    fn hard_link(&self, _: &Path, _: &Path) -> io::Result<()> {
        refused()
    }

    fn remove(&self, _: &Path) -> io::Result<()> {
        refused()
    }

    fn create_dir_all(&self, _: &Path) -> io::Result<()> {
        refused()
    }

    fn sync_dir(&self, _: &Path) -> io::Result<()> {
        refused()
    }

    fn modified_s(&self, path: &Path) -> io::Result<i64> {
        RealDisk.modified_s(path)
    }
}

struct WatchedFile {
    file: Box<dyn InputFile>,
    reading: Arc<ReadProgress>,
}

impl InputFile for WatchedFile {
    fn read_at(&mut self, offset: u64, out: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(offset, out)?;
        self.reading.count(count);
        Ok(count)
    }

    fn size(&self) -> io::Result<u64> {
        self.file.size()
    }

    fn next_data(&mut self, offset: u64) -> io::Result<Option<u64>> {
        self.file.next_data(offset)
    }
}
