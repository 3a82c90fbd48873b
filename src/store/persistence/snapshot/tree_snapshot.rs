//! Connects the tree with snapshots and recovery: the parts of `SerializeUtils` and
//! `FileTxnSnapLog.processTransaction` that work on a `DataTree`.

use std::io;

use crate::persistence::file_snap::{Sessions, SnapshotSink, SnapshotSource, SnapshotTrailer};
use crate::persistence::file_txn_snap_log::RestoreTarget;
use crate::persistence::history::apply_txn::apply_txn;
use crate::persistence::snap_stream::SnapReader;
use crate::proto::{TxnDigest, TxnLogEntry, Zxid};
use crate::tree::{DataTree, NoWatches, SnapshotWalk, TreeError, ZxidDigest, nodes_per_chunk};

/// A snapshot of a tree that may be guarded by a lock. `with_tree` calls its argument with the
/// tree. It takes the lock for reading in each call, and holds no lock in between.
pub struct TreeSnapshot<F> {
    with_tree: F,
    walk: SnapshotWalk,
    has_last_zxid_section: bool,
}

impl<F: FnMut(&mut dyn FnMut(&DataTree))> TreeSnapshot<F> {
    /// Starts the walk. `has_last_zxid_section` is `serializeLastProcessedZxid.enabled`.
    pub fn begin(mut with_tree: F, has_last_zxid_section: bool) -> io::Result<TreeSnapshot<F>> {
        let mut walk = None;
        with_tree(&mut |tree| walk = Some(tree.begin_walk()));
        let walk = walk.ok_or_else(|| io::Error::other("no tree to write"))?;
        Ok(TreeSnapshot { with_tree, walk, has_last_zxid_section })
    }

    /// The last transaction that is certain to be in the snapshot, which gives it its name.
    pub fn zxid(&self) -> Zxid {
        self.walk.zxid()
    }
}

impl<F: FnMut(&mut dyn FnMut(&DataTree))> SnapshotSource for TreeSnapshot<F> {
    fn next_chunk(&mut self, out: &mut Vec<u8>) -> io::Result<bool> {
        let walk = &mut self.walk;
        let mut result = Err(TreeError::Replaced);
        (self.with_tree)(&mut |tree| result = tree.walk_chunk(walk, out, nodes_per_chunk()));
        result.map_err(io::Error::other)
    }

    fn trailer(&mut self) -> SnapshotTrailer {
        let mut trailer = SnapshotTrailer::default();
        let has_last_zxid_section = self.has_last_zxid_section;
        (self.with_tree)(&mut |tree| {
            trailer.digest = tree.zxid_digest_section();
            trailer.last_processed_zxid = has_last_zxid_section.then(|| tree.last_processed_zxid());
        });
        trailer
    }
}

impl SnapshotSink for DataTree {
    fn clear(&mut self) {
        *self = DataTree::new(self.options());
    }

    fn load(&mut self, stream: &mut SnapReader) -> io::Result<()> {
        *self = DataTree::load(self.options(), stream).map_err(|error| match error {
            TreeError::Io(error) => error,
            error => io::Error::new(io::ErrorKind::InvalidData, error),
        })?;
        Ok(())
    }
}

impl RestoreTarget for DataTree {
    fn snapshot_loaded(&mut self, zxid: Zxid, digest: Option<ZxidDigest>) {
        self.add_config_node();
        self.set_last_processed_zxid(zxid);
        if let Some(digest) = digest {
            self.set_digest_from_loaded_snapshot(digest, zxid);
            self.let_snapshot_digest_lag();
            self.compare_snapshot_digests(zxid);
        }
    }

    fn process_txn(&mut self, entry: &TxnLogEntry, sessions: &mut Sessions) {
        apply_txn(self, || sessions, entry, &mut NoWatches);
    }

    fn end_replay(&mut self) {
        DataTree::end_replay(self);
    }

    fn fits_digest(&self, digest: &TxnDigest) -> Option<bool> {
        DataTree::fits_digest(self, digest)
    }

    fn tree(&self) -> Option<&DataTree> {
        Some(self)
    }

    fn last_processed_zxid(&self) -> Zxid {
        DataTree::last_processed_zxid(self)
    }

    fn fuzzy_until(&self) -> Option<Zxid> {
        self.digest_from_loaded_snapshot().map(|digest| digest.zxid)
    }

    fn snapshot_source(&mut self) -> io::Result<Box<dyn SnapshotSource + '_>> {
        let tree = &*self;
        Ok(Box::new(TreeSnapshot::begin(|act: &mut dyn FnMut(&DataTree)| act(tree), true)?))
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use super::*;
    use crate::persistence::disk::Disk;
    use crate::persistence::disk::sim_disk::SimDisk;
    use crate::persistence::file_txn_snap_log::{FileTxnSnapLog, SnapLogOptions};
    use crate::persistence::testing::create_of;
    use crate::proto::txn::{CreateSessionTxn, DeleteTxn, SetDataTxn};
    use crate::proto::{SessionId, Txn};
    use crate::tree::{DIGEST_VERSION, TreeOptions};

    /// The files, and the tree and the sessions that they give.
    fn start(disk: &Arc<dyn Disk>) -> (FileTxnSnapLog, DataTree, Sessions) {
        let (dir, options) = (Path::new("/data"), SnapLogOptions::default());
        let mut files = FileTxnSnapLog::new(Arc::clone(disk), dir, dir, options).unwrap();
        let (mut tree, mut sessions) = (DataTree::new(TreeOptions::default()), Sessions::new());
        files.restore(&mut tree, &mut sessions, &mut |_| {}).unwrap();
        (files, tree, sessions)
    }

    fn path(zxid: i64) -> String {
        match zxid {
            11 => "/zookeeper/quota/1".to_owned(),
            12 => "/zookeeper/quota/1/zookeeper_limits".to_owned(),
            13 => "/zookeeper/quota/1/zookeeper_stats".to_owned(),
            _ if zxid % 1000 == 1 => format!("/{}", zxid / 1000),
            _ => format!("/{}/{zxid}", zxid / 1000),
        }
    }

    /// Mostly creates, a thousand of them below a quota and a parent with long data.
    fn txn(zxid: i64) -> Txn {
        let before = path(zxid - 1).into();
        match zxid % 10 {
            0 => Txn::CreateSession(CreateSessionTxn { timeout_ms: zxid as i32 }),
            5 => Txn::Delete(DeleteTxn { path: before }),
            8 => Txn::SetData(SetDataTxn { path: before, data: None, version: 1 }),
            _ => {
                let data_bytes = if zxid == 1001 { 20_000 } else { zxid as usize % 600 };
                create_of(zxid, &path(zxid), data_bytes).txn
            }
        }
    }

    /// The wrong digests that a start counts. The snapshot has three nodes, this name, and the digest
    /// of two nodes. The log creates so many.
    fn mismatches_after_lagging_digest(name: i64, logged: i64) -> u64 {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::default());
        let (mut files, mut tree, mut sessions) = start(&disk);
        for zxid in 1..=3 {
            let entry = create_of(zxid, &format!("/{zxid}"), 5);
            RestoreTarget::process_txn(&mut tree, &entry, &mut sessions);
            let digest =
                TxnDigest { version: DIGEST_VERSION, tree_digest: tree.tree_digest() as i64 };
            if zxid <= logged {
                files.append(&TxnLogEntry::new(entry.header, entry.txn, Some(digest))).unwrap();
            }
        }
        files.close().unwrap();
        let of_second =
            files.read_txn_log(Zxid(2)).unwrap().next().unwrap().unwrap().digest.unwrap();
        let digest = of_second.tree_digest as u64;
        let digest = ZxidDigest { zxid: Zxid(2), digest_version: DIGEST_VERSION, digest };
        let mut loaded =
            DataTree::load(TreeOptions::default(), &mut &tree.serialize()[..]).unwrap();
        loaded.snapshot_loaded(Zxid(name), Some(digest));
        files.fast_forward_from_edits(&mut loaded, &mut sessions, &mut |_| {}).unwrap();
        loaded.digest_mismatches()
    }

    #[test]
    fn a_snapshot_may_be_one_logged_transaction_ahead_of_its_digest() {
        for name in [1, 2] {
            assert_eq!(mismatches_after_lagging_digest(name, 3), 0);
            assert_eq!(mismatches_after_lagging_digest(name, 2), 1, "no transaction explains it");
        }
    }

    #[test]
    fn a_long_log_gives_the_tree_of_its_transactions() {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::default());
        start(&disk); // Writes the first snapshot.
        let (mut files, mut tree, mut sessions) = start(&disk);
        for zxid in 1..=6000 {
            let txn = txn(zxid);
            let header = txn.header(SessionId(5), Zxid(zxid), 1000 + zxid);
            let entry = TxnLogEntry::new(header, txn, None);
            RestoreTarget::process_txn(&mut tree, &entry, &mut sessions);
            let tree_digest = tree.tree_digest() as i64;
            let digest = TxnDigest { version: DIGEST_VERSION, tree_digest };
            files.append(&TxnLogEntry::new(header, entry.txn, Some(digest))).unwrap();
        }
        files.close().unwrap();
        let (_, replayed, replayed_sessions) = start(&disk);
        let state = |tree: &DataTree| {
            let (zxid, mismatches) = (tree.last_processed_zxid(), tree.digest_mismatches());
            (tree.node_count(), tree.tree_digest(), zxid, mismatches)
        };
        assert_eq!(state(&replayed), state(&tree));
        assert_eq!(replayed.digest_mismatches(), 0);
        assert!(replayed.serialize() == tree.serialize());
        assert_eq!(replayed_sessions, sessions);
    }
}
