//! Copies one state of a server that may be running: a whole snapshot, and the whole records of the
//! logs after it. The bytes stay the server's own, so the copies read what a migration would.

use std::fs::{self, File};
use std::io::{self, BufRead, Read};
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};

use crate::persistence::file_names::{
    SNAPSHOT_FILE_PREFIX, ZxidFile, find_logs, log_files_from, sort_data_dir,
};
use crate::persistence::real_disk::RealDisk;
use crate::persistence::{History, Listing, LogTail, SnapReader, SnapshotCheck, VERSION_DIR};
use crate::proto::Zxid;

/// The `version-2` directories of a server.
#[derive(Clone)]
pub(super) struct Directories {
    pub snap_dir: PathBuf,
    pub log_dir: PathBuf,
}

/// The files of a state. They are open, so a purge cannot take them away.
pub(super) struct State {
    /// Each with the length that belongs to the state.
    files: Vec<(PathBuf, File, u64)>,
    /// That of the logs, and of the snapshot without compression.
    pub plain_bytes: u64,
}

impl Directories {
    pub(super) fn of(data_dir: &Path, log_dir: &Path) -> Directories {
        Directories { snap_dir: data_dir.join(VERSION_DIR), log_dir: log_dir.join(VERSION_DIR) }
    }

    /// Oldest first.
    pub(super) fn snapshots(&self) -> anyhow::Result<Vec<ZxidFile>> {
        Ok(sort_data_dir(&RealDisk, &self.snap_dir, SNAPSHOT_FILE_PREFIX)?)
    }

    /// The log that can hold `zxid`, and the later ones.
    pub(super) fn logs_from(&self, zxid: Zxid) -> anyhow::Result<Vec<ZxidFile>> {
        Ok(log_files_from(&find_logs(&RealDisk, &self.log_dir)?, zxid).to_vec())
    }

    /// The state after `last`, or the newest one.
    pub(super) fn state(&self, last: Option<Zxid>) -> anyhow::Result<State> {
        let is_wanted = |zxid: Zxid| last.is_none_or(|last| zxid <= last);
        let mut state = State { files: Vec::new(), plain_bytes: 0 };
        let list = || Listing::read(&RealDisk, &self.log_dir, &self.snap_dir);
        let History { snapshot, .. } = History::of(list()?, |file| {
            let read = is_wanted(file.zxid).then(|| read_snapshot(file)).flatten();
            let Some((_, bytes)) = read.filter(|(end, _)| is_wanted(*end)) else { return false };
            state.plain_bytes = bytes;
            true
        });
        if let Some(ZxidFile { path, .. }) = &snapshot {
            state.add(path, fs::metadata(path)?.len())?;
        }
        // They are listed after the snapshot was complete, so they have all that it holds in part.
        let History { logs, .. } = History::of(list()?, |file| Some(file) == snapshot.as_ref());
        // Java 3.4 begins without a snapshot.
        let has_start =
            snapshot.is_some() || logs.first().is_some_and(|log| log.zxid.counter() == 1);
        ensure!(has_start, "{} has no whole snapshot to begin with", self.snap_dir.display());
        for file in logs {
            let (mut log, mut end) = (LogTail::open(&RealDisk, file.clone(), 0)?, None);
            while let Some(record) = log.next_record()?.filter(|record| is_wanted(record.zxid)) {
                end = Some(record.offset + log.bytes().len() as u64);
            }
            end.map_or(Ok(()), |end| state.add(&file.path, end))?;
            state.plain_bytes += end.unwrap_or(0);
        }
        Ok(state)
    }
}

/// The last transaction of which a snapshot is known to hold a part, and its length without
/// compression. `None` if it is not whole, as while Java writes it.
fn read_snapshot(file: &ZxidFile) -> Option<(Zxid, u64)> {
    let mut reader = SnapReader::open(&RealDisk, &file.path).ok()?;
    let (mut check, mut bytes) = (SnapshotCheck::default(), 0);
    while let piece @ [_, ..] = reader.fill_buf().ok()? {
        let length = piece.len();
        check.push(piece);
        reader.consume(length);
        bytes += length as u64;
    }
    let trailer = check.finish()?;
    let end = trailer.last_processed_zxid.max(trailer.digest.map(|digest| digest.zxid));
    Some((end.unwrap_or(file.zxid), bytes))
}

impl State {
    fn add(&mut self, path: &Path, bytes: u64) -> anyhow::Result<()> {
        let file = File::open(path).with_context(|| path.display().to_string())?;
        self.files.push((path.to_owned(), file, bytes));
        Ok(())
    }

    /// Creates the directory `to` with the files.
    pub(super) fn copy(&self, to: &Path) -> anyhow::Result<()> {
        fs::create_dir_all(to)?;
        for (path, file, bytes) in &self.files {
            io::Seek::rewind(&mut &*file)?;
            let mut copy = File::create_new(to.join(path.file_name().unwrap_or_default()))?;
            let copied = io::copy(&mut file.take(*bytes), &mut copy).context("copying the data")?;
            ensure!(copied == *bytes, "the server has cut {}. Try again", path.display());
        }
        Ok(())
    }
}
