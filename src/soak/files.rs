//! What the files of a server show: its snapshots, its purges, and alarming lines in its log.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, DirEntry, File};
use std::io::{self, BufRead, BufReader, Seek, SeekFrom};
use std::path::PathBuf;

/// Parts of the lines about a panic and about a digest mismatch, which are Java's too.
const ALARMS: [&str; 3] = ["panicked at", "First digest mismatch", "Digests are not matching"];

#[derive(Debug, Default)]
pub(super) struct Files {
    pub folder: PathBuf,
    /// The snapshots that have appeared.
    pub snapshots: usize,
    /// The snapshots that have gone.
    pub purged: usize,
    present: BTreeSet<OsString>,
    log_offset: u64,
}

impl Files {
    pub(super) fn new(folder: PathBuf) -> Files {
        Files { folder, ..Files::default() }
    }

    pub(super) fn count_snapshots(&mut self) {
        // A snapshot that is being written has a further suffix.
        let is_snapshot = |name: &OsString| {
            let zxid = name.to_str().and_then(|name| name.strip_prefix("snapshot."));
            zxid.is_some_and(|zxid| u64::from_str_radix(zxid, 16).is_ok())
        };
        let names = self.data().map(|entry| entry.file_name());
        let now: BTreeSet<_> = names.filter(is_snapshot).collect();
        self.snapshots += now.difference(&self.present).count();
        self.purged += self.present.difference(&now).count();
        self.present = now;
    }

    pub(super) fn data_kib(&self) -> u64 {
        self.data().flat_map(|entry| entry.metadata()).map(|file| file.len()).sum::<u64>() / 1024
    }

    /// The first alarming line among those that are new since the last call.
    pub(super) fn alarm(&mut self) -> io::Result<Option<String>> {
        let mut log = BufReader::new(File::open(self.folder.join("log"))?);
        log.seek(SeekFrom::Start(self.log_offset))?;
        let mut line = Vec::new();
        while log.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
            self.log_offset += line.len() as u64;
            let text = String::from_utf8_lossy(&line);
            if ALARMS.iter().any(|alarm| text.contains(alarm)) {
                return Ok(Some(text.trim_end().to_owned()));
            }
            line.clear();
        }
        Ok(None)
    }

    /// A new server has no such directory yet.
    fn data(&self) -> impl Iterator<Item = DirEntry> {
        fs::read_dir(self.folder.join("data/version-2")).into_iter().flatten().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alarm_is_found_once_even_if_its_line_comes_in_parts() {
        let folder = tempfile::tempdir().unwrap();
        let mut files = Files::new(folder.path().into());
        fs::write(folder.path().join("log"), "fine\nFirst digest mis").unwrap();
        assert_eq!(files.alarm().unwrap(), None);
        fs::write(folder.path().join("log"), "fine\nFirst digest mismatch\n").unwrap();
        assert_eq!(files.alarm().unwrap().unwrap(), "First digest mismatch");
        assert_eq!(files.alarm().unwrap(), None);
    }
}
