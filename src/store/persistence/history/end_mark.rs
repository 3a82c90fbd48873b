//! The one empty file beside the snapshots whose name says how far this server's files must reach. It lies
//! in `dataDir`, so it outlives the logs. Java ignores it.
//!
//! | Name | Meaning | Given |
//! | --- | --- | --- |
//! | `syncedTo.ZXID` | the logs have had this transaction | after the first sync of each log and after each snapshot, and at a stop |
//! | `startsAt.ZXID` | nothing was logged after this snapshot | with a leader's snapshot, and after lost logs |
//! | `inDoubt.ZXID` | the member has lost something; the zxid is that of the name before | before a leader changes its files |
//!
//! When a member stops, it adds `.ZXID` to the name: the last transaction that it has served.
//!
//! A stop renames the mark at once, although an `rm -r` or `cp -r` right after `kill` can then fail. If the
//! zxids were inside the file, an older copy over the directory would overwrite them, and so hide a loss. If
//! the rename came later, that copy could come first. A stop creates a missing mark for the same reason.
//!
//! The name follows the data, so a crash can only leave an older one, which proves less. Before data go on
//! purpose, the name changes durably.
//!
//! If `dataDir` is on another file system than the logs, writes do not wait for the new name after a
//! roll.

use std::path::Path;

use super::listing::{End, Listing, NO_LOG_FILE};
use crate::persistence::disk::Disk;
use crate::persistence::error::{AtPath, PersistenceError};
use crate::persistence::file_names::ZxidFile;
use crate::proto::Zxid;

/// The mark in a directory, as it was just listed. Changes are durable with the next sync of the directory.
pub(crate) struct EndMark<'a> {
    disk: &'a dyn Disk,
    snap_dir: &'a Path,
    found: Vec<(End, ZxidFile)>,
}

impl<'a> EndMark<'a> {
    pub(crate) fn find(disk: &'a dyn Disk, snap_dir: &'a Path) -> Result<Self, PersistenceError> {
        Ok(EndMark { disk, snap_dir, found: Listing::read(disk, snap_dir, snap_dir)?.marks.ends })
    }

    /// The zxid in its name; `None` if there is no mark.
    pub(crate) fn zxid(&self) -> Option<Zxid> {
        self.found.iter().map(|(_, file)| file.zxid).max()
    }

    /// Whether it says that no log is needed. That would hide the loss of a later one.
    pub(crate) fn excuses_logs(&self) -> bool {
        matches!(self.found.last(), Some((End::StartsAt, _)))
    }

    /// Like [`replace`](Self::replace), but a doubt stays.
    pub(crate) fn update(self, new: Option<(End, Zxid)>) -> Result<(), PersistenceError> {
        match self.found.last() {
            Some((End::InDoubt, _)) => Ok(()),
            _ => self.replace(new),
        }
    }

    /// Renames the mark to `inDoubt`. Its zxids stay, because they are the evidence. If there is no
    /// mark, the new one names `last`.
    pub(crate) fn begin_doubt(self, last: Zxid) -> Result<(), PersistenceError> {
        let Some((end, old)) = self.found.last() else {
            return self.replace(Some((End::InDoubt, last)));
        };
        let name = old.path.file_name().unwrap_or_default().to_string_lossy();
        let path = self.snap_dir.join(name.replacen(end.prefix(), End::InDoubt.prefix(), 1));
        if path == old.path {
            return Ok(());
        }
        self.disk.rename(&old.path, &path).at("rename", &old.path)
    }

    /// Adds the last served transaction to its name.
    pub(crate) fn add_served(self, served: Zxid) -> Result<(), PersistenceError> {
        let Some((end, old)) = self.found.last() else { return Ok(()) };
        let name = format!("{}.{:x}.{:x}", end.prefix(), old.zxid.0, served.0.max(0));
        self.disk.rename(&old.path, &self.snap_dir.join(name)).at("rename", &old.path)
    }

    /// Gives it another name, or removes it.
    pub(crate) fn replace(mut self, new: Option<(End, Zxid)>) -> Result<(), PersistenceError> {
        let disk = self.disk;
        let old = new.and_then(|_| self.found.pop());
        for (_, file) in &self.found {
            disk.remove(&file.path).at("remove", &file.path)?;
        }
        let Some((end, zxid)) = new else { return Ok(()) };
        let path = self.snap_dir.join(format!("{}.{:x}", end.prefix(), zxid.0.max(0)));
        match old {
            Some((_, old)) if old.path == path => Ok(()),
            Some((_, old)) => disk.rename(&old.path, &path).at("rename", &old.path),
            None => disk.create(&path).map(drop).at("create", &path),
        }
    }
}

/// Removes the mark that releases up to 0.6.0 had in place of `startsAt`. Call it once a later transaction
/// is durable.
pub(crate) fn unmark_no_log(disk: &dyn Disk, log_dir: &Path) -> Result<(), PersistenceError> {
    let path = log_dir.join(NO_LOG_FILE);
    if disk.exists(&path) { disk.remove(&path).at("remove", &path) } else { Ok(()) }
}
