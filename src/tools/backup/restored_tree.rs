//! The tree of a restore point in memory, for callers that need a part of it or its digest.

use super::error::BackupError;
use super::restore_point::RestorePoint;
use super::store::Store;
use crate::common::progress::Progress;
use crate::persistence::{RestoreTarget, Sessions, SnapReader, read_snapshot};
use crate::proto::{ExtendedTypes, Zxid};
use crate::tree::{DataTree, TreeOptions};

/// Builds the tree as a server does that starts from these files. Checks all digests of the backup;
/// [`DataTree::digest_mismatches`] counts the wrong digests in the log.
pub(super) fn load(
    store: &Store,
    point: &RestorePoint,
) -> Result<(DataTree, Sessions), BackupError> {
    let disk = store.disk.as_ref();
    // Otherwise nodes with a time to live would count as ephemeral.
    let extended_types = ExtendedTypes { enabled: true, ..ExtendedTypes::default() };
    let mut tree = DataTree::new(TreeOptions { extended_types, ..TreeOptions::default() });
    let mut sessions = Sessions::new();

    let snapshot = &point.snapshot;
    let mut progress = Progress::new(point.bytes(), false);
    let path = store.check_snapshot(point.history, snapshot, &mut progress)?;
    let mut stream = SnapReader::open(disk, &path)?;
    let trailer = read_snapshot(&mut stream, &mut tree, &mut sessions)
        .map_err(|error| BackupError::Damaged { path, what: error.to_string() })?;
    tree.snapshot_loaded(snapshot.zxid, trailer.digest);

    for segment in &point.segments {
        let mut log = store.open_checked(point.history, segment)?;
        while let Some(record) = log.next_record()?.filter(|record| record.zxid <= point.last) {
            progress.add(log.bytes().len() as u64);
            if record.zxid <= snapshot.zxid {
                continue;
            }
            RestoreTarget::process_txn(&mut tree, &log.entry()?, &mut sessions);
            tree.notes().write();
        }
    }
    tree.end_replay();
    tree.notes().write();
    Ok((tree, sessions))
}

/// The last transaction that was applied while the snapshot was written, if the log lacks it. No
/// digest has been compared then.
pub(super) fn missing_txn(tree: &DataTree) -> Option<Zxid> {
    // The zxid that begins an epoch is in no log.
    tree.digest_from_loaded_snapshot().map(|digest| digest.zxid).filter(|zxid| zxid.counter() > 0)
}
