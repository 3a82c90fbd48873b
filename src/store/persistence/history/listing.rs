//! The names in a server's directories. Nothing else looks for the [marks](super::loss_marks).

use std::path::Path;

use crate::persistence::disk::Disk;
use crate::persistence::error::PersistenceError;
use crate::persistence::file_names::{
    SNAPSHOT_FILE_PREFIX, ZxidFile, files_among, list_names, logs_among,
};

const UNSAVED_PREFIX: &str = "unsaved";
pub(crate) const GAP_PREFIX: &str = "gapBefore";
pub(crate) const KEPT_FROM_PREFIX: &str = "keptFrom";
/// The mark of a log directory whose newest snapshot needs no log.
pub const NO_LOG_FILE: &str = "awaitsFirstTxn";

/// The input of [`History::of`](crate::persistence::History::of). Each list is sorted by zxid.
#[derive(Debug, Clone)]
pub struct Listing {
    pub(crate) snapshots: Vec<ZxidFile>,
    pub(crate) logs: Vec<ZxidFile>,
    pub(crate) marks: Marks,
}

#[derive(Debug, Clone)]
pub(crate) struct Marks {
    pub(crate) unsaved: Vec<ZxidFile>,
    pub(crate) gap_before: Option<ZxidFile>,
    pub(crate) awaits_first_txn: bool,
    pub(crate) kept_from: Vec<ZxidFile>,
}

impl Listing {
    /// Lists the `version-2` directories, and opens no file. A missing directory counts as empty.
    pub fn read(
        disk: &dyn Disk,
        log_dir: &Path,
        snap_dir: &Path,
    ) -> Result<Listing, PersistenceError> {
        let beside_snapshots = list_names(disk, snap_dir)?;
        let beside_logs = match log_dir == snap_dir {
            true => &beside_snapshots,
            false => &list_names(disk, log_dir)?,
        };
        let mut unsaved = files_among(&beside_snapshots, snap_dir, UNSAVED_PREFIX);
        if log_dir != snap_dir {
            unsaved.extend(files_among(beside_logs, log_dir, UNSAVED_PREFIX));
            unsaved.sort_by_key(|mark| mark.zxid);
        }
        Ok(Listing {
            snapshots: files_among(&beside_snapshots, snap_dir, SNAPSHOT_FILE_PREFIX),
            logs: logs_among(beside_logs, log_dir),
            marks: Marks {
                unsaved,
                gap_before: files_among(beside_logs, log_dir, GAP_PREFIX).pop(),
                awaits_first_txn: beside_logs.iter().any(|name| name == NO_LOG_FILE),
                kept_from: files_among(&beside_snapshots, snap_dir, KEPT_FROM_PREFIX),
            },
        })
    }
}
