//! A learner's way to its leader, up to the leader's first packet.

use std::io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
use std::net::Shutdown;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::{Connected, FollowError, Learner};
use crate::common::config::QuorumServer;
use crate::common::net::wire::Wire;
use crate::failover::role_memory::Outcome;
use crate::failover::times::Times;
use crate::learner::failover::quorum_loss_watch::QuorumLossWatch;
use crate::learner::leader_connector::{ConnectSettings, connect_to_leader};
use crate::learner::leader_link::LeaderLink;
use crate::links::message_tracker::MessageTracker;
use crate::links::packet_stream::{PacketReader, link_limits};
use crate::proto::quorum::QuorumPacket;
use crate::zab::learner_sync::{LearnerKind, LearnerSync};

/// The pauses after connections that end before the leader's first packet. A proxy accepts them although
/// the leader does not listen yet.
const REDIAL_PAUSES_MS: [u64; 8] = [4, 8, 16, 32, 64, 128, 256, 256];

impl Learner<'_> {
    /// Connects and introduces this server, and waits until the leader begins to answer.
    pub(super) fn reach(
        &mut self,
        leader: &QuorumServer,
        quorum_watch: &mut QuorumLossWatch,
    ) -> Result<(PacketReader<Wire>, LearnerSync, QuorumPacket), FollowError> {
        let (peer, is_quick) = (self.peer, self.peer.abilities().elects_quickly);
        let mut pauses = REDIAL_PAUSES_MS.into_iter().filter(|_| is_quick);
        let started = Instant::now();
        loop {
            let error = match self.introduce(leader, quorum_watch) {
                Err(FollowError::Io(error)) => error,
                reached => {
                    self.outcome = Outcome::Lost;
                    let is_ahead = self.start().is_ahead_of_leader();
                    peer.divergence().lock().leader_elected(is_ahead);
                    return reached;
                }
            };
            let is_closed = matches!(error.kind(), UnexpectedEof | ConnectionReset | BrokenPipe);
            let give_up = quorum_watch.give_up();
            if let Some(pause_ms) = pauses.next().filter(|_| is_closed)
                && !give_up.wait_for(Duration::from_millis(pause_ms))
            {
                self.connected.take().inspect(|connected| connected.link.close());
                continue;
            }
            // The first follower that gives up ends the wait of the others.
            let long = Duration::from_millis(Times::default().connect_ms().unsigned_abs() / 2);
            let has_tried =
                !give_up.is_stopped() || (self.connected.is_none() && started.elapsed() > long);
            if self.kind == LearnerKind::Follower && is_quick && has_tried {
                self.outcome = Outcome::LeaderUnreachable;
            }
            return Err(error.into());
        }
    }

    fn introduce(
        &mut self,
        leader: &QuorumServer,
        quorum_watch: &mut QuorumLossWatch,
    ) -> Result<(PacketReader<Wire>, LearnerSync, QuorumPacket), FollowError> {
        let mut reader = self.connect(leader.clone(), quorum_watch)?;
        quorum_watch.connected(&self.connected().link);
        let mut actions = Vec::new();
        let core = LearnerSync::new(self.start(), &mut actions);
        self.carry_out(&core, &mut actions, &mut reader)?;
        let first = reader.read_packet()?;
        Ok((reader, core, first))
    }

    fn connect(
        &mut self,
        leader: QuorumServer,
        quorum_watch: &QuorumLossWatch,
    ) -> Result<PacketReader<Wire>, FollowError> {
        let (peer, settings) = (self.peer, self.peer.settings());
        let limit = match settings.connect_to_learner_master_limit {
            limit if limit > 0 => limit,
            _ => peer.live_settings().init_limit.int(),
        };
        let delay_ms = settings.learner.connect_delay_during_retry_ms.max(0);
        let connect = ConnectSettings {
            timeout: Duration::from_millis(peer.ticks_ms(limit)),
            retry_delay: Duration::from_millis(u64::from(delay_ms.unsigned_abs())),
            nodelay: settings.learner.nodelay,
        };
        let mut timeout = connect.timeout;
        if self.kind == LearnerKind::Follower && peer.abilities().elects_quickly {
            timeout = timeout.min(Duration::from_millis(peer.times().connect_ms().unsigned_abs()));
        }
        let dial = ConnectSettings { timeout, ..connect };
        let (wire, host) = connect_to_leader(&leader.addr, &dial, quorum_watch.give_up())?;
        {
            let closing = wire.clone();
            let _hook = peer.shutdown().on_stop(move || {
                let _ = closing.shutdown(Shutdown::Both); // It may have gone.
            });
            peer.link_security().secure_connected(&wire, &host, connect.timeout)?;
        }
        let limits = peer.config().packets.limits();
        let mut reader = PacketReader::new(wire.clone(), link_limits(limits));
        let messages = MessageTracker::new(&settings.messages);
        if let Some(messages) = messages.clone() {
            reader.on_packet(move |packet_type| messages.received(packet_type));
        }
        let link = LeaderLink::new(wire.clone(), messages);
        let closing = Arc::clone(&link);
        let hook = peer.shutdown().on_stop(move || closing.close());
        if let Some(auth) = peer.auth() {
            auth.connect(&wire, &leader.hostname, connect.timeout)?;
        }
        self.set_timeout(&reader, peer.live_settings().init_limit.int())?;
        let sender = link.start_sending_thread(
            peer.my_id(),
            settings.learner.async_sending,
            peer.listener(),
        )?;
        self.connected =
            Some(Connected { leader, link, _sender: sender, _hook: hook, since: Instant::now() });
        Ok(reader)
    }
}
