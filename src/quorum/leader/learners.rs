//! The connections to a leader, from learners and from servers that have not introduced themselves
//! yet (Java: `learners` and `followerCounter` of `Leader`). Several may have the id of one server, see
//! [`ack_connections`](crate::guards::ack_connections).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use super::learner_link::LearnerLink;
use super::out_packet::OutPacket;
use crate::common::sync::{Mutex, Rank};
use crate::failover::hold_times::HoldTimes;
use crate::links::extensions::{Extension, LearnerTraits};
use crate::links::packet_stream::PacketType;
use crate::metrics::ServerMetrics;
use crate::proto::ServerId;
use zabkeeper_store::session::Owner;

/// The leader itself has number 0 (`AckSource::leader`).
const FIRST_LINK_ID: u64 = 1;

/// The connections to a leader.
pub struct Learners {
    /// By number, and so in the order of their arrival.
    links: Mutex<BTreeMap<u64, Arc<LearnerLink>>>,
    /// Taken before the queues of the links, so that the last packet has the last times.
    holds: Mutex<Holds>,
    /// For each voter, the last connection that ended while it could not hold clients.
    ended_without_hold: Mutex<BTreeMap<ServerId, Owner>>,
    next_link: AtomicU64,
    follower_counter: AtomicI64,
}

/// What decides how long members may hold their clients.
#[derive(Default)]
struct Holds {
    /// What this server allows. `None` if its leader logs no moves of sessions.
    own: Option<HoldTimes>,
    /// The voters that have joined this epoch, even if they have left. No other voter can
    /// win the next election.
    voters: BTreeMap<ServerId, LearnerTraits>,
    /// Set while the followers could not replace their leader quickly.
    is_leader_needed: bool,
    /// The voters that have left or still synchronise, and know that they may not hold clients.
    absent_without_hold: BTreeSet<ServerId>,
    /// For each voter, the last connection that was told how long it may hold them.
    last_told: BTreeMap<ServerId, u64>,
}

impl Holds {
    fn times(&self) -> Option<HoldTimes> {
        let allows = |it: &LearnerTraits| {
            (it.priority.map(|_| it.hold_ms.unwrap_or(0)), it.vouches_for_moves.is_some())
        };
        let times = self.voters.values().map(allows).fold(self.own?, HoldTimes::beside);
        Some(if self.is_leader_needed { HoldTimes { failure_ms: 0, ..times } } else { times })
    }
}

impl Default for Learners {
    fn default() -> Learners {
        Learners {
            links: Mutex::new(Rank::Leaf, BTreeMap::new()),
            holds: Mutex::new(Rank::LeaderState, Holds::default()),
            ended_without_hold: Mutex::new(Rank::Leaf, BTreeMap::new()),
            next_link: AtomicU64::new(FIRST_LINK_ID),
            follower_counter: AtomicI64::new(-1),
        }
    }
}

impl Learners {
    /// A number for the next connection of a learner, for a probe to one, or for a sync.
    pub fn next_link_id(&self) -> u64 {
        self.next_link.fetch_add(1, Ordering::Relaxed)
    }

    /// An id for a learner without one.
    pub fn next_follower_counter(&self) -> ServerId {
        ServerId(self.follower_counter.fetch_sub(1, Ordering::Relaxed))
    }

    /// Adds a new connection.
    pub fn add(&self, link: &Arc<LearnerLink>) {
        self.links.lock().insert(link.id(), Arc::clone(link));
    }

    /// Removes a connection that has ended.
    pub fn remove(&self, link: &LearnerLink) {
        let removed = self.links.lock().remove(&link.id());
        drop(removed);
        let (mut holds, sid) = (self.holds.lock(), link.sid());
        let is_back = self.all().iter().any(|other| other.sid() == sid);
        let state = link.failover().lock();
        let knew = state.is_serving && link.sid_probe().answered() >= state.may_hold_until_probe;
        if knew && !is_back && holds.voters.contains_key(&sid) {
            holds.absent_without_hold.insert(sid);
        }
        let may_hold = state.may_hold(link.sid_probe().answered());
        drop(state);
        if !may_hold && holds.voters.contains_key(&sid) {
            self.ended_without_hold.lock().insert(sid, Owner::Learner(link.id()));
        }
    }

    /// Whether this owner of sessions is gone, and is known to hold none of their connections.
    pub fn has_ended_without_hold(&self, owner: Owner) -> bool {
        self.ended_without_hold.lock().values().any(|ended| *ended == owner)
    }

    /// The voters that have left or still synchronise, and know that they may not hold clients. One that
    /// begins to serve has received all that was proposed before this call.
    pub fn absent_without_hold(&self) -> BTreeSet<ServerId> {
        self.holds.lock().absent_without_hold.clone()
    }

    /// The connection to the learner that is this owner of sessions.
    pub fn owner(&self, owner: Owner) -> Option<Arc<LearnerLink>> {
        let Owner::Learner(link) = owner else { return None };
        self.links.lock().get(&link).cloned()
    }

    /// All connections, in the order of their arrival.
    pub fn all(&self) -> Vec<Arc<LearnerLink>> {
        self.links.lock().values().cloned().collect()
    }

    /// The followers that are connected, also those that do not have the history yet.
    pub fn followers(&self) -> Vec<Arc<LearnerLink>> {
        let mut links = self.all();
        links.retain(|it| it.is_participant() && !it.is_closed() && !it.sid_probe().is_extra());
        links
    }

    /// How long this server and its learners may hold their clients.
    pub fn hold_times(&self) -> HoldTimes {
        self.holds.lock().times().unwrap_or_default()
    }

    /// Sets the longest holds that this server allows.
    pub fn allow_hold(&self, times: HoldTimes, metrics: &ServerMetrics) {
        self.change_holds(metrics, |holds| holds.own = Some(times));
    }

    /// Called when a voter has introduced itself.
    pub fn note_voter(&self, sid: ServerId, traits: LearnerTraits, metrics: &ServerMetrics) {
        self.change_holds(metrics, |holds| {
            holds.voters.insert(sid, traits);
            holds.absent_without_hold.remove(&sid);
            holds.is_leader_needed = false;
        });
    }

    /// Called when a learner has acknowledged the epoch, which shows that its traits are recent. Returns
    /// whether it is a voter that cannot hold clients before it has synchronised.
    pub fn note_synchronising(&self, link: &LearnerLink) -> bool {
        let (mut holds, sid) = (self.holds.lock(), link.sid());
        let vouches = link.failover().lock().traits.vouches_for_moves == Some(true);
        // Another connection with this id may have the permission, or may have had it meanwhile.
        let is_only =
            self.all().iter().all(|it| it.id() == link.id() || it.sid() != sid || it.is_closed());
        let is_latest = holds.last_told.get(&sid).is_none_or(|told| *told < link.id());
        let cannot_hold = holds.voters.contains_key(&sid) && !vouches && is_only && is_latest;
        if cannot_hold {
            holds.absent_without_hold.insert(sid);
        }
        cannot_hold
    }

    /// Forbids holds after a failure while `is_needed`. That is asked under a lock, so that it cannot miss
    /// a voter that joins.
    pub fn check_leader_needed(&self, is_needed: impl FnOnce() -> bool, metrics: &ServerMetrics) {
        self.change_holds(metrics, |holds| holds.is_leader_needed = is_needed());
    }

    /// Whether each voter of this epoch so far vouches for the moves of the last one.
    pub fn do_all_voters_vouch(&self) -> bool {
        self.holds.lock().voters.values().all(|it| it.vouches_for_moves == Some(true))
    }

    /// The longest time for which a voter of this epoch has said that its last leader may have followers.
    pub fn old_leader_ms(&self) -> i64 {
        self.holds.lock().voters.values().map(|it| it.old_leader_ms).fold(0, i64::max)
    }

    /// Whether all learners stop answering together with this server, also voters that are away.
    pub fn can_all_suspend(&self) -> bool {
        self.holds.lock().voters.values().all(|it| it.answers_heartbeats)
            && self.all().iter().all(|link| link.failover().lock().can_suspend())
    }

    /// Forgets the voters that a reconfiguration has removed.
    pub fn retain_voters(&self, is_voter: impl Fn(ServerId) -> bool, metrics: &ServerMetrics) {
        self.change_holds(metrics, |holds| holds.voters.retain(|sid, _| is_voter(*sid)));
    }

    /// Queues the present times for a learner, which from now on gets each change too. Call it before
    /// UPTODATE.
    pub fn tell_hold_times(&self, link: &LearnerLink) {
        let mut holds = self.holds.lock();
        if holds.voters.contains_key(&link.sid()) {
            holds.last_told.insert(link.sid(), link.id());
        }
        holds.absent_without_hold.remove(&link.sid());
        let mut state = link.failover().lock();
        state.gets_hold_times = true;
        if state.traits.vouches_for_moves == Some(true) {
            state.may_hold_until_probe = u64::MAX; // By the permission of its last role.
        }
        drop(state);
        self.queue_hold_times(&holds, link);
    }

    fn queue_hold_times(&self, holds: &Holds, link: &LearnerLink) {
        let Some(mut times) = holds.times() else { return };
        let mut state = link.failover().lock();
        if state.traits.vouches_for_moves.is_none() {
            times.failure_ms = 0; // 0.2.1 would keep connections under a leader that lacks moves.
        }
        let is_withdrawn = times.failure_ms == 0 && state.may_hold_until_probe == u64::MAX;
        if is_withdrawn {
            state.may_hold_until_probe = self.next_link_id();
        } else if times.failure_ms > 0 {
            state.may_hold_until_probe = u64::MAX;
        }
        let probe = (is_withdrawn && state.is_serving).then(|| {
            PacketType::Ping.packet(link.sid_probe().ask(state.may_hold_until_probe), None)
        });
        drop(state);
        let packets = [Extension::HoldTimes(times).packet()].into_iter().chain(probe);
        link.queue(packets.map(OutPacket::Other));
    }

    fn change_holds(&self, metrics: &ServerMetrics, change: impl FnOnce(&mut Holds)) {
        let mut holds = self.holds.lock();
        let before = holds.times();
        change(&mut holds);
        if holds.times() == before {
            return;
        }
        let mut links = self.all();
        links.retain(|link| link.failover().lock().gets_hold_times);
        links.iter().for_each(|link| self.queue_hold_times(&holds, link));
        drop(holds);
        links.iter().for_each(|link| link.flush(metrics));
    }
}
