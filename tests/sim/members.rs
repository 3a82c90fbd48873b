//! The membership of a server: its files on the simulated disk, and the consequences of a new
//! configuration. `quorum::reconfiguration` does most of it, as in real servers, and the rest is what
//! `QuorumPeer` does there.

use std::path::Path;
use std::sync::Arc;

use zabkeeper::common::config::LearnerType;
use zabkeeper::common::net::net_utils::HostPort;
use zabkeeper::common::text::properties;
use zabkeeper::persistence::disk::Disk;
use zabkeeper::persistence::sim_disk::SimDisk;
use zabkeeper::proto::{Epoch, ServerId, Zxid};
use zabkeeper::quorum::config_files::ConfigFiles;
use zabkeeper::quorum::membership::CurrentMembership;
use zabkeeper::quorum::reconfiguration::Reconfiguration;
use zabkeeper::quorum::verifier::{QuorumVerifier, VerifierOptions};
use zabkeeper::quorum::zab::{Membership, Vote};
use zabkeeper::server::cnxn::client_ports::ClientPorts;

use crate::mutants::Mutant;
use crate::node::Core;
use crate::shared::{Shared, Step, Stop, role_over};

const CONFIG_DIR: &str = "/conf";
const ZOO_CFG: &str = "/conf/zoo.cfg";
const NEXT: &str = "/conf/zoo.cfg.dynamic.next";
/// A new configuration takes about so many changing calls to the disk.
const CALLS: u64 = 16;

/// Reads a configuration that another server has sent, or a file has.
pub fn read_config(text: &[u8]) -> Arc<QuorumVerifier> {
    let text = std::str::from_utf8(text).unwrap();
    Arc::new(QuorumVerifier::from_config_text(text, &VerifierOptions::default()).unwrap())
}

/// The members in the files.
pub struct MemberFiles {
    committed: Arc<QuorumVerifier>,
    /// From `.dynamic.next`, if it is newer.
    next: Option<Arc<QuorumVerifier>>,
    /// `zoo.cfg` lists the members itself.
    pub is_static: bool,
}

impl MemberFiles {
    /// Reads them as a start does. An empty disk gets a `zoo.cfg` with the first members. `Err` has
    /// the reason if a server would refuse to start.
    pub fn read(disk: &SimDisk, first: &Arc<QuorumVerifier>) -> Result<MemberFiles, String> {
        let Ok(conf) = disk.read(Path::new(ZOO_CFG)) else {
            let text = first.to_string();
            let lines = text.lines().filter(|line| !line.starts_with("version="));
            let lines: String = lines.map(|line| format!("{line}\n")).collect();
            disk.put(Path::new(ZOO_CFG), lines.as_bytes());
            return MemberFiles::read(disk, first);
        };
        let conf = properties::load(&conf).map_err(|error| format!("zoo.cfg: {error}"))?;
        let Some(dynamic) = conf.get("dynamicConfigFile") else {
            return Ok(MemberFiles { committed: Arc::clone(first), next: None, is_static: true });
        };
        let bytes = disk.read(Path::new(dynamic)).map_err(|error| format!("{dynamic}: {error}"))?;
        let (_, version) = dynamic.rsplit_once('.').unwrap_or_default();
        let committed =
            read_config(&[&bytes[..], "\nversion=".as_bytes(), version.as_bytes()].concat());
        let next = disk.read(Path::new(NEXT)).ok().map(|text| read_config(&text));
        let next = next.filter(|next| next.version() > committed.version());
        Ok(MemberFiles { committed, next, is_static: false })
    }

    /// What server `id` knows from them.
    pub fn membership(&self, id: ServerId) -> CurrentMembership {
        let membership = Membership::new(id, Arc::clone(&self.committed));
        CurrentMembership::new(match &self.next {
            Some(next) => membership.with_last_seen(Arc::clone(next)),
            None => membership,
        })
    }

    /// The versions that are active and proposed.
    pub fn versions(&self) -> [Zxid; 2] {
        [&self.committed, self.next.as_ref().unwrap_or(&self.committed)].map(|one| one.version())
    }
}

/// Clients have no ports here.
struct NoPorts;

impl ClientPorts for NoPorts {
    fn move_to(&self, _: Option<HostPort>) {}
}

/// The part of a server that takes over new configurations.
pub fn reconfiguration(
    sh: &Shared,
    disk: &SimDisk,
    membership: &CurrentMembership,
) -> Reconfiguration {
    let files = ConfigFiles::new(Path::new(ZOO_CFG), Arc::new(disk.clone()));
    let is_enabled = sh.settings.has_reconfig;
    let options = VerifierOptions::default();
    Reconfiguration::new(is_enabled, options, membership, files, Arc::new(NoPorts))
}

impl Core {
    pub fn membership(&self) -> Arc<Membership> {
        self.members.load()
    }

    /// The versions that are active and seen last.
    pub fn config_versions(&self) -> [Zxid; 2] {
        self.membership().configurations().map(|one| one.version())
    }

    /// A leader has named it in NEWLEADER, which a follower may acknowledge once the disk has it.
    pub fn see(
        &mut self,
        sh: &mut Shared,
        config: &Arc<QuorumVerifier>,
        is_follower: bool,
    ) -> Step {
        if !sh.settings.has_reconfig {
            return Ok(());
        }
        let (version, last, epoch) = (config.version(), self.last_zxid(), self.db.accepted_epoch);
        if is_follower && self.membership().is_in_no_log(version, last, epoch) {
            self.act(sh, format_args!("keep the members {version}, which no log has"))?;
            let kept = self.write_files(sh, |members| members.keep(config, last, epoch))?;
            kept.or_else(role_over)?;
        }
        self.reconfiguration.see(config);
        self.note_seen(sh, config);
        self.db.keep_config(config);
        self.settle(sh)
    }

    /// A leader has proposed it, so its transaction will be in the log.
    pub fn see_proposal(&mut self, sh: &mut Shared, config: &Arc<QuorumVerifier>) -> Step {
        self.reconfiguration.see_proposal(config);
        self.note_seen(sh, config);
        // Java's servers write it into its file first. One of ours may go on with their files.
        let is_java = sh.settings.java >> self.me.node & 1 == 1;
        if is_java || sh.is_mutant(Mutant::NextDeletedAtStart) {
            self.settle(sh)?;
            if is_java && sh.has_faults && sh.rng.is_one_in(4) {
                // The file may be all that is left of it.
                sh.trace(self.me.node, format_args!("DIES with a proposal in its file"));
                return Err(Stop::Crash);
            }
        }
        Ok(())
    }

    fn note_seen(&self, sh: &mut Shared, config: &QuorumVerifier) {
        sh.check.sees_config(self.me.node);
        sh.trace(self.me.node, format_args!("sees {:x}", config.version()));
    }

    /// A leader has cut the log after `last`.
    pub fn log_cut(&mut self, sh: &Shared, last: Zxid) {
        if !sh.is_mutant(Mutant::LostLsOnTruncKept) {
            self.reconfiguration.log_cut(last);
        }
    }

    /// Puts a configuration into force. Returns true if that ends the role of this server, which
    /// `plays` one, because it has another role or leader now. `designated` is the leader that a
    /// transaction has named.
    pub fn activate(
        &mut self,
        sh: &mut Shared,
        config: &Arc<QuorumVerifier>,
        designated: Option<ServerId>,
        plays: LearnerType,
    ) -> Step<bool> {
        if !sh.settings.has_reconfig {
            return Ok(false);
        }
        self.act(sh, format_args!("activate {:x}", config.version()))?;
        let Some(activated) = self.reconfiguration.activate(config) else { return Ok(false) };
        sh.check.activated(self.me.node, config);
        let Some(designated) = designated else { return Ok(false) };
        let plays = match sh.is_mutant(Mutant::PromotedObserverStays) {
            true => activated.before.learner_type(),
            false => plays,
        };
        let has_new_type = activated.after.learner_type() != plays;
        let has_new_leader = designated != self.vote.id;
        if has_new_leader {
            self.vote = Vote::looking(designated, config.version(), -1, Epoch(-1));
        }
        self.skips_election |= has_new_leader || has_new_type;
        Ok(has_new_leader || has_new_type)
    }

    /// Notes durably that the active configuration is committed.
    pub fn note_activated(&mut self, sh: &mut Shared) -> Step {
        let [version, _] = self.config_versions();
        if version <= self.db.activated_config {
            return Ok(());
        }
        self.act(sh, format_args!("activatedConfig {version:x}"))?;
        self.db.set_activated_config(version)
    }

    /// A leader brings its files to a configuration that it has put into force.
    pub fn settle_commit(&mut self, sh: &mut Shared) -> Step {
        if self.config_versions()[0] == self.written[0] {
            return Ok(());
        }
        self.note_activated(sh)?;
        self.settle(sh)
    }

    /// Brings the files to the present membership.
    pub fn settle(&mut self, sh: &mut Shared) -> Step {
        let versions = self.config_versions();
        if !sh.settings.has_reconfig || versions == self.written {
            return Ok(());
        }
        self.act(sh, format_args!("write the members {versions:?}"))?;
        self.written = versions;
        self.write_files(sh, Reconfiguration::settle)
    }

    /// Writes files of the members. Now and then the server dies at a call to the disk, or the disk
    /// refuses one.
    fn write_files<T>(
        &mut self,
        sh: &mut Shared,
        write: impl FnOnce(&Reconfiguration) -> T,
    ) -> Step<T> {
        let disk = self.db.disk.clone();
        let call = sh.rng.below(CALLS);
        match sh.rng.below(16) {
            0 if sh.has_faults => self.die_at_disk_call(sh, call),
            1 if sh.has_faults => {
                sh.trace(self.me.node, format_args!("its disk refuses call {call}"));
                disk.fail_at(disk.calls() + call);
            }
            _ => {}
        }
        let written = write(&self.reconfiguration);
        disk.fail_at(u64::MAX);
        if self.has_dead_disk() { Err(Stop::Crash) } else { Ok(written) }
    }

    /// Finds the members that count when the process starts.
    pub fn find_members(&mut self, sh: &mut Shared, is_static: bool) {
        self.reconfiguration.start(is_static);
        match sh.mutant {
            Some(Mutant::AckWithoutNext) => {
                let forget = |it: &Membership| Some(it.saw(Arc::clone(it.committed())));
                self.members.update(forget);
            }
            Some(Mutant::NextDeletedAtStart) => {
                let _ = self.db.disk.remove(Path::new(NEXT)); // Mostly there is none.
                let _ = self.db.disk.sync_dir(Path::new(CONFIG_DIR));
            }
            _ => self.take_logged_config(),
        }
        // The file keeps a configuration that was cut off the log until a leader names another one:
        // without its transaction it may be committed, too.
        sh.check.sees_config(self.me.node);
        self.check_members(sh);
    }

    /// Between two roles the log may have more than the memory, or less.
    pub fn settle_pending(&mut self, sh: &mut Shared) {
        self.reconfiguration.forget_unlogged(self.last_zxid());
        self.take_logged_config();
        self.check_members(sh);
    }

    fn take_logged_config(&self) {
        let Some(logged) = self.db.logged_config() else { return };
        if logged.version() <= self.db.activated_config {
            let _ = self.reconfiguration.activate(&Arc::new(logged)); // It is newer.
        } else {
            self.reconfiguration.see_logged(logged);
        }
    }

    fn check_members(&self, sh: &mut Shared) {
        if sh.settings.has_reconfig {
            let membership = self.membership();
            let newest = membership.last_seen().version();
            sh.check.recovered_config(self.me.node, membership.committed(), newest);
        }
    }

    /// Whether this server, which `plays` a role, has another one in the active configuration.
    /// Non-members may play any, and a pending configuration may ask for more.
    pub fn has_wrong_role(&self, plays: LearnerType) -> bool {
        let membership = self.membership();
        let is_pending = membership.last_seen().version() > membership.committed().version();
        let me = membership.server(self.id);
        !is_pending && me.is_some_and(|server| server.learner_type != plays)
    }

    /// Whether the active configuration makes this server a follower, with or without a vote.
    pub fn is_follower(&self) -> bool {
        self.membership().learner_type() == LearnerType::Participant
    }
}
