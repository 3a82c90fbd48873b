//! The faults in which an operator, or an operator's job, removes files of a running server.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use crate::compare::faults::case::Kind;

/// The files of each kind that the cleanup job keeps.
const KEPT_COUNT: usize = 3;

/// Removes what this fault removes from the two `version-2` directories, which may be the same.
pub(super) fn remove_files(kind: Kind, log_dir: &Path, snap_dir: &Path) -> io::Result<()> {
    match kind {
        Kind::RemovedLogs => keep_newest(log_dir, "log.", 0),
        Kind::RemovedSnapshots => keep_newest(snap_dir, "snapshot.", 0),
        Kind::Cleanup => {
            keep_newest(log_dir, "log.", KEPT_COUNT)?;
            keep_newest(snap_dir, "snapshot.", KEPT_COUNT)
        }
        _ => Ok(()),
    }
}

/// Sorts by time, as `ls -t` does in such jobs.
fn keep_newest(dir: &Path, prefix: &str, count: usize) -> io::Result<()> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(prefix)
            && let Some(metadata) = unless_gone(entry.metadata())?
        {
            files.push((metadata.modified()?, entry.path()));
        }
    }
    files.sort();
    for (_, path) in files.iter().rev().skip(count) {
        unless_gone(fs::remove_file(path))?;
    }
    Ok(())
}

/// The server may have renamed or removed a file since the listing.
fn unless_gone<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}
