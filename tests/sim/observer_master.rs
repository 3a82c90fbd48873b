//! The driver of a follower that serves observers: carries out the decisions of
//! `zab::retained_informs` and `zab::sync_plan`, as `learner::observer_master` does.

use std::collections::BTreeMap;
use std::sync::Arc;

use zabkeeper::proto::{ServerId, TxnLogEntry, Zxid};
use zabkeeper::quorum::zab::learner_sync::{LeaderPacket, PROTOCOL_VERSION};
use zabkeeper::quorum::zab::retained_informs::RetainedInforms;

use crate::mutants::Mutant;
use crate::net::{ConnId, NodeIx};
use crate::node::Core;
use crate::shared::{ClientRequest, LearnerPacket, Msg, Shared, Stream};
use crate::sync::{choose, leader_packets};

/// The progress of an observer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    WaitInfo,
    WaitAckEpoch,
    /// It knows this commit, which has not reached the follower; until this time.
    WaitCommit(Zxid, u64),
    WaitNewLeaderAck,
    Broadcast,
}

struct Observer {
    phase: Phase,
    last_heard: u64,
}

pub struct ObserverMaster {
    informs: RetainedInforms,
    observers: BTreeMap<ConnId, Observer>,
    /// Reconfigurations that are about to be committed, with the leaders of their configurations.
    activations: BTreeMap<Zxid, ServerId>,
    started: u64,
    /// The last proposal that was outstanding at the start, for a mutant.
    unseeded: Zxid,
}

impl ObserverMaster {
    /// For a follower that has passed on no commit yet.
    pub fn new(sh: &mut Shared, core: &Core) -> ObserverMaster {
        let bytes_max = sh.rng.pick(&[0, 1000, 100_000]);
        ObserverMaster {
            informs: RetainedInforms::new(
                core.db.current_epoch,
                core.db.last_processed(),
                bytes_max,
            ),
            observers: BTreeMap::new(),
            activations: BTreeMap::new(),
            started: sh.now,
            unseeded: Zxid(0),
        }
    }

    /// The follower logs a proposal. Those that came during its synchronisation follow at the moment
    /// of the start.
    pub fn proposed(&mut self, sh: &Shared, zxid: Zxid) {
        if sh.is_mutant(Mutant::UnseededQueue) && sh.now == self.started {
            self.unseeded = zxid;
        }
    }

    pub fn has_conn(&self, conn: ConnId) -> bool {
        self.observers.contains_key(&conn)
    }

    pub fn on_accepted(&mut self, sh: &Shared, conn: ConnId) {
        let observer = Observer { phase: Phase::WaitInfo, last_heard: sh.now };
        self.observers.insert(conn, observer);
    }

    pub fn drop_observer(&mut self, sh: &mut Shared, node: NodeIx, conn: ConnId, why: &str) {
        if self.observers.remove(&conn).is_some() {
            sh.trace(node, format_args!("drops the observer at {conn:?}: {why}"));
            sh.close(node, conn);
        }
    }

    /// The role is over.
    pub fn close(&mut self, sh: &mut Shared, node: NodeIx) {
        for conn in std::mem::take(&mut self.observers).into_keys() {
            sh.close(node, conn);
        }
    }

    /// Returns the request to pass on to the leader, if it is one.
    pub fn on_packet(
        &mut self,
        sh: &mut Shared,
        core: &Core,
        conn: ConnId,
        packet: LearnerPacket,
    ) -> Option<ClientRequest> {
        let node = core.me.node;
        let observer = self.observers.get_mut(&conn)?;
        observer.last_heard = sh.now;
        match (observer.phase, packet) {
            (Phase::WaitInfo, LearnerPacket::Info { is_follower, config_version, .. }) => {
                if is_follower || !core.membership().may_lead(config_version) {
                    self.drop_observer(sh, node, conn, "has a vote, or a later configuration");
                    return None;
                }
                observer.phase = Phase::WaitAckEpoch;
                let zxid = Zxid::new(core.db.current_epoch, 0);
                let version = Some(PROTOCOL_VERSION);
                send(sh, node, conn, LeaderPacket::LeaderInfo { zxid, version }, None);
            }
            (Phase::WaitAckEpoch, LearnerPacket::AckEpoch { last_zxid, .. }) => {
                let is_of_epoch =
                    last_zxid.epoch() == core.db.current_epoch && last_zxid.counter() != 0;
                // A former voter may have more than was ever committed.
                let timeout = sh.settings.sync_limit * sh.settings.tick_ms;
                let until = if is_of_epoch { sh.now + timeout } else { 0 };
                observer.phase = Phase::WaitCommit(last_zxid, until);
                self.begin_syncs(sh, core);
            }
            (Phase::WaitNewLeaderAck, LearnerPacket::Ack(_)) => {
                observer.phase = Phase::Broadcast;
                send(sh, node, conn, LeaderPacket::UpToDate, None);
            }
            (Phase::Broadcast, LearnerPacket::Request(request)) => return Some(request),
            (Phase::Broadcast, LearnerPacket::Ack(zxid)) if zxid.counter() == 0 => {}
            (_, LearnerPacket::Ping) => {}
            (phase, packet) => {
                let why = format!("{packet:?} in {phase:?}");
                self.drop_observer(sh, node, conn, &why);
            }
        }
        None
    }

    /// Synchronises the observers that know no more than this follower, or have waited for long.
    fn begin_syncs(&mut self, sh: &mut Shared, core: &Core) {
        let known = self.informs.last().max(core.db.last_processed());
        let waiting: Vec<(ConnId, Zxid)> = self
            .observers
            .iter()
            .filter_map(|(conn, observer)| match observer.phase {
                Phase::WaitCommit(last, until) if last <= known || until <= sh.now => {
                    Some((*conn, last))
                }
                _ => None,
            })
            .collect();
        for (conn, last) in waiting {
            self.sync(sh, core, conn, last);
        }
    }

    /// Sends the history, the commits after it, and the active configuration.
    fn sync(&mut self, sh: &mut Shared, core: &Core, conn: ConnId, peer: Zxid) {
        let node = core.me.node;
        let committed = core.db.db().committed_log().read();
        let history = self.informs.history(committed.proposals(), core.db.last_processed());
        let packets = choose(sh, core, &history, peer);
        drop(committed);
        let last = match packets {
            Some(packets) => {
                for packet in leader_packets(&packets, core) {
                    send(sh, node, conn, packet, None);
                }
                packets.last
            }
            None => {
                let mut walk = core.db.begin_walk();
                let zxid = walk.zxid();
                let bytes = core.db.snapshot_stream(&mut walk);
                let stream = Stream { bytes, until: zxid };
                send(sh, node, conn, LeaderPacket::Snap(zxid), Some(stream));
                zxid
            }
        };
        sh.trace(node, format_args!("sync of the observer at {conn:?}: from {peer} to {last}"));
        let Some(later) = self.informs.after(last) else {
            let what = format!("has no commit after {last} for an observer");
            return sh.check.fail(node, what);
        };
        for entry in later {
            send(sh, node, conn, LeaderPacket::Inform(Arc::clone(entry)), None);
        }
        let config = core.membership().committed().to_string().into_bytes();
        let config = sh.settings.has_reconfig.then(|| config.into());
        let zxid = Zxid::new(core.db.current_epoch, 0);
        send(sh, node, conn, LeaderPacket::NewLeader { zxid, config }, None);
        if let Some(observer) = self.observers.get_mut(&conn) {
            observer.phase = Phase::WaitNewLeaderAck;
        }
    }

    /// The configuration of a reconfiguration is in effect here, and its commit follows.
    pub fn config_activated(&mut self, zxid: Zxid, designated_leader: ServerId) {
        self.activations.insert(zxid, designated_leader);
    }

    /// The leader has committed it. Observers hear of it before this follower applies it.
    pub fn commit(&mut self, sh: &mut Shared, core: &Core, entry: &Arc<TxnLogEntry>) {
        if entry.zxid() <= self.unseeded {
            return;
        }
        let logged = core.db.db().committed_log().read().max_zxid();
        self.informs.add(Arc::clone(entry), logged);
        let designated_leader = self.activations.remove(&entry.zxid());
        for conn in self.receivers() {
            let entry = Arc::clone(entry);
            let packet = match designated_leader {
                Some(designated_leader) => {
                    LeaderPacket::InformAndActivate { entry, designated_leader }
                }
                None => LeaderPacket::Inform(entry),
            };
            send(sh, core.me.node, conn, packet, None);
        }
        self.begin_syncs(sh, core);
    }

    fn receivers(&self) -> Vec<ConnId> {
        let is_synced = |phase: Phase| matches!(phase, Phase::WaitNewLeaderAck | Phase::Broadcast);
        let receivers = self.observers.iter().filter(|(_, observer)| is_synced(observer.phase));
        receivers.map(|(conn, _)| *conn).collect()
    }

    /// The leader has pinged this follower.
    pub fn ping(&mut self, sh: &mut Shared, core: &Core) {
        self.begin_syncs(sh, core);
        let settings = sh.settings;
        let timeout = settings.init_limit.max(settings.sync_limit) * settings.tick_ms;
        let is_silent = |observer: &Observer| sh.now - observer.last_heard > timeout;
        let silent = self.observers.iter().filter(|(_, observer)| is_silent(observer));
        for conn in silent.map(|(conn, _)| *conn).collect::<Vec<_>>() {
            self.drop_observer(sh, core.me.node, conn, "silent");
        }
        let last = self.informs.last();
        for conn in self.receivers() {
            send(sh, core.me.node, conn, LeaderPacket::Ping(last), None);
        }
    }
}

fn send(sh: &mut Shared, node: NodeIx, conn: ConnId, packet: LeaderPacket, stream: Option<Stream>) {
    sh.send(node, conn, Msg::ToLearner(packet, stream));
}
