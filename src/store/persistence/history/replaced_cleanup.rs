//! Applies an operator's cleanup job to the folder `replaced`, which such a job does not know.
//!
//! While that folder has files, the empty file `keptFrom.ZXID` names the oldest snapshot in place. If
//! that snapshot disappears, a job has removed it. In Java's directory the job would have removed all
//! older files too. Without a job nothing is ever removed.

use std::path::Path;

use super::listing::Listing;
use super::loss_marks::{mark_oldest, unmark_oldest};
use super::replaced_sets::{removable_sets, remove_empty_sets};
use super::rules::{History, OldestSnapshot};
use crate::persistence::disk::Disk;
use crate::persistence::error::{AtPath, PersistenceError};
use crate::persistence::file_names::{
    LOG_FILE_PREFIX, SNAPSHOT_FILE_PREFIX, ZxidFile, sort_data_dir,
};
use crate::proto::Zxid;

struct Set {
    logs: Vec<ZxidFile>,
    snapshots: Vec<ZxidFile>,
}

/// Removes the replaced files that are older than all that a cleanup has kept since the last call.
/// No replacement may be in progress.
pub fn follow_cleanup(
    disk: &dyn Disk,
    log_dir: &Path,
    snap_dir: &Path,
) -> Result<(), PersistenceError> {
    let history = History::of(Listing::read(disk, log_dir, snap_dir)?, |_| true);
    let Some((oldest, change)) = history.oldest_snapshot() else { return Ok(()) };
    let removed_snapshot = match change {
        OldestSnapshot::Unchanged => return Ok(()),
        OldestSnapshot::Gone(zxid) => Some(zxid),
        OldestSnapshot::Unknown => None,
    };
    let mut sets = Vec::new();
    for set in removable_sets(disk, log_dir, snap_dir)? {
        let logs = sort_data_dir(disk, &log_dir.join(&set), LOG_FILE_PREFIX)?;
        let snapshots = sort_data_dir(disk, &snap_dir.join(&set), SNAPSHOT_FILE_PREFIX)?;
        sets.push(Set { logs, snapshots });
    }
    let outdated = removed_snapshot.map_or(Vec::new(), |gone| find_outdated(&sets, gone, oldest));
    for file in &outdated {
        log::info!("Removing file: {}", file.path.display());
        disk.remove(&file.path).at("remove", &file.path)?;
    }
    unmark_oldest(disk, snap_dir)?;
    let file_count: usize = sets.iter().map(|set| set.logs.len() + set.snapshots.len()).sum();
    if file_count > outdated.len() {
        mark_oldest(disk, snap_dir, oldest)?;
    }
    if !outdated.is_empty() {
        remove_empty_sets(disk, log_dir, snap_dir)?;
    }
    Ok(())
}

/// The files to remove now that the oldest snapshot in place is `oldest`, and no longer `before`.
fn find_outdated(sets: &[Set], before: Zxid, oldest: Zxid) -> Vec<&ZxidFile> {
    let was_set_aside = sets.iter().flat_map(|set| &set.snapshots).any(|file| file.zxid == before);
    if was_set_aside {
        return Vec::new();
    }
    // A snapshot that stays needs the logs before it.
    let old_sets = sets.iter().filter(|set| set.snapshots.iter().all(|file| file.zxid < oldest));
    let files = old_sets.flat_map(|set| set.logs.iter().chain(&set.snapshots));
    files.filter(|file| file.zxid < oldest).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::persistence::testing::sim_dir;

    #[test]
    fn replaced_files_go_only_after_a_cleanup_has_passed_them() {
        let (disk, _, dir) = sim_dir();
        disk.create_dir_all(&dir.join("replaced/1")).unwrap();
        let replaced = ["replaced/1/snapshot.0", "replaced/1/log.1", "replaced/log.25"];
        for name in replaced.iter().chain(&["snapshot.10", "snapshot.20", "snapshot.30"]) {
            disk.put(&dir.join(name), b"data");
        }
        let left = || {
            follow_cleanup(&disk, &dir, &dir).unwrap();
            replaced.map(|name| disk.exists(&dir.join(name)))
        };
        assert_eq!([left(), left()], [[true; 3]; 2]);
        disk.remove(&dir.join("snapshot.10")).unwrap();
        assert_eq!(left(), [false, false, true]);
        disk.rename(&dir.join("snapshot.20"), &dir.join("replaced/snapshot.20")).unwrap();
        assert_eq!(left(), [false, false, true], "a replacement is no cleanup");
        disk.rename(&dir.join("snapshot.30"), &dir.join("snapshot.40")).unwrap();
        assert_eq!(left(), [false; 3]);
        assert_eq!(disk.list(&dir).unwrap(), ["snapshot.40"]);
    }
}
