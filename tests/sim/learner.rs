//! The driver of a follower or observer: carries out the actions of `zab::learner_sync`.

use std::sync::Arc;

use zabkeeper::proto::{Epoch, ServerId, TxnLogEntry, Zxid};
use zabkeeper::quorum::verifier::QuorumVerifier;
use zabkeeper::quorum::zab::epoch::StateSummary;
use zabkeeper::quorum::zab::learner_sync::{
    LeaderPacket, LearnerAction, LearnerKind, LearnerStart, LearnerSync,
};

use crate::chain::Chain;
use crate::members::read_config;
use crate::mutants::Mutant;
use crate::net::{ConnId, NodeIx, Port, Process};
use crate::node::Core;
use crate::observer_master::ObserverMaster;
use crate::shared::{
    ClientRequest, Event, LearnerPacket, Msg, Shared, Step, Stream, Timer, role_over,
};

/// A learner's connection to its leader, or the attempt to have one.
pub struct Learning {
    generation: u32,
    /// The server to learn from: the leader, or a follower that serves observers.
    master: NodeIx,
    port: Port,
    kind: LearnerKind,
    conn: Option<ConnId>,
    dials: u32,
    sync: Option<LearnerSync>,
    last_heard: u64,
    /// Whether the tree differs from the disk.
    must_reload: bool,
    /// A new configuration gives this server another role or leader.
    has_new_role: bool,
    /// The configuration of NEWLEADER, for a mutant.
    new_leader_config: Option<Arc<QuorumVerifier>>,
    /// The server runs once this is there.
    pub chain: Option<Chain>,
    /// Serves observers, if followers do that.
    observers: Option<ObserverMaster>,
}

/// So many attempts to connect to a leader, as in Java.
const DIALS_MAX: u32 = 5;

impl Learning {
    pub fn start(sh: &mut Shared, core: &mut Core, leader: ServerId, generation: u32) -> Learning {
        let kind = if core.is_follower() {
            sh.check.participates(core.me.node);
            LearnerKind::Follower
        } else {
            LearnerKind::Observer { has_log: sh.settings.do_observers_log }
        };
        let master = match kind {
            LearnerKind::Observer { .. } if sh.settings.has_observer_masters => {
                let (membership, seed) = (core.membership(), sh.rng.below(1 << 32));
                let voters = membership.committed().voting_members().keys().copied();
                let rank = |sid: ServerId| seed.wrapping_mul(2 * sid.0 as u64 + 1) % 1009;
                core.masters.choose(voters, leader, rank).follower
            }
            _ => None,
        };
        sh.timer(core.me, 0, Timer::Dial(generation));
        let half_tick = sh.settings.tick_ms / 2;
        sh.timer(core.me, half_tick, Timer::Tick(generation));
        Learning {
            generation,
            master: node_of(master.unwrap_or(leader)),
            port: if master.is_some() { Port::Observers } else { Port::Quorum },
            kind,
            conn: None,
            dials: 0,
            sync: None,
            last_heard: sh.now,
            must_reload: false,
            has_new_role: false,
            new_leader_config: None,
            chain: None,
            observers: None,
        }
    }

    pub fn has_conn(&self, conn: ConnId) -> bool {
        self.conn == Some(conn)
    }

    pub fn is_follower(&self) -> bool {
        self.kind == LearnerKind::Follower
    }

    pub fn has_log(&self) -> bool {
        self.kind != LearnerKind::Observer { has_log: false }
    }

    pub fn must_reload(&self) -> bool {
        self.must_reload
    }

    /// The role is over.
    pub fn close(&mut self, sh: &mut Shared, me: Process) -> Option<Chain> {
        if let Some(conn) = self.conn.take() {
            sh.close(me.node, conn);
        }
        if let Some(mut observers) = self.observers.take() {
            observers.close(sh, me.node);
        }
        self.chain.take()
    }

    pub fn on_dial_timer(&mut self, sh: &mut Shared, core: &Core) -> Step {
        if self.conn.is_some() {
            return Ok(());
        }
        let master = ServerId(self.master as i64 + 1);
        if !core.membership().is_member(master) {
            return role_over(format_args!("couldn't find the leader {master}"));
        }
        if self.dials == DIALS_MAX {
            return role_over("cannot connect to the leader");
        }
        self.dials += 1;
        let delay = sh.stage_delay();
        sh.schedule(delay, Event::Dial { from: core.me, to: self.master, port: self.port });
        Ok(())
    }

    pub fn on_dialled(&mut self, sh: &mut Shared, core: &mut Core, conn: Option<ConnId>) -> Step {
        let Some(conn) = conn else {
            let pause = sh.settings.tick_ms / 2;
            sh.timer(core.me, pause, Timer::Dial(self.generation));
            return Ok(());
        };
        self.conn = Some(conn);
        self.last_heard = sh.now;
        let own =
            StateSummary { current_epoch: core.db.current_epoch, last_zxid: core.last_zxid() };
        let leader = match core.vote.peer_epoch {
            // A reconfiguration has designated it.
            Epoch(-1) => own,
            epoch => StateSummary { current_epoch: epoch, last_zxid: core.vote.zxid },
        };
        let start = LearnerStart {
            kind: self.kind,
            accepted_epoch: core.db.accepted_epoch,
            current_epoch: core.db.current_epoch,
            last_logged_zxid: core.last_zxid(),
            must_write_snapshot: false,
            wants_snapshot: core.wants_snapshot,
            leader,
        };
        let mut actions = Vec::new();
        self.sync = Some(LearnerSync::new(start, &mut actions));
        self.carry_out(sh, core, actions, None)
    }

    pub fn on_packet(
        &mut self,
        sh: &mut Shared,
        core: &mut Core,
        packet: LeaderPacket,
        stream: Option<&Stream>,
    ) -> Step {
        self.last_heard = sh.now;
        let Some(sync) = &mut self.sync else { return Ok(()) };
        let mut actions = Vec::new();
        let outcome = sync.on_packet(packet, &mut actions);
        if sync.has_refused_history() {
            core.wants_snapshot = true;
        }
        self.carry_out(sh, core, actions, stream)?;
        if self.has_new_role {
            return role_over("a reconfiguration gives it another role or leader");
        }
        if self.chain.is_some() {
            // A proposal gets its file while another thread logs it.
            core.settle(sh)?;
        }
        outcome.or_else(role_over)
    }

    pub fn on_tick(&mut self, sh: &mut Shared, core: &Core) -> Step {
        let settings = sh.settings;
        let is_synced = self.sync.as_ref().is_some_and(LearnerSync::has_acknowledged);
        let ticks = if is_synced { settings.sync_limit } else { settings.init_limit };
        if sh.now - self.last_heard > ticks * settings.tick_ms {
            return role_over("the leader is silent");
        }
        if self.chain.is_some() && core.has_wrong_role(self.kind.learner_type()) {
            sh.check.has_wrong_role(core.me.node);
        }
        sh.timer(core.me, settings.tick_ms / 2, Timer::Tick(self.generation));
        Ok(())
    }

    /// Whether it serves observers.
    pub fn observers(&mut self) -> Option<&mut ObserverMaster> {
        self.observers.as_mut()
    }

    pub fn has_observer(&self, conn: ConnId) -> bool {
        self.observers.as_ref().is_some_and(|observers| observers.has_conn(conn))
    }

    pub fn observer_lost(&mut self, sh: &mut Shared, node: NodeIx, conn: ConnId) {
        if let Some(observers) = &mut self.observers {
            observers.drop_observer(sh, node, conn, "connection lost");
        }
    }

    /// An observer that follows this follower has sent something.
    pub fn on_observers_packet(
        &mut self,
        sh: &mut Shared,
        core: &Core,
        conn: ConnId,
        packet: LearnerPacket,
    ) {
        let Some(observers) = &mut self.observers else { return };
        if let Some(request) = observers.on_packet(sh, core, conn, packet) {
            self.forward(sh, core, request);
        }
    }

    /// A request of an own client.
    pub fn forward(&mut self, sh: &mut Shared, core: &Core, request: ClientRequest) {
        self.send(sh, core, LearnerPacket::Request(request));
    }

    fn send(&self, sh: &mut Shared, core: &Core, packet: LearnerPacket) {
        if let Some(conn) = self.conn {
            sh.send(core.me.node, conn, Msg::ToLeader(packet));
        }
    }

    /// Called when the logging thread has made its transactions durable.
    pub fn on_logged(
        &mut self,
        sh: &mut Shared,
        core: &mut Core,
        entry: &Arc<TxnLogEntry>,
    ) -> Step {
        let action = LearnerSync::on_logged(self.kind, entry.zxid());
        self.carry_out(sh, core, action.into_iter().collect(), None)
    }

    fn carry_out(
        &mut self,
        sh: &mut Shared,
        core: &mut Core,
        actions: Vec<LearnerAction>,
        stream: Option<&Stream>,
    ) -> Step {
        for action in actions {
            self.act(sh, core, action, stream)?;
            if self.has_new_role && self.chain.is_none() {
                // Such a learner acknowledges no UPTODATE.
                break;
            }
        }
        Ok(())
    }

    fn act(
        &mut self,
        sh: &mut Shared,
        core: &mut Core,
        action: LearnerAction,
        stream: Option<&Stream>,
    ) -> Step {
        let node = core.me.node;
        match action {
            LearnerAction::SendInfo(zxid) => {
                core.act(sh, format_args!("send info, accepted epoch {:#x}", zxid.epoch()))?;
                let is_follower = self.kind == LearnerKind::Follower;
                let accepted_epoch = zxid.epoch();
                let config_version = core.membership().committed().version();
                let info = LearnerPacket::Info { accepted_epoch, is_follower, config_version };
                self.send(sh, core, info);
            }
            LearnerAction::WriteAcceptedEpoch(epoch) => core.write_accepted_epoch(sh, epoch)?,
            LearnerAction::SendAckEpoch { last_zxid, current_epoch } => {
                core.act(sh, format_args!("ack epoch {current_epoch:#x} at {last_zxid}"))?;
                self.send(sh, core, LearnerPacket::AckEpoch { last_zxid, current_epoch });
                if sh.is_mutant(Mutant::EpochBeforeTxns) {
                    let epoch = core.db.accepted_epoch;
                    core.write_current_epoch(sh, epoch)?;
                }
            }
            LearnerAction::Truncate(zxid) => {
                core.act(sh, format_args!("truncate to {zxid}"))?;
                sh.check.told_to_forget(node, zxid);
                // It comes back for a snapshot if its files do not reach back so far.
                core.db.truncate(zxid).inspect_err(|_| core.wants_snapshot = true)?;
                sh.check.truncated(node, zxid, core.db.digest());
                core.log_cut(sh, zxid);
            }
            LearnerAction::LoadSnapshot(zxid) => {
                core.act(sh, format_args!("load snapshot {zxid}"))?;
                sh.check.told_to_forget(node, zxid);
                self.must_reload = true;
                let Some(stream) = stream else { return role_over("no snapshot after SNAP") };
                core.db.load_stream(&stream.bytes, zxid)?;
                sh.check.snapshot_loaded(node, zxid, stream.until, core.db.digest());
            }
            LearnerAction::LoadNothing => {
                core.act(sh, format_args!("load nothing"))?;
                sh.check.told_to_forget(node, Zxid(0));
                self.must_reload = true;
                core.db.start_from_nothing()?;
                sh.check.snapshot_loaded(node, Zxid(0), Zxid(0), core.db.digest());
            }
            LearnerAction::Log(entry) => core.append(sh, &entry)?,
            LearnerAction::Fsync => {
                if !sh.is_mutant(Mutant::AckNewLeaderBeforeSync) {
                    core.sync(sh)?;
                }
            }
            LearnerAction::Apply(entry) => {
                core.act(sh, format_args!("apply {} while synchronizing", entry.zxid()))?;
                core.db.apply(&entry, !sh.is_mutant(Mutant::HoleInCommittedLog));
                sh.check.applied_in_sync(node, entry.zxid(), core.db.digest());
            }
            LearnerAction::CompareTree(told) => {
                core.act(sh, format_args!("compare the tree at {}", told.zxid))?;
                let is_same = core.db.expect_digest(told);
                sh.check.compared(node, told.zxid, is_same);
            }
            LearnerAction::WriteSnapshot => {
                core.act(sh, format_args!("write a snapshot"))?;
                core.db.write_snapshot()?;
            }
            LearnerAction::ReplaceFiles => {
                core.act(sh, format_args!("replace all files by a snapshot"))?;
                core.db.replace_files()?;
                self.must_reload = false;
                sh.check.replaced(node, core.db.last_processed());
            }
            LearnerAction::WriteCurrentEpoch(epoch) => core.write_current_epoch(sh, epoch)?,
            LearnerAction::SendAck(zxid) => {
                core.act(sh, format_args!("ack {zxid}"))?;
                core.acknowledge(sh, zxid);
                self.send(sh, core, LearnerPacket::Ack(zxid));
            }
            LearnerAction::StartServing(_) if !self.keeps_role(core) => self.has_new_role = true,
            LearnerAction::StartServing(epoch) => {
                core.act(sh, format_args!("serve in epoch {epoch:#x}"))?;
                core.wants_snapshot = false;
                core.db.show_config();
                self.chain = Some(Chain::new(self.generation));
                core.masters.served();
                if self.is_follower() && sh.settings.has_observer_masters {
                    self.observers = Some(ObserverMaster::new(sh, core));
                }
                core.vote = core.vote.with_peer_epoch(epoch);
            }
            LearnerAction::LogProposal(entry) => {
                if let Some(observers) = &mut self.observers {
                    observers.proposed(sh, entry.zxid());
                }
                if let Some(chain) = &mut self.chain {
                    chain.log(sh, core.me, entry);
                }
            }
            LearnerAction::Commit(entry) => {
                if let Some(observers) = &mut self.observers {
                    observers.commit(sh, core, &entry);
                }
                if let Some(chain) = &mut self.chain {
                    chain.commit(sh, core.me, entry);
                }
            }
            LearnerAction::AnswerPing(_) => {
                if let Some(observers) = &mut self.observers {
                    observers.ping(sh, core);
                }
                self.send(sh, core, LearnerPacket::Ping);
            }
            LearnerAction::Note(note) => sh.trace(node, format_args!("{note}")),
            LearnerAction::SeeConfig { config, is_logged } => {
                let config = read_config(&config);
                if is_logged {
                    core.see_proposal(sh, &config)?;
                } else {
                    core.see(sh, &config, self.is_follower())?;
                    self.new_leader_config = Some(config);
                }
            }
            LearnerAction::ActivateTreeConfig => {
                let pending = match &self.new_leader_config {
                    Some(config) if sh.activates_pending() => Some(Arc::clone(config)),
                    _ => core.db.logged_config().map(Arc::new),
                };
                if let Some(config) = pending {
                    self.activate(sh, core, &config, None)?;
                }
            }
            LearnerAction::ActivateConfig { config, designated_leader, zxid } => {
                if let (Some(observers), Some(leader), Some(zxid)) =
                    (&mut self.observers, designated_leader, zxid)
                {
                    observers.config_activated(zxid, leader);
                }
                self.activate(sh, core, &read_config(&config), designated_leader)?;
            }
            LearnerAction::FinishRevalidation { .. } | LearnerAction::CommitSync => {}
        }
        Ok(())
    }
}

impl Learning {
    fn activate(
        &mut self,
        sh: &mut Shared,
        core: &mut Core,
        config: &Arc<QuorumVerifier>,
        designated: Option<ServerId>,
    ) -> Step {
        let plays = self.kind.learner_type();
        self.has_new_role |= core.activate(sh, config, designated, plays)?;
        // Before this server acknowledges anything that needs the new quorum alone.
        core.note_activated(sh)?;
        if self.has_new_role { Ok(()) } else { core.settle(sh) }
    }

    /// Whether the configurations that came with the history leave it this role and this leader.
    fn keeps_role(&self, core: &Core) -> bool {
        core.membership().keeps_role(self.kind.learner_type(), core.vote.id)
    }
}

/// Servers are numbered from 1, places from 0.
pub fn node_of(sid: ServerId) -> NodeIx {
    usize::try_from(sid.0 - 1).unwrap_or(usize::MAX)
}
