//! A leader hands over, so that no client notices. [`successor`](crate::zab::successor) chooses.
//!
//! ```text
//! leader                                   learner
//! holds its clients      PAUSE        →    holds its clients
//!                        ←       PAUSED    when all that they had in flight is answered
//! stops proposing, and waits for the commits, and for the successor's last ACK
//!                        NEXTLEADER   →    follows the successor, or leads
//! ```
//!
//! There is no way back after PAUSE: if the successor fails, another one is named, or the leader
//! itself. Java's learners get none of these packets. They lose their leader, and find the next one.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crossbeam_channel::bounded;

use super::broadcast::LeaderEvent;
use super::hand_over_steps::{
    FLUSH_TIMEOUT, STOP_TIMEOUT_MIN, has_answered_all, stop_timeout, wait_until,
};
use super::leader::Leader;
use super::learner_link::LearnerLink;
use super::learner_master::LearnerMaster;
use crate::client_hold;
use crate::peer_state::ZabState;
use crate::proto::ServerId;
use crate::server::state::zookeeper_server::ZooKeeperServer;
use crate::server::timers::container_manager::ContainerServer;
use crate::zab::successor::{Cause, Follower, Refusal, Succession, Successor};

/// The time for each of the two waits. After it, the clients of a slow member lose their connections.
const STEP_TIMEOUT: Duration = Duration::from_millis(500);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const SERVING_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Asks the leading thread to hand over, and waits until this server serves again. Returns the leader.
pub(super) fn request(leader: &Leader, cause: Cause) -> Result<ServerId, String> {
    let peer = leader.peer();
    if cause == Cause::Operator(Some(peer.my_id())) {
        return Ok(peer.my_id());
    }
    if let Cause::Operator(Some(sid)) = cause
        && hangs(leader, sid)
    {
        return Err(format!("Server {sid} does not answer"));
    }
    let timeout = match cause {
        Cause::Stop => stop_timeout(peer),
        _ => Duration::from_millis(peer.init_timeout_ms()).max(STOP_TIMEOUT_MIN),
    };
    let epoch = leader.broadcast.last_proposed().epoch();
    let (answer, answers) = bounded(1);
    leader.broadcast.tell(LeaderEvent::Transfer(cause, answer));
    let begun = answers.recv_timeout(timeout).map_err(|_| "This server no longer leads")?;
    begun.map_err(|refusal| refusal.to_string())?;
    let deadline = Instant::now() + timeout;
    while peer.epochs().current_epoch() <= epoch || peer.state().zab_state() != ZabState::Broadcast
    {
        if Instant::now() >= deadline || peer.shutdown().wait_for(SERVING_POLL_INTERVAL) {
            return Err("This server has stopped leading, and has no new leader yet".to_owned());
        }
    }
    Ok(peer.state().current_vote().id)
}

/// Whether this server is connected, and answers no probe. After PAUSE it would be too late to refuse.
fn hangs(leader: &Leader, sid: ServerId) -> bool {
    let followers = leader.broadcast.forwarding_followers();
    let follows = |link: &&Arc<LearnerLink>| link.has_history() && !link.sid_probe().is_extra();
    let Some(link) = followers.iter().filter(follows).find(|link| link.sid() == sid) else {
        return false;
    };
    let probe = leader.learners.next_link_id();
    link.ask(probe, leader.peer().metrics());
    !wait_until(PROBE_TIMEOUT, || link.is_closed() || link.sid_probe().answered() >= probe)
}

/// Brings the role to the point where it can end with nothing in flight. Unless it is refused, call
/// [`finish`] next.
pub(super) fn prepare(
    leader: &Leader,
    server: &ZooKeeperServer,
    cause: Cause,
) -> Result<Successor, Refusal> {
    let peer = leader.peer();
    with_succession(leader, &followers(leader), true, |it| it.choose(cause))?;
    log::info!("Handing over the leadership: {}", describe(cause));
    ensure_transaction(leader, server);
    let are_learners_paused = leader.learners.pause(peer.metrics());
    let hold_ms = leader.learners.hold_times().hand_over_ms;
    let is_holding = client_hold::pause(peer, hold_ms, leader.quorum_heard_ms());
    let is_quiet = || !is_holding || (!peer.server_slot().is_working() && has_answered_all(server));
    wait_until(STEP_TIMEOUT, || is_quiet() && are_learners_paused());
    leader.broadcast.stop_proposing();
    let choose = |followers: &[Follower], may_wait| {
        let choose = |it: &Succession<'_>| it.choose(cause).unwrap_or(it.without_choice());
        with_succession(leader, followers, may_wait, choose)
    };
    wait_until(STEP_TIMEOUT, || {
        let followers = followers(leader);
        let successor = choose(&followers, true);
        let lags = |it: &Follower| successor == Successor::Named(it.sid) && !it.has_all;
        leader.broadcast.oldest_outstanding().is_none() && !followers.iter().any(lags)
    });
    Ok(choose(&followers(leader), false))
}

/// Makes a transaction if the epoch has none. Until then the leader's last zxid is the epoch's start,
/// and that of its followers an earlier one, so it would count as ahead of any successor.
fn ensure_transaction(leader: &Leader, server: &ZooKeeperServer) {
    let has_one = || leader.broadcast.last_proposed().counter() > 0;
    if !has_one() {
        // The root cannot be deleted. The result is an error transaction, which changes nothing.
        server.post_delete_request("/");
        wait_until(STEP_TIMEOUT, has_one);
    }
}

/// Tells the learners of the successor, and ends their connections. Returns why the role ends.
pub(super) fn finish(leader: &Leader, server: &ZooKeeperServer, successor: Successor) -> String {
    let (peer, last) = (leader.peer(), leader.broadcast.last_proposed());
    let why = match successor {
        Successor::Named(next) => {
            peer.designate_leader(next, last);
            leader.learners.name_leader(next, last, peer.metrics());
            format!("server {next} takes over")
        }
        Successor::Elected => {
            peer.yield_in_next_election();
            "an election finds the next leader".to_owned()
        }
    };
    release_learners(leader, FLUSH_TIMEOUT);
    if !peer.server_slot().is_holding() {
        server.await_replies(leader.broadcast.last_committed(), FLUSH_TIMEOUT);
    }
    why
}

/// Sends the last packets to the learners before they lose their leader.
pub(super) fn release_learners(leader: &Leader, timeout: Duration) {
    let hold_ms = leader.learners.hold_times().failure_ms;
    client_hold::pause(leader.peer(), hold_ms, leader.quorum_heard_ms());
    let learners = leader.learners.all();
    learners.iter().for_each(|link| link.close_after_flush());
    wait_until(timeout, || learners.iter().all(|link| link.is_closed()));
}

fn with_succession<T>(
    leader: &Leader,
    followers: &[Follower],
    may_wait: bool,
    decide: impl FnOnce(&Succession<'_>) -> T,
) -> T {
    let (peer, membership) = (leader.peer(), leader.peer().membership());
    let my_priority = peer.settings().maintenance.leader_priority;
    decide(&Succession {
        my_id: peer.my_id(),
        my_priority,
        quorum: membership.quorum(),
        followers,
        may_wait,
    })
}

fn followers(leader: &Leader) -> Vec<Follower> {
    let (tick, last) = (leader.current_tick(), leader.broadcast.last_proposed());
    let has_paused = leader.broadcast.has_stopped_proposing();
    let links = leader.broadcast.forwarding_followers();
    let following = links.iter().filter_map(|link| {
        let state = *link.hand_over().lock();
        // A leader that was replaced without noticing gets no answers, and so names nobody.
        let is_silent = has_paused && state.priority.is_some() && !state.is_paused;
        let follows = link.has_history() && link.is_synced(tick) && !link.sid_probe().is_extra();
        (follows && !is_silent).then(|| Follower {
            sid: link.sid(),
            priority: state.priority,
            is_stopping: state.is_stopping,
            has_all: link.has_acknowledged_all(last),
        })
    });
    following.collect()
}

fn describe(cause: Cause) -> &'static str {
    match cause {
        Cause::Operator(_) => "an operator has asked for it",
        Cause::Stop => "this server stops",
        Cause::Priority => "a follower has a higher leader.priority",
        Cause::EpochEnds => "the zxids of this epoch are nearly used up",
    }
}
