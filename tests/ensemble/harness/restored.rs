//! What a start would find in a server's files.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use tempfile::TempDir;
use zabkeeper::persistence::real_disk::RealDisk;
use zabkeeper::persistence::{FileTxnSnapLog, Sessions, SnapLogOptions};
use zabkeeper::proto::Zxid;
use zabkeeper::tree::{DataTree, TreeOptions};

use super::cluster::Node;

impl Node {
    /// The tree that a start with a copy of the directory would restore. Also works for running and
    /// killed servers.
    pub fn restored(&self) -> Restored {
        self.restored_up_to(None)
    }

    /// The same, without what the copy has after this transaction.
    pub fn restored_up_to(&self, last: Option<Zxid>) -> Restored {
        let copy = TempDir::with_prefix("zabkeeper-restored-").unwrap();
        copy_files(&self.version_dir(), &copy.path().join("version-2"));
        if self.txn_log_dir() != self.version_dir() {
            copy_files(&self.txn_log_dir(), &copy.path().join("version-2"));
        }
        let options = SnapLogOptions::default();
        let mut snap_log =
            FileTxnSnapLog::new(Arc::new(RealDisk), copy.path(), copy.path(), options).unwrap();
        if let Some(last) = last {
            snap_log
                .truncate_history(last)
                .unwrap_or_else(|error| panic!("{}: {error}", self.id()));
        }
        let mut tree =
            DataTree::new(TreeOptions { digest_enabled: true, ..TreeOptions::default() });
        let mut sessions = Sessions::new();
        snap_log
            .restore(&mut tree, &mut sessions, &mut |_| {})
            .unwrap_or_else(|error| panic!("{}: {error}", self.id()));
        Restored {
            zxid: tree.last_processed_zxid(),
            digest: tree.tree_digest(),
            nodes: tree.node_count(),
            sessions: sessions.len(),
            tree,
        }
    }
}

/// The content of a data directory.
pub struct Restored {
    /// The last transaction.
    pub zxid: Zxid,
    /// The digest of the tree, as transactions carry it.
    pub digest: u64,
    /// The number of nodes.
    pub nodes: usize,
    /// The number of sessions.
    pub sessions: usize,
    /// The tree.
    pub tree: DataTree,
}

/// A port that nobody else is given as long as it is among these.
fn copy_files(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        if entry.file_type().unwrap().is_file() {
            // A log that is being written may vanish or grow; a sparse copy is not needed.
            let _ = fs::copy(entry.path(), to.join(entry.file_name()));
        }
    }
}
