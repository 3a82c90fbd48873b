//! The connections to a leader, from learners and from servers that have not introduced themselves
//! yet (Java: `learners` and `followerCounter` of `Leader`). Several may have the id of one server, see
//! [`ack_connections`](crate::zab::ack_connections).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use super::learner_link::LearnerLink;
use super::out_packet::OutPacket;
use crate::common::sync::{Mutex, Rank};
use crate::metrics::ServerMetrics;
use crate::packet_stream::PacketType;
use crate::proto::{ServerId, Zxid};
use crate::zab::hold_times::HoldTimes;
use zabkeeper_store::session::Owner;

/// The leader itself has number 0 (`AckSource::leader`).
const FIRST_LINK_ID: u64 = 1;

/// The connections to a leader.
pub struct Learners {
    /// By number, and so in the order of their arrival.
    links: Mutex<BTreeMap<u64, Arc<LearnerLink>>>,
    /// Taken before the queues of the links, so that the last packet has the last times.
    holds: Mutex<Holds>,
    next_link: AtomicU64,
    follower_counter: AtomicI64,
}

/// What decides how long members may hold their clients.
#[derive(Default)]
struct Holds {
    /// What this server allows. `None` if its leader logs no moves of sessions.
    own: Option<HoldTimes>,
    /// What the voters allow that have joined this epoch, even if they have left. No other voter can
    /// win the next election.
    voters: BTreeMap<ServerId, HoldTimes>,
}

impl Holds {
    fn times(&self) -> Option<HoldTimes> {
        self.own.map(|own| self.voters.values().copied().fold(own, HoldTimes::min))
    }

    fn packet(&self) -> Option<OutPacket> {
        let times = self.times()?;
        let data = [times.failure_ms.to_be_bytes(), times.hand_over_ms.to_be_bytes()];
        let data = Some(data.as_flattened().into());
        Some(OutPacket::Other(PacketType::HoldTimes.packet(Zxid::NONE, data)))
    }
}

impl Default for Learners {
    fn default() -> Learners {
        Learners {
            links: Mutex::new(Rank::Leaf, BTreeMap::new()),
            holds: Mutex::new(Rank::LeaderState, Holds::default()),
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

    /// How long this server and its learners may hold their clients.
    pub fn hold_times(&self) -> HoldTimes {
        self.holds.lock().times().unwrap_or_default()
    }

    /// Sets the longest holds that this server allows.
    pub fn allow_hold(&self, times: HoldTimes, metrics: &ServerMetrics) {
        self.change_holds(metrics, |holds| holds.own = Some(times));
    }

    /// Called when a voter has introduced itself.
    pub fn note_voter(&self, sid: ServerId, allows: HoldTimes, metrics: &ServerMetrics) {
        self.change_holds(metrics, |holds| _ = holds.voters.insert(sid, allows));
    }

    /// Forgets the voters that a reconfiguration has removed.
    pub fn retain_voters(&self, is_voter: impl Fn(ServerId) -> bool, metrics: &ServerMetrics) {
        self.change_holds(metrics, |holds| holds.voters.retain(|sid, _| is_voter(*sid)));
    }

    /// Queues the present times for a learner, which from now on gets each change too.
    pub fn tell_hold_times(&self, link: &LearnerLink) {
        let holds = self.holds.lock();
        link.hand_over().lock().gets_hold_times = true;
        link.queue(holds.packet());
    }

    fn change_holds(&self, metrics: &ServerMetrics, change: impl FnOnce(&mut Holds)) {
        let mut holds = self.holds.lock();
        let before = holds.times();
        change(&mut holds);
        if holds.times() == before {
            return;
        }
        let mut links = self.all();
        links.retain(|link| link.hand_over().lock().gets_hold_times);
        links.iter().for_each(|link| link.queue(holds.packet()));
        drop(holds);
        links.iter().for_each(|link| link.flush(metrics));
    }
}
