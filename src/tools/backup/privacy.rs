//! Keeps a copy as private as its source. Snapshots and logs have all values, whatever their ACLs, and
//! the ids from which a session's password follows.
//!
//! Other users get no access. The group keeps what the umask gives it, if the source is open to that
//! group, or if the target's folder passes its own group on (`chmod g+s`).

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use rustix::fs::Mode;
use rustix::process::{getegid, umask};

const OTHERS: u32 = 0o007;
const GROUP: u32 = 0o070;
const GROUP_READS: u32 = 0o040;
const SETS_GROUP: u32 = 0o2000;

/// While it lives, the process creates only private files and folders.
pub(super) struct PrivateFiles {
    usual: Mode,
    /// The bits that a copy must not have.
    forbidden: u32,
}

impl PrivateFiles {
    /// For a copy of `sources` at `target`, which need not exist yet.
    pub(super) fn begin(sources: &[&Path], target: &Path) -> PrivateFiles {
        let is_open_to_group = |path: &&Path| {
            fs::metadata(path)
                .is_ok_and(|it| it.mode() & GROUP_READS != 0 && it.gid() == getegid().as_raw())
        };
        let target = std::path::absolute(target).unwrap_or_default();
        let folder = target.ancestors().find_map(|dir| fs::metadata(dir).ok());
        let is_shared = match folder.filter(|it| it.mode() & SETS_GROUP != 0) {
            Some(_) => true,
            None => sources.iter().all(is_open_to_group),
        };
        let forbidden = if is_shared { OTHERS } else { OTHERS | GROUP };
        let usual = umask(Mode::from_raw_mode(forbidden));
        umask(usual | Mode::from_raw_mode(forbidden));
        PrivateFiles { usual, forbidden }
    }

    /// For a file without users' data that others have to read.
    pub(super) fn with_usual_mode<T>(&self, create: impl FnOnce() -> T) -> T {
        let private = umask(self.usual);
        let created = create();
        umask(private);
        created
    }

    /// Closes a folder that was made with wider rights.
    pub(super) fn close(&self, folder: &Path) {
        let Ok(mode) = fs::metadata(folder).map(|it| it.mode()) else { return };
        if mode & self.forbidden != 0 {
            // Shares refuse it, and only the owner may.
            let _ = fs::set_permissions(folder, Permissions::from_mode(mode & !self.forbidden));
        }
    }
}

impl Drop for PrivateFiles {
    fn drop(&mut self) {
        umask(self.usual);
    }
}
