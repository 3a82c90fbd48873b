//! The beginning of a leader's epoch: its own thread and those of the learners wait here for each
//! other (Java: `getEpochToPropose`, `waitForEpochAck`, `waitForNewLeaderAck` and `waitForStartup`
//! of `Leader`). [`epoch`](crate::zab::epoch) decides when they may go on.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};

use super::learner_master::{EpochMaster, LearnerError};
use crate::common::config::LearnerType;
use crate::common::millis::ElapsedMs;
use crate::common::sync::{Condvar, Mutex, MutexGuard, Rank};
use crate::common::time;
use crate::election::ElectionPeer as _;
use crate::failover::times::LATE_FOLLOWER_MS;
use crate::peer::quorum_peer::QuorumPeer;
use crate::proto::{Epoch, ServerId, Zxid};
use crate::zab::election_replies::LookingVoter;
use crate::zab::epoch::{EpochError, EpochNegotiation, EpochProgress, StateSummary};

/// Nothing signals that a voter has been silent for `syncLimit`.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A shorter wait of an empty voter is usual in a new ensemble.
const EMPTY_VOTER_REPORT: Duration = Duration::from_millis(500);

/// The state that the threads wait for.
struct GateState {
    core: EpochNegotiation,
    /// The new epoch, for the leader's own thread to write.
    to_write: Option<Epoch>,
    /// When the followers that have elected this server should have connected.
    followers_due: Instant,
    /// Set while there is [evidence](EpochNegotiation::cannot_reach_quorum) against this winner.
    give_up_at: Option<Instant>,
    /// Somebody has connected to the quorum port.
    was_reached: bool,
    /// A voter looked for another leader, or the role has ended.
    is_over: bool,
    /// The server handles requests.
    is_serving: bool,
}

/// Lets threads wait for the steps of a new epoch.
pub struct EpochGate {
    peer: Arc<QuorumPeer>,
    beginning: Mutex<GateState>,
    has_changed: Condvar,
    /// When the wait for the epoch began; -1 before and after the wait.
    waiting_since_ms: AtomicI64,
}

impl EpochGate {
    /// Starts without learners. `summary` describes the end of the leader's history.
    pub fn new(peer: &Arc<QuorumPeer>, summary: StateSummary) -> EpochGate {
        let quorum = Arc::clone(peer.membership().quorum());
        EpochGate {
            beginning: Mutex::new(
                // Waiting threads check under this lock whether the peer should stop.
                Rank::Inbox,
                GateState {
                    core: EpochNegotiation::new(peer.my_id(), summary, quorum)
                        .with_restored(peer.epochs().is_just_restored()),
                    to_write: None,
                    followers_due: followers_due(peer),
                    give_up_at: None,
                    was_reached: false,
                    is_over: false,
                    is_serving: false,
                },
            ),
            has_changed: Condvar::new(),
            waiting_since_ms: AtomicI64::new(-1),
            peer: Arc::clone(peer),
        }
    }

    /// Wakes all waiting threads, because the epoch will not begin.
    pub fn stop_waiting(&self) {
        self.beginning.lock().is_over = true;
        self.has_changed.notify_all();
    }

    /// Waits like [`EpochMaster::epoch_to_propose`], for the leader itself, and writes the epoch
    /// once a quorum has connected.
    pub fn own_epoch_to_propose(&self) -> Result<Epoch, LearnerError> {
        let deadline = self.deadline();
        self.waiting_since_ms.store(time::elapsed_ms().0, Ordering::Relaxed);
        let accepted = self.peer.epochs().accepted_epoch();
        let accepted = self.peer.roles().promised_epoch().map_or(accepted, |it| it.max(accepted));
        let mut beginning = self.follower_info(self.peer.my_id(), accepted)?;
        // Binding the port may have taken long, and nobody could connect before.
        (beginning.followers_due, beginning.give_up_at) = (followers_due(&self.peer), None);
        self.count_followers(&mut beginning);
        let epoch = loop {
            if let Some(epoch) = beginning.to_write.take() {
                break epoch;
            }
            self.wait(&mut beginning, deadline, "epoch from quorum")?;
        };
        drop(beginning);
        self.waiting_since_ms.store(-1, Ordering::Relaxed);
        self.peer.epochs().set_accepted_epoch(epoch)?;
        Ok(epoch)
    }

    /// Called when the epoch is durable. Tells the learners, and returns the zxid of NEWLEADER.
    pub fn epoch_begins(&self) -> Zxid {
        let epoch = self.beginning.lock().core.accepted_epoch_written();
        self.has_changed.notify_all();
        Zxid::new(epoch, 0)
    }

    /// Called when the server handles requests.
    pub fn start_serving(&self) {
        self.beginning.lock().is_serving = true;
        self.has_changed.notify_all();
    }

    /// The servers that have the history, as text.
    pub fn new_leader_acks(&self) -> String {
        self.beginning.lock().core.new_leader_acks()
    }

    /// Whether any learner has connected.
    pub fn was_reached(&self) -> bool {
        self.beginning.lock().was_reached
    }

    /// Whether these servers would be a quorum.
    pub fn would_have_quorum(&self, sids: &BTreeSet<ServerId>) -> bool {
        self.beginning.lock().core.would_have_quorum(sids)
    }

    /// Called when a voter looks for another leader. If the epoch has taken too long, this leader
    /// gives up (`reportLookingSid`).
    pub fn report_looking_voter(&self, LookingVoter { sid, has_left }: LookingVoter) {
        let has_left = has_left && self.peer.abilities().elects_quickly;
        if has_left && !self.beginning.lock().core.voter_left(sid) {
            crate::client_line!(Info, "Quit leading: too many voters look for another leader");
            self.stop_waiting();
            return;
        }
        let mut beginning = self.beginning.lock();
        beginning.core.voter_is_looking(sid);
        let cannot_reach_quorum = self.count_followers(&mut beginning);
        drop(beginning);
        if cannot_reach_quorum {
            Self::log_lost_voter(sid, "looks for a leader");
        }
        let limit = i64::from(self.peer.settings().leader.max_time_to_wait_for_epoch_ms);
        let since_ms = self.waiting_since_ms.load(Ordering::Relaxed);
        if limit < 0 || since_ms < 0 || !self.peer.membership().committed().is_voter(sid) {
            return;
        }
        if time::elapsed_ms() - ElapsedMs(since_ms) > limit {
            self.peer.metrics().quit_leading_due_to_disloyal_voter.increment();
            crate::client_line!(Info, "Quit leading due to voter changed mind.");
            self.stop_waiting();
        }
    }

    /// Called when the connection of a learner ends that has introduced itself.
    pub fn learner_gone(&self, sid: ServerId) {
        let mut beginning = self.beginning.lock();
        beginning.core.learner_gone(sid);
        let cannot_reach_quorum = self.count_followers(&mut beginning);
        drop(beginning);
        if cannot_reach_quorum {
            Self::log_lost_voter(sid, "has gone");
        }
    }

    /// Sets or lifts the deadline for followers. Returns true if the time begins to run.
    fn count_followers(&self, beginning: &mut GateState) -> bool {
        let waits = !self.peer.abilities().elects_quickly;
        if waits || beginning.is_over || !beginning.core.cannot_reach_quorum() {
            beginning.give_up_at = None;
            return false;
        }
        if beginning.give_up_at.is_some() {
            return false;
        }
        let soon = Instant::now() + Duration::from_millis(LATE_FOLLOWER_MS);
        beginning.give_up_at = Some(soon.max(beginning.followers_due));
        self.has_changed.notify_all();
        true
    }

    fn log_lost_voter(sid: ServerId, what: &str) {
        crate::client_line!(
            Info,
            "Server {sid} {what}, and too few others are connected: looking again unless enough \
             connect soon"
        );
    }

    /// Notes that `sid` has accepted this epoch last, and whether a new one has to be written.
    fn follower_info(
        &self,
        sid: ServerId,
        accepted_epoch: Epoch,
    ) -> Result<MutexGuard<'_, GateState>, LearnerError> {
        let oracle = self.peer.oracle().says();
        let mut beginning = self.beginning.lock();
        let progress = beginning.core.follower_info(sid, accepted_epoch, oracle)?;
        if let EpochProgress::WriteAcceptedEpoch(epoch) = progress {
            beginning.to_write = Some(epoch);
            self.has_changed.notify_all();
        }
        Ok(beginning)
    }

    fn wait(
        &self,
        beginning: &mut MutexGuard<'_, GateState>,
        deadline: Instant,
        what: &'static str,
    ) -> Result<(), LearnerError> {
        if beginning.is_over {
            return Err(LearnerError::Stopped);
        }
        let (deadline, what) = match beginning.give_up_at {
            Some(soon) if soon < deadline => (soon, "followers, because some have gone"),
            _ => (deadline, what),
        };
        if Instant::now() >= deadline {
            return Err(LearnerError::Timeout(what));
        }
        self.has_changed.wait_until(beginning, deadline.min(Instant::now() + POLL_INTERVAL));
        if beginning.is_over { Err(LearnerError::Stopped) } else { Ok(()) }
    }

    fn deadline(&self) -> Instant {
        Instant::now() + Duration::from_millis(self.peer.init_timeout_ms())
    }
}

fn followers_due(peer: &QuorumPeer) -> Instant {
    Instant::now() + Duration::from_millis(peer.times().connect_ms().unsigned_abs())
}

impl EpochMaster for EpochGate {
    fn connected(&self) {
        self.beginning.lock().was_reached = true;
    }

    fn learner(&self, sid: ServerId, learner_type: LearnerType, config_version: Zxid) {
        let mut beginning = self.beginning.lock();
        beginning.core.learner(sid, learner_type, config_version);
        self.count_followers(&mut beginning);
    }

    fn epoch_to_propose(
        &self,
        sid: ServerId,
        accepted_epoch: Epoch,
    ) -> Result<Epoch, LearnerError> {
        let deadline = self.deadline();
        let mut beginning = self.follower_info(sid, accepted_epoch)?;
        loop {
            if let Some(epoch) = beginning.core.epoch() {
                return Ok(epoch);
            }
            self.wait(&mut beginning, deadline, "epoch from quorum")?;
        }
    }

    fn wait_for_epoch_ack(&self, sid: ServerId, summary: StateSummary) -> Result<(), LearnerError> {
        let (deadline, oracle) = (self.deadline(), self.peer.oracle().says());
        let mut beginning = self.beginning.lock();
        beginning.core.set_histories(self.peer.other_histories(), oracle);
        let acked = beginning.core.epoch_ack(sid, summary, oracle);
        self.count_followers(&mut beginning);
        self.has_changed.notify_all();
        acked?;
        if beginning.core.is_not_restored(sid) {
            drop(beginning);
            crate::client_line!(
                Warn,
                "This server was restored from a backup, and server {sid} was not. It leads only if a \
                 quorum was restored, or if all others are there and have no data"
            );
            beginning = self.beginning.lock();
        }
        let mut report_at = Some(Instant::now() + EMPTY_VOTER_REPORT);
        while !beginning.core.is_election_finished() {
            if beginning.core.is_restored_alone() {
                return Err(EpochError::RestoredAlone.into());
            }
            self.wait(&mut beginning, deadline, "epoch to be acked by quorum")?;
            beginning.core.set_histories(self.peer.other_histories(), oracle);
            if let Some(awaited) = beginning.core.awaited_by(sid)
                && report_at.take_if(|at| Instant::now() >= *at).is_some()
            {
                self.peer.report_awaited_voter(sid, Some(awaited));
            }
        }
        self.has_changed.notify_all();
        Ok(())
    }

    fn wait_for_new_leader_ack(&self, sid: ServerId, zxid: Zxid) -> Result<(), LearnerError> {
        let (deadline, oracle) = (self.deadline(), self.peer.oracle().says());
        let mut beginning = self.beginning.lock();
        if beginning.core.new_leader_ack(sid, zxid, oracle)? {
            self.has_changed.notify_all();
        }
        while !beginning.core.has_quorum_formed() {
            self.wait(&mut beginning, deadline, "NEWLEADER to be acked by quorum")?;
        }
        Ok(())
    }

    fn wait_for_startup(&self) -> Result<(), LearnerError> {
        let deadline = self.deadline();
        let mut beginning = self.beginning.lock();
        while !beginning.is_serving {
            self.wait(&mut beginning, deadline, "the server to start")?;
        }
        Ok(())
    }
}
