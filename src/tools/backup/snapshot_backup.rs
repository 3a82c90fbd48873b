//! A single snapshot as a backup, such as the file of the admin command `snapshot`. Its name tells
//! nothing, so the compression and the zxid come from its content.
//!
//! It has no log. So it holds all writes from before it was begun, and some of those that came meanwhile.

use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use super::error::{BackupError, at};
use super::restored_tree;
use super::store::PIECE_BYTES;
use crate::persistence::{RestoreTarget, Sessions, SnapReader, SnapshotCheck};
use crate::proto::Zxid;
use crate::tree::DataTree;

/// A file whose checksums are right.
pub(super) struct SnapshotBackup {
    pub(super) path: PathBuf,
    pub(super) bytes: u64,
    /// The last transaction of which it may hold a part, if it names that.
    pub(super) zxid: Option<Zxid>,
}

impl SnapshotBackup {
    /// Whether something is there that cannot be the folder of a backup.
    pub(super) fn is_at(path: &Path) -> bool {
        path.metadata().is_ok_and(|it| !it.is_dir())
    }

    /// Reads the whole file, without building its tree.
    pub(super) fn check(path: &Path) -> Result<SnapshotBackup, BackupError> {
        let metadata = path.metadata().map_err(at("stat", path))?;
        if !metadata.is_file() {
            let why =
                format!("{} is read more than once: save the snapshot to a file", path.display());
            return Err(BackupError::Refused(why));
        }
        restored_tree::check_head(path, open(path)?)?;
        let Some(trailer) = SnapshotCheck::default().finish_with(open(path)?) else {
            let what = "its checksum is wrong: the snapshot is damaged or cut off".to_owned();
            return Err(BackupError::Damaged { path: path.to_owned(), what });
        };
        let zxid = trailer.last_processed_zxid.max(trailer.digest.map(|digest| digest.zxid));
        Ok(SnapshotBackup { path: path.to_owned(), bytes: metadata.len(), zxid })
    }

    pub(super) fn load(&self) -> Result<(DataTree, Sessions), BackupError> {
        let (mut tree, sessions, _) =
            restored_tree::load_snapshot(&self.path, || open(&self.path))?;
        // The digest is that of the tree at the end of the snapshot, which only a log could bring about.
        tree.snapshot_loaded(self.zxid.unwrap_or_else(|| newest_change(&tree)), None);
        tree.end_replay();
        tree.notes().write();
        Ok((tree, sessions))
    }
}

fn open(path: &Path) -> Result<SnapReader, BackupError> {
    let file = File::open(path).map_err(at("open", path))?;
    SnapReader::by_content(BufReader::with_capacity(PIECE_BYTES, file)).map_err(at("read", path))
}

/// For a snapshot of Java before 3.6.
fn newest_change(tree: &DataTree) -> Zxid {
    let (mut newest, mut left) = (Zxid(0), Vec::from_iter(tree.node("/")));
    while let Some(node) = left.pop() {
        let stat = node.stat_persisted();
        newest = newest.max(stat.mzxid).max(stat.pzxid);
        left.extend(node.child_nodes());
    }
    newest
}
