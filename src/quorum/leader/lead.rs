//! `Leader.lead`: the life of a leader, on the peer's thread.
//!
//! First it agrees with a quorum on the epoch and its history. Then it starts the server, and
//! checks its followers every half tick: it sends pings, and ends the role if no quorum of learners
//! answers. At the end all threads are joined, all proposals are logged, and the log is closed.
//!
//! Deliberate difference: an error of the epoch files ends the process. Java starts a new election,
//! and fails again.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, RecvTimeoutError, unbounded};

use super::broadcast::LeaderEvent;
use super::hand_over;
use super::leader::Leader;
use super::leader_zookeeper_server;
use super::learner_cnx_acceptor::{self, LearnerCnxAcceptor};
use super::learner_master::{EpochMaster, LearnerError, LearnerMaster};
use super::txn_log_source::TxnLogSource;
use crate::client_hold;
use crate::common::time;
use crate::config_writer::ConfigWriter;
use crate::peer_state::ZabState;
use crate::persistence::PersistenceError;
use crate::proto::{ServerId, Zxid};
use crate::quorum_database::QuorumDatabase;
use crate::quorum_peer::QuorumPeer;
use crate::quorum_peer_thread::{RoleResult, restored_alone};
use crate::server::running_server::NotStarted;
use crate::server::state::zookeeper_server::ZooKeeperServer;
use crate::verifier::OracleSays;
use crate::zab::divergence::MISMATCHES_IN_A_ROW;
use crate::zab::epoch::{EpochError, StateSummary};
use crate::zab::proposals::ProposeError;
use crate::zab::successor::{Cause, Successor, is_epoch_ending};

/// The time that a leader gives its last proposals to be acknowledged when its zxids have ended, and
/// then, or after a reconfiguration, its last replies and packets to leave.
const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(1);

/// The pause between two log lines about a pending reconfiguration.
const PENDING_REPORT: Duration = Duration::from_secs(1);

/// Leads until the role ends. Returns the database with all threads joined and the log closed.
pub fn lead(peer: &Arc<QuorumPeer>, mut database: QuorumDatabase) -> RoleResult {
    let taken_ms = peer.state().end_election(peer.metrics());
    log::info!("LEADING - LEADER ELECTION TOOK - {taken_ms} MS");
    peer.set_zab_state(ZabState::Discovery);
    let has_changed_tree = database.kill_dead_sessions()?;
    database.db.tree_mut().begin_comparing();

    let (sender, events) = unbounded();
    let summary = StateSummary {
        current_epoch: peer.epochs().current_epoch(),
        last_zxid: database.last_logged_zxid(),
    };
    let source = TxnLogSource::new(&database.snap_log, peer.config().storage.snapshot_size_factor);
    let leader = Leader::new(peer, &database, source, summary, has_changed_tree, sender);
    let ended = Arc::clone(&leader);
    let _hook = peer.shutdown().on_stop(move || ended.end("the server shuts down"));
    let listening = Arc::clone(&leader);
    peer.set_on_looking_voter(Some(Arc::new(move |voter| {
        listening.epoch.report_looking_voter(voter)
    })));
    let result = lead_with(&leader, database, summary, &events);
    peer.set_on_looking_voter(None);
    result
}

fn lead_with(
    leader: &Arc<Leader>,
    mut database: QuorumDatabase,
    summary: StateSummary,
    events: &Receiver<LeaderEvent>,
) -> RoleResult {
    let acceptor = learner_cnx_acceptor::bind(leader.peer())
        .and_then(|sockets| LearnerCnxAcceptor::start(Arc::clone(leader) as _, sockets));
    let mut acceptor = match acceptor {
        Ok(acceptor) => acceptor,
        Err(error) => {
            log::warn!("Unexpected exception: {error}");
            return Ok(database);
        }
    };
    let start = match begin_epoch(leader, summary) {
        Ok(start) => start,
        Err(LearnerError::Io(error)) => {
            shut_down(leader, &mut acceptor, "the epoch could not be written");
            return Err(epoch_error(&database, error).into());
        }
        Err(LearnerError::Epoch(error @ EpochError::RestoredAlone)) => {
            shut_down(leader, &mut acceptor, &error.to_string());
            return Err(restored_alone(leader.peer()));
        }
        Err(error) => {
            if matches!(error, LearnerError::Timeout(_)) {
                leader.peer().state().give_up_leading();
            }
            shut_down(leader, &mut acceptor, &error.to_string());
            return Ok(database);
        }
    };
    let start = initial_zxid(leader, start);
    database.begin_epoch(start);
    database.show_config();
    // Without a snapshot the next start would take the skipped zxids for lost transactions.
    if start.counter() != 0
        && let Err(error) = database.take_snapshot_synced()
    {
        shut_down(leader, &mut acceptor, &error.to_string());
        return Err(error.into());
    }
    client_hold::role_begins(leader.peer(), start.epoch(), leader.sessions.logs_moves());
    let log = match leader_zookeeper_server::start(leader, start, database.snap_log) {
        Ok(mut server) => {
            leader.peer().state().update_election_vote(start.epoch());
            leader.peer().set_zab_state(ZabState::Broadcast);
            let writer = ConfigWriter::start(leader.peer());
            let why = match &writer {
                Ok(writer) => tick(leader, &mut acceptor, server.server(), start, writer, events),
                Err(error) => error.to_string(),
            };
            let (times, heard_ms) = (leader.learners.hold_times(), leader.quorum_heard_ms());
            server.hold_clients(client_hold::role_ends(leader.peer(), times, heard_ms));
            shut_down(leader, &mut acceptor, &why);
            server.shutdown()
        }
        Err(NotStarted { error, log }) => {
            shut_down(leader, &mut acceptor, &error.to_string());
            log.map(|log| *log)
        }
    };
    database.snap_log = log.ok_or_else(log_lost)?;
    Ok(database)
}

/// Waits until a quorum has the history. Returns the zxid before the first one of the epoch.
fn begin_epoch(leader: &Leader, summary: StateSummary) -> Result<Zxid, LearnerError> {
    let peer = leader.peer();
    let epoch = leader.epoch.own_epoch_to_propose()?;
    peer.reconfiguration().begin_epoch(epoch);
    leader.broadcast.begin(Zxid::new(epoch, 0));
    let start = leader.epoch.epoch_begins();
    leader.epoch.wait_for_epoch_ack(peer.my_id(), summary)?;
    peer.epochs().set_current_epoch(epoch)?;
    let addresses = peer.membership().me().map(|server| server.addr.to_string());
    peer.state().set_leader(peer.my_id(), addresses.unwrap_or_default());
    peer.set_zab_state(ZabState::Synchronization);
    if let Err(error) = leader.epoch.wait_for_new_leader_ack(peer.my_id(), start) {
        log::info!(
            "Waiting for a quorum of followers, only synced with sids: [ {} ]",
            leader.epoch.new_leader_acks()
        );
        let connected = leader.learners.all().iter().map(|link| link.sid()).collect();
        if leader.epoch.would_have_quorum(&connected) {
            log::warn!("Enough followers present. Perhaps the initTicks need to be increased.");
        }
        return Err(error);
    }
    log::info!(
        "Have quorum of supporters, sids: [{}]; starting up and setting last processed zxid: {start}",
        leader.epoch.new_leader_acks()
    );
    // The quorums of a pending configuration have the history, which commits it. If this server has
    // no vote in it, its learners leave when they hear of that, and so its role ends.
    let pending = Arc::clone(peer.membership().last_seen());
    let _ = peer.activate_committed(&pending); // `None` if nothing was pending.
    peer.epochs().activated_config().sync()?;
    Ok(start)
}

/// For tests with a nearly exhausted counter: starts the epoch with a higher one.
fn initial_zxid(leader: &Leader, start: Zxid) -> Zxid {
    let Some(counter) = leader.peer().settings().leader.testing_initial_zxid else { return start };
    let zxid = Zxid::new(start.epoch(), counter);
    leader.broadcast.skip_to(zxid);
    zxid
}

/// Pings the learners and checks for a quorum. Returns the reason if the role has to end. `start` is
/// the zxid before the first one of the epoch.
fn tick(
    leader: &Arc<Leader>,
    acceptor: &mut LearnerCnxAcceptor,
    server: &ZooKeeperServer,
    start: Zxid,
    writer: &ConfigWriter,
    events: &Receiver<LeaderEvent>,
) -> String {
    let peer = leader.peer();
    let half_tick = Duration::from_millis((peer.ticks_ms(1) / 2).max(1));
    let mut is_half = true;
    let mut stuck_ticks = 0;
    let mut next = Instant::now() + half_tick;
    // Set at the end of the counter. Followers may be silent, and clients wait meanwhile.
    let mut last_moment: Option<Instant> = None;
    let mut pending = PendingReports::new();
    let mut successor = None;
    apply_config(leader, acceptor, writer);
    loop {
        // Events first: a reconfiguration that was in flight may have named another leader.
        if let Some(successor) = successor.filter(|_| events.is_empty()) {
            return hand_over::finish(leader, server, successor);
        }
        pending.poll(leader);
        let wake = next.min(pending.next);
        let event = match last_moment {
            Some(last) if last <= Instant::now() => Ok(LeaderEvent::HandOver),
            Some(last) => events.recv_deadline(last.min(wake)),
            None => events.recv_deadline(wake),
        };
        match event {
            Ok(LeaderEvent::End(why)) => return why,
            Ok(LeaderEvent::HandOver) => {
                hand_over::release_learners(leader, HAND_OVER_TIMEOUT);
                return ProposeError::RolledOver.to_string();
            }
            Ok(LeaderEvent::Transfer(cause, answer)) => {
                // A second request is dropped, which tells its sender that the role ends.
                if successor.is_none() {
                    let prepared = hand_over::prepare(leader, server, cause);
                    successor = prepared.ok();
                    let _ = answer.send(prepared.map(drop)); // Perhaps nobody waits any more.
                }
                continue;
            }
            Ok(LeaderEvent::RolledOver) => {
                last_moment.get_or_insert_with(|| {
                    log::warn!("{}", ProposeError::RolledOver);
                    Instant::now() + HAND_OVER_TIMEOUT
                });
                continue;
            }
            Ok(LeaderEvent::Reconfigured { activated, designated_leader, zxid }) => {
                if peer.has_new_role(&activated, designated_leader, zxid) {
                    server.await_replies(zxid, HAND_OVER_TIMEOUT);
                    hand_over::release_learners(leader, HAND_OVER_TIMEOUT);
                    return format!("server {designated_leader} leads the new configuration");
                }
                apply_config(leader, acceptor, writer);
                continue;
            }
            Err(RecvTimeoutError::Timeout) if Instant::now() < next => continue,
            Err(RecvTimeoutError::Timeout) => next = Instant::now() + half_tick,
            Err(RecvTimeoutError::Disconnected) => return "nobody is left".to_owned(),
        }
        if !is_half {
            leader.increment_tick();
            // A new port may have been in use so far.
            move_listeners(leader, acceptor);
        }
        if !server.is_running() {
            return "Unexpected internal error".to_owned();
        }
        if contradicts_itself(leader) {
            return "the digests of its transactions are not those of its tree".to_owned();
        }
        if !is_half {
            let is_stuck = leader.broadcast.waits_for_old_members();
            stuck_ticks = if is_stuck { stuck_ticks + 1 } else { 0 };
            if stuck_ticks > peer.live_settings().sync_limit.int() {
                return "proposals wait for servers that a reconfiguration has removed".to_owned();
            }
        }
        if !is_half && let Err(synced) = check_quorum(leader) {
            return format!("Not sufficient followers synced, only synced with sids: [ {synced} ]");
        }
        is_half = !is_half;
        leader.ping_learners();
        leader.quorum_heard_ms();
        successor = hand_over_if_due(leader, server, start);
    }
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
        && !peer.settings().is_like_java()
        && peer.settings().learner.digest_repair_enabled
        && peer.divergence().lock().steps_down(time::elapsed_ms())
}

/// Hands over by itself: before the zxids end, or to a follower with a higher priority.
fn hand_over_if_due(leader: &Leader, server: &ZooKeeperServer, start: Zxid) -> Option<Successor> {
    let peer = leader.peer();
    if peer.settings().is_like_java() {
        return None;
    }
    if is_epoch_ending(start, leader.broadcast.last_proposed()) {
        return hand_over::prepare(leader, server, Cause::EpochEnds).ok();
    }
    if !peer.state().may_hand_over_by_priority() {
        return None;
    }
    let successor = hand_over::prepare(leader, server, Cause::Priority).ok()?;
    peer.state().hands_over_by_priority(successor);
    Some(successor)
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

fn shut_down(leader: &Leader, acceptor: &mut LearnerCnxAcceptor, why: &str) {
    log::info!("Shutdown called. For the reason {why}");
    leader.epoch.stop_waiting();
    acceptor.halt();
}

fn epoch_error(database: &QuorumDatabase, source: std::io::Error) -> PersistenceError {
    let path = database.snap_log.snap_dir().to_owned();
    PersistenceError::Io { action: "write the epoch in", path, source }
}

/// The SyncThread has failed, and has told the listener.
fn log_lost() -> PersistenceError {
    let source = std::io::Error::other("its thread has ended with an error");
    PersistenceError::Io { action: "close", path: "log".into(), source }
}
