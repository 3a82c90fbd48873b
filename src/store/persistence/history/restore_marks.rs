//! The marks that `zabkeeper restore` leaves beside the snapshots. Java ignores them.
//!
//! `restoring` is there while the directory is being filled. Without it, a server could take the
//! remains of a killed restore for a new server, and begin with an empty tree. Java refuses the remains
//! because they have logs and no snapshot.
//!
//! `restoredAt` stays, with the last restored zxid in hexadecimal. The members in the data up to there
//! do not count, and a member that was restored alone does not overrule the others.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use crate::persistence::disk::{Disk, read_file};
use crate::persistence::error::{AtPath, PersistenceError};
use crate::proto::Zxid;

const RESTORING_FILE: &str = "restoring";
/// The mark that stays.
pub const RESTORED_AT_FILE: &str = "restoredAt";

/// Marks a directory before anything else is written there. Durable.
pub fn begin_restore(disk: &dyn Disk, snap_dir: &Path) -> Result<(), PersistenceError> {
    let path = mark(snap_dir);
    disk.create(&path).at("create", &path)?;
    disk.sync_dir(snap_dir).at("sync", snap_dir)
}

/// Marks the restore as finished with the transaction `last`, durably. Everything in the directory
/// must be durable.
pub fn end_restore(disk: &dyn Disk, snap_dir: &Path, last: Zxid) -> Result<(), PersistenceError> {
    let path = snap_dir.join(RESTORED_AT_FILE);
    let mut file = disk.create(&path).at("create", &path)?;
    file.write(format!("{last:x}").as_bytes()).and_then(|()| file.sync()).at("write", &path)?;
    disk.sync_dir(snap_dir).at("sync", snap_dir)?;
    let path = mark(snap_dir);
    disk.remove(&path).at("remove", &path)?;
    disk.sync_dir(snap_dir).at("sync", snap_dir)
}

/// Fails if a restore has not finished here.
pub fn check_restored(disk: &dyn Disk, snap_dir: &Path) -> Result<(), PersistenceError> {
    match disk.exists(&mark(snap_dir)) {
        true => Err(PersistenceError::UnfinishedRestore(snap_dir.to_owned())),
        false => Ok(()),
    }
}

/// The last transaction of the restore that made this directory; `None` if none did.
pub fn restored_at(disk: &dyn Disk, snap_dir: &Path) -> Result<Option<Zxid>, PersistenceError> {
    let path = snap_dir.join(RESTORED_AT_FILE);
    if !disk.exists(&path) {
        return Ok(None);
    }
    let bytes = read_file(disk, &path).at("read", &path)?;
    let last = Zxid::from_hex(String::from_utf8_lossy(&bytes).trim()).map(Some);
    last.ok_or_else(|| io::Error::new(ErrorKind::InvalidData, "not a zxid")).at("read", &path)
}

fn mark(snap_dir: &Path) -> PathBuf {
    snap_dir.join(RESTORING_FILE)
}
