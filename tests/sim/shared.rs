//! The state that all servers share: clock, random numbers, links, checks, the trace, and the
//! scheduled events.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use zabkeeper::auth::AclPolicy;
use zabkeeper::common::config::ServerConfig;
use zabkeeper::metrics::ServerMetrics;
use zabkeeper::proto::{Code, Epoch, SessionId, Zxid};
use zabkeeper::quorum::verifier::QuorumVerifier;
use zabkeeper::quorum::zab::learner_sync::LeaderPacket;
use zabkeeper::server::request_body::RequestBody;

use crate::check::Checker;
use crate::mail::VoteMessage;
use crate::mutants::Mutant;
use crate::net::{Arrival, ConnId, Net, NodeIx, Port, Process};
use crate::rng::Rng;
use crate::trace::Trace;

/// A packet between servers.
#[derive(Debug)]
pub enum Msg {
    /// A notification of the election.
    Vote(VoteMessage),
    /// From a leader; after a SNAP comes the snapshot.
    ToLearner(LeaderPacket, Option<Stream>),
    /// From a learner.
    ToLeader(LearnerPacket),
}

/// A leader's snapshot.
#[derive(Debug, Clone)]
pub struct Stream {
    pub bytes: Arc<[u8]>,
    /// For the checks only: it may have parts of everything up to here.
    pub until: Zxid,
}

/// A packet of a learner, decoded.
#[derive(Debug, Clone)]
pub enum LearnerPacket {
    /// FOLLOWERINFO or OBSERVERINFO.
    Info {
        accepted_epoch: Epoch,
        is_follower: bool,
        config_version: Zxid,
    },
    AckEpoch {
        last_zxid: Zxid,
        current_epoch: i32,
    },
    Ack(Zxid),
    Ping,
    Request(ClientRequest),
}

/// A request on its way.
#[derive(Debug, Clone, PartialEq)]
pub struct ClientRequest {
    pub client: usize,
    pub session: SessionId,
    pub cxid: i32,
    pub body: RequestBody,
}

/// An answer to a client.
#[derive(Debug, Clone, Copy)]
pub struct Reply {
    pub from: Process,
    pub client: usize,
    pub cxid: i32,
    pub code: Code,
}

/// The timers of a server. The `u32`s are numbers that invalidate earlier timers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Timer {
    /// The election's wait.
    Election(u32),
    /// A learner dials its leader.
    Dial(u32),
    /// Time limits of a role, pings.
    Tick(u32),
    /// The logging thread takes its queue.
    Sync(u32),
    /// The applying thread takes its queue.
    Apply(u32),
    /// A leader's handler brings its learner up to date.
    BeginSync(ConnId),
    /// The old leader has told everybody who leads now, and goes.
    HandOver(u32),
    /// Sends the packets that the first step has prepared.
    StreamSync(ConnId),
}

/// The outcome of an attempt to connect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConnectOutcome {
    Connected(ConnId),
    /// There is a machine, and nobody listens.
    Refused,
    Failed,
}

#[derive(Debug)]
pub enum Event {
    Arrival(Arrival),
    Dial {
        from: Process,
        to: NodeIx,
        port: Port,
    },
    Timer(Process, Timer),
    Restart(NodeIx),
    Client(usize),
    /// The operator changes the ensemble.
    Reconfig,
    Fault,
    /// All links are restored.
    Heal,
    /// A connection breaks.
    Reset(ConnId),
    /// Flips a bit of synced data on a disk; see `Store::rot`.
    Rot {
        is_hidden: bool,
    },
    /// All disks but one become slow for a while.
    SlowDisks,
    Rest,
}

/// The reason why a server leaves its present state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Stop {
    /// The process is dead.
    Crash,
    /// The role is over, and a new election begins.
    RoleOver(String),
}

pub type Step<T = ()> = Result<T, Stop>;

/// Shorthand for the end of a role.
pub fn role_over<T>(why: impl fmt::Display) -> Step<T> {
    Err(Stop::RoleOver(why.to_string()))
}

/// The kind of the next crash.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CrashKind {
    /// Between two actions.
    BeforeAction,
    /// At so many changing calls to the disk after it.
    AtDiskCall(u64),
}

/// The last action before a crash. Counts the actions of all servers.
#[derive(Debug, Default)]
pub struct CrashPlan {
    pub actions: u64,
    pub next: Option<(u64, CrashKind)>,
}

/// Times and sizes, in ms.
#[derive(Debug, Clone, Copy)]
pub struct Settings {
    pub tick_ms: u64,
    pub init_limit: u64,
    pub sync_limit: u64,
    pub snap_count: u64,
    pub stage_delay_ms_max: u64,
    /// `syncEnabled`.
    pub do_observers_log: bool,
    /// The voters that elect as Java's do: a bit for each, from the lowest.
    pub java: u32,
    /// `reconfigEnabled`.
    pub has_reconfig: bool,
    /// `observerMasterPort`: observers follow followers.
    pub has_observer_masters: bool,
}

pub struct Shared {
    pub now: u64,
    pub rng: Rng,
    pub net: Net<Msg>,
    events: BTreeMap<(u64, u64), Event>,
    next_event: u64,
    pub check: Checker,
    pub trace: Trace,
    pub mutant: Option<Mutant>,
    pub crash: CrashPlan,
    /// Things go wrong now, and the worse the moment the better.
    pub has_faults: bool,
    pub replies: Vec<Reply>,
    pub settings: Settings,
    /// The first configuration.
    pub verifier: Arc<QuorumVerifier>,
    /// The number of servers, members or not.
    pub pool: usize,
    pub config: Arc<ServerConfig>,
    pub metrics: Arc<ServerMetrics>,
    pub acl_policy: AclPolicy,
}

impl Shared {
    #[expect(clippy::too_many_arguments, reason = "they are its parts")]
    pub fn new(
        rng: Rng,
        net: Net<Msg>,
        check: Checker,
        trace: Trace,
        mutant: Option<Mutant>,
        settings: Settings,
        verifier: Arc<QuorumVerifier>,
        pool: usize,
        config: Arc<ServerConfig>,
        metrics: Arc<ServerMetrics>,
        acl_policy: AclPolicy,
    ) -> Shared {
        Shared {
            now: 0,
            rng,
            net,
            events: BTreeMap::new(),
            next_event: 0,
            check,
            trace,
            mutant,
            crash: CrashPlan::default(),
            has_faults: false,
            replies: Vec::new(),
            settings,
            verifier,
            pool,
            config,
            metrics,
            acl_policy,
        }
    }

    pub fn schedule(&mut self, after_ms: u64, event: Event) {
        self.schedule_at(self.now + after_ms, event);
    }

    pub fn schedule_at(&mut self, at: u64, event: Event) {
        self.next_event += 1;
        self.events.insert((at.max(self.now), self.next_event), event);
    }

    /// The next thing to happen; the clock goes on to it.
    pub fn next_event(&mut self) -> Option<Event> {
        for (at, arrival) in self.net.take_arrivals() {
            self.schedule_at(at, Event::Arrival(arrival));
        }
        let ((at, _), event) = self.events.pop_first()?;
        self.now = at;
        Some(event)
    }

    pub fn is_mutant(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }

    /// As Java's: a learner activates the configuration of NEWLEADER, whatever it is.
    pub fn activates_pending(&self) -> bool {
        matches!(self.mutant, Some(Mutant::ActivatePendingAtUpToDate | Mutant::GossipFromOne))
    }

    /// A pause as one thread makes before it gets to what another has handed it.
    pub fn stage_delay(&mut self) -> u64 {
        self.rng.skewed(self.settings.stage_delay_ms_max)
    }

    pub fn timer(&mut self, process: Process, after_ms: u64, timer: Timer) {
        self.schedule(after_ms, Event::Timer(process, timer));
    }

    pub fn send(&mut self, from: NodeIx, conn: ConnId, message: Msg) {
        let (now, rng) = (self.now, &mut self.rng);
        self.net.send(now, rng, from, conn, message);
    }

    pub fn close(&mut self, node: NodeIx, conn: ConnId) {
        let loses = self.rng.is_one_in(2);
        let (now, rng) = (self.now, &mut self.rng);
        self.net.close(now, rng, node, conn, loses);
    }

    pub fn trace(&mut self, node: NodeIx, what: fmt::Arguments<'_>) {
        self.trace.line(self.now, format_args!("n{}", node + 1), what);
    }

    /// Counts an action of `node`. True when the process dies before it; otherwise the number of
    /// calls after which its disk fails, if it is to die at one.
    pub fn count_action(&mut self) -> Option<CrashKind> {
        let number = self.crash.actions;
        self.crash.actions += 1;
        let (at, kind) = self.crash.next?;
        (number >= at).then(|| {
            self.crash.next = None;
            kind
        })
    }
}
