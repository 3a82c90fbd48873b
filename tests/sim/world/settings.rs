//! What a seed chooses before anything runs: the members, their options, and the machines.
//!
//! Logs are short, so that they roll, and fuzzy snapshots and purges are frequent. In one ensemble of
//! twenty, all servers have `failover=java`. In one of ten, each start of a server draws that setting.
//! For time limits and excuses, such servers count as Java-like.

use std::sync::atomic::Ordering;

use zabkeeper::tree::NODES_PER_CHUNK;

use super::members::{Line, Members, Sid, Spelling};
use crate::kernel::rng::Rng;
use crate::kernel::{Kernel, MICROSECOND, MILLISECOND, Nanos};

/// Options that one of so many seeds sets for all servers, to one of these values. Files are small,
/// so that a few hundred writes roll logs, take snapshots and purge.
#[rustfmt::skip]
const OPTIONS: &[(u64, &str, &[&str])] = &[
    (1, "preAllocSize", &["8", "8", "32", "0"]),
    (1, "snapCount", &["20", "50", "200", "100000"]),
    (6, "snapshotLogFactor", &["0.3", "1.0"]),
    (6, "txnLogSizeLimitInKb", &["2", "8"]),
    (8, "snapSizeLimitInKb", &["8"]),
    (6, "snapshot.compression.method", &["gz", "snappy"]),
    (6, "snapshotSizeFactor", &["-1", "0"]),
    (12, "forceSnapshotSync", &["true"]),
    (8, "flushDelay", &["2"]),
    (8, "maxBatchSize", &["1", "3"]),
    (8, "globalOutstandingLimit", &["2", "20"]),
    (12, "request_throttle_max_requests", &["3"]),
    (2, "idleConnectionParkMs", &["20", "100", "0"]),
    (2, "dedicatedConnectionThreads", &["0", "1", "3"]),
    (6, "learner.asyncSending", &["true"]),
    (8, "enableEagerACLCheck", &["true"]),
    (8, "syncEnabled", &["false"]),
    (8, "closeSessionTxn.enabled", &["false"]),
    (8, "serializeLastProcessedZxid.enabled", &["false"]),
    (8, "leader.maxTimeToWaitForEpoch", &["300"]),
    (12, "leader.maxConcurrentDiffSyncs", &["1"]),
    (12, "leader.maxConcurrentSnapSyncs", &["1"]),
    (8, "observer.reconnectDelayMs", &["100"]),
    (8, "quorumListenOnAllIPs", &["true"]),
    (4, "tcpKeepAlive", &["true"]),
    (8, "messageTracker.Enabled", &["true"]),
    (12, "commitProcessor.maxReadBatchSize", &["0", "2"]),
    (12, "commitProcessor.maxCommitBatchSize", &["3"]),
    (6, "leaderChange.holdTime", &["0", "100", "20000"]),
    (8, "leaderChange.silenceTime", &["0", "500"]),
    (6, "commitLogCount", &["1", "5", "50"]),
    (12, "shutdown.drainTime", &["0", "20"]),
    (12, "log.slowRequestMs", &["20"]),
    (12, "session.passwordSecretPath", &[SECRET_FILE]),
];

/// The options that change what scenarios expect: the times of a failover, the requests in flight, the kind of
/// a synchronisation, and what a replay can know.
const FIXED_IN_SCENARIOS: [&str; 11] = [
    "serializeLastProcessedZxid.enabled",
    // The simulated probes are data, so a lost one would delay the packets after it.
    "tcpKeepAlive",
    "leaderChange.",
    "leader.max",
    "shutdown.drainTime",
    "observer.reconnectDelayMs",
    "globalOutstandingLimit",
    "request_throttle_max_requests",
    "forceSnapshotSync",
    "commitLogCount",
    "closeSessionTxn.enabled",
];

/// `leader.priority.settleTime`, unless it is 0.
pub const SETTLE_TICKS: u64 = 8;
pub const ADMIN_PORT: u16 = 8181;
pub const SECRET_FILE: &str = "/zk/conf/secret";
pub const JAAS_FILE: &str = "/zk/conf/jaas.conf";
pub const JAAS: &str = r#"
QuorumServer { org.apache.zookeeper.server.auth.DigestLoginModule required user_peer="secret"; };
QuorumLearner { org.apache.zookeeper.server.auth.DigestLoginModule required username="peer" password="secret"; };
"#;

/// The members with `failover=java`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JavaFailover {
    Nobody,
    /// Each start decides, as in a rolling change of the setting.
    Mixed,
    All,
}

#[derive(Debug, Clone)]
pub struct Settings {
    pub tick: Nanos,
    pub init_limit: u64,
    pub sync_limit: u64,
    /// The first ones. None: one standalone server.
    pub members: Members,
    /// The ids from 1 to this have hosts, whether they are members or not.
    pub last_sid: Sid,
    pub has_reconfig: bool,
    pub has_local_sessions: bool,
    pub has_read_only_mode: bool,
    /// Whether some servers behave like Java's.
    pub has_java: bool,
    pub java_failover: JavaFailover,
    /// Whether the members differ in `leader.priority`.
    pub has_priorities: bool,
    pub has_admin_server: bool,
    /// More lines of `zoo.cfg`.
    pub options: Vec<String>,
    /// Arguments of the server.
    pub flags: Vec<String>,
    pub data_log_dir: &'static str,
}

impl Settings {
    pub fn choose(rng: &mut Rng) -> Settings {
        let tick_ms = rng.pick(&[200, 500, 2000]);
        let voters: Sid = rng.pick(&[0, 1, 2, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 4, 5, 5]);
        let observers: Sid = if voters > 0 { rng.pick(&[0, 0, 0, 1, 1, 2]) } else { 0 };
        let has_reconfig = voters > 0 && rng.below(5) < 2;
        let spelling = rng.pick(&[Spelling::Address, Spelling::Address, Spelling::ShortName]);
        let spelling = if rng.is_one_in(12) { Spelling::Addresses } else { spelling };
        let mut members = Members::default();
        let mut sids: Vec<Sid> = (1..=voters + observers).collect();
        rng.shuffle(&mut sids);
        for (at, sid) in sids.into_iter().enumerate() {
            members.lines.insert(sid, Line::new(at < voters.into(), spelling));
        }
        if voters >= 3 && !has_reconfig && rng.is_one_in(8) {
            let groups = rng.pick(&[1, 3]);
            let voters = members.voters().into_iter().zip(0..);
            members.groups =
                voters.map(|(sid, at)| (sid, (1 + at % groups, rng.between(1, 2)))).collect();
        }
        let has_read_only_mode = voters > 1 && rng.is_one_in(6);
        let mut settings = Settings {
            tick: tick_ms * MILLISECOND,
            init_limit: rng.pick(&[5, 10]),
            sync_limit: rng.pick(&[2, 5]),
            members,
            last_sid: (voters + observers).max(1)
                + if has_reconfig { rng.pick(&[0, 1, 2]) } else { 0 },
            has_reconfig,
            // As in Java, a read-only server can open only local sessions.
            has_local_sessions: has_read_only_mode || (voters > 0 && rng.is_one_in(8)),
            has_read_only_mode,
            has_java: voters > 0 && rng.is_one_in(6),
            java_failover: match rng.below(20) {
                0 => JavaFailover::All,
                1 | 2 => JavaFailover::Mixed,
                _ => JavaFailover::Nobody,
            },
            has_priorities: voters > 1 && rng.is_one_in(6),
            has_admin_server: !rng.is_one_in(3),
            options: Vec::new(),
            flags: vec![format!("-Dznode.container.checkIntervalMs={}", 4 * tick_ms)],
            data_log_dir: rng.pick(&["/zk/data", "/zk/log"]),
        };
        settings.choose_options(rng);
        if spelling == Spelling::Addresses {
            settings.flags.push("-Dzookeeper.multiAddress.enabled=true".into());
        }
        settings
    }

    /// Those of a usual installation, with three or five voters and perhaps an observer.
    pub fn usual(rng: &mut Rng) -> Settings {
        let voters = rng.pick(&[3, 3, 3, 5]);
        Settings::usual_with(voters, rng.is_one_in(4).into())
    }

    pub fn usual_with(voters: Sid, observers: Sid) -> Settings {
        let last_sid = voters + observers;
        let lines = (1..=last_sid).map(|sid| (sid, Line::new(sid <= voters, Spelling::Address)));
        Settings {
            tick: 2000 * MILLISECOND,
            init_limit: 10,
            sync_limit: 5,
            members: Members { lines: lines.collect(), ..Members::default() },
            last_sid,
            has_reconfig: false,
            has_local_sessions: false,
            has_read_only_mode: false,
            has_java: false,
            java_failover: JavaFailover::Nobody,
            has_priorities: false,
            has_admin_server: true,
            options: vec!["preAllocSize=8".into()],
            flags: Vec::new(),
            data_log_dir: "/zk/data",
        }
    }

    /// Draws what a scenario does not depend on: options, the members' ids, and their spelling.
    pub fn varied(mut self, rng: &mut Rng) -> Settings {
        for (odds, key, values) in OPTIONS {
            let is_fixed =
                self.has_option(key) || FIXED_IN_SCENARIOS.iter().any(|it| key.starts_with(it));
            if !is_fixed && rng.is_one_in(*odds) {
                self.options.push(format!("{key}={}", rng.pick(values)));
            }
        }
        let mut lines = Vec::from_iter(self.members.lines.values().copied());
        rng.shuffle(&mut lines);
        if rng.is_one_in(3) {
            lines.iter_mut().for_each(|line| line.spelling = Spelling::FullName);
        }
        self.members.lines = (1..).zip(lines).collect();
        self.data_log_dir = rng.pick(&["/zk/data", "/zk/log"]);
        self
    }

    /// Whether some servers may wait and elect as Java's do.
    pub fn has_javas_timing(&self) -> bool {
        self.has_java || self.java_failover != JavaFailover::Nobody
    }

    pub fn lacks_heartbeats(&self) -> bool {
        self.options.iter().any(|line| line == "leaderChange.silenceTime=0")
    }

    fn choose_options(&mut self, rng: &mut Rng) {
        let mut set = |line: &str| self.options.push(line.to_owned());
        for (odds, key, values) in OPTIONS {
            if rng.is_one_in(*odds) {
                set(&format!("{key}={}", rng.pick(values)));
            }
        }
        if rng.is_one_in(2) {
            set(&format!(
                "autopurge.purgeInterval={}ms",
                rng.between(2, 10) * self.tick / MILLISECOND
            ));
        }
        if rng.is_one_in(3) {
            set("observerMasterPort=2191");
        }
        if self.has_priorities {
            let settle_ms = rng.pick(&[0, SETTLE_TICKS]) * self.tick / MILLISECOND;
            set(&format!("leader.priority.settleTime={settle_ms}"));
        }
        if self.has_reconfig {
            set("reconfigEnabled=true");
            set("skipACL=yes");
        }
        // The counter of zxids ends soon. Followers would refuse the gap that this option makes.
        if self.last_sid == 1 && rng.is_one_in(2) {
            // Or the leader soon begins a new epoch by itself.
            set(&format!("testingonly.initialZxid={}", rng.pick(&[4294967250_u32, 4278190050])));
        }
        if self.has_local_sessions {
            set("localSessionsEnabled=true");
            set("localSessionsUpgradingEnabled=true");
        }
        if self.has_read_only_mode {
            self.flags.push("-Dreadonlymode.enabled=true".into());
        }
        if rng.is_one_in(10) {
            for key in ["enableSasl", "learnerRequireSasl", "serverRequireSasl"] {
                set(&format!("quorum.auth.{key}=true"));
            }
            self.flags.push(format!("-Djava.security.auth.login.config={JAAS_FILE}"));
        }
    }

    pub fn is_standalone(&self) -> bool {
        self.members.lines.is_empty()
    }

    pub fn has_option(&self, key: &str) -> bool {
        self.options.iter().any(|line| line.starts_with(key))
    }

    /// `leaderChange.holdTime`.
    pub fn hold_time(&self) -> Nanos {
        let set = self.options.iter().find_map(|it| it.strip_prefix("leaderChange.holdTime="));
        set.map_or(2000, |ms| ms.parse().unwrap()) * MILLISECOND
    }

    /// The one or two directories named `version-2`.
    pub fn data_dirs(&self) -> Vec<String> {
        let mut dirs =
            ["/zk/data", self.data_log_dir].map(|dir| format!("{dir}/version-2")).to_vec();
        dirs.dedup();
        dirs
    }

    pub fn ticks(&self, count: u64) -> Nanos {
        count * self.tick
    }

    pub fn zoo_cfg(&self, members: &Members) -> String {
        let mut lines = vec![
            format!("tickTime={}", self.tick / MILLISECOND),
            format!("initLimit={}", self.init_limit),
            format!("syncLimit={}", self.sync_limit),
            "dataDir=/zk/data".into(),
            format!("dataLogDir={}", self.data_log_dir),
            format!("admin.enableServer={}", self.has_admin_server),
            format!("admin.serverPort={ADMIN_PORT}"),
            "DigestAuthenticationProvider.superDigest=super:lK75jTNcA+U9vtVEw5vB51mj/w4=".into(),
            "4lw.commands.whitelist=*".into(),
            "maxClientCnxns=0".into(),
            if self.is_standalone() { "clientPort=2181" } else { "standaloneEnabled=false" }.into(),
        ];
        lines.extend(self.options.iter().cloned().chain(members.text()));
        lines.join("\n") + "\n"
    }

    /// Chooses how the threads are scheduled, and how the network behaves without a fault.
    pub fn tune(&self, rng: &mut Rng, kernel: &mut Kernel) {
        kernel.scheduler.preemption_odds = rng.pick(&[8, 30, 100, 300]);
        kernel.scheduler.stall_odds = rng.pick(&[2, 8]);
        kernel.scheduler.stall_max = self.tick / rng.pick(&[50, 200, 2000]);
        kernel.network.latency = rng.pick(&[50 * MICROSECOND, MILLISECOND, self.tick / 100]);
        kernel.network.window_bytes = rng.pick(&[2 << 10, 64 << 10, 256 << 10]);
        kernel.network.split_odds = rng.pick(&[8, 100, u64::MAX]);
        // Java's elections fail again and again behind proxies.
        kernel.network.has_proxies = !self.has_javas_timing() && rng.is_one_in(6);
        kernel.network.has_backoff = rng.is_one_in(2);
        NODES_PER_CHUNK.store(rng.pick(&[1, 1, 2, 7, 1024]), Ordering::Relaxed);
    }
}
