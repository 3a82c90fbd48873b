//! The steps of a hand-over that a leader takes with its learners, and a follower with its observers.

use std::sync::Arc;
use std::time::Duration;

use crate::leader::learner_link::LearnerLink;
use crate::leader::learners::Learners;
use crate::links::extensions::Extension;
use crate::peer::quorum_peer::QuorumPeer;
use crate::proto::{ServerId, Zxid};
use crate::server::state::zookeeper_server::ZooKeeperServer;

/// The time for the last packets to leave. Only a learner that hangs has more than a few.
pub(crate) const FLUSH_TIMEOUT: Duration = Duration::from_millis(100);

/// The least time that a server that stops waits for the next leader.
pub(crate) const STOP_TIMEOUT_MIN: Duration = Duration::from_secs(2);

/// How long a leader that stops stays until the others serve without it.
pub(crate) fn stop_timeout(peer: &QuorumPeer) -> Duration {
    let drain_ms = peer.settings().maintenance.drain_time_ms.unsigned_abs();
    Duration::from_millis(drain_ms.into()).max(STOP_TIMEOUT_MIN)
}

/// The learners that were sent PAUSE.
#[derive(Default)]
pub(crate) struct PausingLearners(Vec<Arc<LearnerLink>>);

impl PausingLearners {
    /// Whether all have answered PAUSED, or are gone.
    pub(crate) fn are_paused(&self) -> bool {
        self.0.iter().all(|link| link.is_closed() || link.failover().is_paused)
    }
}

/// A member that has stopped taking requests, and has told its learners to do so.
pub(crate) struct Paused {
    pub(crate) learners: PausingLearners,
    /// Whether it holds its own clients. If not, they lose their connections, and nothing waits for them.
    pub(crate) is_holding: bool,
}

impl Paused {
    /// Whether all requests that it and its learners have taken are answered.
    pub(crate) fn is_done(&self, peer: &QuorumPeer, server: &ZooKeeperServer) -> bool {
        let is_idle = || {
            !peer.server_slot().is_working()
                && server.intake().admission().in_process() == 0
                && server.role().pending_revalidations() == 0
        };
        (!self.is_holding || is_idle()) && self.learners.are_paused()
    }
}

impl Learners {
    /// Asks those learners to hold their clients that know how.
    pub(crate) fn pause(&self, timeout_ms: i64) -> PausingLearners {
        PausingLearners(self.send_to_ours(&Extension::Pause { timeout_ms }))
    }

    /// Tells them who leads next, and waits until they have left. `last` is the last proposal.
    pub(crate) fn name_leader(
        &self,
        (next, by_operator): (ServerId, bool),
        last: Zxid,
        peer: &QuorumPeer,
    ) {
        let mut told = self.send_to_ours(&Extension::NextLeader { next, last, by_operator });
        told.retain(|link| link.failover().is_paused);
        // Closing a socket with a late ACK in it resets the connection, and may drop this packet.
        let round_trip = Duration::from_millis(peer.times().delays.round_trip_ms.unsigned_abs());
        peer.progress()
            .wait_until(FLUSH_TIMEOUT + round_trip, || told.iter().all(|link| link.is_closed()));
    }

    fn send_to_ours(&self, packet: &Extension) -> Vec<Arc<LearnerLink>> {
        let mut links = self.all();
        links.retain(|link| link.failover().hands_over());
        links.iter().for_each(|link| link.tell(packet));
        links
    }
}
