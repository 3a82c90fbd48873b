//! A learner's reactions to its leader's packets about a change of leader.

use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;
use std::time::Duration;

use super::{FollowError, Learner};
use crate::common::millis::ElapsedMs;
use crate::common::net::wire::Wire;
use crate::common::time;
use crate::links::extensions::{Extension, LearnerTraits};
use crate::peer::failover::quorum_port::try_ports;
use crate::proto::ServerId;
use crate::zab::learner_sync::LearnerKind;

impl Learner<'_> {
    /// What this server tells its leader of itself.
    pub(super) fn traits(&self) -> LearnerTraits {
        let peer = self.peer;
        if !peer.abilities().hands_over {
            return LearnerTraits::default();
        }
        let replaced = peer.roles().replaced_leader();
        let vouches_for_moves = Some(peer.roles().vouches_for_moves());
        LearnerTraits {
            priority: Some(peer.leader_priority()),
            is_stopping: peer.server_slot().is_stopping(),
            hold_ms: Some(peer.settings().maintenance.hold_time_ms),
            current_epoch: Some(peer.epochs().current_epoch()),
            old_leader_ms: replaced.map_or(0, |it| it.until_ms - time::elapsed_ms()).max(0),
            vouches_for_moves,
            answers_heartbeats: peer.times().silence_ms > 0,
        }
    }

    /// `Break` if the role ends.
    pub(super) fn on_extension(
        &mut self,
        extension: Extension,
        wire: &Wire,
        now_ms: ElapsedMs,
    ) -> Result<ControlFlow<()>, FollowError> {
        let peer = self.peer;
        match extension {
            Extension::HoldTimes(mut times) => {
                // A designated leader has all proposals of the last one, but 0.2.1 does not say so.
                times.has_all_moves |= peer.state().current_vote().is_designated();
                self.hold_times = Some(times);
                self.serving().inspect(|server| server.pass_on_hold_times(times));
            }
            Extension::Heartbeat(None) => {}
            Extension::Heartbeat(Some(beat)) if self.is_serving() => {
                self.silence.on_heartbeat(&beat, wire, now_ms)?;
                self.server().pass_on_heartbeat(beat, now_ms);
            }
            Extension::TryPorts(sids) if self.is_serving() => self.try_ports(&sids),
            Extension::Pause { timeout_ms } if self.is_serving() && self.pausing.is_none() => {
                let may_lead = self.kind == LearnerKind::Follower;
                crate::election::ElectionPeer::expect_followers(&**peer, may_lead);
                let timeout_ms = timeout_ms.unwrap_or_else(|| peer.times().pause_ms(true));
                let times = self.hold_times.unwrap_or_default();
                let super::Phase::Serving(server) = &mut self.phase else {
                    unreachable!("only a learner that serves pauses")
                };
                self.pausing = Some(server.pause(peer, times, timeout_ms)?);
            }
            Extension::NextLeader { next, last, by_operator } if self.is_serving() => {
                log::info!("The leader hands over to server {next}");
                if !peer.membership().is_voter(next) {
                    return Err(FollowError::NoLeader);
                }
                self.server().name_leader(next, last);
                self.outcome = peer.designate_leader(next, last, by_operator);
                return Ok(Break(()));
            }
            _ => self.notes.rate_limit_log("Ignoring an unexpected packet of the leader", None),
        }
        Ok(Continue(()))
    }

    /// Renews the leader's lease, if that is due.
    pub(super) fn acknowledge_heartbeat(&mut self, now_ms: ElapsedMs) {
        if let super::Phase::Serving(server) = &self.phase
            && let Some(ack) = self.silence.due_ack(now_ms, || server.can_observers_suspend())
        {
            self.connected().link.send(&[Extension::HeartbeatAck(ack).packet()]);
        }
    }

    fn try_ports(&mut self, sids: &[ServerId]) {
        let (peer, link) = (self.peer, Arc::clone(&self.connected().link));
        let membership = peer.membership();
        let voters = membership.committed().voting_members().values();
        let others = voters.filter(|it| it.id != peer.my_id() && sids.contains(&it.id));
        let timeout = Duration::from_millis(peer.times().connect_ms().unsigned_abs());
        self.port_checks =
            try_ports(others, timeout, move |sid| link.send(&[Extension::Reached(sid).packet()]));
    }
}
