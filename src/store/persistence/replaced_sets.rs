//! The folder `replaced`, with the files that a leader's history has replaced. No Java class.
//!
//! Logs are of no use without their snapshot, and those of two histories must not be mixed. So the
//! files of each replacement are a set. The newest set is in the folder itself, and the earlier ones
//! are in its subfolders `1`, `2` and so on. Only a purge deletes a set, and then all of it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::disk::Disk;
use super::error::{AtPath, PersistenceError};

/// The folder, inside `version-2`.
pub const REPLACED_DIR: &str = "replaced";

/// The folders of the sets, oldest first, relative to these `version-2` directories. A folder may be
/// empty, or missing in one of the two.
pub fn replaced_sets(
    disk: &dyn Disk,
    log_dir: &Path,
    snap_dir: &Path,
) -> Result<Vec<PathBuf>, PersistenceError> {
    let numbers = set_numbers(disk, log_dir, snap_dir)?.into_iter();
    let earlier = numbers.map(|number| Path::new(REPLACED_DIR).join(number.to_string()));
    Ok(earlier.chain([REPLACED_DIR.into()]).collect())
}

/// The number that the newest set gets when another one comes.
pub(super) fn next_set_number(
    disk: &dyn Disk,
    log_dir: &Path,
    snap_dir: &Path,
) -> Result<u64, PersistenceError> {
    Ok(set_numbers(disk, log_dir, snap_dir)?.last().map_or(1, |last| last.saturating_add(1)))
}

fn set_numbers(
    disk: &dyn Disk,
    log_dir: &Path,
    snap_dir: &Path,
) -> Result<BTreeSet<u64>, PersistenceError> {
    let mut numbers = BTreeSet::new();
    for folder in [log_dir, snap_dir].map(|dir| dir.join(REPLACED_DIR)) {
        if disk.exists(&folder) {
            let names = disk.list_with_dirs(&folder).at("list", &folder)?;
            numbers.extend(names.iter().filter_map(|name| name.parse::<u64>().ok()));
        }
    }
    Ok(numbers)
}

/// `path` if it is free, or else a name such as `snapshot.8.1.gz`, which still tells the zxid and the
/// compression.
pub(super) fn free_name(disk: &dyn Disk, path: &Path) -> PathBuf {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let (start, end) =
        name.split_at(name.match_indices('.').nth(1).map_or(name.len(), |dot| dot.0));
    let (mut free, mut number) = (path.to_owned(), 0);
    while disk.exists(&free) {
        number += 1;
        free.set_file_name(format!("{start}.{number}{end}"));
    }
    free
}
