//! The steps of a hand-over that a leader takes with its learners, and a follower with its observers.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::learner_link::LearnerLink;
use super::learners::Learners;
use super::out_packet::OutPacket;
use crate::metrics::ServerMetrics;
use crate::packet_stream::PacketType;
use crate::proto::{ServerId, Zxid};
use crate::quorum_peer::QuorumPeer;
use crate::server::state::zookeeper_server::ZooKeeperServer;

/// Writes wait during a hand-over, so each of its steps is noticed soon.
const POLL_INTERVAL: Duration = Duration::from_micros(200);

/// The time for the last packets to leave. Only a learner that hangs has more than a few.
pub(super) const FLUSH_TIMEOUT: Duration = Duration::from_millis(100);

/// The least time that a server that stops waits for the next leader.
pub(super) const STOP_TIMEOUT_MIN: Duration = Duration::from_secs(2);

/// How long a leader that stops stays until the others serve without it.
pub(super) fn stop_timeout(peer: &QuorumPeer) -> Duration {
    let drain_ms = peer.settings().maintenance.drain_time_ms.unsigned_abs();
    Duration::from_millis(drain_ms.into()).max(STOP_TIMEOUT_MIN)
}

/// Polls until `is_done`, or for `timeout`. Returns whether it was done.
pub(crate) fn wait_until(timeout: Duration, mut is_done: impl FnMut() -> bool) -> bool {
    let deadline = Instant::now() + timeout;
    while !is_done() {
        if Instant::now() >= deadline {
            return false;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    true
}

/// Whether a paused server has answered all requests that it has taken from its clients.
pub(crate) fn has_answered_all(server: &ZooKeeperServer) -> bool {
    server.intake().admission().in_process() == 0 && server.role().pending_revalidations() == 0
}

impl Learners {
    /// Asks those learners to hold their clients that know how. Returns whether all have answered, or
    /// have gone.
    pub(crate) fn pause(&self, metrics: &ServerMetrics) -> impl Fn() -> bool + Send + use<> {
        let asked = self.send_to_ours(PacketType::Pause, Zxid::NONE, None, metrics);
        move || asked.iter().all(|link| link.is_closed() || link.hand_over().lock().is_paused)
    }

    /// Tells them who leads next, and waits until they have left. `last` is the last proposal.
    pub(crate) fn name_leader(&self, next: ServerId, last: Zxid, metrics: &ServerMetrics) {
        let next = next.0.to_be_bytes();
        let mut told = self.send_to_ours(PacketType::NextLeader, last, Some(&next), metrics);
        told.retain(|link| link.hand_over().lock().is_paused);
        // Closing a socket with a late ACK in it resets the connection, and may drop this packet.
        wait_until(FLUSH_TIMEOUT, || told.iter().all(|link| link.is_closed()));
    }

    fn send_to_ours(
        &self,
        kind: PacketType,
        zxid: Zxid,
        data: Option<&[u8]>,
        metrics: &ServerMetrics,
    ) -> Vec<Arc<LearnerLink>> {
        let mut links = self.all();
        links.retain(|link| link.hand_over().lock().priority.is_some());
        for link in &links {
            link.send(OutPacket::Other(kind.packet(zxid, data.map(Into::into))), metrics);
        }
        links
    }
}
