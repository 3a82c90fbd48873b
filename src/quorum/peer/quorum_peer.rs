//! The shared state of a member: settings, membership, status and the shutdown signal (Java: the
//! fields of `QuorumPeer`; `quorum_peer_thread` has its thread).
//!
//! Roles, election and connections read the settings and the membership here, publish their status,
//! and learn when to end. The handle has no thread of its own.
//!
//! Deliberate difference: [`StopSignal`] replaces Java's flags, interrupts and closed sockets.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;

use super::failover::pauses::Pauses;
use super::failover::quorum_port::EarlyListeners;
use super::peer_events::PeerEvents;
use super::peer_state::{PeerState, ZabState};
use crate::abilities::Abilities;
use crate::auth::QuorumAuth;
use crate::common::config::{
    ClientAuth, LeaderPriority, LearnerType, QuorumSettings, ServerConfig,
};
use crate::common::millis::ElapsedMs;
use crate::common::net::net_utils::{HostPort, MultipleAddresses};
use crate::common::net::resolver::{Origin, Resolver};
use crate::common::net::retransmission;
use crate::common::net::wire::Wire;
use crate::common::sync::change_signal::ChangeSignal;
use crate::common::sync::stop_signal::StopSignal;
use crate::common::sync::{Mutex, MutexGuard, Rank};
use crate::common::thread::ServerListener;
use crate::common::time;
use crate::election::{ElectionPeer, ElectionSettings};
use crate::failover::role_memory::{Outcome, RoleMemory};
use crate::failover::silence::{VoterReport, VoterReports};
use crate::failover::times::Times;
use crate::guards::divergence::DivergenceState;
use crate::guards::election::EMPTY_VOTER_ASK_MS;
use crate::guards::known_histories::{KnownHistories, VoterHistory};
use crate::links::link_security::LinkSecurity;
use crate::membership::config_files::ConfigFiles;
use crate::membership::oracle::Oracle;
use crate::membership::reconfiguration::{Activated, Reconfiguration};
use crate::membership::{CurrentMembership, verifier_options};
use crate::metrics::ServerMetrics;
use crate::persistence::real_disk::RealDisk;
use crate::persistence::{FileSnap, PersistenceError, VERSION_DIR};
use crate::proto::{Epoch, ServerId, Zxid};
use crate::server::cnxn::client_ports::ClientPorts;
use crate::server::cnxn::server_slot::ServerSlot;
use crate::server::live_settings::LiveQuorumSettings;
use crate::server::state::server_role::ServerRole;
use crate::server::state::zk_database::ZkDatabase;
use crate::server::state::zookeeper_server::{CurrentServer, Parts, ZooKeeperServer};
use crate::storage::epoch_files::EpochFiles;
use crate::storage::quorum_database::QuorumDatabase;
use crate::verifier::{OracleSays, QuorumVerifier, VerifierOptions};
use crate::zab::election_replies::LookingVoter;
use crate::zab::learner_masters::LearnerMasters;
use crate::zab::{Membership, ServerState, Vote};
use zabkeeper_store::auth::{AclPolicy, AuthenticationHelper};
use zabkeeper_store::session::SessionTracker;

/// Called when a voter looks for a leader.
pub type OnLookingVoter = Arc<dyn Fn(LookingVoter) + Send + Sync>;

/// The parts of a [`QuorumPeer`].
pub struct QuorumPeerParts {
    /// The settings of every server.
    pub config: Arc<ServerConfig>,
    /// The settings of a member.
    pub settings: QuorumSettings,
    /// The current membership. The database shares this pointer.
    pub membership: CurrentMembership,
    /// The epochs on disk.
    pub epochs: EpochFiles,
    /// The last zxid in the log on disk.
    pub last_logged_zxid: Zxid,
    pub metrics: Arc<ServerMetrics>,
    /// Hears of failures that end the process.
    pub listener: Arc<dyn ServerListener>,
    /// The server slot for client connections.
    pub server_slot: Arc<ServerSlot>,
    /// Moves the port for clients.
    pub client_ports: Arc<dyn ClientPorts>,
    /// Leads the services of the process to the server of the current role.
    pub current_server: Arc<CurrentServer>,
    /// Access control.
    pub acl_policy: AclPolicy,
    /// Enforced authentication.
    pub auth_helper: AuthenticationHelper,
    /// The logins for authentication between servers, if that is on.
    pub quorum_auth: Option<QuorumAuth>,
    /// TLS between servers.
    pub link_security: LinkSecurity,
}

/// A member of an ensemble.
pub struct QuorumPeer {
    config: Arc<ServerConfig>,
    settings: QuorumSettings,
    live: LiveQuorumSettings,
    election_settings: ElectionSettings,
    membership: CurrentMembership,
    reconfiguration: Reconfiguration,
    oracle: Oracle,
    state: PeerState,
    history: PeerEvents,
    epochs: EpochFiles,
    /// Whether this server's tree matches the ensemble's, as far as is known.
    divergence: Mutex<DivergenceState>,
    /// The servers that this one may observe, from one role to the next.
    learner_masters: Mutex<LearnerMasters>,
    /// The leader's callback for voters that look for another leader.
    on_looking_voter: Mutex<Option<OnLookingVoter>>,
    voter_reports: Mutex<VoterReports>,
    known_histories: Mutex<KnownHistories>,
    pauses: Mutex<Pauses>,
    roles: Mutex<RoleMemory>,
    early_listeners: EarlyListeners,
    metrics: Arc<ServerMetrics>,
    listener: Arc<dyn ServerListener>,
    server_slot: Arc<ServerSlot>,
    current_server: Arc<CurrentServer>,
    acl_policy: AclPolicy,
    auth_helper: AuthenticationHelper,
    quorum_auth: Option<QuorumAuth>,
    link_security: LinkSecurity,
    shutdown: StopSignal,
}

impl QuorumPeer {
    /// Creates a member that is looking for a leader, with a vote for itself.
    pub fn new(parts: QuorumPeerParts) -> Arc<QuorumPeer> {
        let settings = parts.settings;
        let reconfiguration = Reconfiguration::new(
            parts.config.reconfig_enabled,
            verifier_options(&settings),
            &parts.membership,
            ConfigFiles::new(&settings.config_file, Arc::new(RealDisk)),
            parts.client_ports,
        );
        let election_settings =
            ElectionSettings::new(&settings, parts.config.sessions.tick_time_ms);
        let vote = Vote::looking(
            settings.server_id,
            parts.last_logged_zxid,
            0,
            parts.epochs.current_epoch(),
        );
        Arc::new(QuorumPeer {
            election_settings,
            membership: parts.membership,
            reconfiguration,
            oracle: Oracle::new(settings.oracle_path.clone()),
            config: parts.config,
            live: LiveQuorumSettings::new(&settings),
            settings,
            state: PeerState::new(vote),
            history: PeerEvents::default(),
            epochs: parts.epochs,
            divergence: Mutex::new(Rank::Leaf, DivergenceState::default()),
            learner_masters: Mutex::new(Rank::Leaf, LearnerMasters::default()),
            on_looking_voter: Mutex::new(Rank::Leaf, None),
            voter_reports: Mutex::new(Rank::Leaf, VoterReports::new()),
            known_histories: Mutex::new(Rank::Leaf, KnownHistories::default()),
            pauses: Mutex::new(Rank::Leaf, Pauses::default()),
            roles: Mutex::new(Rank::Leaf, RoleMemory::default()),
            early_listeners: EarlyListeners::new(),
            metrics: parts.metrics,
            listener: parts.listener,
            server_slot: parts.server_slot,
            current_server: parts.current_server,
            acl_policy: parts.acl_policy,
            auth_helper: parts.auth_helper,
            quorum_auth: parts.quorum_auth,
            link_security: parts.link_security,
            shutdown: StopSignal::default(),
        })
    }

    /// This server's id.
    pub fn my_id(&self) -> ServerId {
        self.settings.server_id
    }

    /// The settings of every server.
    pub fn config(&self) -> &Arc<ServerConfig> {
        &self.config
    }

    /// The settings of a member.
    pub fn settings(&self) -> &QuorumSettings {
        &self.settings
    }

    pub fn abilities(&self) -> Abilities {
        Abilities::of(&self.settings)
    }

    /// The settings that operators can change.
    pub fn live_settings(&self) -> &LiveQuorumSettings {
        &self.live
    }

    /// TLS between servers.
    pub fn link_security(&self) -> &LinkSecurity {
        &self.link_security
    }

    /// The unit of all limits, ms.
    pub fn tick_time_ms(&self) -> i32 {
        self.config.sessions.tick_time_ms
    }

    /// Converts `ticks` to ms, at least 0.
    pub fn ticks_ms(&self, ticks: i32) -> u64 {
        let ms = i64::from(ticks).saturating_mul(self.tick_time_ms().into());
        u64::try_from(ms).unwrap_or(0)
    }

    /// `initLimit` in ms: for a learner to take over the history.
    pub fn init_timeout_ms(&self) -> u64 {
        self.ticks_ms(self.live.init_limit.int())
    }

    /// `syncLimit` in ms: for a learner to answer.
    pub fn sync_timeout_ms(&self) -> u64 {
        self.ticks_ms(self.live.sync_limit.int())
    }

    /// Lets a connection between a leader and a synced learner recover within `syncLimit`. With heartbeats,
    /// TCP's backoff starts sooner than with Java, and so its last attempt before that limit comes sooner.
    pub fn limit_retransmission_pauses(&self, wire: &Wire) {
        if self.abilities().hands_over
            && let Err(error) = retransmission::limit_pauses(wire, self.sync_timeout_ms())
        {
            log::info!(
                "The pauses between TCP retransmissions are not limited, which needs Linux 6.15: {error}"
            );
        }
    }

    /// Whether this server writes logs and snapshots. Only observers without `syncEnabled` do not.
    pub fn is_sync_enabled(&self) -> bool {
        self.membership().learner_type() == LearnerType::Participant || self.settings.sync_enabled
    }

    /// The current membership. Read it once for each decision.
    pub fn membership(&self) -> Arc<Membership> {
        self.membership.load()
    }

    /// Takes over new configurations.
    pub fn reconfiguration(&self) -> &Reconfiguration {
        &self.reconfiguration
    }

    /// Takes over a proposed configuration from the log, which the tree has to include. Call it while
    /// no role uses the database.
    pub fn take_logged_config(&self, database: &QuorumDatabase) {
        let Some(logged) = database.logged_config(self.reconfiguration.options()) else { return };
        if logged.version() <= self.epochs.activated_config().version() {
            let _ = self.reconfiguration.activate(&Arc::new(logged)); // It is newer.
            return;
        }
        log::info!(
            "The log has the configuration {:x}, which may have been committed: until that is known, \
             every decision needs its quorum too",
            logged.version()
        );
        self.reconfiguration.see_logged(logged);
    }

    /// Puts a committed configuration into force in memory; see [`Reconfiguration::activate`]. It is
    /// durable after [`sync_activated_config`](Self::sync_activated_config).
    pub fn activate_committed(&self, config: &Arc<QuorumVerifier>) -> Option<Activated> {
        if self.reconfiguration.is_enabled() {
            self.epochs.activated_config().note(config);
        }
        self.reconfiguration.activate(config)
    }

    /// See [`ActivatedConfig::sync`](crate::storage::guards::activated_config::ActivatedConfig::sync). An error ends the
    /// process.
    pub fn sync_activated_config(&self) -> Result<(), PersistenceError> {
        self.epochs.activated_config().sync().map_err(|source| PersistenceError::Io {
            action: "write the members in",
            path: self.config.data_dir.join(VERSION_DIR),
            source,
        })
    }

    /// What follows if this server's role has to end after a committed reconfiguration (Java:
    /// `updateLearnerType`, `updateVote`).
    pub fn after_reconfig(
        &self,
        activated: &Activated,
        leader: ServerId,
        zxid: Zxid,
    ) -> Option<Outcome> {
        // Not the type before: a promoted observer has that of a voter from the proposal on.
        let plays = match self.server_state() {
            ServerState::Observing => LearnerType::Observer,
            ServerState::Looking | ServerState::Following | ServerState::Leading => {
                LearnerType::Participant
            }
        };
        let has_new_type = activated.after.learner_type() != plays;
        if leader != self.state.current_vote().id {
            log::warn!("Suggested leader: {leader}");
            return Some(self.designate_leader(leader, zxid, false));
        }
        has_new_type.then_some(Outcome::Designated { leader, by_operator: false })
    }

    /// Votes for this leader, who has all up to `zxid`. That cannot wait for the end of the role:
    /// servers that ask meanwhile would follow the old one.
    pub fn designate_leader(&self, leader: ServerId, zxid: Zxid, by_operator: bool) -> Outcome {
        self.state.set_current_vote(Vote::designated(leader, zxid));
        Outcome::Designated { leader, by_operator }
    }

    /// `leader.priority`, or the lowest while this server is stopping or does not stand for election.
    pub fn leader_priority(&self) -> LeaderPriority {
        match self.server_slot.is_stopping() || self.divergence.lock().has_abstained() {
            true => LeaderPriority::LastResort,
            false => self.settings.maintenance.leader_priority,
        }
    }

    /// The logins for authentication between servers, if that is on.
    pub fn auth(&self) -> Option<&QuorumAuth> {
        self.quorum_auth.as_ref()
    }

    /// Lets one of two voters go on alone.
    pub fn oracle(&self) -> &Oracle {
        &self.oracle
    }

    /// The status: role, phase, vote and leader.
    pub fn state(&self) -> &PeerState {
        &self.state
    }

    /// The current role.
    pub fn server_state(&self) -> ServerState {
        self.state.server_state()
    }

    /// Sets the phase of the protocol.
    pub fn set_zab_state(&self, state: ZabState) {
        if state == ZabState::Broadcast {
            // A reconfiguration can change the leader without an election.
            let since_ms = self.state.unavailable_since_ms().unwrap_or_else(time::elapsed_ms);
            let (leader, epoch) = (self.state.current_vote().id, self.epochs.current_epoch());
            self.history.begins_to_serve(leader, epoch, since_ms);
            *self.known_histories.lock() = KnownHistories::default();
            self.server_slot.set_notice(None);
        }
        self.state.set_zab_state(state, &self.metrics);
        self.progress().notify();
    }

    /// See [`ServerSlot::progress`].
    pub fn progress(&self) -> &ChangeSignal {
        self.server_slot.progress()
    }

    /// Waits for such progress until `is_done`, `stop` or the timeout. Returns whether it is done.
    pub fn wait_until(
        &self,
        timeout: Duration,
        stop: &StopSignal,
        is_done: impl Fn() -> bool,
    ) -> bool {
        let progress = self.progress().clone();
        let _hook = stop.on_stop(move || progress.notify());
        self.progress().wait_until(timeout, || stop.is_stopped() || is_done());
        is_done()
    }

    /// The last elections, and the connections to the other members.
    pub fn history(&self) -> &PeerEvents {
        &self.history
    }

    /// The epochs on disk.
    pub fn epochs(&self) -> &EpochFiles {
        &self.epochs
    }

    /// Whether this server's tree matches the ensemble's, and the consequences.
    pub fn divergence(&self) -> &Mutex<DivergenceState> {
        &self.divergence
    }

    /// The servers that this one may observe.
    pub fn learner_masters(&self) -> &Mutex<LearnerMasters> {
        &self.learner_masters
    }

    /// See [`Pauses::note_running`].
    pub(crate) fn note_running(&self) -> ElapsedMs {
        self.pauses.lock().note_running(time::elapsed_ms())
    }

    /// What each voter has last said at the election port.
    pub fn voter_reports(&self) -> VoterReports {
        self.voter_reports.lock().clone()
    }

    /// What votes have shown of the other voters' data.
    pub(crate) fn other_histories(&self) -> Vec<VoterHistory> {
        if !self.abilities().remembers_histories {
            return Vec::new();
        }
        // A voter has `syncLimit` to answer a question.
        let limit_ms = (self.sync_timeout_ms() + EMPTY_VOTER_ASK_MS).cast_signed();
        self.known_histories
            .lock()
            .of_other_voters(&self.membership(), time::elapsed_ms() + -limit_ms)
    }

    /// Called before each election.
    pub(crate) fn start_election(&self) {
        self.state.start_election();
        self.known_histories.lock().look(time::elapsed_ms());
    }

    /// Sets the callback for voters that look for a leader while this server does not. A leader
    /// sets it, and removes it at its end.
    pub fn set_on_looking_voter(&self, hook: Option<OnLookingVoter>) {
        let old = std::mem::replace(&mut *self.on_looking_voter.lock(), hook);
        drop(old);
    }

    pub fn metrics(&self) -> &Arc<ServerMetrics> {
        &self.metrics
    }

    /// Hears of failures that end the process.
    pub fn listener(&self) -> &Arc<dyn ServerListener> {
        &self.listener
    }

    /// The server slot for client connections. A role puts its server in, and removes it before it
    /// ends.
    pub fn server_slot(&self) -> &Arc<ServerSlot> {
        &self.server_slot
    }

    /// What passes from role to role. Take no other lock while you have it.
    pub(crate) fn roles(&self) -> MutexGuard<'_, RoleMemory> {
        self.roles.lock()
    }

    /// The times of a change of leader, by the latest measurements. The silence time is 0 if
    /// `syncLimit` is shorter.
    pub(crate) fn times(&self) -> Times {
        let (settings, roles) = (&self.settings.maintenance, self.roles());
        let silence_ms = i64::from(settings.silence_time_ms);
        Times {
            silence_ms: if silence_ms.unsigned_abs() < self.sync_timeout_ms() {
                silence_ms
            } else {
                0
            },
            hold_ms: settings.hold_time_ms.into(),
            delays: roles.delays,
            given_up: roles.given_up(),
        }
    }

    /// Measures this server's disk. Returns the time of an fsync, and the age of the one in flight.
    pub(crate) fn measure_disk(&self) -> (i64, i64) {
        let server = self.current_server.get();
        let fsync_ms = server.as_ref().and_then(|it| it.stats().expected_sync_ms());
        let unfinished_ms = server.map_or(0, |it| it.stages().log.busy_ms(time::elapsed_ms()));
        let delays = &mut self.roles().delays;
        delays.fsync_ms = fsync_ms.unwrap_or(delays.fsync_ms);
        (delays.fsync_ms, unfinished_ms)
    }

    /// Where this server listens for these addresses of its own.
    pub(crate) fn local_addresses(&self, own: &MultipleAddresses) -> Vec<HostPort> {
        match self.settings.quorum_listen_on_all_ips {
            true => own.wildcard_addresses(),
            false => own.all_addresses().to_vec(),
        }
    }

    pub(crate) fn early_listeners(&self) -> &EarlyListeners {
        &self.early_listeners
    }

    /// The server of the present role, if that serves.
    pub fn current_server(&self) -> Option<Arc<ZooKeeperServer>> {
        self.current_server.get().filter(|server| server.is_running())
    }

    /// The parts for building the server of a role.
    pub fn server_parts(
        &self,
        role: Arc<dyn ServerRole>,
        tracker: Arc<dyn SessionTracker>,
        db: &Arc<ZkDatabase>,
        snap: &Arc<FileSnap>,
    ) -> Parts {
        Parts {
            slot: Arc::clone(&self.server_slot),
            current: Arc::clone(&self.current_server),
            role,
            snap: Arc::clone(snap),
            log_dir: self.config.data_log_dir.join(VERSION_DIR),
            db: Arc::clone(db),
            tracker,
            acl_policy: self.acl_policy.clone(),
            auth_helper: self.auth_helper.clone(),
            listener: Arc::clone(&self.listener),
        }
    }

    /// Waits for a random time below `bound_ms`, or until the server shuts down.
    pub fn wait_at_random(&self, bound_ms: i64, before: &str) {
        let bound_ms = u64::try_from(bound_ms).unwrap_or(0);
        if bound_ms > 0 {
            let delay_ms = RandomState::new().hash_one(0u8) % bound_ms;
            log::info!("Waiting for {delay_ms} ms before {before}");
            self.shutdown.wait_for(Duration::from_millis(delay_ms));
        }
    }

    /// The shutdown signal for all parts.
    pub fn shutdown(&self) -> &StopSignal {
        &self.shutdown
    }

    /// Whether the server is running. False after the start of its shutdown.
    pub fn is_running(&self) -> bool {
        !self.shutdown.is_stopped()
    }
}

impl ElectionPeer for QuorumPeer {
    fn link_security(&self) -> &LinkSecurity {
        &self.link_security
    }

    fn my_id(&self) -> ServerId {
        self.settings.server_id
    }

    fn election_settings(&self) -> &ElectionSettings {
        &self.election_settings
    }

    fn verifier_options(&self) -> VerifierOptions {
        verifier_options(&self.settings)
    }

    fn membership(&self) -> Arc<Membership> {
        self.membership.load()
    }

    fn auth(&self) -> Option<&QuorumAuth> {
        QuorumPeer::auth(self)
    }

    fn are_peers_authenticated(&self) -> bool {
        let settings = &self.settings;
        let needs_certificate = settings.ssl_quorum
            && !settings.port_unification
            && settings.tls.client_auth == ClientAuth::Need;
        needs_certificate || self.quorum_auth.as_ref().is_some_and(QuorumAuth::is_required)
    }

    fn oracle_says(&self) -> OracleSays {
        self.oracle.says()
    }

    fn server_state(&self) -> ServerState {
        self.state.server_state()
    }

    fn set_server_state(&self, state: ServerState) {
        self.state.set_server_state(state);
    }

    fn current_vote(&self) -> Vote {
        self.state.current_vote()
    }

    fn set_current_vote(&self, vote: Vote) {
        self.state.set_current_vote(vote);
    }

    fn abilities(&self) -> Abilities {
        QuorumPeer::abilities(self)
    }

    fn vouches_for(&self, config: &QuorumVerifier) -> bool {
        self.abilities().marks_committed_configs
            && config.version() <= self.epochs.activated_config().version()
    }

    fn on_config(&self, config: &Arc<QuorumVerifier>) -> bool {
        self.reconfiguration.activate(config).is_some_and(|it| it.has_other_members())
    }

    fn report_voter(&self, sid: ServerId, report: VoterReport) {
        self.voter_reports.lock().insert(sid, report);
        let membership = QuorumPeer::membership(self);
        // Its election may have yet to begin, and will count this vote.
        let is_looking = self.state.server_state() == ServerState::Looking;
        let mut known = self.known_histories.lock();
        if is_looking {
            known.look(report.at_ms);
        }
        known.hear(&membership, sid, &report.vote, report.at_ms);
    }

    fn report_stopped(&self, sid: ServerId) {
        if QuorumPeer::membership(self).is_voter(sid) {
            let was_heard = self.voter_reports.lock().contains_key(&sid);
            self.known_histories.lock().refused(sid, was_heard);
        }
    }

    fn awaited_histories(&self) -> Vec<VoterHistory> {
        if self.epochs.current_epoch() == Epoch(0) { self.other_histories() } else { Vec::new() }
    }

    fn report_awaited_voter(&self, empty: ServerId, awaited: Option<VoterHistory>) {
        let text = awaited.map(|why| {
            format!("Server {empty} has no data, and does not count for a quorum, because {why}")
        });
        self.server_slot.set_notice(text.inspect(|text| crate::client_line!(Warn, "{text}")));
    }

    fn expect_followers(&self, may_lead: bool) {
        match QuorumPeer::membership(self).me().filter(|_| may_lead) {
            Some(me) => self.early_listeners.open(self.local_addresses(&me.addr)),
            None => self.early_listeners.close(),
        }
    }

    fn report_isolated(&self) {
        self.server_slot.close_held();
    }

    fn report_link(&self, sid: ServerId, is_open: bool) {
        let membership = QuorumPeer::membership(self);
        self.history.link_changed(sid, is_open, |sid| membership.is_member(sid));
        // It may lead one day, when DNS is down. If it has called us, nothing else looks up its name.
        for address in
            membership.server(sid).iter().filter(|_| is_open).flat_map(|it| it.addr.all_addresses())
        {
            drop(Resolver::system().look_up(address, Origin::Configured));
        }
    }

    fn report_looking_voter(&self, voter: LookingVoter) {
        let hook = self.on_looking_voter.lock().clone();
        if let Some(hook) = hook {
            hook(voter);
        }
    }

    fn is_running(&self) -> bool {
        QuorumPeer::is_running(self)
    }

    fn listener(&self) -> &Arc<dyn ServerListener> {
        &self.listener
    }
}
