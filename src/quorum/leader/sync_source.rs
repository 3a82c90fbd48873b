//! What a leader, or a follower with observers, needs to bring its learners up to date.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::learner_sync_throttler::{LearnerSyncThrottler, SyncType};
use super::txn_log_source::TxnLogSource;
use crate::guards::tree_digest::TreeDigest;
use crate::peer::quorum_peer::QuorumPeer;
use crate::proto::ServerId;
use crate::server::state::zk_database::ZkDatabase;
use crate::storage::quorum_database::QuorumDatabase;
use crate::threads::sync::{Mutex, Rank};
use crate::zab::sync_plan::SyncOptions;

pub(crate) struct SyncSource {
    pub(crate) peer: Arc<QuorumPeer>,
    pub(crate) db: Arc<ZkDatabase>,
    pub(crate) txn_log: TxnLogSource,
    /// Limits simultaneous DIFF and TRUNC synchronisations.
    pub(crate) diff_throttler: Arc<LearnerSyncThrottler>,
    pub(crate) snap_throttler: Arc<LearnerSyncThrottler>,
    snapshot_required: Mutex<BTreeSet<ServerId>>,
    /// Whether this server lacked files when its role began. The doubt itself ends with the new epoch.
    lacked_files: bool,
    /// Whether the tree was changed without a transaction. Only a snapshot gives a learner the same tree.
    has_changed_tree: bool,
}

impl SyncSource {
    pub(crate) fn new(
        peer: &Arc<QuorumPeer>,
        database: &QuorumDatabase,
        has_changed_tree: bool,
    ) -> Arc<SyncSource> {
        let (live, throttler) = (peer.live_settings(), LearnerSyncThrottler::new);
        let size_factor = peer.config().storage.snapshot_size_factor;
        Arc::new(SyncSource {
            peer: Arc::clone(peer),
            db: Arc::clone(&database.db),
            txn_log: TxnLogSource::new(&database.snap_log, size_factor),
            diff_throttler: throttler(SyncType::Diff, &live.max_concurrent_diff_syncs),
            snap_throttler: throttler(SyncType::Snap, &live.max_concurrent_snap_syncs),
            snapshot_required: Mutex::new(Rank::Leaf, BTreeSet::new()),
            lacked_files: peer.standing().has_evidence(),
            has_changed_tree: has_changed_tree && peer.has_guards(),
        })
    }

    /// The current digest for learners to compare their trees with.
    pub(crate) fn tree_digest(&self) -> Option<TreeDigest> {
        let now = self.db.tree().digest_now().filter(|_| self.peer.has_guards())?;
        Some(TreeDigest { zxid: now.zxid, version: now.digest_version, digest: now.digest })
    }

    /// Makes the next synchronisation of this learner a snapshot, because the last one met a hole.
    pub(crate) fn require_snapshot(&self, sid: ServerId) {
        self.snapshot_required.lock().insert(sid);
    }

    /// Call it once for each synchronisation.
    pub(crate) fn take_options(&self, sid: ServerId) -> SyncOptions {
        let is_required = self.snapshot_required.lock().remove(&sid) || self.has_changed_tree;
        SyncOptions {
            force_snapshot: self.peer.settings().leader.force_snapshot_sync || is_required,
            is_txn_log_sync_enabled: self.txn_log.is_enabled(),
            has_unproven_data: self.peer.has_guards() && self.lacked_files,
        }
    }
}
