//! The driver of a leader and its learner handlers: carries out the decisions of `zab::epoch`,
//! `zab::sync_plan`, `zab::proposals` and the preparation of requests.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use zabkeeper::common::config::LearnerType;
use zabkeeper::common::millis::{ElapsedMs, WallMs};
use zabkeeper::common::net::net_utils::MultipleAddresses;
use zabkeeper::proto::txn::{SetDataTxn, TxnHeader};
use zabkeeper::proto::{Code, Epoch, OpCode, ServerId, SessionId, Txn, TxnLogEntry, Zxid};
use zabkeeper::quorum::verifier::{OracleSays, QuorumVerifier};
use zabkeeper::quorum::zab::JointQuorum;
use zabkeeper::quorum::zab::election_replies::LookingVoter;
use zabkeeper::quorum::zab::epoch::{
    EpochNegotiation, EpochProgress, QUORUM_TIMEOUT_MS, StateSummary, followers_timeout_ms,
};
use zabkeeper::quorum::zab::learner_sync::{LeaderPacket, PROTOCOL_VERSION};
use zabkeeper::quorum::zab::proposals::{
    AckSource, Forward, LearnerAcks, ProposalAction, Proposals, ProposeError,
};
use zabkeeper::quorum::zab::sync_plan::LeaderHistory;
use zabkeeper::server::prep::{
    OutstandingChanges, PrepContext, PrepOptions, PrepRequest, PrepSessions, PrepState, prepare,
};
use zabkeeper::session::Owner;
use zabkeeper::tree::SnapshotWalk;

use crate::chain::Chain;
use crate::learner::node_of;
use crate::mutants::Mutant;
use crate::net::{ConnId, NodeIx};
use crate::node::Core;
use crate::reconfig::next_config;
use crate::shared::{
    ClientRequest, CrashKind, Event, LearnerPacket, Msg, Shared, Step, Stream, Timer, role_over,
};
use crate::sync::{choose, leader_packets};

/// The progress of a learner (`LearnerHandler.run`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    WaitInfo,
    WaitEpoch,
    WaitAckEpoch,
    /// It has promised; a quorum has not.
    WaitPromises(Zxid),
    /// Its history is chosen and sent.
    Syncing(Zxid),
    WaitNewLeaderAck,
    /// It has taken over the history; a quorum has not.
    WaitStart,
    Broadcast,
}

/// The packets to send when the synchronisation starts.
enum Outgoing {
    Packet(LeaderPacket),
    /// The walk has begun; the tree goes on until the walk is sent.
    Snapshot(SnapshotWalk),
    /// Looks up the proposals and commits after this point later, when they are due. The lock
    /// is released in between (ZOOKEEPER-3104).
    LateForwarding(Zxid),
}

struct Handler {
    sid: ServerId,
    phase: Phase,
    is_follower: bool,
    acks: LearnerAcks,
    /// Whether it receives proposals and commits.
    is_forwarded_to: bool,
    /// `Some` until the sync has begun to stream.
    queue: Option<Vec<Outgoing>>,
    last_heard: u64,
}

/// Sessions as a leader knows them.
#[derive(Default)]
struct LeaderSessions(RefCell<BTreeMap<SessionId, bool>>);

impl PrepSessions for LeaderSessions {
    fn check_session(&self, session: SessionId, _owner: Owner) -> Result<(), Code> {
        match self.0.borrow().get(&session) {
            Some(true) => Ok(()),
            _ => Err(Code::SessionExpired),
        }
    }
    fn check_global_session(&self, session: SessionId, owner: Owner) -> Result<(), Code> {
        self.check_session(session, owner)
    }
    fn track_session(&self, session: SessionId, _timeout_ms: i32, _owner: Owner) {
        self.0.borrow_mut().insert(session, true);
    }
    fn set_session_closing(&self, session: SessionId) {
        self.0.borrow_mut().insert(session, false);
    }
}

/// The parts that exist while it serves.
struct Serving {
    prep: PrepState,
    changes: OutstandingChanges,
    sessions: LeaderSessions,
    /// The transaction before the next.
    previous: Zxid,
}

pub struct Leading {
    generation: u32,
    negotiation: EpochNegotiation,
    /// From the moment on in which the epoch is its own.
    proposals: Option<Proposals<()>>,
    handlers: BTreeMap<ConnId, Handler>,
    serving: Option<Serving>,
    pub chain: Option<Chain>,
    started: u64,
    half_ticks: u64,
    /// So many ticks have passed with a proposal that only old members can commit.
    stuck_ticks: u64,
    /// A better leader was heard of: a quorum has to be connected by then.
    quorum_deadline: Option<u64>,
    /// Voters have gone, and the connected ones are no quorum since then.
    without_quorum_since: Option<u64>,
}

impl Leading {
    pub fn start(sh: &mut Shared, core: &mut Core, generation: u32) -> Step<Leading> {
        let summary = StateSummary {
            current_epoch: core.db.current_epoch,
            last_zxid: core.db.last_processed(),
        };
        sh.check.participates(core.me.node);
        let quorum = Arc::clone(core.membership().quorum());
        let mut leading = Leading {
            generation,
            negotiation: EpochNegotiation::new(core.id, summary, quorum),
            proposals: None,
            handlers: BTreeMap::new(),
            serving: None,
            chain: None,
            started: sh.now,
            half_ticks: 0,
            stuck_ticks: 0,
            quorum_deadline: None,
            without_quorum_since: None,
        };
        sh.timer(core.me, sh.settings.tick_ms / 2, Timer::Tick(generation));
        let accepted_epoch = core.db.accepted_epoch;
        leading.follower_info(sh, core, core.id, accepted_epoch)?;
        Ok(leading)
    }

    /// A voter looks for a leader.
    pub fn looking_voter(&mut self, sh: &Shared, voter: LookingVoter) -> Step {
        if voter.has_left && !self.negotiation.voter_left(voter.sid) {
            return role_over("too many voters look for another leader");
        }
        self.negotiation.voter_is_looking(voter.sid);
        if sh.is_mutant(Mutant::FirstStartAsFailOver) {
            return Ok(());
        }
        if voter.knows_better && self.negotiation.voter_knows_better() {
            self.quorum_deadline = Some(sh.now + QUORUM_TIMEOUT_MS);
        }
        Ok(())
    }

    pub fn is_serving(&self) -> bool {
        self.serving.is_some()
    }

    pub fn has_conn(&self, conn: ConnId) -> bool {
        self.handlers.contains_key(&conn)
    }

    /// The role is over.
    pub fn close(&mut self, sh: &mut Shared, node: NodeIx) -> Option<Chain> {
        for conn in std::mem::take(&mut self.handlers).into_keys() {
            sh.close(node, conn);
        }
        self.chain.take()
    }

    pub fn on_accepted(&mut self, sh: &Shared, conn: ConnId, from: NodeIx) {
        let handler = Handler {
            sid: ServerId(from as i64 + 1),
            phase: Phase::WaitInfo,
            is_follower: false,
            acks: LearnerAcks::default(),
            is_forwarded_to: false,
            queue: Some(Vec::new()),
            last_heard: sh.now,
        };
        self.handlers.insert(conn, handler);
    }

    fn drop_handler(
        &mut self,
        sh: &mut Shared,
        core: &Core,
        conn: ConnId,
        why: impl std::fmt::Display,
    ) {
        if let Some(handler) = self.handlers.remove(&conn) {
            sh.trace(core.me.node, format_args!("drops learner {}: {why}", handler.sid));
            if handler.phase != Phase::WaitInfo {
                self.negotiation.learner_gone(handler.sid);
            }
            if let Some(proposals) = &mut self.proposals {
                proposals.stop_forwarding(AckSource { sid: handler.sid, connection: conn.0 });
            }
            sh.close(core.me.node, conn);
        }
    }

    pub fn on_closed(&mut self, sh: &mut Shared, core: &Core, conn: ConnId) {
        self.drop_handler(sh, core, conn, "connection lost");
    }

    pub fn on_packet(
        &mut self,
        sh: &mut Shared,
        core: &mut Core,
        conn: ConnId,
        packet: LearnerPacket,
    ) -> Step {
        let Some(handler) = self.handlers.get_mut(&conn) else { return Ok(()) };
        handler.last_heard = sh.now;
        let sid = handler.sid;
        match (handler.phase, packet) {
            (
                Phase::WaitInfo,
                LearnerPacket::Info { accepted_epoch, is_follower, config_version },
            ) => {
                if !core.membership().may_lead(config_version) {
                    self.drop_handler(sh, core, conn, "has a later configuration in effect");
                    return Ok(());
                }
                let learner_type = match is_follower {
                    true => LearnerType::Participant,
                    false => LearnerType::Observer,
                };
                self.negotiation.learner(sid, learner_type, config_version);
                handler.is_follower = is_follower;
                handler.phase = Phase::WaitEpoch;
                self.follower_info(sh, core, sid, accepted_epoch)
            }
            (Phase::WaitAckEpoch, LearnerPacket::AckEpoch { last_zxid, current_epoch }) => {
                handler.phase = Phase::WaitPromises(last_zxid);
                let summary =
                    StateSummary { current_epoch: Epoch(current_epoch.into()), last_zxid };
                match self.negotiation.epoch_ack(sid, summary, OracleSays::Nothing) {
                    Ok(_) => self.after_promise(sh, core),
                    Err(error) => {
                        self.drop_handler(sh, core, conn, error);
                        Ok(())
                    }
                }
            }
            (Phase::WaitNewLeaderAck, LearnerPacket::Ack(zxid)) if zxid.counter() == 0 => {
                match self.negotiation.new_leader_ack(sid, zxid, OracleSays::Nothing) {
                    Ok(_) => {}
                    Err(error) => {
                        self.drop_handler(sh, core, conn, error);
                        return Ok(());
                    }
                }
                handler.phase = Phase::WaitStart;
                let early = handler.acks.new_leader_acked();
                for zxid in early {
                    self.on_ack(sh, core, AckSource { sid, connection: conn.0 }, zxid)?;
                }
                self.after_new_leader_ack(sh, core)
            }
            (_, LearnerPacket::Ack(zxid)) => {
                if zxid.counter() != 0 && handler.acks.counts(zxid) {
                    self.on_ack(sh, core, AckSource { sid, connection: conn.0 }, zxid)?;
                }
                Ok(())
            }
            (_, LearnerPacket::Request(request)) => self.prepare(sh, core, &request),
            (_, LearnerPacket::Ping) => Ok(()),
            (phase, packet) => {
                self.drop_handler(sh, core, conn, format_args!("{packet:?} in {phase:?}"));
                Ok(())
            }
        }
    }

    // Discovery.

    fn follower_info(
        &mut self,
        sh: &mut Shared,
        core: &mut Core,
        sid: ServerId,
        accepted_epoch: Epoch,
    ) -> Step {
        match self.negotiation.follower_info(sid, accepted_epoch, OracleSays::Nothing) {
            Err(error) => return role_over(error),
            Ok(EpochProgress::Waiting) => return Ok(()),
            Ok(EpochProgress::WriteAcceptedEpoch(epoch)) => {
                core.write_accepted_epoch(sh, epoch)?;
                self.negotiation.accepted_epoch_written();
                core.reconfiguration.begin_epoch(epoch);
                let summary = StateSummary {
                    current_epoch: core.db.current_epoch,
                    last_zxid: core.db.last_processed(),
                };
                if let Err(error) =
                    self.negotiation.epoch_ack(core.id, summary, OracleSays::Nothing)
                {
                    return role_over(error);
                }
            }
            Ok(EpochProgress::Decided(_)) => {}
        }
        let zxid = self.negotiation.new_leader_zxid();
        let waiting: Vec<ConnId> = self.handlers_in(|phase| phase == Phase::WaitEpoch);
        for conn in waiting {
            core.act(sh, format_args!("leader info {zxid}"))?;
            self.set_phase(conn, Phase::WaitAckEpoch);
            let version = Some(PROTOCOL_VERSION);
            send(sh, core, conn, LeaderPacket::LeaderInfo { zxid, version });
        }
        self.after_promise(sh, core)
    }

    fn handlers_in(&self, is_wanted: impl Fn(Phase) -> bool) -> Vec<ConnId> {
        let wanted = self.handlers.iter().filter(|(_, handler)| is_wanted(handler.phase));
        wanted.map(|(conn, _)| *conn).collect()
    }

    fn set_phase(&mut self, conn: ConnId, phase: Phase) {
        if let Some(handler) = self.handlers.get_mut(&conn) {
            handler.phase = phase;
        }
    }

    /// Somebody has promised the epoch.
    fn after_promise(&mut self, sh: &mut Shared, core: &mut Core) -> Step {
        if !self.negotiation.is_election_finished() {
            return Ok(());
        }
        if self.proposals.is_none() {
            let start = self.negotiation.new_leader_zxid();
            sh.check.elected(core.me.node, start.epoch());
            core.write_current_epoch(sh, start.epoch())?;
            let addresses = match core.membership().me() {
                // A name that cannot be resolved is equal to nothing.
                Some(me) if !sh.is_mutant(Mutant::DesignatedByIp) => me.addr.clone(),
                _ => MultipleAddresses::default(),
            };
            let proposals = Proposals::new(start).with_base(core.db.last_processed());
            self.proposals = Some(proposals.with_leader(core.id, addresses));
            core.act(sh, format_args!("ack own NEWLEADER {start}"))?;
            core.acknowledge(sh, start);
            if let Err(error) = self.negotiation.new_leader_ack(core.id, start, OracleSays::Nothing)
            {
                return role_over(error);
            }
        }
        for conn in self.handlers_in(|phase| matches!(phase, Phase::WaitPromises(_))) {
            if let Some(handler) = self.handlers.get_mut(&conn)
                && let Phase::WaitPromises(last) = handler.phase
            {
                handler.phase = Phase::Syncing(last);
                let delay = sh.stage_delay();
                sh.timer(core.me, delay, Timer::BeginSync(conn));
            }
        }
        // A single voter needs nobody else.
        self.after_new_leader_ack(sh, core)
    }

    // Synchronisation.

    /// Chooses what to send, and adds the learner to the receivers of everything that follows, in
    /// one step. Production code does this under one lock.
    pub fn begin_sync(&mut self, sh: &mut Shared, core: &mut Core, conn: ConnId) -> Step {
        let Some(handler) = self.handlers.get_mut(&conn) else { return Ok(()) };
        let (Phase::Syncing(peer), Some(proposals)) = (handler.phase, &mut self.proposals) else {
            return Ok(());
        };
        let committed = core.db.db().committed_log().read();
        let history = LeaderHistory {
            base: proposals.base(),
            last_processed: core.db.last_processed(),
            committed: committed.proposals(),
            to_be_applied: proposals.to_be_applied(),
        };
        let packets = choose(sh, core, &history, peer);
        drop(committed);
        let mut queue = Vec::new();
        let last = match packets {
            Some(packets) => {
                queue.extend(leader_packets(&packets, core).map(Outgoing::Packet));
                packets.last
            }
            None => {
                queue.push(Outgoing::Snapshot(core.db.begin_walk()));
                core.db.last_processed()
            }
        };
        if sh.is_mutant(Mutant::CutBeforeForwarding) {
            queue.push(Outgoing::LateForwarding(last));
        } else {
            let to = AckSource { sid: handler.sid, connection: conn.0 };
            forward(proposals, to, last, handler.is_follower, &mut queue);
            handler.is_forwarded_to = true;
        }
        handler.queue = Some(queue);
        handler.phase = Phase::WaitNewLeaderAck;
        let what = format_args!("sync of {} from {peer}: forwards after {last}", handler.sid);
        sh.trace(core.me.node, what);
        let delay = sh.stage_delay();
        sh.timer(core.me, delay, Timer::StreamSync(conn));
        Ok(())
    }

    /// Sends the queued packets. From now on all packets leave at once.
    pub fn stream_sync(&mut self, sh: &mut Shared, core: &mut Core, conn: ConnId) -> Step {
        let Some(handler) = self.handlers.get_mut(&conn) else { return Ok(()) };
        let mut queue = handler.queue.take().unwrap_or_default();
        // A pending reconfiguration, and all proposals since, follow NEWLEADER.
        let pending = self.proposals.as_ref().and_then(Proposals::pending_reconfig);
        let first =
            pending.filter(|_| !names_pending(sh, core)).map(|(rule, _)| rule.newest().version());
        let is_later = |outgoing: &mut Outgoing| match outgoing {
            Outgoing::Packet(LeaderPacket::Proposal(entry)) => {
                first.is_some_and(|first| entry.zxid() >= first)
            }
            _ => false,
        };
        let later: Vec<Outgoing> = queue.extract_if(.., is_later).collect();
        let breaks_off = sh.has_faults && sh.rng.is_one_in(16);
        if breaks_off {
            queue.truncate(sh.rng.between(1, queue.len() as u64) as usize);
        }
        for outgoing in queue {
            match outgoing {
                Outgoing::Packet(packet) => send(sh, core, conn, packet),
                Outgoing::Snapshot(mut walk) => {
                    let (zxid, until) = (walk.zxid(), core.db.last_processed());
                    core.act(sh, format_args!("stream a snapshot of {zxid} until {until}"))?;
                    let bytes = core.db.snapshot_stream(&mut walk);
                    let packet = LeaderPacket::Snap(zxid);
                    let stream = Some(Stream { bytes, until });
                    sh.send(core.me.node, conn, Msg::ToLearner(packet, stream));
                }
                Outgoing::LateForwarding(last) => {
                    let Some(proposals) = &mut self.proposals else { continue };
                    let to = AckSource { sid: handler.sid, connection: conn.0 };
                    let mut late = Vec::new();
                    forward(proposals, to, last, handler.is_follower, &mut late);
                    handler.is_forwarded_to = true;
                    for outgoing in late {
                        if let Outgoing::Packet(packet) = outgoing {
                            send(sh, core, conn, packet);
                        }
                    }
                }
            }
        }
        if breaks_off {
            self.drop_handler(sh, core, conn, "the connection breaks");
            return Ok(());
        }
        self.send_new_leader(sh, core, conn);
        for outgoing in later {
            if let Outgoing::Packet(packet) = outgoing {
                send(sh, core, conn, packet);
            }
        }
        Ok(())
    }

    /// NEWLEADER has the configuration that a learner has to know.
    fn send_new_leader(&mut self, sh: &mut Shared, core: &Core, conn: ConnId) {
        let (membership, zxid) = (core.membership(), self.negotiation.new_leader_zxid());
        let config = match names_pending(sh, core) {
            true => membership.last_seen(),
            false => membership.for_new_leader(zxid),
        };
        let text = sh.settings.has_reconfig.then(|| config.to_string().into_bytes().into());
        self.send_to(sh, core, conn, LeaderPacket::NewLeader { zxid, config: text });
    }

    /// Somebody has taken over the history.
    fn after_new_leader_ack(&mut self, sh: &mut Shared, core: &mut Core) -> Step {
        if !self.negotiation.has_quorum_formed() {
            return Ok(());
        }
        if self.serving.is_none() {
            self.begin_serving(sh, core)?;
        }
        for conn in self.handlers_in(|phase| phase == Phase::WaitStart) {
            core.act(sh, format_args!("up to date"))?;
            self.set_phase(conn, Phase::Broadcast);
            self.send_to(sh, core, conn, LeaderPacket::UpToDate);
        }
        Ok(())
    }

    fn begin_serving(&mut self, sh: &mut Shared, core: &mut Core) -> Step {
        let start = self.negotiation.new_leader_zxid();
        core.act(sh, format_args!("lead epoch {:#x}", start.epoch()))?;
        let previous = core.db.last_processed();
        let membership = core.membership();
        let quorum = membership.quorum();
        let previous = sh.check.established(core.me.node, start.epoch(), previous, quorum);
        // The quorums of a pending configuration have the history, which commits it.
        core.activate(sh, membership.last_seen(), None, LearnerType::Participant)?;
        core.note_activated(sh)?;
        core.settle(sh)?;
        core.db.begin_epoch(start);
        core.db.show_config();
        core.vote = core.vote.with_peer_epoch(start.epoch());
        let sessions = LeaderSessions::default();
        let known = core.db.db().sessions().into_keys().map(|id| (id, true));
        sessions.0.borrow_mut().extend(known);
        let options = PrepOptions {
            enforce_quota: false,
            close_session_txn_enabled: true,
            reconfig_enabled: false,
            txn_bytes_max: 2 * 0xf_ffff,
        };
        self.serving = Some(Serving {
            prep: PrepState::new(start, options),
            changes: OutstandingChanges::default(),
            sessions,
            previous,
        });
        self.chain = Some(Chain::new(self.generation));
        Ok(())
    }

    // Broadcast.

    /// A request becomes a transaction, and that a proposal.
    pub fn prepare(&mut self, sh: &mut Shared, core: &mut Core, request: &ClientRequest) -> Step {
        let Some(serving) = &mut self.serving else { return Ok(()) };
        let tree = core.db.db().tree();
        let mut context = PrepContext {
            state: &mut serving.prep,
            tree: &tree,
            changes: &mut serving.changes,
            sessions: &serving.sessions,
            acl_policy: &sh.acl_policy,
            ensemble: None,
            metrics: &sh.metrics,
            wall_ms: WallMs(sh.now as i64 + 1_000_000),
            elapsed_ms: ElapsedMs(sh.now as i64),
        };
        let prepared = prepare(
            &mut context,
            &PrepRequest::new(request.session, request.cxid, &request.body, &[]),
        );
        drop(tree);
        let Some(txn) = prepared.txn else { return Ok(()) };
        let entry = Arc::new(TxnLogEntry::new(txn.header, txn.txn, txn.digest));
        self.propose(sh, core, entry)
    }

    fn propose(&mut self, sh: &mut Shared, core: &mut Core, entry: Arc<TxnLogEntry>) -> Step {
        let (Some(serving), Some(proposals)) = (&mut self.serving, &mut self.proposals) else {
            return Ok(());
        };
        core.act(sh, format_args!("propose {} {:?}", entry.zxid(), entry.txn.op_code()))?;
        let membership = core.membership();
        let mut rule = Arc::clone(membership.quorum());
        if sh.is_mutant(Mutant::RuleIsNewOnly) {
            rule = Arc::new(JointQuorum::new(Arc::clone(membership.last_seen())));
        }
        match proposals.propose(Arc::clone(&entry), &rule) {
            Ok(()) => {}
            // Its clients will see that the connection ends.
            Err(ProposeError::HandedOver(_)) => return Ok(()),
            Err(error) => return role_over(error),
        }
        sh.check.proposed(core.me.node, &entry, serving.previous, membership.quorum());
        serving.previous = entry.zxid();
        let packet = || LeaderPacket::Proposal(Arc::clone(&entry));
        for conn in self.forwarded_to(true) {
            self.send_to(sh, core, conn, packet());
        }
        if let Some(chain) = &mut self.chain {
            chain.log(sh, core.me, entry);
        }
        Ok(())
    }

    fn forwarded_to(&self, are_followers: bool) -> Vec<ConnId> {
        let wanted = self
            .handlers
            .iter()
            .filter(|(_, handler)| handler.is_forwarded_to && handler.is_follower == are_followers);
        wanted.map(|(conn, _)| *conn).collect()
    }

    fn send_to(&mut self, sh: &mut Shared, core: &Core, conn: ConnId, packet: LeaderPacket) {
        match self.handlers.get_mut(&conn).map(|handler| &mut handler.queue) {
            None => {}
            Some(Some(queue)) => queue.push(Outgoing::Packet(packet)),
            Some(None) => send(sh, core, conn, packet),
        }
    }

    /// An own proposal is durable.
    pub fn on_logged(&mut self, sh: &mut Shared, core: &mut Core, zxid: Zxid) -> Step {
        core.act(sh, format_args!("ack own {zxid}"))?;
        core.acknowledge(sh, zxid);
        self.on_ack(sh, core, AckSource::leader(core.id), zxid)
    }

    fn on_ack(&mut self, sh: &mut Shared, core: &mut Core, from: AckSource, zxid: Zxid) -> Step {
        let Some(proposals) = &mut self.proposals else { return Ok(()) };
        let mut actions = Vec::new();
        proposals.ack(from, zxid, OracleSays::Nothing, &mut actions);
        for action in actions {
            let entry = match action {
                ProposalAction::Commit(entry) => entry,
                ProposalAction::CommitReconfig { entry, designated_leader } => {
                    self.commit_reconfig(sh, core, entry, designated_leader)?;
                    continue;
                }
                ProposalAction::AnswerSync(()) => continue,
            };
            core.act(sh, format_args!("commit {}", entry.zxid()))?;
            sh.check.committed(core.me.node, entry.zxid());
            for conn in self.forwarded_to(true) {
                self.send_to(sh, core, conn, LeaderPacket::Commit(entry.zxid()));
            }
            for conn in self.forwarded_to(false) {
                self.send_to(sh, core, conn, LeaderPacket::Inform(Arc::clone(&entry)));
            }
            if let Some(chain) = &mut self.chain {
                chain.commit(sh, core.me, entry);
            }
        }
        Ok(())
    }

    /// Puts the configuration into force, and then tells everybody.
    fn commit_reconfig(
        &mut self,
        sh: &mut Shared,
        core: &mut Core,
        entry: Arc<TxnLogEntry>,
        designated_leader: ServerId,
    ) -> Step {
        let zxid = entry.zxid();
        let designated_leader = match sh.is_mutant(Mutant::DesignatedByIp) {
            true => core.id,
            false => designated_leader,
        };
        core.act(sh, format_args!("commit {zxid}, {designated_leader} leads"))?;
        sh.check.committed(core.me.node, zxid);
        let config = Arc::clone(core.membership().last_seen());
        if sh.has_faults {
            self.delay_news(sh, core, &config);
        }
        let plays = LearnerType::Participant;
        let has_new_role = core.activate(sh, &config, Some(designated_leader), plays)?;
        for conn in self.forwarded_to(true) {
            let packet = LeaderPacket::CommitAndActivate { zxid, designated_leader };
            self.send_to(sh, core, conn, packet);
        }
        for conn in self.forwarded_to(false) {
            let entry = Arc::clone(&entry);
            let packet = LeaderPacket::InformAndActivate { entry, designated_leader };
            self.send_to(sh, core, conn, packet);
        }
        if let Some(chain) = &mut self.chain {
            chain.commit(sh, core.me, entry);
        }
        if has_new_role {
            let delay = sh.rng.skewed(sh.settings.tick_ms);
            sh.timer(core.me, delay, Timer::HandOver(self.generation));
        }
        Ok(())
    }

    /// An observer hears late that it votes now. Meanwhile a follower looks for a leader, and so tells
    /// it of the new configuration.
    fn delay_news(&self, sh: &mut Shared, core: &Core, config: &QuorumVerifier) {
        let is_promoted = |handler: &&Handler| {
            handler.is_forwarded_to && !handler.is_follower && config.is_voter(handler.sid)
        };
        let Some(late) = self.handlers.values().find(is_promoted) else { return };
        sh.net.cut(core.me.node, node_of(late.sid));
        sh.schedule(600, Event::Heal);
        if let Some(conn) = self.forwarded_to(true).first() {
            let soon = sh.rng.between(20, 200);
            sh.schedule(soon, Event::Reset(*conn));
        }
    }

    /// The operator asks for another configuration. It needs a quorum that has the whole history.
    pub fn reconfigure(&mut self, sh: &mut Shared, core: &mut Core) -> Step {
        let Some(serving) = &mut self.serving else { return Ok(()) };
        let membership = core.membership();
        let [committed, last_seen] = membership.configurations();
        if last_seen.version() > committed.version() {
            return Ok(());
        }
        let zxid = serving.prep.last_zxid.next();
        let Some(config) = next_config(&mut sh.rng, committed, sh.pool, zxid.0) else {
            return Ok(());
        };
        let is_synced = |handler: &&Handler| {
            handler.is_follower && matches!(handler.phase, Phase::Broadcast | Phase::WaitStart)
        };
        let followers = self.handlers.values().filter(is_synced).map(|handler| handler.sid);
        let mut synced: BTreeSet<ServerId> = followers.chain([core.id]).collect();
        // As `zab::reconfig_request`: some of them may be about to observe.
        let observers = committed.observing_members();
        synced.retain(|sid| config.is_voter(*sid) && !observers.contains_key(sid));
        if !config.contains_quorum(&synced) {
            return Ok(());
        }
        let text = config.to_string();
        sh.trace(core.me.node, format_args!("asked for {}", text.replace('\n', " ")));
        serving.prep.last_zxid = zxid;
        let header = TxnHeader {
            client_id: SessionId(0),
            cxid: 0,
            zxid,
            time: sh.now as i64 + 1_000_000,
            txn_type: OpCode::Reconfig.as_i32(),
        };
        let data = Some(text.into_bytes().into());
        let txn = SetDataTxn { path: "/zookeeper/config".into(), data, version: -1 };
        sh.check.asked_for(&config);
        core.see_proposal(sh, &config)?;
        if sh.has_faults && sh.rng.is_one_in(4) {
            // Few have it in their logs when somebody dies.
            let soon = sh.crash.actions + sh.rng.skewed(60);
            sh.crash.next = Some((soon, CrashKind::BeforeAction));
        }
        self.propose(sh, core, Arc::new(TxnLogEntry::new(header, Txn::Reconfig(txn), None)))
    }

    /// The tree and the committed log have taken it in.
    pub fn on_applied(&mut self, zxid: Zxid) {
        if let Some(proposals) = &mut self.proposals {
            proposals.applied(zxid);
        }
        if let Some(serving) = &mut self.serving {
            serving.changes.remove_applied(zxid);
        }
    }

    // Time.

    pub fn on_tick(&mut self, sh: &mut Shared, core: &mut Core) -> Step {
        let settings = sh.settings;
        sh.timer(core.me, settings.tick_ms / 2, Timer::Tick(self.generation));
        self.half_ticks += 1;
        // A real leader leaves this to its own thread.
        core.settle_commit(sh)?;
        if self.serving.is_none() {
            if sh.now - self.started > settings.init_limit * settings.tick_ms {
                return role_over("no quorum has taken over the history in time");
            }
            let is_late = self.quorum_deadline.is_some_and(|deadline| sh.now >= deadline);
            if is_late && self.negotiation.epoch().is_none() {
                return role_over("a voter knows a better leader, and no quorum connects");
            }
            let waits = settings.java >> core.me.node & 1 == 1
                || sh.is_mutant(Mutant::FirstStartAsFailOver);
            if waits || !self.negotiation.cannot_reach_quorum() {
                self.without_quorum_since = None;
                return Ok(());
            }
            let since = *self.without_quorum_since.get_or_insert(sh.now);
            if sh.now - since >= followers_timeout_ms(core.given_up_leading) {
                core.given_up_leading += 1;
                return role_over("voters have gone, and too few others connect");
            }
            return Ok(());
        }
        let limit = |phase| match phase {
            Phase::Broadcast | Phase::WaitStart => settings.sync_limit * settings.tick_ms,
            _ => settings.init_limit * settings.tick_ms,
        };
        let now = sh.now;
        let is_silent = |handler: &Handler| now - handler.last_heard > limit(handler.phase);
        let silent: Vec<ConnId> =
            self.handlers.iter().filter(|(_, h)| is_silent(h)).map(|(conn, _)| *conn).collect();
        for conn in silent {
            self.drop_handler(sh, core, conn, "silent");
        }
        for conn in self.handlers_in(|phase| phase == Phase::Broadcast) {
            let last =
                self.proposals.as_ref().map_or(Zxid(0), |proposals| proposals.last_proposed());
            self.send_to(sh, core, conn, LeaderPacket::Ping(last));
        }
        if self.half_ticks.is_multiple_of(2) {
            let synced = |handler: &&Handler| {
                handler.is_follower && matches!(handler.phase, Phase::Broadcast | Phase::WaitStart)
            };
            let followers = self.handlers.values().filter(synced).map(|handler| handler.sid);
            let sids: BTreeSet<ServerId> = followers.chain([core.id]).collect();
            if !core.membership().quorum().has_quorum(&sids, OracleSays::Nothing) {
                return role_over(format_args!("only {sids:?} follow"));
            }
            let is_stuck = self.proposals.as_ref().is_some_and(Proposals::waits_for_old_members);
            self.stuck_ticks = if is_stuck { self.stuck_ticks + 1 } else { 0 };
            if self.stuck_ticks > settings.sync_limit {
                return role_over("proposals wait for servers that have left");
            }
        }
        Ok(())
    }
}

/// Whether the leader names a pending configuration in NEWLEADER, as Java's do.
fn names_pending(sh: &Shared, core: &Core) -> bool {
    sh.settings.java >> core.me.node & 1 == 1 || sh.activates_pending()
}

fn send(sh: &mut Shared, core: &Core, conn: ConnId, packet: LeaderPacket) {
    sh.send(core.me.node, conn, Msg::ToLearner(packet, None));
}

/// Queues the outstanding transactions after `last`.
fn forward(
    proposals: &mut Proposals<()>,
    to: AckSource,
    last: Zxid,
    is_follower: bool,
    queue: &mut Vec<Outgoing>,
) {
    for packet in proposals.start_forwarding(to, last, is_follower) {
        queue.push(Outgoing::Packet(match packet {
            Forward::Proposal(entry) => LeaderPacket::Proposal(entry),
            Forward::Commit(zxid) => LeaderPacket::Commit(zxid),
        }));
    }
}
