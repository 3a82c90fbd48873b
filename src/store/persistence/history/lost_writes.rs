//! The file `lostWrites` beside the snapshots: this member has given up committed transactions for a leader
//! that lacks them. It has the sentence for operators. Until they remove it, nothing in `replaced` is purged.

use std::path::{Path, PathBuf};

use crate::persistence::disk::{Disk, read_full};
use crate::persistence::error::{AtPath, PersistenceError};

/// The reader ignores the rest.
const TEXT_BYTES_MAX: usize = 4096;

/// The file in this `version-2` directory.
pub fn lost_writes_file(snap_dir: &Path) -> PathBuf {
    snap_dir.join("lostWrites")
}

/// Writes the file, durably.
pub fn mark_lost_writes(
    disk: &dyn Disk,
    snap_dir: &Path,
    text: &str,
) -> Result<(), PersistenceError> {
    let path = lost_writes_file(snap_dir);
    let mut file = disk.create(&path).at("create", &path)?;
    file.write(format!("{text}\n").as_bytes()).and_then(|()| file.sync()).at("write", &path)?;
    disk.sync_dir(snap_dir).at("sync", snap_dir)
}

/// Its sentence; `None` if there is no such file.
pub fn read_lost_writes(disk: &dyn Disk, snap_dir: &Path) -> Option<String> {
    let path = Some(lost_writes_file(snap_dir)).filter(|path| disk.exists(path))?;
    let mut bytes = vec![0; TEXT_BYTES_MAX];
    let count = disk.open(&path).and_then(|mut file| read_full(file.as_mut(), 0, &mut bytes));
    bytes.truncate(count.unwrap_or(0));
    let line = String::from_utf8_lossy(&bytes).lines().next().map(str::to_owned);
    Some(line.unwrap_or_else(|| format!("{} says that writes were lost", path.display())))
}
