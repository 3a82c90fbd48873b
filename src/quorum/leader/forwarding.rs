//! The start of a learner's synchronisation, by a leader or by a follower that serves observers
//! (`LearnerHandler.syncFollower` with `startForwarding`).
//!
//! Deliberate difference: the choice of the history, and the point after which the learner receives
//! everything, are one step under the lock that also guards new proposals and commits. In Java
//! something may happen in between, which the learner then never gets (ZOOKEEPER-3104).

use std::sync::Arc;

use super::learner_link::LearnerLink;
use super::learner_master::{SyncBegin, SyncTxns};
use crate::common::sync::Mutex;
use crate::guards::divergence::TreeDigest;
use crate::proto::Zxid;
use crate::server::state::committed_log::CommittedLog;
use crate::server::state::zk_database::ZkDatabase;
use crate::tree::SnapshotWalk;
use crate::zab::sync_plan::{LeaderHistory, SyncOptions, SyncPackets, SyncPlan, sync_follower};

/// The state that every new proposal, commit or learner changes: the history, and the learners that
/// receive the rest of it. The lock of rank 30 guards it.
pub(crate) trait Receivers {
    /// The history at this moment. `last_processed` is that of the tree.
    fn history<'a>(
        &'a self,
        committed: &'a CommittedLog,
        last_processed: Zxid,
    ) -> LeaderHistory<'a>;

    /// Makes the learner a receiver of everything after `last_seen`.
    fn start_forwarding(&mut self, link: &Arc<LearnerLink>, last_seen: Zxid);
}

/// A database with the receivers of its changes.
pub(crate) struct Forwarding<'a, R> {
    /// The tree and the committed log.
    pub db: &'a ZkDatabase,
    pub receivers: &'a Mutex<R>,
}

impl<R: Receivers> Forwarding<'_, R> {
    /// See [`SyncMaster::begin_sync`](super::learner_master::SyncMaster::begin_sync); `digest` is that
    /// of the tree at that moment.
    pub(crate) fn begin_sync(
        &self,
        link: &Arc<LearnerLink>,
        peer: Zxid,
        options: SyncOptions,
        digest: impl Fn() -> Option<TreeDigest>,
    ) -> SyncBegin {
        // Hold both locks: nothing may be committed, applied or proposed between the plan and the cut.
        let committed = self.db.committed_log().read();
        let mut receivers = self.receivers.lock();
        let history = receivers.history(&committed, self.db.last_processed_zxid());
        let (min, max, last) = (history.min(), history.max(), history.last_processed);
        let begin = match sync_follower(peer, &history, options) {
            SyncPlan::Packets(packets) => {
                receivers.start_forwarding(link, packets.last);
                let SyncPackets { start, entries, last } = packets;
                SyncBegin::Packets(start, SyncTxns { entries, last, tree: digest() })
            }
            SyncPlan::TxnLog => SyncBegin::TxnLog,
            SyncPlan::Snapshot(reason) => {
                SyncBegin::Snapshot(self.begin_walk(&mut receivers, link), reason)
            }
        };
        drop(receivers);
        drop(committed);
        crate::client_line!(
            Info,
            "Synchronizing with Learner sid: {} maxCommittedLog={max} minCommittedLog={min} \
             lastProcessedZxid={last} peerLastZxid={peer}",
            link.sid()
        );
        begin
    }

    /// Begins a snapshot, and queues everything that follows it for the learner.
    pub(crate) fn begin_snapshot(&self, link: &Arc<LearnerLink>) -> SnapshotWalk {
        let _committed = self.db.committed_log().read();
        self.begin_walk(&mut self.receivers.lock(), link)
    }

    fn begin_walk(&self, receivers: &mut R, link: &Arc<LearnerLink>) -> SnapshotWalk {
        let walk = self.db.tree().begin_walk();
        receivers.start_forwarding(link, walk.zxid());
        walk
    }

    /// See [`SyncMaster::join_forwarding`](super::learner_master::SyncMaster::join_forwarding).
    pub(crate) fn join_forwarding(
        &self,
        link: &Arc<LearnerLink>,
        last: Zxid,
        digest: impl Fn() -> Option<TreeDigest>,
    ) -> Option<SyncTxns> {
        let committed = self.db.committed_log().read();
        let mut receivers = self.receivers.lock();
        let rest = receivers.history(&committed, self.db.last_processed_zxid()).join(last)?;
        let last = rest.last().map_or(last, |entry| entry.zxid());
        receivers.start_forwarding(link, last);
        Some(SyncTxns { entries: rest, last, tree: digest() })
    }
}
