//! `LearnerHandler`: the thread of a learner. It agrees with the learner on the epoch, brings it up
//! to date, and then reads its packets. Packets to the learner go through its
//! [`LearnerLink`](super::learner_link).
//!
//! ```text
//! learner                              leader
//! FOLLOWERINFO | OBSERVERINFO   →
//!                               ←      LEADERINFO(epoch)          a quorum has connected
//! ACKEPOCH(last zxid)           →
//!                               ←      DIFF | TRUNC | SNAP …      a quorum has promised
//!                               ←      NEWLEADER
//! ACK(NEWLEADER)                →
//!                               ←      UPTODATE                   a quorum has the history
//! ACK, PING, REQUEST, REVALIDATE
//! ```
//!
//! Deliberate differences:
//! - It processes all acknowledgements that have arrived at once.
//! - A proposal may be acknowledged before NEWLEADER (ZOOKEEPER-4685), even one of an earlier
//!   epoch.
//! - A malformed packet ends this connection, and nothing else. Packets before the introduction
//!   must be small.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::failover::failover_state::Change;
use super::failover::learner_handler::HandlerFailover;
use super::guards::duplicate_sid_probe::is_probe;
use super::learner_link::LearnerLink;
use super::learner_master::{LearnerError, LearnerMaster, malformed};
use super::learner_sync_throttler::{SyncSlot, SyncType};
use super::out_packet::OutPacket;
use super::sync_follower::sync_follower;
use crate::config::LearnerType;
use crate::guards::standing::Event;
use crate::jute::{Input, Limits};
use crate::links::link_security::after;
use crate::links::packet_stream::{PacketReader, PacketRef, PacketType, PacketWriter, link_limits};
use crate::network::wire::Wire;
use crate::peer::peer_state::ZabState;
use crate::proto::{Epoch, ServerId, SessionId, Zxid};
use crate::threads::thread::{self, OwnedThread};
use crate::time;
use crate::zab::epoch::StateSummary;
use crate::zab::learner_sync::PROTOCOL_VERSION;

/// The limit on packets before the introduction. No more than 40 bytes are useful.
const INTRODUCTION_LIMITS: Limits = Limits { buffer_bytes_max: 1024 };
/// The number of acknowledgements that may wait until they count.
const WAITING_ACKS_MAX: usize = 1 << 20;

/// The types of the packets with which learners of 0.7.0 answer a digest.
const DIGEST_ANSWERS: [i32; 3] = [101, 102, 103];

/// Serves one learner, on a thread of its own.
pub(super) struct LearnerHandler {
    master: Arc<dyn LearnerMaster>,
    link: Arc<LearnerLink>,
    wire: Wire,
    sender: Option<OwnedThread>,
    /// `None` with `failover=java`.
    failover: Option<HandlerFailover>,
}

/// Runs even after a panic, so that nobody counts on this learner any more.
impl Drop for LearnerHandler {
    fn drop(&mut self) {
        crate::client_line!(Warn, "******* GOODBYE {} ********", self.link.remote());
        if let Some(messages) = self.link.messages() {
            messages.log(&self.link.remote());
        }
        let started_ms = time::elapsed_ms();
        self.link.close();
        self.master.peer().metrics().socket_closing_time.add(time::elapsed_ms() - started_ms);
        self.master.remove_learner_handler(&self.link);
        self.master.peer().progress().notify();
        drop(self.sender.take());
    }
}

/// The introduction of a learner.
struct Introduction {
    sid: ServerId,
    version: i32,
    accepted: Zxid,
    config_version: Zxid,
}

impl LearnerHandler {
    /// For a newly accepted connection. `link` must be in the list of learners.
    pub(super) fn new(
        master: Arc<dyn LearnerMaster>,
        link: Arc<LearnerLink>,
        wire: Wire,
    ) -> LearnerHandler {
        let failover = HandlerFailover::new(&master, &link);
        LearnerHandler { master, link, wire, sender: None, failover }
    }

    /// Runs the thread `LearnerHandler-`*addr*.
    pub(super) fn run(&mut self) {
        let live = self.master.peer().live_settings();
        let limit = live.init_limit.int().saturating_add(live.sync_limit.int());
        self.link.set_deadline(self.master.current_tick().saturating_add(limit));
        let remote = self.link.remote();
        match self.serve() {
            Ok(()) => {}
            Err(LearnerError::Io(error)) if error.kind() == ErrorKind::UnexpectedEof => {
                crate::client_line!(
                    Warn,
                    "Connection to learner {} at {remote} was closed",
                    self.link.sid()
                );
            }
            Err(LearnerError::Stopped) => log::debug!("Learner {remote}: the role ends"),
            Err(error) => crate::client_line!(
                Error,
                "Unexpected exception in LearnerHandler {remote}: {error}"
            ),
        }
    }

    /// `LearnerHandler.run`.
    fn serve(&mut self) -> Result<(), LearnerError> {
        let peer = self.master.peer();
        let timeout = Duration::from_millis(peer.init_timeout_ms().max(1));
        // Each step has a deadline, so unauthenticated peers keep their connection for a few
        // timeouts at most.
        peer.link_security().secure_accepted(&self.wire, &peer.membership(), after(timeout))?;
        self.authenticate(timeout)?;
        let mut reader = PacketReader::new(self.wire.clone(), INTRODUCTION_LIMITS);
        let mut writer = PacketWriter::new(self.wire.clone());
        if let Some(messages) = self.link.messages() {
            let (received, sent) = (Arc::clone(messages), Arc::clone(messages));
            reader.on_packet(move |packet_type| received.received(packet_type));
            writer.on_packet(move |packet_type| sent.sent(packet_type));
        }
        let learner = self.introduce(&mut reader, after(timeout))?;
        let (new_leader, peer_last) = self.agree_on_epoch(&learner, &mut reader, &mut writer)?;
        self.failover.iter().for_each(HandlerFailover::on_epoch_acked);
        reader.set_limits(link_limits(self.limits()));
        self.wire.set_read_timeout(Some(timeout))?;
        // A snapshot may take long, but the learner must accept each piece in time.
        self.wire.set_write_timeout(Some(timeout))?;
        let needs_snapshot = !self.link.is_participant()
            && self.master.epochs().wait_for_committed_history(learner.sid)?;
        let (kind, slot) =
            sync_follower(&*self.master, &self.link, peer_last, needs_snapshot, &mut writer)?;
        if needs_snapshot && kind != SyncType::Snap {
            let why = "The promoted observer is ahead of the leader, and cannot get a snapshot";
            return Err(LearnerError::Protocol(why.to_owned()));
        }
        self.send_new_leader(&learner, new_leader, &mut writer)?;
        self.wire.set_write_timeout(Some(Duration::from_millis(self.write_timeout_ms())))?;
        self.start_sending_packets()?;
        let early_acks = self.await_new_leader_ack(new_leader, &mut reader)?;
        self.synced(kind, slot)?;
        self.master.epochs().wait_for_startup()?;
        self.failover.iter().for_each(|it| it.before_up_to_date(&self.wire));
        log::debug!("Sending UPTODATE message to {}", learner.sid);
        let packet = PacketType::UpToDate.packet(Zxid::NONE, None);
        self.link.send(OutPacket::Other(packet));
        self.link.note(Change::Serving);
        self.read_packets(early_acks, &mut reader)
    }

    /// Lets the learner prove who it is, if servers authenticate.
    fn authenticate(&self, timeout: Duration) -> io::Result<()> {
        let peer = self.master.peer();
        let Some(auth) = peer.auth() else { return Ok(()) };
        auth.accept(&self.wire, &peer.membership(), timeout)?;
        self.wire.set_write_timeout(None)
    }

    /// The longest strings and buffers in requests.
    fn limits(&self) -> Limits {
        self.master.peer().config().packets.limits()
    }

    /// A learner that reads nothing for this long will be dropped anyway.
    fn write_timeout_ms(&self) -> u64 {
        self.master.peer().sync_timeout_ms().max(self.master.peer().init_timeout_ms()).max(1)
    }

    fn introduce(
        &self,
        reader: &mut PacketReader<Wire>,
        deadline: Instant,
    ) -> Result<Introduction, LearnerError> {
        let packet = reader.read_packet_until(deadline)?;
        let membership = self.master.peer().membership();
        let learner_type = match PacketType::from_i32(packet.packet_type) {
            Some(PacketType::FollowerInfo) => LearnerType::Participant,
            Some(PacketType::ObserverInfo) => LearnerType::Observer,
            _ => {
                return Err(LearnerError::Protocol(format!(
                    "First packet {} is not FOLLOWERINFO or OBSERVERINFO!",
                    packet.packet_type
                )));
            }
        };
        if !self.master.serves(learner_type) {
            let why = "this port is for observers only (observerMasterPort)".to_owned();
            return Err(LearnerError::Protocol(why));
        }
        let mut learner = Introduction {
            sid: ServerId(0),
            version: 1,
            accepted: packet.zxid,
            config_version: Zxid(0),
        };
        // 0, 8, 12 or 20 bytes, depending on the learner's version. Our learners append more.
        let data = packet.data.as_deref().unwrap_or_default();
        let field = |at: usize| Input::unbounded(data.get(at..).unwrap_or_default());
        learner.sid = match packet.data {
            None => self.master.learners().next_follower_counter(),
            Some(_) => field(0).read_i64().map_or(learner.sid, ServerId),
        };
        learner.version = field(8).read_i32().unwrap_or(learner.version);
        if let Ok(config_version) = field(12).read_i64().map(Zxid) {
            let reconfiguration = self.master.peer().reconfiguration();
            if !membership.may_lead(config_version) && !reconfiguration.disregards(config_version) {
                self.let_others_lead(learner.sid);
                let why = "Follower is ahead of the leader (has a later activated configuration)";
                return Err(LearnerError::Protocol(why.to_owned()));
            }
            learner.config_version = config_version;
        }
        if learner.sid == self.master.peer().my_id() {
            // That learner's acknowledgements would count as this server's.
            let why = format!("Follower has the id of this server: {}", learner.sid);
            return Err(LearnerError::Protocol(why));
        }
        match membership.server(learner.sid) {
            Some(info) => {
                crate::client_line!(Info, "Follower sid: {} : info : {info}", learner.sid)
            }
            None => crate::client_line!(
                Info,
                "Follower sid: {} not in the current config {:x}",
                learner.sid,
                membership.committed().version()
            ),
        }
        self.master.epochs().learner(learner.sid, learner_type, learner.config_version);
        self.link.set_learner(learner.sid, learner_type);
        self.failover.iter().for_each(|it| it.on_info(field(20).rest()));
        Ok(learner)
    }

    /// Called for a voter with newer members in effect. With `reconfigEnabled=false` this server
    /// never hears of them, so it would win and refuse its voters again and again.
    fn let_others_lead(&self, voter: ServerId) {
        let peer = self.master.peer();
        let has_quorum = peer.state().zab_state() == ZabState::Broadcast;
        if !has_quorum
            && !peer.reconfiguration().is_enabled()
            && peer.membership().committed().is_voter(voter)
        {
            crate::client_line!(
                Warn,
                "A reconfiguration has changed the members, and this server does not know them. It lets \
                 others lead. Set reconfigEnabled=true as on server {voter}, and restart it"
            );
            peer.note(Event::MembersOutdated);
        }
    }

    /// Returns the zxid of NEWLEADER, and the last transaction in the learner's log.
    fn agree_on_epoch(
        &self,
        learner: &Introduction,
        reader: &mut PacketReader<Wire>,
        writer: &mut PacketWriter<Wire>,
    ) -> Result<(Zxid, Zxid), LearnerError> {
        let (sid, promised) = (learner.sid, learner.accepted.epoch());
        let epoch = self.master.epochs().get_epoch_to_propose(sid, promised)?;
        if promised > epoch {
            self.failover.iter().for_each(|it| it.on_later_epoch(promised, epoch));
            crate::client_line!(
                Warn,
                "Server {sid} has promised the epoch {promised}, and cannot join the epoch {epoch}. It \
                 joins after changes of the leader have raised the epoch"
            );
        }
        let new_leader = Zxid::new(epoch, 0);
        let summary = if learner.version < PROTOCOL_VERSION {
            let last_zxid = learner.accepted;
            StateSummary { current_epoch: last_zxid.epoch(), last_zxid }
        } else {
            writer.write(
                PacketType::LeaderInfo,
                new_leader,
                Some(&PROTOCOL_VERSION.to_be_bytes()),
            )?;
            writer.flush()?;
            let timeout = Duration::from_millis(self.master.peer().init_timeout_ms().max(1));
            let packet = reader.read_packet_until(after(timeout))?;
            if packet.packet_type != PacketType::AckEpoch.as_i32() {
                return Err(LearnerError::Protocol(format!(
                    "{} is not ACKEPOCH",
                    packet.packet_type
                )));
            }
            let data = packet.data.as_deref().unwrap_or_default();
            let current_epoch = Input::unbounded(data).read_i32().map_err(malformed)?;
            StateSummary { current_epoch: Epoch(current_epoch.into()), last_zxid: packet.zxid }
        };
        self.master.epochs().wait_for_epoch_ack(learner.sid, summary)?;
        Ok((new_leader, summary.last_zxid))
    }

    fn send_new_leader(
        &self,
        learner: &Introduction,
        zxid: Zxid,
        writer: &mut PacketWriter<Wire>,
    ) -> Result<(), LearnerError> {
        log::debug!("Sending NEWLEADER message to {}", learner.sid);
        if learner.version < PROTOCOL_VERSION {
            writer.write(PacketType::NewLeader, zxid, None)?;
        } else if learner.config_version > self.master.peer().membership().last_seen().version() {
            // Without reconfiguration this server has no version. A learner of Java's would take that
            // for the last proposed one, and refuse all reconfigurations as soon as it leads.
            self.link.queue([OutPacket::Other(PacketType::NewLeader.packet(zxid, None))]);
        } else {
            // It goes after the transactions that were forwarded meanwhile, as Java's learners
            // expect.
            self.master.queue_new_leader(&self.link, zxid);
        }
        Ok(writer.flush()?)
    }

    fn start_sending_packets(&mut self) -> io::Result<()> {
        let (link, peer) = (Arc::clone(&self.link), Arc::clone(self.master.peer()));
        let name = format!("Sender-{}", self.link.remote());
        let body = move || {
            link.send_packets();
            peer.progress().notify();
        };
        self.sender = Some(thread::spawn(name, thread::STACK_BYTES, body)?);
        Ok(())
    }

    /// Returns the ACKs of proposals that came before it (ZOOKEEPER-4685). They may count only now, because
    /// the history before those proposals was perhaps not on the learner's disk.
    fn await_new_leader_ack(
        &self,
        new_leader: Zxid,
        reader: &mut PacketReader<Wire>,
    ) -> Result<Vec<Zxid>, LearnerError> {
        let mut early = Vec::new();
        loop {
            let packet = reader.read_packet()?;
            let zxid = packet.zxid;
            match PacketType::from_i32(packet.packet_type) {
                Some(PacketType::Ack)
                    if zxid.counter() != 0 && zxid.epoch() == new_leader.epoch() =>
                {
                    early.extend((early.len() < WAITING_ACKS_MAX).then_some(zxid));
                }
                // Learners of 3.6 to 3.8.3, 3.9.0 and 3.9.1 pass the history to their logging
                // thread. That thread acknowledges it like proposals, perhaps before the learner
                // acknowledges NEWLEADER.
                Some(PacketType::Ack)
                    if zxid.counter() != 0 && zxid.epoch() < new_leader.epoch() => {}
                Some(PacketType::Ack) => {
                    log::debug!("Received NEWLEADER-ACK message from {}", self.link.sid());
                    self.master.epochs().wait_for_new_leader_ack(self.link.sid(), zxid)?;
                    return Ok(early);
                }
                None if DIGEST_ANSWERS.contains(&packet.packet_type) => {}
                // The sender already sends pings.
                Some(PacketType::Ping) => {}
                _ => {
                    return Err(LearnerError::Protocol(format!(
                        "Next packet was supposed to be an ACK, but received packet: {}",
                        packet.packet_type
                    )));
                }
            }
        }
    }

    /// Called at the end of the synchronisation.
    fn synced(&self, kind: SyncType, slot: SyncSlot) -> io::Result<()> {
        self.link.start_sync_limit_check();
        drop(slot);
        let (metrics, source) = (self.master.peer().metrics(), self.master.source());
        let (count, throttler) = match kind {
            SyncType::Snap => (&metrics.inflight_snap_count, &source.snap_throttler),
            SyncType::Diff => (&metrics.inflight_diff_count, &source.diff_throttler),
        };
        count.add(throttler.sync_in_progress().into());
        let timeout = Duration::from_millis(self.master.peer().sync_timeout_ms().max(1));
        self.wire.set_read_timeout(Some(timeout))
    }

    /// `early` has the acknowledgements that came before UPTODATE.
    fn read_packets(
        &self,
        early: Vec<Zxid>,
        reader: &mut PacketReader<Wire>,
    ) -> Result<(), LearnerError> {
        let mut taken = ReceivedPackets { acks: early, ..ReceivedPackets::default() };
        let (mut follows, mut arrived): (bool, &[u8]) = (false, &[]);
        self.link.expect_packets(time::elapsed_ms());
        loop {
            follows = follows || self.master.follows(&self.link, &mut taken.acks)?;
            if follows && let Some(last) = taken.acks.last() {
                self.link.acknowledged(*last);
                self.master.process_acks(&self.link, &taken.acks)?;
                taken.acks.clear();
            } else if taken.acks.len() > WAITING_ACKS_MAX {
                let why = "it acknowledges too much that does not count yet".to_owned();
                return Err(LearnerError::Protocol(why));
            }
            self.submit_in_order(arrived, &mut taken)?;
            (taken.count, taken.request_count, taken.bytes) = (0, 0, 0);
            self.master.peer().progress().notify();
            arrived = reader.read_arrived(|packet| self.take(packet, &mut taken))?;
            let limit = self.master.peer().live_settings().sync_limit.int();
            let deadline = self.master.current_tick().saturating_add(limit);
            self.link.heard(deadline, time::elapsed_ms());
            self.link.count_received(taken.count, taken.request_count);
        }
    }

    /// A reconnection must not overtake a request. It would bring the session back to this learner, and
    /// so admit an old write after those that the client has made elsewhere.
    fn submit_in_order(
        &self,
        mut arrived: &[u8],
        taken: &mut ReceivedPackets,
    ) -> Result<(), LearnerError> {
        let sessions = self.master.sessions();
        let submit = |packets| match taken.request_count {
            0 => Ok(()),
            _ => sessions.submit_learner_requests(&self.link, packets, self.limits()),
        };
        for (bytes, session, timeout_ms) in taken.revalidations.drain(..) {
            let earlier;
            (earlier, arrived) = arrived.split_at(bytes);
            submit(earlier)?;
            sessions.revalidate_session(&self.link, session, timeout_ms);
        }
        submit(arrived)
    }

    fn take(&self, packet: PacketRef<'_>, taken: &mut ReceivedPackets) -> Result<(), LearnerError> {
        let kind = PacketType::from_i32(packet.packet_type);
        taken.count += 1;
        taken.bytes += packet.bytes.len();
        if kind == Some(PacketType::Ack) {
            taken.acks.push(packet.zxid);
            return Ok(());
        }
        let data = packet.data.unwrap_or_default();
        match kind {
            Some(PacketType::Ping) => {
                if self.link.sid_probe().answer(packet.zxid) {
                    self.master.answered(&self.link);
                }
                if !is_probe(packet.zxid) {
                    self.link.round_trips().answered(time::elapsed_ns());
                }
                let mut input = Input::unbounded(data);
                while !input.is_empty() {
                    let session = SessionId(input.read_i64().map_err(malformed)?);
                    self.master.sessions().touch(session, input.read_i32().map_err(malformed)?);
                }
            }
            Some(PacketType::Revalidate) => {
                self.master.peer().metrics().revalidate_count.increment();
                let mut input = Input::unbounded(data);
                let session = SessionId(input.read_i64().map_err(malformed)?);
                let timeout_ms = input.read_i32().map_err(malformed)?;
                taken.revalidations.push((std::mem::take(&mut taken.bytes), session, timeout_ms));
            }
            Some(PacketType::Request) => taken.request_count += 1,
            _ if self.failover.as_ref().map_or(Ok(false), |it| it.on_packet(&packet))? => {}
            _ => {
                crate::client_line!(Warn, "unexpected quorum packet, type: {}", packet.packet_type)
            }
        }
        Ok(())
    }
}

/// The packets that a learner has sent together.
#[derive(Default)]
struct ReceivedPackets {
    /// For each REVALIDATE: the bytes since the end of the previous one, the session, and its timeout.
    revalidations: Vec<(usize, SessionId, i32)>,
    /// The bytes after the last of these.
    bytes: usize,
    acks: Vec<Zxid>,
    count: usize,
    /// These are decoded in the reader's buffer, after the acknowledgements have counted.
    request_count: usize,
}
