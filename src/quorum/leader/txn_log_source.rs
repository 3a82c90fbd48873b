//! The transaction log as a source for learners: `ZKDatabase.getProposalsFromTxnLog`,
//! `calculateTxnLogSizeLimit`, `TxnLogProposalIterator`.
//!
//! Reads the files while the SyncThread appends to them. An unreadable record in the newest file
//! counts as its end: only committed transactions are sent, and memory has those that the files
//! lack. In an older file it is a hole, and the learner needs a snapshot.
//!
//! Deliberate difference: `snapshotSizeFactor` compares what the learner lacks with the tree. Java
//! compares whole log files, padding included, with the newest snapshot. Here a log may be larger
//! than the tree, and that snapshot far smaller.

use std::path::PathBuf;
use std::sync::Arc;

use crate::persistence::disk::Disk;
use crate::persistence::{
    FileSnap, FileTxnSnapLog, History, Listing, LogIndex, PersistenceError, TxnLogIterator,
};
use crate::proto::{TxnLogEntry, Zxid};
use crate::zab::sync_plan::TxnLogSync;

/// Java's `snapshotSizeFactor`.
const DEFAULT_SNAPSHOT_SIZE_FACTOR: f64 = 0.33;
/// A DIFF within this limit and the next is sent however small the tree is. A snapshot might be
/// shorter, but it ends the history in the learner's logs, and that of a backup which runs there.
const SHORT_DIFF_TXNS_MAX: u64 = 10_000;
/// Java's learners hold a whole DIFF in memory. Its leaders send as much from theirs: 500
/// transactions of a megabyte.
const SHORT_DIFF_BYTES_MAX: u64 = 500 << 20;

/// Reads committed transactions from the log on disk, for learners.
pub(crate) struct TxnLogSource {
    disk: Arc<dyn Disk>,
    log_dir: PathBuf,
    index: LogIndex,
    snap: Arc<FileSnap>,
    snapshot_size_factor: f64,
}

impl TxnLogSource {
    /// The log of `files`. A negative `snapshot_size_factor` means that it is never used, and 0 that
    /// there is no limit. Above 1 the default is used. All that is as in Java.
    pub(crate) fn new(files: &FileTxnSnapLog, snapshot_size_factor: f64) -> TxnLogSource {
        let is_valid = snapshot_size_factor <= 1.0;
        let snapshot_size_factor =
            if is_valid { snapshot_size_factor } else { DEFAULT_SNAPSHOT_SIZE_FACTOR };
        TxnLogSource {
            disk: Arc::clone(files.disk()),
            log_dir: files.data_log_dir().to_owned(),
            index: files.log_index().clone(),
            snap: Arc::clone(files.snap_log()),
            snapshot_size_factor,
        }
    }

    /// Whether the log may be used (`isTxnLogSyncEnabled`).
    pub(crate) fn is_enabled(&self) -> bool {
        self.snapshot_size_factor >= 0.0
    }

    /// Whether the log has all transactions after `peer`, and those up to `committed` are few enough
    /// beside a tree of `tree_bytes`. Reads them as far as it has to.
    ///
    /// A hole must be found here, before the DIFF begins. Later it ends the connection, and a new
    /// leader that needs this learner for its quorum would fail in the same way in each epoch.
    pub(crate) fn is_worth_sending(
        &self,
        peer: Zxid,
        committed: Zxid,
        tree_bytes: u64,
    ) -> Result<bool, PersistenceError> {
        let may_be_foreign = self.snap.own_files().find_change().is_some();
        if may_be_foreign || Some(peer) < self.history()?.gap_end() {
            return Ok(false);
        }
        let limit = (tree_bytes as f64 * self.snapshot_size_factor) as u64;
        let mut records = self.read(peer)?;
        if records.first.as_ref().is_none_or(|first| first.zxid() > peer) {
            return Ok(false);
        }
        let limit = if self.snapshot_size_factor <= 0.0 { u64::MAX } else { limit };
        let mut trial = TxnLogSync::new(peer, self.snapshots()?);
        let (mut txns, mut size) = (0, 0);
        while let Some(entry) = records.next()?.filter(|entry| entry.zxid() <= committed) {
            if let Err(reason) = trial.record(entry.zxid(), committed) {
                crate::client_line!(Info, "Txnlog cannot be used after {peer}: {reason:?}");
                return Ok(false);
            }
            if entry.zxid() > peer {
                (txns, size) = (txns + 1, size + entry.bytes().len() as u64);
            }
            if size > limit && (txns > SHORT_DIFF_TXNS_MAX || size > SHORT_DIFF_BYTES_MAX) {
                crate::client_line!(Info, "Txnlog size: {size} exceeds sizeLimit: {limit}");
                return Ok(false);
            }
        }
        Ok(!trial.ends_before_a_snapshot(committed))
    }

    /// The transactions from `zxid` on, and some before it. So the first one is after `zxid` only if
    /// the log does not go back so far.
    pub(crate) fn read(&self, zxid: Zxid) -> Result<TxnLogRecords, PersistenceError> {
        let mut entries = TxnLogIterator::near(&self.disk, &self.log_dir, zxid, &self.index)?;
        Ok(TxnLogRecords { first: entries.next_of_history()?, entries })
    }

    /// The zxids in the names of the snapshots, unordered. Includes unreadable ones.
    pub(crate) fn snapshots(&self) -> Result<Vec<Zxid>, PersistenceError> {
        Ok(self.history()?.all_snapshots().map(|file| file.zxid).collect())
    }

    /// A DIFF loads no snapshot.
    fn history(&self) -> Result<History, PersistenceError> {
        let listing = Listing::read(self.disk.as_ref(), &self.log_dir, self.snap.snap_dir())?;
        Ok(History::of(listing, |_| false))
    }
}

/// The transactions of the log in order.
pub(crate) struct TxnLogRecords {
    first: Option<TxnLogEntry>,
    entries: TxnLogIterator,
}

impl TxnLogRecords {
    /// The next transaction; `None` at the end. Fails if a transaction is missing before the next
    /// one, or may be.
    pub(crate) fn next(&mut self) -> Result<Option<TxnLogEntry>, PersistenceError> {
        match self.first.take() {
            Some(first) => Ok(Some(first)),
            None => self.entries.next_of_history(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::persistence::SnapLogOptions;
    use crate::persistence::sim_disk::SimDisk;
    use crate::proto::txn::DeleteTxn;
    use crate::proto::{SessionId, Txn, TxnLogEntry};

    fn entry(zxid: i64) -> TxnLogEntry {
        let txn = Txn::Delete(DeleteTxn { path: "/some/path".into() });
        TxnLogEntry::new(txn.header(SessionId(0x77), Zxid(zxid), 9), txn, None)
    }

    /// For a learner at 0x100000002, and a leader that has begun the epoch 3.
    fn is_sent(logged: &[i64], snapshot: i64) -> bool {
        let (disk, dir): (Arc<dyn Disk>, _) = (Arc::new(SimDisk::default()), Path::new("/data"));
        let options = SnapLogOptions::default();
        let mut files = FileTxnSnapLog::new(Arc::clone(&disk), dir, dir, options).unwrap();
        logged.iter().for_each(|zxid| files.append(&entry(*zxid)).unwrap());
        files.commit().unwrap();
        disk.create(&dir.join("version-2/snapshot.0")).unwrap();
        disk.create(&dir.join(format!("version-2/snapshot.{snapshot:x}"))).unwrap();
        let [limited, unlimited] = [DEFAULT_SNAPSHOT_SIZE_FACTOR, 0.0].map(|factor| {
            let source = TxnLogSource::new(&files, factor);
            source.is_worth_sending(Zxid(0x1_0000_0002), Zxid(0x3_0000_0000), 1000).unwrap()
        });
        assert_eq!(limited, unlimited);
        limited
    }

    #[test]
    fn a_hole_is_known_after_its_snapshot_was_removed() {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::default());
        let dir = Path::new("/data");
        let mut files =
            FileTxnSnapLog::new(Arc::clone(&disk), dir, dir, SnapLogOptions::default()).unwrap();
        disk.create(&dir.join("version-2/snapshot.0")).unwrap();
        files.append(&entry(0x1_0000_0001)).unwrap();
        files.continue_after(Zxid(0x1_0000_0009)).unwrap();
        files.append(&entry(0x2_0000_0001)).unwrap();
        files.commit().unwrap();
        let source = TxnLogSource::new(&files, 0.0);
        assert!(!source.is_worth_sending(Zxid(0x1_0000_0001), Zxid(0x2_0000_0001), 0).unwrap());
    }

    #[test]
    fn a_hole_is_found_before_the_diff_begins() {
        let (old, new) = ([0x1_0000_0001, 0x1_0000_0002], 0x2_0000_0001);
        assert!(is_sent(&[old[0], old[1], new], old[1]));
        assert!(is_sent(&[old[0], old[1], new], 0x3_0000_0000));
        // A learner leaves its older logs beside a leader's snapshot.
        assert!(!is_sent(&[old[0], old[1], new], 0x2_0000_0000));
        assert!(!is_sent(&[old[0], old[1], new], 0x1_0000_0009));
        assert!(!is_sent(&old, 0x1_0000_0009));
        assert!(!is_sent(&old, 0x2_0000_0000));
    }
}
