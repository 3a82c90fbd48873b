//! The rules that must hold after every step, whatever has failed.
//!
//! Each transaction is recorded when a leader makes it, with its predecessor and the digest of the
//! tree after it. So a server's last zxid identifies its whole history.
//!
//! - An epoch has one leader, and a new leader's history has everything that was committed in earlier
//!   epochs.
//! - Of the histories that two servers have committed, one is a prefix of the other.
//! - Committed transactions are on the disks of a quorum.
//! - Clients get replies for committed transactions only, and none of these is ever missing later.
//! - Trees with the same last zxid have the same digest.
//! - No log or tree skips a zxid, or has one that no leader made.
//! - Nothing is acknowledged before it is durable, and acknowledged transactions survive a crash.
//! - The epochs on a disk never fall.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::iter::successors;
use std::sync::Arc;

use zabkeeper::proto::{Epoch, ServerId, Txn, TxnLogEntry, Zxid};
use zabkeeper::quorum::verifier::{OracleSays, QuorumVerifier};
use zabkeeper::quorum::zab::JointQuorum;

use crate::net::NodeIx;

/// A promise that was broken.
#[derive(Debug, Clone)]
pub struct Violation {
    pub node: Option<NodeIx>,
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.node {
            Some(node) => write!(f, "server {}: {}", node + 1, self.what),
            None => f.write_str(&self.what),
        }
    }
}

struct KnownTxn {
    entry: Arc<TxnLogEntry>,
    /// The transaction before it in its leader's history; 0 when there is none.
    previous: Zxid,
    /// The digest of the tree after it.
    digest: u64,
    /// The quorums that the leader needed at that time.
    rule: Arc<JointQuorum>,
    /// The last reconfiguration in that history; 0 if there was none.
    last_reconfig: Zxid,
}

/// The known facts about a server.
#[derive(Debug, Clone, Copy, Default)]
struct View {
    logged: Zxid,
    applied: Zxid,
    /// The last transaction that it told others to be on its disk, and that it has not been told to
    /// forget.
    acknowledged: Zxid,
    accepted_epoch: Epoch,
    current_epoch: Epoch,
    /// A leader's snapshot was taken while it went on: until this zxid the tree may have more than
    /// its own zxid says.
    fuzzy_until: Zxid,
    /// The same of the tree that the disk gives.
    fuzzy_on_disk: Zxid,
    /// It has followed or led, so others may count on its disk.
    has_participated: bool,
    /// The version of the configuration that it has in effect.
    config: Zxid,
    /// A leader has cut its log after this point, and has named no configuration since.
    cut: Option<Zxid>,
}

/// Counts events, because a run in which nothing happens proves nothing.
#[derive(Debug, Clone, Copy, Default)]
pub struct Counts {
    pub committed: u64,
    pub replies: u64,
    pub elections: u64,
    pub truncations: u64,
    pub diffs: u64,
    pub diffs_from_log: u64,
    pub snapshots: u64,
    pub recoveries: u64,
    pub reconfigurations: u64,
    /// Of configurations that were committed without their transaction.
    pub from_files: u64,
    /// So often an operator had to force members.
    pub forced: u64,
}

pub struct Checker {
    known: BTreeMap<Zxid, KnownTxn>,
    leaders: BTreeMap<Epoch, NodeIx>,
    /// The history of an epoch's leader before the epoch's first transaction. Its zxid with counter
    /// 0 is not a transaction, but stands for this.
    bases: BTreeMap<Epoch, Zxid>,
    /// The one history, oldest first.
    committed: Vec<Zxid>,
    views: Vec<View>,
    /// Replies that said that a write was done.
    replied: Vec<(usize, i32, Zxid)>,
    digest_of_empty_tree: u64,
    /// The first configuration.
    verifier: Arc<QuorumVerifier>,
    /// The configurations that leaders were asked for.
    configs: BTreeMap<Zxid, Arc<QuorumVerifier>>,
    /// Those that were pending when a leader's epoch began, and are committed with that. A file may
    /// have kept one whose transaction is lost.
    completed: BTreeSet<Zxid>,
    pub counts: Counts,
    violation: Option<Violation>,
    /// Does not report a wrong order itself, only its consequences.
    is_global_only: bool,
}

impl Checker {
    pub fn new(
        verifier: Arc<QuorumVerifier>,
        servers: usize,
        digest_of_empty_tree: u64,
        is_global_only: bool,
    ) -> Checker {
        Checker {
            known: BTreeMap::new(),
            leaders: BTreeMap::new(),
            bases: BTreeMap::new(),
            committed: Vec::new(),
            views: vec![View::default(); servers],
            replied: Vec::new(),
            digest_of_empty_tree,
            verifier,
            configs: BTreeMap::new(),
            completed: BTreeSet::new(),
            counts: Counts::default(),
            violation: None,
            is_global_only,
        }
    }

    /// The first one.
    pub fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    /// Something is wrong. Only the first counts.
    pub fn fail(&mut self, node: impl Into<Option<NodeIx>>, what: String) {
        self.violation.get_or_insert(Violation { node: node.into(), what });
    }

    fn require(&mut self, is_so: bool, node: NodeIx, what: impl FnOnce() -> String) {
        if !is_so {
            self.fail(node, what());
        }
    }

    pub fn last_committed(&self) -> Zxid {
        self.committed.last().copied().unwrap_or_default()
    }

    pub fn is_committed(&self, zxid: Zxid) -> bool {
        zxid == Zxid(0) || self.committed.binary_search(&zxid).is_ok()
    }

    fn previous(&self, zxid: Zxid) -> Option<Zxid> {
        self.known.get(&zxid).map(|known| known.previous)
    }

    fn digest_at(&self, zxid: Zxid) -> Option<u64> {
        if zxid == Zxid(0) {
            return Some(self.digest_of_empty_tree);
        }
        self.known.get(&zxid).map(|known| known.digest)
    }

    /// Whether the history that ends with `zxid` has `ancestor`.
    fn has_in_history(&self, zxid: Zxid, ancestor: Zxid) -> bool {
        let mut at = self.transaction(zxid);
        while at > ancestor {
            match self.previous(at) {
                Some(previous) => at = previous,
                None => return false,
            }
        }
        at == ancestor
    }

    /// The transaction that a zxid stands for.
    pub fn transaction(&self, zxid: Zxid) -> Zxid {
        if zxid.counter() != 0 {
            return zxid;
        }
        self.bases.get(&zxid.epoch()).copied().unwrap_or_default()
    }

    /// The last reconfiguration in the history that ends with `zxid`.
    fn last_reconfig(&self, zxid: Zxid) -> Zxid {
        self.known.get(&zxid).map(|known| known.last_reconfig).unwrap_or_default()
    }

    /// The newest configuration that was committed.
    fn newest_config(&self) -> Arc<QuorumVerifier> {
        let logged = self.last_reconfig(self.last_committed());
        let newest = self.completed.last().map_or(logged, |completed| logged.max(*completed));
        Arc::clone(self.configs.get(&newest).unwrap_or(&self.verifier))
    }

    /// A committed transaction must be on the disks of all quorums of the rule: those servers have
    /// acknowledged it, and were not told to cut it off since.
    /// A later configuration that is committed may take the place of the rule, with servers that have
    /// it in effect.
    fn require_quorum(&mut self, node: NodeIx, zxid: Zxid, rule: &JointQuorum) {
        let holds = |place: &NodeIx| self.has_in_history(self.views[*place].acknowledged, zxid);
        let sids: BTreeSet<ServerId> =
            (0..self.views.len()).filter(holds).map(|place| ServerId(place as i64 + 1)).collect();
        let newest = self.newest_config();
        let have_newest = sids.iter().filter(|sid| {
            newest.is_voter(**sid) && self.views[sid.0 as usize - 1].config >= newest.version()
        });
        // The rule's own counting is under test, so the votes for its newest part are counted here.
        let voters = sids.iter().filter(|sid| rule.newest().is_voter(**sid));
        let has_rule =
            rule.has_quorum(&sids, OracleSays::Nothing) && rule.newest().contains_quorum(voters);
        let is_safe = self.is_global_only
            || has_rule
            || (zxid > newest.version() && newest.contains_quorum(have_newest));
        self.require(is_safe, node, || {
            format!("commits {zxid}, which only {} have", rule.ack_sets(&sids))
        });
    }

    // Called by servers.

    /// A leader will propose this configuration.
    pub fn asked_for(&mut self, config: &Arc<QuorumVerifier>) {
        self.configs.insert(config.version(), Arc::clone(config));
    }

    /// A leader makes a transaction after `previous`. `rule` has its membership at this time.
    pub fn proposed(
        &mut self,
        node: NodeIx,
        entry: &Arc<TxnLogEntry>,
        previous: Zxid,
        rule: &Arc<JointQuorum>,
    ) {
        let zxid = entry.zxid();
        let digest = match entry.digest {
            Some(digest) => digest.tree_digest as u64,
            // A refused request changes nothing.
            None => self.digest_at(previous).unwrap_or_default(),
        };
        let is_reconfig = matches!(entry.txn, Txn::Reconfig(_));
        let last_reconfig = if is_reconfig { zxid } else { self.last_reconfig(previous) };
        let rule = Arc::clone(rule);
        let known = KnownTxn { entry: Arc::clone(entry), previous, digest, rule, last_reconfig };
        if self.known.insert(zxid, known).is_some() {
            self.fail(node, format!("zxid {zxid} is used for a second transaction"));
        }
    }

    /// A quorum has promised its epoch.
    pub fn elected(&mut self, node: NodeIx, epoch: Epoch) {
        self.counts.elections += 1;
        if let Some(other) = self.leaders.insert(epoch, node).filter(|other| *other != node) {
            self.fail(node, format!("leads epoch {epoch:#x}, which server {} leads", other + 1));
        }
    }

    /// A quorum has taken over its history up to `last`, which is committed with that. The last
    /// transaction of it. `rule` has the leader's membership.
    pub fn established(
        &mut self,
        node: NodeIx,
        epoch: Epoch,
        last: Zxid,
        rule: &JointQuorum,
    ) -> Zxid {
        let last = self.transaction(last);
        self.bases.insert(epoch, last);
        if epoch < self.last_committed().epoch() {
            // Its followers have promised a later epoch since, and that has begun. So this one commits
            // nothing, which `committed` checks.
            return last;
        }
        let mut history = Vec::new();
        let (mut at, end) = (last, self.last_committed());
        while at > end {
            history.push(at);
            at = self.previous(at).unwrap_or(Zxid::NONE);
        }
        if at != end {
            let what = format!("leads with a history up to {last}, but {end} is committed");
            self.fail(node, what);
            return last;
        }
        self.counts.committed += history.len() as u64;
        self.committed.extend(history.into_iter().rev());
        self.require_quorum(node, last, rule);
        // Whatever the leader knows of it.
        self.require_quorum(node, last, &JointQuorum::new(self.newest_config()));
        let newest = rule.newest().version();
        if newest.counter() != 0 && self.completed.insert(newest) && !self.is_committed(newest) {
            self.counts.from_files += 1;
        }
        last
    }

    /// The leader decides that a quorum has it.
    pub fn committed(&mut self, node: NodeIx, zxid: Zxid) {
        if self.is_committed(zxid) {
            return;
        }
        let last = self.last_committed();
        if self.previous(zxid) != Some(last) {
            return self.fail(node, format!("commits {zxid}, but {last} is the last committed"));
        }
        let Some(rule) = self.known.get(&zxid).map(|known| Arc::clone(&known.rule)) else { return };
        self.committed.push(zxid);
        self.counts.committed += 1;
        self.counts.reconfigurations += u64::from(self.configs.contains_key(&zxid));
        self.require_quorum(node, zxid, &rule);
    }

    pub fn logged(&mut self, node: NodeIx, entry: &Arc<TxnLogEntry>) {
        let (zxid, last) = (entry.zxid(), self.views[node].logged);
        match self.known.get(&zxid) {
            None => return self.fail(node, format!("logs {zxid}, made by nobody")),
            Some(known) if known.entry.bytes() != entry.bytes() => {
                return self.fail(node, format!("logs another transaction as {zxid}"));
            }
            Some(known) if known.previous != last => {
                let previous = known.previous;
                let what = format!("logs {zxid} after {last}, it belongs after {previous}");
                return self.fail(node, what);
            }
            Some(_) => {}
        }
        self.views[node].logged = zxid;
    }

    /// It tells another server that `zxid` is on its disk, which holds everything to `durable`.
    pub fn acknowledged(&mut self, node: NodeIx, zxid: Zxid, durable: Zxid) {
        let durable = self.transaction(durable);
        let view = &mut self.views[node];
        view.acknowledged = view.acknowledged.max(zxid);
        let is_durable = zxid <= durable || self.is_global_only;
        self.require(is_durable, node, || {
            format!("acknowledges {zxid}, but its disk ends with {durable}")
        });
    }

    /// It acknowledges all it has: the history of a new leader.
    pub fn acknowledged_history(&mut self, node: NodeIx, durable: Zxid) {
        let logged = self.views[node].logged;
        self.acknowledged(node, logged, durable);
    }

    /// The tree has taken in a transaction that is committed.
    pub fn applied(&mut self, node: NodeIx, zxid: Zxid, digest: u64) {
        self.require(self.is_committed(zxid), node, || format!("applies {zxid}, not committed"));
        self.applied_in_sync(node, zxid, digest);
    }

    /// The tree has taken in a transaction of a leader's history.
    pub fn applied_in_sync(&mut self, node: NodeIx, zxid: Zxid, digest: u64) {
        let last = self.views[node].applied;
        self.views[node].applied = zxid;
        let follows = self.previous(zxid) == Some(last);
        self.require(follows, node, || format!("applies {zxid} after {last}"));
        self.digest(node, zxid, digest);
    }

    fn digest(&mut self, node: NodeIx, zxid: Zxid, digest: u64) {
        if zxid < self.views[node].fuzzy_until {
            return;
        }
        let Some(expected) = self.digest_at(zxid) else {
            return self.fail(node, format!("has a tree up to {zxid}, made by nobody"));
        };
        self.require(digest == expected, node, || {
            format!("its tree at {zxid} has the digest {digest:#x}, others {expected:#x}")
        });
    }

    /// A leader tells it to take over a history up to `zxid`: from now on it may have less than it
    /// once acknowledged. Whether anybody still counts on that the other checks see.
    pub fn told_to_forget(&mut self, node: NodeIx, zxid: Zxid) {
        let zxid = self.transaction(zxid);
        let mut at = self.views[node].acknowledged;
        while at != Zxid(0) && !self.has_in_history(zxid, at) {
            at = self.previous(at).unwrap_or_default();
        }
        self.views[node].acknowledged = at;
    }

    /// Everything after `zxid` is forgotten.
    pub fn truncated(&mut self, node: NodeIx, zxid: Zxid, digest: u64) {
        self.counts.truncations += 1;
        self.views[node].cut = Some(zxid);
        self.replaced(node, zxid);
        self.digest(node, self.transaction(zxid), digest);
    }

    /// The tree was replaced by the leader's, which may have parts of everything up to `until`.
    pub fn snapshot_loaded(&mut self, node: NodeIx, zxid: Zxid, until: Zxid, digest: u64) {
        self.counts.snapshots += 1;
        let (zxid, until) = (self.transaction(zxid), self.transaction(until));
        let view = &mut self.views[node];
        (view.applied, view.fuzzy_until) = (zxid, until);
        self.digest(node, zxid, digest);
    }

    /// The leader has told it the digest of its tree.
    pub fn compared(&mut self, node: NodeIx, zxid: Zxid, is_same: bool) {
        self.require(is_same, node, || format!("its tree at {zxid} is not the leader's"));
    }

    /// The disk has the same tree, because the leader has asked for that.
    pub fn replaced(&mut self, node: NodeIx, zxid: Zxid) {
        let zxid = self.transaction(zxid);
        let view = &mut self.views[node];
        (view.logged, view.applied) = (zxid, zxid);
        view.fuzzy_on_disk = view.fuzzy_until;
    }

    /// It has read its disk, or run its tree forward to the log's end.
    pub fn recovered(&mut self, node: NodeIx, last: Zxid, digest: u64) {
        self.counts.recoveries += 1;
        let last = self.transaction(last);
        let acknowledged = self.views[node].acknowledged;
        let is_there = last >= acknowledged && self.has_in_history(last, acknowledged);
        self.require(is_there || self.is_global_only, node, || {
            format!("has {last} after a restart, but had acknowledged {acknowledged}")
        });
        let view = &mut self.views[node];
        (view.logged, view.applied) = (last, last);
        view.fuzzy_until = view.fuzzy_on_disk;
        self.digest(node, last, digest);
    }

    /// The present state of its files.
    pub fn epochs(&mut self, node: NodeIx, accepted: Epoch, current: Epoch) {
        let view = self.views[node];
        self.views[node].accepted_epoch = accepted;
        self.views[node].current_epoch = current;
        let is_monotone = accepted >= view.accepted_epoch && current >= view.current_epoch;
        self.require(is_monotone && current <= accepted, node, || {
            format!(
                "epochs: accepted {:#x} -> {accepted:#x}, current {:#x} -> {current:#x}",
                view.accepted_epoch, view.current_epoch
            )
        });
    }

    /// A client is told the outcome of its request.
    pub fn replied(&mut self, node: NodeIx, client: usize, cxid: i32, zxid: Zxid) {
        self.counts.replies += 1;
        self.require(self.is_committed(zxid), node, || {
            format!("answers request {cxid} of client {client} with {zxid}, not committed")
        });
        self.replied.push((client, cxid, zxid));
    }

    /// It follows or leads, so its disk may be part of a quorum.
    pub fn participates(&mut self, node: NodeIx) {
        self.views[node].has_participated = true;
    }

    /// Whether nobody counts on its disk.
    pub fn may_lose_disk(&self, node: NodeIx) -> bool {
        !self.views[node].has_participated
    }

    /// It puts a configuration into force.
    pub fn activated(&mut self, node: NodeIx, config: &QuorumVerifier) {
        let version = config.version();
        let last = std::mem::replace(&mut self.views[node].config, version);
        self.require(last < version, node, || format!("activates {version} after {last}"));
        self.check_active_config(node, config);
    }

    /// It has a configuration in effect. A version with counter 0 belongs to the first members, who
    /// have begun this epoch or a later one.
    fn check_active_config(&mut self, node: NodeIx, config: &QuorumVerifier) {
        let version = config.version();
        let (is_committed, known) = match version.counter() {
            0 => {
                let has_begun = self.bases.range(version.epoch()..).next().is_some();
                (has_begun, Some(&self.verifier))
            }
            _ => {
                let is_committed = self.is_committed(version) || self.completed.contains(&version);
                (is_committed, self.configs.get(&version))
            }
        };
        let is_known = known.is_some_and(|known| known.all_members() == config.all_members());
        self.require(is_known, node, || format!("activates {version}, which is another one"));
        self.require(is_committed, node, || format!("activates {version}, not committed"));
    }

    /// A leader tells it the last proposed configuration.
    pub fn sees_config(&mut self, node: NodeIx) {
        self.views[node].cut = None;
    }

    /// Its membership at a start or between two roles: what is in effect, and the last version that
    /// it knows. That must be the one in its log, which may be committed, or a newer one. But none
    /// that a leader has cut off.
    pub fn recovered_config(&mut self, node: NodeIx, config: &QuorumVerifier, newest: Zxid) {
        let committed = config.version();
        self.views[node].config = committed;
        if committed != Zxid(0) {
            self.check_active_config(node, config);
        }
        let logged = self.last_reconfig(self.views[node].logged);
        let is_known = newest >= logged || self.is_global_only;
        self.require(is_known, node, || {
            format!("knows the configuration {newest}, but its log has {logged}")
        });
        let cut = self.views[node].cut.take();
        let is_lost = newest > committed && cut.is_some_and(|cut| newest > cut);
        self.require(!is_lost || self.is_global_only, node, || {
            format!("counts with the configuration {newest}, which was cut off its log")
        });
    }

    /// It serves in a role that the active configuration does not give it.
    pub fn has_wrong_role(&mut self, node: NodeIx) {
        let version = self.views[node].config;
        self.fail(node, format!("goes on in a role that it does not have in {version}"));
    }

    /// A server that has acknowledged nothing gets an empty disk.
    pub fn disk_lost(&mut self, node: NodeIx) {
        self.views[node] = View::default();
    }

    /// Everything has come to rest: all servers have the same, and every answered write is in it.
    /// `trees` holds each server's last zxid and digest.
    pub fn at_rest(&mut self, trees: &[(NodeIx, Zxid, u64)]) {
        let last = self.last_committed();
        for (node, zxid, digest) in trees {
            let zxid = self.transaction(*zxid);
            self.require(zxid == last, *node, || format!("rests at {zxid}, others at {last}"));
            self.digest(*node, zxid, *digest);
        }
        let before = |zxid: &Zxid| self.previous(*zxid);
        let history: BTreeSet<Zxid> = successors(Some(last), before).collect();
        for (client, cxid, zxid) in std::mem::take(&mut self.replied) {
            if !history.contains(&zxid) {
                let what =
                    format!("request {cxid} of client {client}, answered as {zxid}, is lost");
                self.fail(None, what);
            }
        }
    }
}
