//! The loop of a serving leader (the end of `Leader.lead`). Every half tick it pings the learners and
//! checks for a quorum. In between it handles events, and advances a hand-over.

use std::collections::BTreeSet;
use std::ops::ControlFlow::{self, Break, Continue};
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, never, select_biased};

use super::broadcast::LeaderEvent;
use super::failover::hand_over::{self, RunningHandOver};
use super::failover::heartbeat;
use super::leader::Leader;
use super::learner_cnx_acceptor::LearnerCnxAcceptor;
use super::learner_link::LearnerLink;
use super::learner_master::LearnerMaster;
use crate::chain::txn_logger::LogLag;
use crate::common::millis::ElapsedMs;
use crate::common::time;
use crate::failover::role_memory::Outcome;
use crate::failover::silence::with_later_leader;
use crate::failover::successor::{Cause, Refusal, is_epoch_ending};
use crate::failover::times::ROUND_TRIP_MS_MAX;
use crate::guards::divergence::MISMATCHES_IN_A_ROW;
use crate::peer::config_writer::ConfigWriter;
use crate::proto::{ServerId, Zxid};
use crate::server::state::zookeeper_server::ZooKeeperServer;
use crate::verifier::OracleSays;

/// The time for the last replies and packets to leave after a reconfiguration has ended the role.
const LAST_REPLIES_TIMEOUT: Duration = Duration::from_secs(1);

/// The pause between two log lines about a pending reconfiguration.
const PENDING_REPORT: Duration = Duration::from_secs(1);

/// Why the role ends, and what follows.
type End = (String, Outcome);

fn elect(why: impl Into<String>) -> ControlFlow<End> {
    Break((why.into(), Outcome::Lost))
}

pub(super) struct LeadLoop<'a> {
    leader: &'a Leader,
    acceptor: &'a mut LearnerCnxAcceptor,
    server: &'a ZooKeeperServer,
    /// The zxid before the first one of the epoch.
    start: Zxid,
    writer: &'a ConfigWriter,
    ask_voters: &'a dyn Fn(),
    next_half_tick: Instant,
    is_full_tick: bool,
    /// The ticks in a row in which a proposal has waited for removed members.
    stuck_ticks: i32,
    log_lag: LogLag,
    /// When the followers could last have replaced this leader quickly.
    replaceable_ms: ElapsedMs,
    pending: PendingReports,
    hand_over: Option<RunningHandOver>,
}

impl<'a> LeadLoop<'a> {
    pub(super) fn new(
        leader: &'a Leader,
        acceptor: &'a mut LearnerCnxAcceptor,
        server: &'a ZooKeeperServer,
        start: Zxid,
        writer: &'a ConfigWriter,
        ask_voters: &'a dyn Fn(),
    ) -> LeadLoop<'a> {
        LeadLoop {
            leader,
            acceptor,
            server,
            start,
            writer,
            ask_voters,
            next_half_tick: in_half_a_tick(leader),
            is_full_tick: false,
            stuck_ticks: 0,
            log_lag: LogLag::default(),
            replaceable_ms: time::elapsed_ms(),
            pending: PendingReports::new(),
            hand_over: None,
        }
    }

    pub(super) fn run(mut self, events: &Receiver<LeaderEvent>) -> End {
        apply_config(self.leader, self.acceptor, self.writer);
        loop {
            if let Break(end) = self.step(events) {
                if let Some(hand_over) = self.hand_over.filter(|_| end.1 != Outcome::Lost) {
                    hand_over.answer_requesters(Ok(()));
                }
                return end;
            }
        }
    }

    fn step(&mut self, events: &Receiver<LeaderEvent>) -> ControlFlow<End> {
        let advance =
            |it: &mut RunningHandOver| Some((it.cause, it.advance(self.leader, self.server)?));
        match self.hand_over.as_mut().and_then(advance) {
            Some((cause, Ok(successor))) => {
                // A reconfiguration that was in flight may have named another leader.
                events.try_iter().try_for_each(|event| self.on_event(event))?;
                return Break(hand_over::finish(self.leader, self.server, (cause, successor)));
            }
            Some((_, Err(refusal))) => {
                crate::client_line!(Warn, "This server goes on leading: {refusal}");
                self.hand_over.take().into_iter().for_each(|it| it.answer_requesters(Err(refusal)));
            }
            None => {}
        }
        self.pending.poll(self.leader);
        match self.await_event(events) {
            Some(event) => self.on_event(event),
            None if Instant::now() >= self.next_half_tick => self.on_half_tick(),
            None => Continue(()),
        }
    }

    /// `None` if a timer is due, or a hand-over may be able to advance.
    fn await_event(&self, events: &Receiver<LeaderEvent>) -> Option<LeaderEvent> {
        let (timer, no_changes) = (self.next_half_tick.min(self.pending.next), never());
        let (changes, step_ends) =
            self.hand_over.as_ref().map_or((&no_changes, timer), RunningHandOver::wakes);
        select_biased! {
            recv(events) -> event => Some(event.unwrap_or_else(|_| unreachable!("the leader has a sender"))),
            recv(changes) -> _ => None,
            default(timer.min(step_ends).saturating_duration_since(Instant::now())) => None,
        }
    }

    fn on_event(&mut self, event: LeaderEvent) -> ControlFlow<End> {
        let leader = self.leader;
        match event {
            LeaderEvent::End(why) => return elect(why),
            LeaderEvent::Suspended => return self.on_suspended(),
            LeaderEvent::HandOver(cause, requester) => match self.hand_over_for(cause) {
                Ok(hand_over) => hand_over.requesters.push(requester),
                Err(refusal) => _ = requester.send(Err(refusal)), // Perhaps nobody waits any more.
            },
            LeaderEvent::Reconfigured { activated, designated_leader, zxid } => {
                if let Some(next) =
                    leader.peer().after_reconfig(&activated, designated_leader, zxid)
                {
                    self.server.await_replies(zxid, LAST_REPLIES_TIMEOUT);
                    hand_over::release_learners(leader, LAST_REPLIES_TIMEOUT);
                    let why = format!("server {designated_leader} leads the new configuration");
                    return Break((why, next));
                }
                apply_config(leader, self.acceptor, self.writer);
            }
        }
        Continue(())
    }

    /// Its clients wait, so it looks for evidence that it was replaced.
    fn on_suspended(&self) -> ControlFlow<End> {
        let peer = self.leader.peer();
        let since_ms = time::elapsed_ms() + -peer.times().lease_ms();
        let own = peer.state().current_vote();
        if let Some(sid) = with_later_leader(&own, &peer.voter_reports(), since_ms) {
            return elect(format!("server {sid} has a later leader"));
        }
        (self.ask_voters)();
        require_quorum(self.leader)
    }

    /// A server that stops waits for a hand-over that is running, whatever its cause.
    fn hand_over_for(&mut self, cause: Cause) -> Result<&mut RunningHandOver, Refusal> {
        if self.hand_over.is_some() && cause != Cause::Stop {
            return Err(Refusal::HandingOver);
        }
        let running = self.hand_over.take();
        let hand_over = running.map_or_else(|| RunningHandOver::begin(self.leader, cause), Ok)?;
        Ok(self.hand_over.insert(hand_over))
    }

    fn on_half_tick(&mut self) -> ControlFlow<End> {
        let leader = self.leader;
        self.next_half_tick = in_half_a_tick(leader);
        if !self.server.is_running() {
            return elect("Unexpected internal error");
        }
        if contradicts_itself(leader) {
            return elect("the digests of its transactions are not those of its tree");
        }
        if self.is_full_tick {
            self.on_full_tick()?;
        }
        self.is_full_tick = !self.is_full_tick;
        leader.ping_learners();
        leader.note_quorum_heard();
        if leader.is_suspended() {
            log::warn!(
                "No quorum answers, and this leader may have been replaced: its clients wait"
            );
        }
        if self.hand_over.is_none() && leader.peer().abilities().hands_over {
            prepare_failover(leader);
            self.check_holds();
            let synced = self.server.stats().last_synced_zxid().max(self.start);
            let log_lag_ms = self.log_lag.measure(leader.broadcast.last_proposed(), synced);
            let mut causes = self.due_causes(log_lag_ms);
            self.hand_over = causes.find_map(|it| RunningHandOver::begin(leader, it).ok());
        }
        Continue(())
    }

    /// Without a quick failover a hold is of little use, and reconnections would wait for followers.
    fn check_holds(&mut self) {
        let (leader, peer, now_ms) = (self.leader, self.leader.peer(), time::elapsed_ms());
        // If each quorum has this server, they wait for nobody anyway.
        let others = peer.membership().quorum().has_quorum_without(&BTreeSet::from([peer.my_id()]));
        let is_needed = || {
            if !others || heartbeat::can_be_replaced_quickly(leader, |_| true) {
                self.replaceable_ms = now_ms;
            }
            now_ms - self.replaceable_ms >= peer.times().quick_failover_ms()
        };
        leader.learners.check_leader_needed(is_needed, peer.metrics());
    }

    fn on_full_tick(&mut self) -> ControlFlow<End> {
        let leader = self.leader;
        leader.increment_tick();
        // A new port may have been in use so far.
        move_listeners(leader, self.acceptor);
        let is_stuck = leader.broadcast.waits_for_old_members();
        self.stuck_ticks = if is_stuck { self.stuck_ticks + 1 } else { 0 };
        if self.stuck_ticks > leader.peer().live_settings().sync_limit.int() {
            return elect("proposals wait for servers that a reconfiguration has removed");
        }
        require_quorum(leader)
    }

    /// Why the leader should try to hand over by itself, the most urgent cause first.
    fn due_causes(&self, log_lag_ms: u64) -> impl Iterator<Item = Cause> + use<> {
        let (peer, now_ms) = (self.leader.peer(), time::elapsed_ms());
        let sync_timeout_ms = i64::try_from(peer.sync_timeout_ms()).unwrap_or(i64::MAX);
        // An idle follower may be heard only every half tick.
        let healthy_ms = (sync_timeout_ms / 4).max(peer.tick_time_ms().into());
        let is_healthy = |link: &LearnerLink| link.is_healthy(now_ms, healthy_ms);
        // Its clients notice nothing while the followers commit, but the log's queue grows.
        let is_stuck = log_lag_ms > peer.sync_timeout_ms()
            && heartbeat::can_be_replaced_quickly(self.leader, is_healthy)
            && self.leader.learners.all().iter().all(|it| it.failover().lock().hands_over());
        let promised = peer.roles().promised_epoch();
        let keeps_one_out = promised > Some(self.start.epoch())
            && self.leader.sessions.uptime_ms() > sync_timeout_ms;
        let causes = [
            (Cause::StuckLog, is_stuck),
            (Cause::EpochEnds, is_epoch_ending(self.start, self.leader.broadcast.last_proposed())),
            (Cause::LaterEpoch, keeps_one_out),
            (Cause::Priority, peer.roles().may_hand_over_by_priority(now_ms)),
        ];
        causes.into_iter().filter_map(|(cause, is_due)| is_due.then_some(cause))
    }
}

/// Takes the measurements that a failover and the expiry after one depend on.
fn prepare_failover(leader: &Leader) {
    let (peer, mut links) = (leader.peer(), leader.learners.all());
    links.retain(|link| link.failover().lock().is_serving);
    peer.measure_disk();
    let followers = links.iter().filter(|link| link.is_participant());
    if let Some(ms) = followers.filter_map(|link| link.round_trips().current.get_ms()).max() {
        peer.roles().delays.round_trip_ms = ms.min(ROUND_TRIP_MS_MAX);
    }
    leader.sessions.check_locks();
    if let Some(replaced) = leader.replaced.lock().as_mut() {
        let serving = links.iter().map(|link| link.sid()).chain([peer.my_id()]).collect();
        replaced.note_serving(&serving, time::elapsed_ms());
    }
}

fn require_quorum(leader: &Leader) -> ControlFlow<End> {
    let Err(synced) = check_quorum(leader) else { return Continue(()) };
    elect(format!("Not sufficient followers synced, only synced with sids: [ {synced} ]"))
}

fn in_half_a_tick(leader: &Leader) -> Instant {
    Instant::now() + Duration::from_millis((leader.peer().ticks_ms(1) / 2).max(1))
}

/// Says once a second which quorum a pending reconfiguration lacks, because all writes wait for it.
struct PendingReports {
    next: Instant,
    /// The version that was pending at the last poll; 0 if there was none.
    version: Zxid,
}

impl PendingReports {
    fn new() -> PendingReports {
        PendingReports { next: Instant::now() + PENDING_REPORT, version: Zxid(0) }
    }

    fn poll(&mut self, leader: &Leader) {
        if Instant::now() < self.next {
            return;
        }
        self.next = Instant::now() + PENDING_REPORT;
        let pending = leader.broadcast.pending_reconfig();
        let version = pending.as_ref().map_or(Zxid(0), |(quorum, _)| quorum.newest().version());
        let is_late = std::mem::replace(&mut self.version, version) == version;
        if let Some((quorum, acks)) = pending.filter(|_| is_late)
            && let Some(text) = quorum.pending_text("every write", &acks)
        {
            log::warn!("{text}");
        }
    }
}

/// Rewrites the files and rebinds all ports for the active configuration.
fn apply_config(leader: &Leader, acceptor: &mut LearnerCnxAcceptor, writer: &ConfigWriter) {
    writer.write_members();
    let membership = leader.peer().membership();
    leader.learners.retain_voters(|sid| membership.is_voter(sid), leader.peer().metrics());
    leader.peer().reconfiguration().rebind_ports();
    move_listeners(leader, acceptor);
}

fn move_listeners(leader: &Leader, acceptor: &mut LearnerCnxAcceptor) {
    if let Some(me) = leader.peer().membership().me() {
        acceptor.move_to(&me.addr);
    }
}

/// Whether the tree contradicts the digests of its own transactions. Other members may have the
/// right tree.
fn contradicts_itself(leader: &Leader) -> bool {
    let peer = leader.peer();
    let mismatches = leader.db().tree().mismatches_in_a_row();
    mismatches >= MISMATCHES_IN_A_ROW
        && peer.abilities().compares_trees
        && peer.settings().learner.digest_repair_enabled
        && peer.divergence().lock().steps_down(time::elapsed_ms())
}

/// Checks that the servers that answer in time are a quorum, or that the oracle lets one of two
/// voters go on alone. `Err` lists the servers that answer.
fn check_quorum(leader: &Leader) -> Result<(), String> {
    let peer = leader.peer();
    let membership = peer.membership();
    let learners = leader.learners.all();
    let synced = learners.iter().filter(|link| link.is_synced(leader.current_tick()));
    let synced: BTreeSet<ServerId> = synced.map(|link| link.sid()).chain([peer.my_id()]).collect();
    if membership.quorum().has_quorum(&synced, OracleSays::Nothing) {
        return Ok(());
    }
    let has_followers = !leader.broadcast.forwarding_followers().is_empty();
    peer.oracle().update_need(membership.committed().voting_members().len(), has_followers);
    let oracle = peer.oracle().says();
    if !membership.quorum().has_quorum(&synced, oracle) {
        return Err(membership.quorum().ack_sets(&synced));
    }
    leader.broadcast.revalidate_outstanding(oracle);
    leader.probe_for_syncs();
    Ok(())
}
