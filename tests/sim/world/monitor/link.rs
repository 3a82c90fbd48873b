//! The rules for the packets between a learner and its leader or observer master.

use zabkeeper::proto::{Epoch, Zxid};
use zabkeeper::quorum::links::packet_stream::{PacketRef, PacketType};

use super::disks::{Disks, Durable};
use super::history::{History, version_in};
use super::{Verdict, require};
use crate::world::members::Sid;
use crate::world::rare;

#[derive(Default)]
pub struct Link {
    is_follower: bool,
    pub epoch: Epoch,
    /// The last transaction that the learner has or was sent.
    proposed: Zxid,
    /// The last of those that it need not be sent a commit for.
    committed: Zxid,
    /// The last committed transaction that the learner had when it promised the epoch.
    must_keep: Zxid,
    /// The end of the history before NEWLEADER, until that is acknowledged.
    unacknowledged: Option<Zxid>,
}

impl Link {
    pub fn on_learner_packet(
        &mut self,
        learner: Sid,
        kind: PacketType,
        packet: &PacketRef<'_>,
        history: &History,
        disks: &Disks,
    ) -> Verdict {
        let Durable { end, accepted_epoch, current_epoch, .. } = disks.of(learner);
        let (zxid, epoch) = (packet.zxid, self.epoch);
        match kind {
            PacketType::FollowerInfo => self.is_follower = true,
            PacketType::AckEpoch => {
                require!(
                    accepted_epoch >= epoch,
                    "promise-is-durable",
                    "promises epoch {epoch}, but its durable acceptedEpoch is {accepted_epoch}"
                );
                self.start_at(history.transaction(zxid));
                // 0 asks for a snapshot. An observer may keep no log, and so has more than its disk
                // when it is promoted. That must be durable when it acknowledges NEWLEADER.
                if self.is_follower && zxid != Zxid(0) {
                    require!(
                        self.proposed == end || history.has(self.proposed, end),
                        "names-end-of-log",
                        "ACKEPOCH has {zxid}, but its disk ends with {end}"
                    );
                    self.must_keep = history.common(end, history.committed_for(epoch));
                }
            }
            PacketType::Ack if zxid.counter() != 0 => {
                // Java's leaders would take it for that of NEWLEADER.
                let is_early = self.unacknowledged.is_some();
                require!(!is_early, "newleader-ack-comes-first", "acknowledges {zxid} before it");
                require!(
                    history.has(end, zxid),
                    "ack-is-durable",
                    "acknowledges {zxid}, but its disk ends with {end}"
                );
            }
            PacketType::Ack if self.is_follower => {
                let Some(sent) = self.unacknowledged.take() else { return Ok(()) };
                require!(
                    history.has(end, sent) && current_epoch == epoch,
                    "newleader-ack-is-durable",
                    "acknowledges epoch {epoch} with {sent}, but has {current_epoch} with {end}"
                );
                require!(
                    end == sent || end.epoch() == epoch,
                    "cut-is-durable",
                    "acknowledges epoch {epoch} with {sent}, but its disk goes on to {end}"
                );
            }
            _ => {}
        }
        Ok(())
    }

    /// `leader` is none if the sender is an observer master.
    pub fn on_leader_packet(
        &mut self,
        leader: Option<Sid>,
        learner: Sid,
        kind: PacketType,
        packet: &PacketRef<'_>,
        history: &mut History,
        disks: &Disks,
    ) -> Verdict {
        let (zxid, epoch, data) = (packet.zxid, self.epoch, packet.data.unwrap_or_default());
        match kind {
            PacketType::LeaderInfo => self.epoch = zxid.epoch(),
            PacketType::Diff | PacketType::Trunc | PacketType::Snap => {
                if let Some(leader) = leader {
                    history.elect(epoch, leader, disks.of(leader))?;
                    self.note_rare_states(kind, zxid, disks.of(leader), disks.of(learner), history);
                }
                let end = self.proposed;
                require!(
                    kind != PacketType::Trunc || history.has(end, history.transaction(zxid)),
                    "cut-is-in-history",
                    "TRUNC to {zxid}, which a history up to {end} does not have"
                );
                if kind != PacketType::Diff {
                    self.start_at(history.transaction(zxid));
                }
                let kept = self.must_keep;
                require!(
                    kind != PacketType::Trunc || history.has(self.proposed, kept),
                    "committed-is-not-truncated",
                    "TRUNC to {zxid}, but {kept} is committed"
                );
            }
            PacketType::Proposal => self.propose(history.add(data)?, history)?,
            PacketType::Commit | PacketType::CommitAndActivate => {
                self.commit(zxid, history, disks)?;
            }
            PacketType::Inform | PacketType::InformAndActivate => {
                // The id of the designated leader comes first.
                let txn = if kind == PacketType::Inform { data } else { &data[8..] };
                self.propose(history.add(txn)?, history)?;
                self.commit(zxid, history, disks)?;
            }
            PacketType::NewLeader => self.end_history(data, history, disks)?,
            PacketType::UpToDate => {
                history.established = history.established.max(epoch);
                history.commit(history.base(epoch), epoch, &disks.ends())?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Call it at the first packet of a synchronisation.
    fn note_rare_states(
        &self,
        kind: PacketType,
        zxid: Zxid,
        leader: Durable,
        learner: Durable,
        history: &mut History,
    ) {
        let kept = history.common(learner.end, leader.end);
        let has_later_epoch =
            (learner.current_epoch.0 + 1..self.epoch.0).contains(&leader.current_epoch.0);
        let states = [
            (kind == PacketType::Trunc && learner.newest_snapshot > zxid, rare::CUT_BELOW_SNAPSHOT),
            (kept != Zxid(0) && kept.epoch() < learner.end.epoch(), rare::CUT_ACROSS_EPOCHS),
            (has_later_epoch && learner.end > leader.end, rare::EPOCH_AGAINST_ZXID),
        ];
        history.rare_states.extend(states.into_iter().filter(|it| it.0).map(|it| it.1));
    }

    fn start_at(&mut self, zxid: Zxid) {
        (self.proposed, self.committed) = (zxid, zxid);
    }

    fn propose(&mut self, zxid: Zxid, history: &History) -> Verdict {
        let (last, previous) = (self.proposed, history.previous(zxid));
        require!(
            previous == last,
            "stream-without-gaps",
            "sends {zxid} after {last}, but it belongs after {previous}"
        );
        self.proposed = zxid;
        Ok(())
    }

    fn commit(&mut self, zxid: Zxid, history: &mut History, disks: &Disks) -> Verdict {
        let Link { proposed, committed, epoch, .. } = *self;
        require!(
            history.previous(zxid) == committed && zxid <= proposed,
            "commits-in-order",
            "commits {zxid} after {committed}, with proposals up to {proposed}"
        );
        self.committed = zxid;
        // A new leader sends its whole history with commits, before a quorum has it.
        if zxid.epoch() != epoch {
            return Ok(());
        }
        history.check_old_quorum(zxid, &disks.ends(), |sid, version| {
            disks.has_activated(sid, version)
        })?;
        history.commit(zxid, epoch, &disks.ends())
    }

    fn end_history(&mut self, config: &[u8], history: &mut History, disks: &Disks) -> Verdict {
        let Link { committed, epoch, .. } = *self;
        let base = history.base(epoch);
        require!(
            committed == base || committed.epoch() == epoch,
            "stream-without-gaps",
            "NEWLEADER after {committed}, but epoch {epoch} began with {base}"
        );
        self.unacknowledged = Some(committed);
        let version = version_in(&String::from_utf8_lossy(config));
        let named = if version.counter() == 0 { Zxid(0) } else { version };
        if named.epoch() == epoch {
            // Java's leaders name it while it is pending.
            return if history.has_java { Ok(()) } else { history.activate(named, &disks.ends()) };
        }
        let logged = history.config_at(base);
        history.has_unlogged_config |= history.has_java && named > logged;
        require!(
            named == logged || history.has_unlogged_config,
            "leader-knows-config",
            "NEWLEADER has the members of {version}, but its history those of {logged}"
        );
        Ok(())
    }
}
