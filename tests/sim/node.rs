//! A server: its process alternates between elections and roles (`QuorumPeer.run`), on a disk that
//! outlives it.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use zabkeeper::common::config::LearnerType;
use zabkeeper::common::net::net_utils::MultipleAddresses;
use zabkeeper::proto::{Epoch, ServerId, TxnLogEntry, Zxid};
use zabkeeper::quorum::membership::CurrentMembership;
use zabkeeper::quorum::reconfiguration::Reconfiguration;
use zabkeeper::quorum::verifier::{OracleSays, QuorumVerifier};
use zabkeeper::quorum::zab::config_gossip::{ConfigGossip, Gossip};
use zabkeeper::quorum::zab::election::{
    ElectionAction, ElectionCore, ElectionEvent, ElectionView, Notification, OwnHistory,
};
use zabkeeper::quorum::zab::election_replies::{OwnElectionState, Reaction, react};
use zabkeeper::quorum::zab::learner_masters::LearnerMasters;
use zabkeeper::quorum::zab::{ServerState, Vote};

use crate::chain::{Chain, Local};
use crate::leader::Leading;
use crate::learner::{Learning, node_of};
use crate::mail::{VoteMessage, VoteTransport};
use crate::members::{MemberFiles, reconfiguration};
use crate::mutants::Mutant;
use crate::net::{ConnId, Item, NodeIx, Port, Process};
use crate::shared::{
    ClientRequest, ConnectOutcome, CrashKind, Msg, Reply, Shared, Step, Stop, Timer, role_over,
};
use crate::store::Store;

/// The parts that a process has in every role.
pub struct Core {
    pub me: Process,
    pub id: ServerId,
    /// The database has the same pointer.
    pub members: CurrentMembership,
    pub reconfiguration: Reconfiguration,
    /// The versions that the files of the members were last brought to: in effect, and seen last.
    pub written: [Zxid; 2],
    /// The call from which on the disk fails, if it is to.
    disk_ends_at: Option<u64>,
    /// The followers that this server may observe.
    pub masters: LearnerMasters,
    /// A reconfiguration has chosen the next role, so there is no election before it.
    pub skips_election: bool,
    pub db: Store,
    /// The vote to tell others outside an election.
    pub vote: Vote,
    /// It was part of a quorum that served since it started.
    pub has_served: bool,
    /// How often it has given up leading since then.
    pub given_up_leading: u32,
    /// A leader's history did not join the one here.
    pub wants_snapshot: bool,
}

impl Core {
    /// Every action of a driver comes here first: the process may die before it.
    pub fn act(&mut self, sh: &mut Shared, what: fmt::Arguments<'_>) -> Step {
        match sh.count_action() {
            None => {}
            Some(CrashKind::BeforeAction) => {
                sh.trace(self.me.node, format_args!("DIES before: {what}"));
                return Err(Stop::Crash);
            }
            Some(CrashKind::AtDiskCall(more)) => {
                self.die_at_disk_call(sh, more);
            }
        }
        sh.trace(self.me.node, what);
        Ok(())
    }

    /// Its disk fails after so many more changing calls, and with it the process.
    pub fn die_at_disk_call(&mut self, sh: &mut Shared, more: u64) {
        let end = self.db.disk.calls() + more;
        self.db.disk.fail_all_from(end);
        self.disk_ends_at = Some(end);
        sh.trace(self.me.node, format_args!("its disk dies in {more} calls"));
    }

    /// Whether the disk has failed already. Some parts of a server go on without it.
    pub fn has_dead_disk(&self) -> bool {
        self.disk_ends_at.is_some_and(|end| self.db.disk.calls() > end)
    }

    /// The facts for a vote and for a learner's first packets.
    pub fn last_zxid(&self) -> Zxid {
        self.db.last_processed()
    }

    pub fn append(&mut self, sh: &mut Shared, entry: &Arc<TxnLogEntry>) -> Step {
        self.act(sh, format_args!("log {}", entry.zxid()))?;
        self.db.append(entry)?;
        sh.check.logged(self.me.node, entry);
        Ok(())
    }

    pub fn sync(&mut self, sh: &mut Shared) -> Step {
        let logged = self.db.logged;
        self.act(sh, format_args!("fsync up to {logged}"))?;
        self.db.sync()
    }

    pub fn write_accepted_epoch(&mut self, sh: &mut Shared, epoch: Epoch) -> Step {
        self.act(sh, format_args!("acceptedEpoch {epoch:#x}"))?;
        if sh.is_mutant(Mutant::PromiseBeforeAcceptedEpoch) {
            self.db.accepted_epoch = epoch;
            return Ok(());
        }
        self.db.set_accepted_epoch(epoch)?;
        self.check_epochs(sh);
        Ok(())
    }

    pub fn write_current_epoch(&mut self, sh: &mut Shared, epoch: Epoch) -> Step {
        self.act(sh, format_args!("currentEpoch {epoch:#x}"))?;
        self.db.set_current_epoch(epoch)?;
        self.check_epochs(sh);
        Ok(())
    }

    fn check_epochs(&self, sh: &mut Shared) {
        sh.check.epochs(self.me.node, self.db.accepted_epoch, self.db.current_epoch);
    }

    /// It tells, itself or another server, that its disk holds `zxid`, or all of its history.
    /// Observers promise nothing with that.
    pub fn acknowledge(&mut self, sh: &mut Shared, zxid: Zxid) {
        if !self.is_follower() {
            return;
        }
        if zxid.counter() == 0 {
            sh.check.acknowledged_history(self.me.node, self.db.durable);
        } else {
            sh.check.acknowledged(self.me.node, zxid, self.db.durable);
        }
    }
}

/// The pause between two queries about a configuration.
const ASK_PAUSE_MS: u64 = 1000;

enum Role {
    Looking,
    Learning(Box<Learning>),
    Leading(Box<Leading>),
}

/// A running process.
pub struct Peer {
    core: Core,
    gossip: ConfigGossip,
    /// When it last asked the voters of a configuration that others have in effect.
    asked_at: u64,
    election: ElectionCore,
    is_java: bool,
    mail: VoteTransport,
    role: Role,
    /// The number of the role. Timers of earlier roles are void.
    generation: u32,
    /// The number of the election's timer.
    election_timer: u32,
    /// State that a mutant carries from one role into the next.
    leftovers: Vec<Arc<TxnLogEntry>>,
}

impl Peer {
    /// Starts on what its disk holds. `is_static`: `zoo.cfg` lists the members itself.
    pub fn start(
        sh: &mut Shared,
        me: Process,
        store: Store,
        members: CurrentMembership,
        is_static: bool,
    ) -> Step<Peer> {
        let id = ServerId(me.node as i64 + 1);
        let vote = Vote::looking(id, store.last_processed(), 0, store.current_epoch);
        let is_java = sh.settings.java >> me.node & 1 == 1;
        let election = ElectionCore::new(id, 200, 3200);
        let reconfiguration = reconfiguration(sh, &store.disk, &members);
        let written = members.load().configurations().map(|one| one.version());
        let mut peer = Peer {
            core: Core {
                me,
                id,
                members,
                reconfiguration,
                written,
                disk_ends_at: None,
                masters: LearnerMasters::default(),
                skips_election: false,
                db: store,
                vote,
                has_served: false,
                given_up_leading: 0,
                wants_snapshot: false,
            },
            gossip: ConfigGossip::default(),
            asked_at: 0,
            election: if is_java { election.like_java() } else { election },
            is_java,
            mail: VoteTransport::default(),
            role: Role::Looking,
            generation: 0,
            election_timer: 0,
            leftovers: Vec::new(),
        };
        let (zxid, digest) = (peer.core.db.last_processed(), peer.core.db.digest());
        sh.check.recovered(me.node, zxid, digest);
        peer.core.check_epochs(sh);
        peer.core.find_members(sh, is_static);
        let epochs = (peer.core.db.accepted_epoch, peer.core.db.current_epoch);
        peer.core.act(sh, format_args!("starts with {zxid}, epochs {epochs:x?}"))?;
        peer.look_for_leader(sh)?;
        Ok(peer)
    }

    fn view(&self) -> ElectionView {
        ElectionView { membership: self.core.membership(), oracle: OracleSays::Nothing }
    }

    // The role loop.

    /// Whatever stops a role but does not end the process leads to an election.
    fn settle(&mut self, sh: &mut Shared, step: Step) -> Step {
        match step {
            Err(Stop::RoleOver(why)) => {
                sh.trace(self.core.me.node, format_args!("role over: {why}"));
                self.end_role(sh)?;
                if std::mem::take(&mut self.core.skips_election) {
                    return self.begin_designated_role(sh);
                }
                self.look_for_leader(sh)
            }
            other => other,
        }
    }

    /// Writes the rest of the queue to the log, and updates the tree from the log.
    fn end_role(&mut self, sh: &mut Shared) -> Step {
        let is_in_memory = matches!(&self.role, Role::Learning(learning) if !learning.has_log());
        let (chain, must_reload) = match &mut self.role {
            Role::Looking => (None, false),
            Role::Learning(learning) => (learning.close(sh, self.core.me), learning.must_reload()),
            Role::Leading(leading) => (leading.close(sh, self.core.me.node), false),
        };
        if self.is_leading() {
            // Its last reconfiguration may have ended the role, and its commit may have reached nobody.
            self.core.note_activated(sh)?;
        }
        self.role = Role::Looking;
        self.generation += 1;
        if chain.is_some() {
            self.core.has_served = true;
            self.core.given_up_leading = 0;
        }
        let unlogged = chain.map(Chain::into_unlogged).unwrap_or_default();
        if sh.is_mutant(Mutant::SyncThreadSurvivesItsRole) {
            self.leftovers = unlogged;
        } else if !sh.is_mutant(Mutant::DropUnlogged) {
            // All of it: the tree may have some of it already.
            for entry in &unlogged {
                self.core.append(sh, entry)?;
            }
        }
        self.core.sync(sh)?;
        // An observer without a log has transactions in memory alone, and perhaps it votes now.
        let must_reload = must_reload || is_in_memory;
        if sh.is_mutant(Mutant::VoteWithTheTree) && !must_reload {
            return Ok(());
        }
        self.core.act(sh, format_args!("tree follows the log (reload: {must_reload})"))?;
        if must_reload {
            self.core.db.reload()?;
        } else {
            self.core.db.fast_forward()?;
        }
        // Now and then as if a snapshot had been taken before a restart: short logs in memory.
        if sh.rng.is_one_in(4) {
            self.core.db.db().committed_log().write().clear();
        }
        let (zxid, digest) = (self.core.db.last_processed(), self.core.db.digest());
        sh.check.recovered(self.core.me.node, zxid, digest);
        self.core.settle_pending(sh);
        Ok(())
    }

    /// A reconfiguration has named the leader, or changed this server's role.
    fn begin_designated_role(&mut self, sh: &mut Shared) -> Step {
        let vote = self.core.vote;
        let state = match self.core.is_follower() {
            _ if vote.id == self.core.id => ServerState::Leading,
            true => ServerState::Following,
            false => ServerState::Observing,
        };
        self.core.act(sh, format_args!("goes on as {state} of {}", vote.id))?;
        self.begin_role(sh, vote, state)
    }

    fn look_for_leader(&mut self, sh: &mut Shared) -> Step {
        // The last role or election may have brought a new configuration.
        self.core.settle(sh)?;
        let history = OwnHistory {
            learner_type: self.core.membership().learner_type(),
            last_logged_zxid: self.core.last_zxid(),
            current_epoch: self.core.db.current_epoch,
            has_served: self.core.has_served || sh.is_mutant(Mutant::FirstStartAsFailOver),
        };
        self.core.act(
            sh,
            format_args!("looks with {} in {:#x}", history.last_logged_zxid, history.current_epoch),
        )?;
        self.elect(sh, ElectionEvent::Start(history))
    }

    fn elect(&mut self, sh: &mut Shared, event: ElectionEvent) -> Step {
        let actions = self.election.on_event(&self.view(), event);
        for action in actions {
            match action {
                ElectionAction::Broadcast(vote) => self.broadcast(sh, vote),
                ElectionAction::Answer { sid, vote } => self.send_vote(sh, node_of(sid), vote),
                ElectionAction::Reconnect => self.mail.dial_all(sh, self.core.me),
                ElectionAction::SetTimer { after_ms } => {
                    self.election_timer += 1;
                    sh.timer(self.core.me, after_ms, Timer::Election(self.election_timer));
                }
                ElectionAction::Decided { vote, state, answer } => {
                    self.election_timer += 1;
                    self.decided(sh, vote, state, answer)?;
                }
            }
        }
        Ok(())
    }

    fn broadcast(&mut self, sh: &mut Shared, vote: Vote) {
        for sid in self.core.membership().voters() {
            if sid != self.core.id {
                self.send_vote(sh, node_of(sid), vote);
            }
        }
    }

    fn send_vote(&mut self, sh: &mut Shared, to: NodeIx, vote: Vote) {
        let config = Arc::clone(self.core.membership().committed());
        let is_vouched = !self.is_java && config.version() <= self.core.db.activated_config;
        let vote_message = VoteMessage { vote, config, is_vouched };
        self.mail.send(sh, self.core.me, to, vote_message);
    }

    fn decided(
        &mut self,
        sh: &mut Shared,
        vote: Vote,
        state: ServerState,
        answer: BTreeSet<ServerId>,
    ) -> Step {
        self.core.act(sh, format_args!("decides {vote}: {state}"))?;
        self.core.vote = vote;
        // Java tells nobody, but those that ask.
        let answer = if self.is_java { BTreeSet::new() } else { answer };
        for sid in answer {
            self.send_vote(sh, node_of(sid), Vote { state, ..vote });
        }
        self.begin_role(sh, vote, state)
    }

    fn begin_role(&mut self, sh: &mut Shared, vote: Vote, state: ServerState) -> Step {
        self.generation += 1;
        match state {
            ServerState::Leading => {
                let leading = Leading::start(sh, &mut self.core, self.generation);
                match leading {
                    Ok(leading) => self.role = Role::Leading(Box::new(leading)),
                    Err(stop) => return self.settle(sh, Err(stop)),
                }
            }
            ServerState::Following | ServerState::Observing => {
                let learning = Learning::start(sh, &mut self.core, vote.id, self.generation);
                self.role = Role::Learning(Box::new(learning));
            }
            ServerState::Looking => {}
        }
        Ok(())
    }

    fn state(&self) -> ServerState {
        match &self.role {
            Role::Looking => ServerState::Looking,
            Role::Learning(learning) if learning.is_follower() => ServerState::Following,
            Role::Learning(_) => ServerState::Observing,
            Role::Leading(_) => ServerState::Leading,
        }
    }

    /// Handles the configuration in a notification. Returns true if the election has started again
    /// because of it.
    fn hear_config(
        &mut self,
        sh: &mut Shared,
        from: NodeIx,
        vote_message: &VoteMessage,
    ) -> Step<bool> {
        if !sh.settings.has_reconfig {
            return Ok(false);
        }
        let VoteMessage { vote, config, is_vouched } = vote_message;
        let membership = self.core.membership();
        let is_newer = config.version() > membership.committed().version();
        let sid = ServerId(from as i64 + 1);
        let own_state = match self.state() {
            _ if sh.is_mutant(Mutant::GossipWhileFollowing) => ServerState::Looking,
            state => state,
        };
        let is_java = sh.is_mutant(Mutant::GossipFromOne);
        let is_vouched = *is_vouched || is_java;
        let gossip =
            self.gossip.report(&membership, own_state, sid, vote.state, vote, config, is_vouched);
        match gossip {
            Gossip::Ignore => Ok(false),
            Gossip::Dial => {
                sh.trace(self.core.me.node, format_args!("hears of {:x}", config.version()));
                if sh.now < self.asked_at + ASK_PAUSE_MS {
                    return Ok(false);
                }
                self.asked_at = sh.now;
                let vote = self.own_vote();
                for voter in config.voting_members().keys().copied() {
                    if voter != self.core.id {
                        self.send_vote(sh, node_of(voter), vote);
                    }
                }
                Ok(false)
            }
            Gossip::Adopt => {
                self.core.activate(sh, config, None, LearnerType::Participant)?;
                let members = |config: &QuorumVerifier| config.all_members().clone();
                let has_changed = is_newer && members(config) != members(membership.committed());
                if has_changed && matches!(self.role, Role::Looking) {
                    self.look_for_leader(sh)?;
                    return Ok(true);
                }
                Ok(false)
            }
        }
    }

    /// The vote that this server sends while it looks for a leader.
    fn own_vote(&self) -> Vote {
        let proposal = self.election.proposal();
        let round = self.election.clock();
        Vote::looking(proposal.id, proposal.zxid, round, proposal.peer_epoch)
    }

    fn on_vote(&mut self, sh: &mut Shared, from: NodeIx, vote_message: &VoteMessage) -> Step {
        if self.hear_config(sh, from, vote_message)? {
            return Ok(());
        }
        let vote = vote_message.vote;
        let own = OwnElectionState {
            state: self.state(),
            current_vote: self.core.vote,
            clock: self.election.clock(),
            proposal: self.election.proposal(),
        };
        let sid = ServerId(from as i64 + 1);
        let Reaction { report_looking, deliver, answer } = react(
            &self.core.membership(),
            &own,
            sid,
            Some(vote.state),
            vote,
            Some(&vote_message.config),
        );
        if let Some(Notification { sid, vote }) = deliver {
            self.elect(sh, ElectionEvent::Notification(Notification { sid, vote }))?;
        }
        if let Some(answer) = answer {
            self.send_vote(sh, from, answer);
        }
        match (&mut self.role, report_looking) {
            (Role::Leading(leading), Some(voter)) if !self.is_java => {
                leading.looking_voter(sh, voter)
            }
            _ => Ok(()),
        }
    }

    // Called by the world.

    pub fn on_item(
        &mut self,
        sh: &mut Shared,
        conn: ConnId,
        from: NodeIx,
        item: Item<Msg>,
    ) -> Step {
        let step = match item {
            Item::Message(Msg::Vote(vote_message)) => self.on_vote(sh, from, &vote_message),
            Item::Message(Msg::ToLearner(packet, stream)) => match &mut self.role {
                Role::Learning(learning) if learning.has_conn(conn) => {
                    learning.on_packet(sh, &mut self.core, packet, stream.as_ref())
                }
                _ => Ok(()),
            },
            Item::Message(Msg::ToLeader(packet)) => match &mut self.role {
                Role::Leading(leading) => leading.on_packet(sh, &mut self.core, conn, packet),
                Role::Learning(learning) => {
                    learning.on_observers_packet(sh, &self.core, conn, packet);
                    Ok(())
                }
                Role::Looking => Ok(()),
            },
            Item::End => {
                let node = self.core.me.node;
                if let Some(with) = self.mail.on_closed(conn) {
                    sh.close(node, conn);
                    if matches!(self.role, Role::Looking) {
                        self.mail.dial(sh, self.core.me, with);
                    }
                    return Ok(());
                }
                match &mut self.role {
                    Role::Learning(learning) if learning.has_conn(conn) => {
                        role_over("the connection to the leader is lost")
                    }
                    Role::Leading(leading) if leading.has_conn(conn) => {
                        leading.on_closed(sh, &self.core, conn);
                        Ok(())
                    }
                    Role::Learning(learning) if learning.has_observer(conn) => {
                        learning.observer_lost(sh, node, conn);
                        Ok(())
                    }
                    _ => {
                        sh.close(node, conn);
                        Ok(())
                    }
                }
            }
        };
        self.settle(sh, step)
    }

    /// An own attempt to connect has ended.
    pub fn on_dialled(
        &mut self,
        sh: &mut Shared,
        to: NodeIx,
        port: Port,
        dialled: ConnectOutcome,
    ) -> Step {
        let conn = match dialled {
            ConnectOutcome::Connected(conn) => Some(conn),
            ConnectOutcome::Refused | ConnectOutcome::Failed => None,
        };
        let step = match (port, &mut self.role) {
            (Port::Election, _) => {
                self.mail.on_dialled(sh, self.core.me, to, conn);
                let was_there =
                    self.mail.was_connected(to) || sh.is_mutant(Mutant::FirstStartAsFailOver);
                if dialled == ConnectOutcome::Refused && was_there {
                    self.elect(sh, ElectionEvent::Lost(ServerId(to as i64 + 1)))
                } else {
                    Ok(())
                }
            }
            (Port::Quorum | Port::Observers, Role::Learning(learning)) => {
                learning.on_dialled(sh, &mut self.core, conn)
            }
            (Port::Quorum | Port::Observers, _) => {
                if let Some(conn) = conn {
                    sh.close(self.core.me.node, conn);
                }
                Ok(())
            }
        };
        self.settle(sh, step)
    }

    /// The address of another server for learners, as this one knows it.
    pub fn address_of(&self, node: NodeIx) -> Option<MultipleAddresses> {
        let sid = ServerId(node as i64 + 1);
        let membership = self.core.membership();
        let found =
            membership.configurations().into_iter().find_map(|one| one.all_members().get(&sid));
        found.map(|server| server.addr.clone())
    }

    /// Whether something listens there. `address` is the one for learners that the other server
    /// knows.
    pub fn accepts(&mut self, port: Port, address: Option<&MultipleAddresses>) -> bool {
        let is_here = self.core.membership().me().map(|me| &me.addr) == address;
        match (port, &mut self.role) {
            (Port::Election, _) => true,
            (Port::Quorum, role) => is_here && matches!(role, Role::Leading(_)),
            (Port::Observers, Role::Learning(learning)) => learning.observers().is_some(),
            (Port::Observers, _) => false,
        }
    }

    pub fn on_accepted(&mut self, sh: &mut Shared, from: NodeIx, port: Port, conn: ConnId) {
        let observers = match &mut self.role {
            Role::Learning(learning) => learning.observers(),
            Role::Looking | Role::Leading(_) => None,
        };
        match (port, observers) {
            (Port::Election, _) => self.mail.on_connected(sh, self.core.me, from, conn),
            (Port::Observers, Some(observers)) => observers.on_accepted(sh, conn),
            _ => match &mut self.role {
                Role::Leading(leading) => leading.on_accepted(sh, conn, from),
                Role::Looking | Role::Learning(_) => sh.close(self.core.me.node, conn),
            },
        }
    }

    pub fn on_timer(&mut self, sh: &mut Shared, timer: Timer) -> Step {
        let is_current = |generation| generation == self.generation;
        let step = match timer {
            Timer::Election(number) if number == self.election_timer => {
                let has_delivered = self.mail.has_delivered();
                self.elect(sh, ElectionEvent::Timeout { has_delivered })
            }
            Timer::Dial(generation) if is_current(generation) => match &mut self.role {
                Role::Learning(learning) => learning.on_dial_timer(sh, &self.core),
                _ => Ok(()),
            },
            Timer::Tick(generation) if is_current(generation) => match &mut self.role {
                Role::Learning(learning) => learning.on_tick(sh, &self.core),
                Role::Leading(leading) => leading.on_tick(sh, &mut self.core),
                Role::Looking => Ok(()),
            },
            Timer::Sync(generation) if is_current(generation) => self.run_sync(sh),
            Timer::Apply(generation) if is_current(generation) => self.run_apply(sh),
            Timer::HandOver(generation) if is_current(generation) => {
                role_over("another server leads now")
            }
            Timer::BeginSync(conn) => match &mut self.role {
                Role::Leading(leading) => leading.begin_sync(sh, &mut self.core, conn),
                _ => Ok(()),
            },
            Timer::StreamSync(conn) => match &mut self.role {
                Role::Leading(leading) => leading.stream_sync(sh, &mut self.core, conn),
                _ => Ok(()),
            },
            _ => Ok(()),
        };
        self.settle(sh, step)
    }

    fn chain(&mut self) -> Option<&mut Chain> {
        match &mut self.role {
            Role::Looking => None,
            Role::Learning(learning) => learning.chain.as_mut(),
            Role::Leading(leading) => leading.chain.as_mut(),
        }
    }

    /// The thread that logs: append all, sync once, then acknowledge.
    fn run_sync(&mut self, sh: &mut Shared) -> Step {
        let me = self.core.me;
        let Some(chain) = self.chain() else { return Ok(()) };
        let batch = chain.take_sync_batch(sh, me);
        for entry in std::mem::take(&mut self.leftovers).iter().chain(&batch) {
            self.core.append(sh, entry)?;
        }
        if sh.is_mutant(Mutant::AckProposalBeforeSync) {
            self.acknowledge(sh, &batch)?;
            return self.core.sync(sh);
        }
        self.core.sync(sh)?;
        self.acknowledge(sh, &batch)?;
        if self.core.db.since_snapshot >= sh.settings.snap_count && sh.rng.is_one_in(3) {
            self.core.act(sh, format_args!("write a snapshot"))?;
            self.core.db.write_snapshot()?;
        }
        Ok(())
    }

    fn acknowledge(&mut self, sh: &mut Shared, batch: &[Arc<TxnLogEntry>]) -> Step {
        for entry in batch {
            match &mut self.role {
                Role::Looking => {}
                Role::Learning(learning) => learning.on_logged(sh, &mut self.core, entry)?,
                Role::Leading(leading) => leading.on_logged(sh, &mut self.core, entry.zxid())?,
            }
        }
        Ok(())
    }

    /// The thread that applies: tree, committed log, then the reply.
    fn run_apply(&mut self, sh: &mut Shared) -> Step {
        let me = self.core.me;
        let Some(chain) = self.chain() else { return Ok(()) };
        for entry in chain.take_apply_batch(sh, me) {
            let zxid = entry.zxid();
            self.core.act(sh, format_args!("apply {zxid}"))?;
            let code = self.core.db.apply(&entry, true);
            sh.check.applied(me.node, zxid, self.core.db.digest());
            if let Role::Leading(leading) = &mut self.role {
                leading.on_applied(zxid);
            }
            let Some(chain) = self.chain() else { return Ok(()) };
            let header = &entry.header;
            let is_committed = |local: &Local| local.0.cxid == header.cxid;
            let own = chain.matcher.commit(header.client_id, is_committed, &mut Vec::new());
            if let Some(local) = own {
                let (client, cxid) = (local.0.client, local.0.cxid);
                sh.trace(me.node, format_args!("answers c{client} {cxid}: {zxid} {code:?}"));
                sh.check.replied(me.node, client, cxid, zxid);
                sh.replies.push(Reply { from: me, client, cxid, code });
            }
        }
        Ok(())
    }

    // Clients.

    /// Which run of a server clients are served by; `None` while there is none.
    pub fn serving(&mut self) -> Option<u32> {
        let generation = self.generation;
        self.chain().map(|_| generation)
    }

    /// A client's write.
    pub fn submit(&mut self, sh: &mut Shared, request: ClientRequest) -> Step {
        let local = Local(request.clone());
        if let Some(chain) = self.chain() {
            // A write waits, always.
            let _ = chain.matcher.request(local);
        }
        let step = match &mut self.role {
            Role::Looking => Ok(()),
            Role::Learning(learning) => {
                learning.forward(sh, &self.core, request);
                Ok(())
            }
            Role::Leading(leading) => leading.prepare(sh, &mut self.core, &request),
        };
        self.settle(sh, step)
    }

    /// The operator changes the ensemble.
    pub fn reconfigure(&mut self, sh: &mut Shared) -> Step {
        let step = match &mut self.role {
            Role::Leading(leading) => leading.reconfigure(sh, &mut self.core),
            Role::Looking | Role::Learning(_) => Ok(()),
        };
        self.settle(sh, step)
    }

    /// An operator puts this configuration into force here, while the server does not run.
    pub fn force_members(&mut self, sh: &mut Shared, config: &Arc<QuorumVerifier>) -> Step {
        if self.committed().version() >= config.version() {
            return Ok(());
        }
        self.core.activate(sh, config, None, LearnerType::Participant)?;
        self.settle(sh, role_over("an operator has forced other members"))
    }

    // Called by the checks.

    /// The active configuration.
    pub fn committed(&self) -> Arc<QuorumVerifier> {
        Arc::clone(self.core.membership().committed())
    }

    /// The versions that are active and seen last: in memory, then in the files.
    pub fn config_versions(&self, sh: &Shared) -> [[Zxid; 2]; 2] {
        let files = MemberFiles::read(&self.core.db.disk, &sh.verifier);
        [self.core.config_versions(), files.map_or([Zxid::NONE; 2], |files| files.versions())]
    }

    pub fn is_leading(&self) -> bool {
        matches!(&self.role, Role::Leading(leading) if leading.is_serving())
    }

    /// Leads, and has no quorum yet.
    pub fn leads_in_vain(&self) -> bool {
        matches!(&self.role, Role::Leading(leading) if !leading.is_serving())
    }

    pub fn is_java(&self) -> bool {
        self.is_java
    }

    pub fn is_idle(&mut self) -> bool {
        self.chain().is_some_and(|chain| chain.is_idle())
    }

    pub fn tree(&self) -> (Zxid, u64) {
        (self.core.db.last_processed(), self.core.db.digest())
    }

    /// The epoch of the leader whose ensemble it belongs to.
    pub fn epoch(&self) -> Epoch {
        self.core.vote.peer_epoch
    }

    pub fn has_session(&self, session: zabkeeper::proto::SessionId) -> bool {
        self.core.db.db().sessions().contains_key(&session)
    }

    pub fn describe(&self, sh: &Shared) -> String {
        let db = &self.core.db;
        let (state, last, epoch) = (self.state(), db.last_processed(), db.current_epoch);
        format!("{state} at {last} in epoch {epoch:#x}, {:?}", self.config_versions(sh))
    }
}
