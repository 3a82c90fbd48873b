//! The beginning of a leader's epoch: its own thread and those of the learners wait here for each
//! other (Java: `getEpochToPropose`, `waitForEpochAck`, `waitForNewLeaderAck` and `waitForStartup`
//! of `Leader`). [`epoch`](crate::zab::epoch) decides when they may go on.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};

use super::failover::epoch_gate::Joining;
use super::learner_master::{EpochMaster, LearnerError};
use crate::config::LearnerType;
use crate::guards::epoch::EpochGuards;
use crate::peer::quorum_peer::QuorumPeer;
use crate::proto::{Epoch, ServerId, Zxid};
use crate::threads::sync::{Condvar, Mutex, MutexGuard, Rank};
use crate::time;
use crate::time::millis::ElapsedMs;
use crate::verifier::OracleSays;
use crate::zab::election_replies::LookingVoter;
use crate::zab::epoch::{EpochNegotiation, EpochProgress, StateSummary};

/// Waiting threads wake this often, to see whether a voter has been silent for `syncLimit`, and whether
/// the quick failover has set a deadline.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A shorter wait of an empty voter is usual in a new ensemble.
const EMPTY_VOTER_REPORT: Duration = Duration::from_millis(500);

/// The state that the threads wait for.
struct GateState {
    core: EpochNegotiation,
    /// The new epoch, for the leader's own thread to write.
    to_write: Option<Epoch>,
    guards: EpochGuards,
    /// `None` with `failover=java`.
    failover: Option<Joining>,
    /// A voter looked for another leader, or the role has ended.
    is_over: bool,
    /// The server handles requests.
    is_serving: bool,
}

/// Lets threads wait for the steps of a new epoch.
pub struct EpochGate {
    peer: Arc<QuorumPeer>,
    state: Mutex<GateState>,
    has_changed: Condvar,
    /// When the wait for the epoch began; -1 before and after the wait.
    waiting_since_ms: AtomicI64,
}

impl EpochGate {
    /// Starts without learners. `summary` describes the end of the leader's history.
    pub fn new(peer: &Arc<QuorumPeer>, summary: StateSummary) -> EpochGate {
        let quorum = Arc::clone(peer.membership().quorum());
        let mut guards = EpochGuards::new(peer.epochs().is_just_restored());
        if peer.standing().is_in_doubt() {
            guards.count_as_empty(peer.my_id());
        }
        EpochGate {
            state: Mutex::new(
                // Waiting threads check under this lock whether the peer should stop.
                Rank::Inbox,
                GateState {
                    core: EpochNegotiation::new(peer.my_id(), summary, quorum),
                    to_write: None,
                    guards,
                    failover: Joining::new(peer),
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
        self.state.lock().is_over = true;
        self.has_changed.notify_all();
    }

    /// Waits like [`EpochMaster::get_epoch_to_propose`], for the leader itself, and writes the epoch
    /// once a quorum has connected.
    pub fn get_own_epoch_to_propose(&self) -> Result<Epoch, LearnerError> {
        let deadline = self.deadline();
        self.waiting_since_ms.store(time::elapsed_ms().0, Ordering::Relaxed);
        let accepted = self.peer.epochs().accepted_epoch();
        let accepted = self.peer.memory().promised_epoch.map_or(accepted, |it| it.max(accepted));
        self.follower_info(self.peer.my_id(), accepted)?;
        let mut state = self.state.lock();
        if let GateState { failover: Some(joining), core, .. } = &mut *state {
            joining.on_listening(core, &self.peer);
        }
        let epoch = loop {
            if let Some(epoch) = state.to_write.take() {
                break epoch;
            }
            self.wait(&mut state, deadline, "epoch from quorum")?;
        };
        drop(state);
        self.waiting_since_ms.store(-1, Ordering::Relaxed);
        self.peer.epochs().set_accepted_epoch(epoch)?;
        Ok(epoch)
    }

    /// Called when the epoch is durable. Tells the learners, and returns the zxid of NEWLEADER.
    pub fn epoch_begins(&self) -> Zxid {
        let mut state = self.state.lock();
        let epoch = state.core.accepted_epoch_written();
        // The disk works again, and this server cannot start without followers.
        state.failover.iter_mut().for_each(|it| it.is_start_overdue = false);
        drop(state);
        self.has_changed.notify_all();
        Zxid::new(epoch, 0)
    }

    /// Called when the server handles requests.
    pub fn start_serving(&self) {
        self.state.lock().is_serving = true;
        self.has_changed.notify_all();
    }

    /// The servers that have the history, as text.
    pub fn new_leader_acks(&self) -> String {
        self.state.lock().core.new_leader_acks()
    }

    /// Whether the quick failover has seen that no learner has connected.
    pub fn is_unreached(&self) -> bool {
        self.state.lock().failover.as_ref().is_some_and(|it| !it.was_reached)
    }

    /// Whether these servers would be a quorum.
    pub fn would_have_quorum(&self, sids: &BTreeSet<ServerId>) -> bool {
        self.state.lock().core.quorum.has_quorum(sids, OracleSays::Nothing)
    }

    /// Called when a voter looks for another leader. If the epoch has taken too long, this leader
    /// gives up (`reportLookingSid`).
    pub fn report_looking_voter(&self, voter: LookingVoter) {
        let gives_up = match &mut *self.state.lock() {
            GateState { failover: Some(joining), core, is_over: false, .. } => {
                joining.on_looking(core, voter)
            }
            _ => false,
        };
        if gives_up {
            return self.stop_waiting();
        }
        let limit = i64::from(self.peer.settings().leader.max_time_to_wait_for_epoch_ms);
        let since_ms = self.waiting_since_ms.load(Ordering::Relaxed);
        if limit < 0 || since_ms < 0 || !self.peer.membership().committed().is_voter(voter.sid) {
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
        let mut state = self.state.lock();
        state.core.learner_gone(sid);
        if let GateState { failover: Some(joining), core, is_over: false, .. } = &mut *state {
            joining.on_missing(core, sid, "has gone");
        }
    }

    /// Notes that `sid` has accepted this epoch last, and whether a new one has to be written.
    fn follower_info(&self, sid: ServerId, accepted: Epoch) -> Result<(), LearnerError> {
        let oracle = self.peer.oracle().says();
        let mut state = self.state.lock();
        state.failover.iter_mut().for_each(|it| it.voters.connected(sid));
        let progress = state.core.get_epoch_to_propose(sid, accepted, oracle)?;
        if let EpochProgress::WriteAcceptedEpoch(epoch) = progress {
            state.to_write = Some(epoch);
            self.has_changed.notify_all();
        }
        Ok(())
    }

    fn wait(
        &self,
        state: &mut MutexGuard<'_, GateState>,
        deadline: Instant,
        what: &'static str,
    ) -> Result<(), LearnerError> {
        if state.is_over {
            return Err(LearnerError::Stopped);
        }
        let (deadline, what) = match state.failover.as_ref().and_then(|it| it.give_up_at) {
            Some(soon) if soon < deadline => (soon, "followers, because some have gone"),
            _ => (deadline, what),
        };
        if Instant::now() >= deadline {
            return Err(LearnerError::Timeout(what));
        }
        self.has_changed.wait_until(state, deadline.min(Instant::now() + POLL_INTERVAL));
        if state.is_over { Err(LearnerError::Stopped) } else { Ok(()) }
    }

    /// A learner's wait for a step in which the leader's own thread writes a file.
    fn wait_for_disk(
        &self,
        state: &mut MutexGuard<'_, GateState>,
        deadline: Instant,
        what: &'static str,
    ) -> Result<(), LearnerError> {
        self.wait(state, deadline, what).inspect_err(|_| {
            if let Some(joining) = &mut state.failover {
                joining.is_start_overdue |= Instant::now() >= deadline;
            }
        })
    }

    fn deadline(&self) -> Instant {
        Instant::now() + Duration::from_millis(self.peer.init_timeout_ms())
    }
}

impl EpochMaster for EpochGate {
    fn connected(&self) {
        if let Some(joining) = &mut self.state.lock().failover {
            joining.was_reached = true;
        }
    }

    fn learner(&self, sid: ServerId, learner_type: LearnerType, config_version: Zxid) {
        let mut state = self.state.lock();
        state.core.learner(sid, learner_type, config_version);
        if let GateState { failover: Some(joining), core, .. } = &mut *state {
            joining.voters.connected(sid);
            joining.update(core);
        }
    }

    fn get_epoch_to_propose(
        &self,
        sid: ServerId,
        accepted_epoch: Epoch,
    ) -> Result<Epoch, LearnerError> {
        let deadline = self.deadline();
        self.follower_info(sid, accepted_epoch)?;
        let mut state = self.state.lock();
        if !state.is_serving && state.failover.as_ref().is_some_and(|it| it.is_start_overdue) {
            return Err(LearnerError::Timeout("the server to start"));
        }
        loop {
            if let Some(epoch) = state.core.epoch() {
                return Ok(epoch);
            }
            self.wait_for_disk(&mut state, deadline, "epoch from quorum")?;
        }
    }

    fn wait_for_epoch_ack(&self, sid: ServerId, summary: StateSummary) -> Result<(), LearnerError> {
        let (deadline, oracle) = (self.deadline(), self.peer.oracle().says());
        let mut state = self.state.lock();
        let GateState { core, guards, failover, .. } = &mut *state;
        let others = self.peer.other_histories();
        guards.count(core, &others, oracle);
        let is_not_restored = guards.note_ack(core, sid, summary);
        let acked =
            core.wait_for_epoch_ack(sid, summary).map(|()| guards.count(core, &others, oracle));
        if let Some(joining) = failover {
            joining.voters.has_better_candidate |= acked.is_err();
            joining.update(core);
        }
        self.has_changed.notify_all();
        acked?;
        if is_not_restored {
            crate::client_line!(
                Warn,
                "This server was restored from a backup, and server {sid} was not. It leads only if a \
                 quorum was restored, or if all others are there and have no data"
            );
        }
        let mut report_at = Some(Instant::now() + EMPTY_VOTER_REPORT);
        while !state.core.is_election_finished() {
            if state.guards.is_restored_alone(&state.core) {
                return Err(LearnerError::RestoredAlone);
            }
            self.wait(&mut state, deadline, "epoch to be acked by quorum")?;
            let (GateState { core, guards, .. }, others) =
                (&mut *state, self.peer.other_histories());
            guards.count(core, &others, oracle);
            if let Some(awaited) = guards.awaited_by(core, &others, sid)
                && report_at.take_if(|at| Instant::now() >= *at).is_some()
            {
                self.peer.report_awaited_voter(sid, Some(awaited));
            }
        }
        self.has_changed.notify_all();
        Ok(())
    }

    fn wait_for_committed_history(&self, observer: ServerId) -> Result<bool, LearnerError> {
        let (deadline, oracle) = (self.deadline(), self.peer.oracle().says());
        let mut state = self.state.lock();
        while state.core.needs_snapshot(observer) && !state.core.has_active_quorum(oracle) {
            self.wait(&mut state, deadline, "NEWLEADER to be acked by quorum")?;
        }
        Ok(state.core.needs_snapshot(observer))
    }

    fn wait_for_new_leader_ack(&self, sid: ServerId, zxid: Zxid) -> Result<(), LearnerError> {
        let (deadline, oracle) = (self.deadline(), self.peer.oracle().says());
        let mut state = self.state.lock();
        if state.core.wait_for_new_leader_ack(sid, zxid, oracle)?
            || state.core.has_active_quorum(oracle)
        {
            self.has_changed.notify_all();
        }
        while !state.core.has_quorum_formed() {
            self.wait(&mut state, deadline, "NEWLEADER to be acked by quorum")?;
        }
        Ok(())
    }

    fn wait_for_startup(&self) -> Result<(), LearnerError> {
        let deadline = self.deadline();
        let mut state = self.state.lock();
        while !state.is_serving {
            self.wait_for_disk(&mut state, deadline, "the server to start")?;
        }
        Ok(())
    }
}
