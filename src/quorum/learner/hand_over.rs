//! A learner's part in its leader's [hand-over](crate::leader).

use std::io;
use std::sync::Arc;
use std::time::Duration;

use super::leader_link::LeaderLink;
use super::observer_master::ObserverMaster;
use crate::common::thread::{self, StoppableThread};
use crate::common::time;
use crate::jute::{Input, JuteError};
use crate::leader::hand_over_steps::{has_answered_all, wait_until};
use crate::packet_stream::PacketType;
use crate::proto::quorum::QuorumPacket;
use crate::proto::{ServerId, Zxid};
use crate::quorum_peer::QuorumPeer;
use crate::server::state::zookeeper_server::ZooKeeperServer;

/// A little less than the leader waits for the answer.
pub(super) const PAUSE_TIMEOUT: Duration = Duration::from_millis(400);

/// This server takes no clients until its role ends, so that has to come.
const NEXT_LEADER_TIMEOUT: Duration = Duration::from_secs(3);

/// The leader's packets of a hand-over.
#[derive(Debug, Clone, Copy)]
pub(super) enum HandOverPacket {
    /// Hold the clients.
    Pause,
    /// This server leads next, and has all up to this proposal.
    NextLeader(ServerId, Zxid),
}

impl HandOverPacket {
    /// `None` for all other packets.
    pub(super) fn decode(packet: &QuorumPacket) -> Result<Option<HandOverPacket>, JuteError> {
        Ok(match PacketType::from_i32(packet.packet_type) {
            Some(PacketType::Pause) => Some(HandOverPacket::Pause),
            Some(PacketType::NextLeader) => {
                let id = Input::unbounded(packet.data.as_deref().unwrap_or_default()).read_i64()?;
                Some(HandOverPacket::NextLeader(ServerId(id), packet.zxid))
            }
            _ => None,
        })
    }
}

/// Holds the clients of this server and of its observers, and tells the leader when none of them has
/// anything in flight. That takes a thread, because the caller has to read the last commits.
pub(super) fn pause(
    peer: &Arc<QuorumPeer>,
    server: &Arc<ZooKeeperServer>,
    observers: Option<&ObserverMaster>,
    link: &Arc<LeaderLink>,
) -> io::Result<StoppableThread> {
    let are_observers_paused = observers.map(|master| master.learners.pause(peer.metrics()));
    let is_holding = peer.pause_clients(time::elapsed_ms());
    let (slot, server, link) =
        (Arc::clone(peer.server_slot()), Arc::clone(server), Arc::clone(link));
    StoppableThread::spawn("HandOver", thread::STACK_BYTES, move |stop| {
        let is_quiet = || !is_holding || (!slot.is_working() && has_answered_all(&server));
        let is_done = || is_quiet() && are_observers_paused.as_ref().is_none_or(|are| are());
        wait_until(PAUSE_TIMEOUT, || stop.is_stopped() || is_done());
        let is_stopping = [u8::from(slot.is_stopping())];
        link.send(&[PacketType::Paused.packet(Zxid::NONE, Some(is_stopping.into()))]);
        if !stop.wait_for(NEXT_LEADER_TIMEOUT) {
            log::warn!("Leaving the leader, which has begun a hand-over and does not end it");
            link.close();
        }
    })
}
