//! The state that the threads of a leader share (Java: `Leader`).
//!
//! Its parts are the beginning of the [epoch](EpochGate), the [broadcast](Broadcast), the connected
//! [learners](Learners) and their clients' [sessions](LearnerSessions). [`lead`](mod@super::lead)
//! runs the role.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, AtomicI64, AtomicU64, Ordering};

use crossbeam_channel::Sender;

use super::broadcast::{Broadcast, LeaderEvent, SyncFrom};
use super::epoch_gate::EpochGate;
use super::guards::duplicate_sids;
use super::guards::tree_poll::TreePoll;
use super::learner_link::{LAG_BYTES_MAX, LearnerLink};
use super::learner_master::{
    EpochMaster, LearnerError, LearnerMaster, SessionMaster, SyncBegin, SyncMaster,
};
use super::learner_sessions::LearnerSessions;
use super::learner_sync_throttler::{LearnerSyncThrottler, SyncType};
use super::learners::Learners;
use super::txn_log_source::TxnLogSource;
use crate::chain::commit_processor::CommitProcessor;
use crate::client_line;
use crate::common::millis::ElapsedMs;
use crate::common::sync::{Mutex, Rank};
use crate::common::time;
use crate::failover::expiry::ReplacedLeader;
use crate::failover::lease::{Confirmed, Lease};
use crate::guards::ack_connections::AckStatus;
use crate::guards::divergence::{TreeDigest, TreeVote};
use crate::guards::unconfirmed_syncs::NumberedSync;
use crate::metrics::ServerMetrics;
use crate::peer::quorum_peer::QuorumPeer;
use crate::proto::{ServerId, Zxid};
use crate::server::state::zk_database::ZkDatabase;
use crate::server::state::zookeeper_server::ZooKeeperServer;
use crate::session::leader_session_tracker::LeaderSessionTracker;
use crate::storage::quorum_database::QuorumDatabase;
use crate::tree::SnapshotWalk;
use crate::zab::epoch::StateSummary;
use crate::zab::sync_plan::{SyncOptions, SyncPacket};
use zabkeeper_store::session::Owner;

/// The reason to leave a learner that acknowledges what it cannot have. Nothing that it says is worth
/// more, and its server may be waiting for another connection to take over.
fn never_proposed(zxid: Zxid) -> LearnerError {
    LearnerError::Protocol(format!("it acknowledges {zxid}, which was never proposed"))
}

/// The shared state of a leader.
pub struct Leader {
    peer: Arc<QuorumPeer>,
    db: Arc<ZkDatabase>,
    /// The beginning of the epoch.
    pub epoch: EpochGate,
    /// Proposals, acknowledgements, commits.
    pub broadcast: Broadcast,
    /// The connected learners.
    pub learners: Learners,
    /// The sessions of the learners' clients.
    pub sessions: LearnerSessions,
    pub(super) lease: Mutex<Lease>,
    pub(super) elected_ms: ElapsedMs,
    /// The last leader, if it was replaced for its silence.
    pub(super) replaced: Mutex<Option<ReplacedLeader>>,
    tree_poll: TreePoll,
    txn_log_source: TxnLogSource,
    /// Servers that must be synchronised with a snapshot next time.
    snapshot_required: Mutex<BTreeSet<ServerId>>,
    diff_throttler: Arc<LearnerSyncThrottler>,
    snap_throttler: Arc<LearnerSyncThrottler>,
    tick: AtomicI32,
    /// See [`Leader::quorum_heard_ms`]. Only the leading thread writes it.
    quorum_heard_ms: AtomicI64,
    /// The probe before the last request for a reconfiguration. Only the preparing thread uses it.
    pub(super) reconfig_probe: AtomicU64,
}

impl Leader {
    /// A leader with the history in `summary`. `has_changed_tree` says that the tree was changed
    /// without a transaction. `events` receives the reasons for the end of the role.
    pub fn new(
        peer: &Arc<QuorumPeer>,
        database: &QuorumDatabase,
        txn_log_source: TxnLogSource,
        summary: StateSummary,
        has_changed_tree: bool,
        events: Sender<LeaderEvent>,
    ) -> Arc<Leader> {
        let (db, live) = (&database.db, peer.live_settings());
        let throttler = LearnerSyncThrottler::new;
        Arc::new(Leader {
            epoch: EpochGate::new(peer, summary),
            broadcast: Broadcast::new(peer, db, database.last_txn_zxid(), events),
            learners: Learners::default(),
            // The slot is told under this lock, so that an older end cannot replace a newer one.
            lease: Mutex::new(Rank::Inbox, Lease::default()),
            elected_ms: time::elapsed_ms(),
            replaced: Mutex::new(Rank::Leaf, None),
            sessions: LearnerSessions::new(peer.metrics(), peer.times().hold_ms > 0),
            tree_poll: TreePoll::new(peer, db, has_changed_tree),
            txn_log_source,
            snapshot_required: Mutex::new(Rank::Leaf, BTreeSet::new()),
            diff_throttler: throttler(SyncType::Diff, &live.max_concurrent_diff_syncs),
            snap_throttler: throttler(SyncType::Snap, &live.max_concurrent_snap_syncs),
            tick: AtomicI32::new(0),
            quorum_heard_ms: AtomicI64::new(time::elapsed_ms().0),
            reconfig_probe: AtomicU64::new(0),
            peer: Arc::clone(peer),
            db: Arc::clone(db),
        })
    }

    /// The leading member.
    pub fn peer(&self) -> &Arc<QuorumPeer> {
        &self.peer
    }

    /// The tree and the sessions.
    pub fn db(&self) -> &Arc<ZkDatabase> {
        &self.db
    }

    /// Ends the role. Any thread may call this. The first reason counts.
    pub fn end(&self, why: impl Into<String>) {
        self.broadcast.tell(LeaderEvent::End(why.into()));
        self.epoch.stop_waiting();
    }

    /// Moves on to the next tick.
    pub fn increment_tick(&self) {
        self.tick.fetch_add(1, Ordering::Relaxed);
    }

    /// Pings all learners. Drops those that are too far behind.
    pub fn ping_learners(&self) {
        let (last_proposed, now_ms) = (self.broadcast.last_proposed(), time::elapsed_ms());
        let sync_timeout_ms = i64::try_from(self.peer.sync_timeout_ms()).unwrap_or(i64::MAX);
        let oldest = self.broadcast.oldest_outstanding();
        for link in self.learners.all() {
            // What comes over an extra connection does not count, so nothing can be missing there.
            let has_to_ack = link.is_participant() && !link.sid_probe().is_extra();
            let missing = oldest.as_ref().filter(|(_, acks)| !acks.contains(&link.sid()));
            link.misses(missing.filter(|_| has_to_ack).map(|(zxid, _)| *zxid), now_ms);
            if !link.is_healthy(now_ms, self.peer.tick_time_ms().into()) {
                link.failover().lock().healthy_since_ms = now_ms;
            }
            if link.lags_too_much() {
                client_line!(
                    Warn,
                    "Closing the connection to server {}, which reads too slowly: more than {} MiB wait \
                     for it. It may come back for its history",
                    link.sid(),
                    LAG_BYTES_MAX >> 20
                );
                link.close();
            } else {
                link.ping(last_proposed, now_ms, sync_timeout_ms, self.peer.metrics());
            }
        }
    }

    /// Handles a sync. Call [`Self::probe_for_syncs`] after the last one of a batch.
    pub fn process_sync(&self, from: SyncFrom) {
        self.broadcast.process_sync(NumberedSync { number: self.learners.next_link_id(), from });
    }

    /// Asks the followers, or the oracle, to confirm all syncs that wait. It does not wait for the
    /// answers to earlier probes, which would cost a sync a second round trip.
    pub fn probe_for_syncs(&self) {
        self.broadcast.probe_for_syncs(self.learners.next_link_id());
    }

    /// Starts serving. Passes commits to `commit_processor`.
    pub fn start_serving(
        self: &Arc<Self>,
        server: &Arc<ZooKeeperServer>,
        tracker: &Arc<LeaderSessionTracker>,
        commit_processor: Arc<CommitProcessor>,
    ) {
        self.peer.divergence().lock().serves();
        self.broadcast.start_committing(commit_processor);
        let leader = Arc::clone(self);
        let confirm = move |confirmed| {
            let number = leader.learners.next_link_id();
            leader.broadcast.confirm(NumberedSync { number, from: confirmed });
            leader.probe_for_syncs();
        };
        self.sessions.start(server, tracker, Box::new(confirm));
        self.epoch.start_serving();
    }

    /// Stops passing on commits, and accepting requests of learners.
    pub fn stop_serving(&self) {
        self.broadcast.stop_committing();
        self.sessions.stop();
    }

    /// Whether the leader has heard of a quorum within half of `syncLimit`. If not, no session may
    /// expire, because the next leader may long have been serving its client.
    pub fn has_live_quorum(&self) -> bool {
        let within_ms = i64::try_from(self.peer.sync_timeout_ms() / 2).unwrap_or(i64::MAX);
        let followers = self.broadcast.forwarding_followers();
        !self.is_suspended() && self.has_heard_quorum(&followers, time::elapsed_ms() + -within_ms)
    }

    /// Counts the answers to heartbeats, and sets the time from which clients get no answers.
    pub(super) fn renew_lease(&self) {
        let (peer, now_ms, links) = (&self.peer, time::elapsed_ms(), self.learners.followers());
        let voters =
            links.iter().filter_map(|it| Some((it.sid(), it.failover().lock().confirmed(now_ms)?)));
        let own = (peer.my_id(), Confirmed { heartbeat_ms: now_ms, heard_ms: now_ms });
        let mut lease = self.lease.lock();
        lease.renew(&Vec::from_iter(voters.chain([own])), peer.membership().quorum());
        peer.server_slot().suspend_at(lease.end_ms(peer.times().lease_ms()));
    }

    /// Whether its lease has ended.
    pub fn is_suspended(&self) -> bool {
        let length_ms = self.peer.times().lease_ms();
        self.lease.lock().end_ms(length_ms).is_some_and(|end_ms| time::elapsed_ms() >= end_ms)
    }

    /// Called when moves of sessions have been proposed. Answers them, or asks the followers first.
    pub fn moves_proposed(&self) {
        let Some(tracker) = self.sessions.tracker() else { return };
        let probe = self.learners.next_link_id();
        tracker.moves_sent(self.broadcast.last_proposed(), probe);
        self.answer_moves();
        if tracker.has_unanswered_moves() {
            let mut links = self.learners.followers();
            links.retain(|link| link.failover().lock().is_serving);
            links.iter().for_each(|link| link.ask(probe, self.peer.metrics()));
        }
    }

    /// Answers the moves that no later leader can miss unnoticed: each quorum has a member that has received
    /// them, or knows that it may not hold clients.
    fn answer_moves(&self) {
        let Some(tracker) = self.sessions.tracker().filter(|it| it.has_unanswered_moves()) else {
            return;
        };
        // A voter may get the permission to hold before a later move. That one gets a call of its own.
        let later_probe = self.learners.next_link_id();
        let followers = Vec::from_iter(self.learners.followers().iter().filter_map(|link| {
            let (state, answered) = (link.failover().lock(), link.sid_probe().answered());
            let covered = if answered >= state.may_hold_until_probe { u64::MAX } else { answered };
            state.is_serving.then(|| (link.sid(), Owner::Learner(link.id()), covered))
        }));
        let (membership, oracle) = (self.peer.membership(), self.peer.oracle().says());
        let mut covered_anyway = self.learners.absent_without_hold();
        covered_anyway.insert(self.peer.my_id());
        tracker.deliver_moves(|owner, probe| {
            if probe > later_probe {
                return false;
            }
            // The client's own member gets the answer after the proposal.
            let have =
                followers.iter().filter(|(_, link, covered)| *link == owner || *covered >= probe);
            let sids: BTreeSet<_> =
                have.map(|(sid, ..)| *sid).chain(covered_anyway.iter().copied()).collect();
            match membership.committed().has_oracle() {
                true => membership.quorum().has_quorum(&sids, oracle),
                false => !membership.quorum().has_quorum_without(&sids),
            }
        });
    }

    /// When a quorum was last heard.
    pub fn quorum_heard_ms(&self) -> ElapsedMs {
        self.note_quorum_heard();
        self.quorum_noted_ms()
    }

    /// The same, as the leading thread has last noted it.
    pub fn quorum_noted_ms(&self) -> ElapsedMs {
        ElapsedMs(self.quorum_heard_ms.load(Ordering::Relaxed))
    }

    /// Records that time. Call it regularly, because followers that have gone are forgotten.
    pub fn note_quorum_heard(&self) {
        let followers = self.broadcast.forwarding_followers();
        let times = followers.iter().map(|link| link.last_heard_ms()).chain([time::elapsed_ms()]);
        if let Some(heard_ms) = times.filter(|ms| self.has_heard_quorum(&followers, *ms)).max() {
            self.quorum_heard_ms.fetch_max(heard_ms.0, Ordering::Relaxed);
        }
    }

    fn has_heard_quorum(&self, followers: &[Arc<LearnerLink>], since_ms: ElapsedMs) -> bool {
        let live = followers.iter().filter(|link| link.last_heard_ms() >= since_ms);
        let heard: BTreeSet<_> = live.map(|link| link.sid()).chain([self.peer.my_id()]).collect();
        self.peer.membership().quorum().has_quorum(&heard, self.peer.oracle().says())
    }
}

impl LearnerMaster for Leader {
    fn peer(&self) -> &Arc<QuorumPeer> {
        &self.peer
    }

    fn has_staying_quorum(&self) -> bool {
        let stays = |link: &&Arc<LearnerLink>| {
            link.has_history() && !link.is_closed() && !link.failover().lock().traits.is_stopping
        };
        let followers = self.broadcast.forwarding_followers();
        let mut staying: BTreeSet<ServerId> =
            followers.iter().filter(stays).map(|link| link.sid()).collect();
        staying.insert(self.peer.my_id());
        self.peer.membership().quorum().has_quorum(&staying, self.peer.oracle().says())
    }

    fn learners(&self) -> &Learners {
        &self.learners
    }

    fn epochs(&self) -> &dyn EpochMaster {
        &self.epoch
    }

    fn histories(&self) -> &dyn SyncMaster {
        self
    }

    fn sessions(&self) -> &dyn SessionMaster {
        &self.sessions
    }

    fn queue_new_leader(&self, link: &LearnerLink, zxid: Zxid) {
        self.broadcast.queue_new_leader(link, zxid);
    }

    fn process_acks(&self, link: &LearnerLink, zxids: &[Zxid]) -> Result<(), LearnerError> {
        let Some(last) = zxids.iter().max() else { return Ok(()) };
        if self.broadcast.process_acks(link.ack_source(), zxids) > 0 {
            return Err(never_proposed(*last));
        }
        link.update_ack(*last);
        Ok(())
    }

    fn follows(&self, link: &LearnerLink, waiting: &mut Vec<Zxid>) -> Result<bool, LearnerError> {
        // An observer acknowledges nothing, and must not take the say of a voter with its id.
        if !link.is_participant() {
            return Ok(true);
        }
        let last = waiting.iter().max().copied();
        if let Some(last) = last {
            if last > self.broadcast.last_proposed() {
                return Err(never_proposed(last));
            }
            // It is in time, whether this counts or not.
            link.update_ack(last);
        }
        let was_extra = link.sid_probe().is_extra();
        match self.broadcast.follows(link, last) {
            AckStatus::Counts => {
                if was_extra {
                    // That is what the other connection said.
                    self.tree_poll.forget(link.sid());
                }
                // It has missed the probes so far, and the quorum may need it.
                self.probe_for_syncs();
                return Ok(true);
            }
            AckStatus::Unproven if link.sid_probe().needs_probe() => {
                link.ask(self.learners.next_link_id(), self.peer.metrics());
            }
            AckStatus::Unproven | AckStatus::Extra | AckStatus::Silent => {}
        }
        // Proposals that others have committed need nothing more. The rest may count later.
        let committed = self.broadcast.last_committed();
        waiting.retain(|zxid| *zxid > committed);
        waiting.sort_unstable();
        waiting.dedup();
        Ok(false)
    }

    fn answered(&self, link: &LearnerLink) {
        self.broadcast.answered(link);
        self.answer_moves();
    }

    fn voter_cannot_hold(&self) {
        self.answer_moves();
    }

    fn heartbeat_answered(&self) {
        self.renew_lease();
    }

    fn remove_learner_handler(&self, link: &LearnerLink) {
        if link.sid() != ServerId::NONE {
            self.epoch.learner_gone(link.sid());
        }
        self.broadcast.stop_forwarding(link);
        self.learners.remove(link);
    }

    fn current_tick(&self) -> i32 {
        self.tick.load(Ordering::Relaxed)
    }
}

impl SyncMaster for Leader {
    fn metrics(&self) -> &ServerMetrics {
        self.peer.metrics()
    }

    fn zk_database(&self) -> &ZkDatabase {
        &self.db
    }

    fn begin_sync(&self, link: &Arc<LearnerLink>, peer: Zxid) -> Result<SyncBegin, LearnerError> {
        let is_required = self.snapshot_required.lock().remove(&link.sid());
        let options = SyncOptions {
            force_snapshot: self.peer.settings().leader.force_snapshot_sync || is_required,
            is_txn_log_sync_enabled: self.txn_log_source.is_enabled(),
        };
        if duplicate_sids::resolve(&self.peer, &self.broadcast, &self.learners, link)? {
            self.tree_poll.forget(link.sid());
        }
        self.broadcast.to_learners().begin_sync(link, peer, options, || self.tree_poll.digest())
    }

    fn begin_snapshot(&self, link: &Arc<LearnerLink>) -> SnapshotWalk {
        self.broadcast.to_learners().begin_snapshot(link)
    }

    fn join_forwarding(&self, link: &Arc<LearnerLink>, last: Zxid) -> Option<Vec<SyncPacket>> {
        self.broadcast.to_learners().join_forwarding(link, last, || self.tree_poll.digest())
    }

    fn last_committed(&self) -> Zxid {
        self.broadcast.last_committed()
    }

    fn txn_log_source(&self) -> &TxnLogSource {
        &self.txn_log_source
    }

    fn require_snapshot(&self, sid: ServerId) {
        self.snapshot_required.lock().insert(sid);
    }

    fn tree_digest(&self) -> Option<TreeDigest> {
        self.tree_poll.digest()
    }

    fn tree_compared(&self, link: &LearnerLink, vote: TreeVote) -> bool {
        let verdict = self.tree_poll.compared(&self.learners, link, vote);
        if verdict.steps_down {
            let why = "a quorum has another tree than this server, which lets another lead";
            client_line!(Error, "{why}");
            self.end(why);
        }
        verdict.is_confirmed
    }

    fn diff_throttler(&self) -> &Arc<LearnerSyncThrottler> {
        &self.diff_throttler
    }

    fn snap_throttler(&self) -> &Arc<LearnerSyncThrottler> {
        &self.snap_throttler
    }
}
