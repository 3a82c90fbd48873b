//! A process's view of its disk: the database, the log, the snapshots and the epochs.
//!
//! The database and its files are the product's own, on a disk in memory that distinguishes written
//! data from synced data.

use std::io;
use std::path::Path;
use std::sync::Arc;

use zabkeeper::common::config::ServerConfig;
use zabkeeper::metrics::ServerMetrics;
use zabkeeper::persistence::disk::Disk;
use zabkeeper::persistence::sim_disk::SimDisk;
use zabkeeper::persistence::{
    FileTxnSnapLog, PersistenceError, SnapLogOptions, TxnLogIterator, TxnLogOptions,
};
use zabkeeper::proto::{Code, Epoch, TxnLogEntry, Zxid};
use zabkeeper::quorum::membership::CurrentMembership;
use zabkeeper::quorum::quorum_database::{DatabaseError, QuorumDatabase};
use zabkeeper::quorum::verifier::{QuorumVerifier, VerifierOptions};
use zabkeeper::quorum::zab::divergence::TreeDigest;
use zabkeeper::server::state::zk_database::ZkDatabase;
use zabkeeper::tree::{NoWatches, SnapshotWalk, ZxidDigest};

use crate::rng::Rng;
use crate::shared::{Step, Stop, role_over};

const DATA_DIR: &str = "/data";
const EPOCH_DIR: &str = "/data/version-2";
const ACCEPTED_EPOCH: &str = "acceptedEpoch";
const CURRENT_EPOCH: &str = "currentEpoch";
const ACTIVATED_CONFIG: &str = "activatedConfig";
/// The signature after a snapshot in the stream to a learner.
const SIGNATURE: &[u8] = b"BenWasHere";

/// An error of the disk is the end of the process, as in production. What failed is in the trace:
/// the disk was told to.
fn crash(_: impl std::fmt::Display) -> Stop {
    Stop::Crash
}

pub struct Store {
    pub disk: SimDisk,
    files: QuorumDatabase,
    pub accepted_epoch: Epoch,
    pub current_epoch: Epoch,
    /// The version of the newest configuration that is known to be committed; 0 if there is none.
    pub activated_config: Zxid,
    /// The last transaction appended, and the last one synced.
    pub logged: Zxid,
    pub durable: Zxid,
    pub since_snapshot: u64,
}

impl Store {
    /// Starts with the present files. `Err` has the reason if a server would refuse to.
    pub fn open(
        disk: &SimDisk,
        config: &Arc<ServerConfig>,
        metrics: &Arc<ServerMetrics>,
        membership: &CurrentMembership,
    ) -> Result<Store, String> {
        let shared: Arc<dyn Disk> = Arc::new(disk.clone());
        let log = TxnLogOptions { pre_alloc_bytes: 4096, ..TxnLogOptions::default() };
        let options = SnapLogOptions { log, ..SnapLogOptions::default() };
        let data = Path::new(DATA_DIR);
        let snap_log = FileTxnSnapLog::new(shared, data, data, options).map_err(text)?;
        let files = QuorumDatabase::load(snap_log, config, metrics, membership).map_err(text)?;
        let last = files.last_logged_zxid();
        let mut store = Store {
            disk: disk.clone(),
            files,
            accepted_epoch: Epoch(0),
            current_epoch: Epoch(0),
            activated_config: Zxid(0),
            logged: last,
            durable: last,
            since_snapshot: 0,
        };
        store.load_epochs()?;
        Ok(store)
    }

    /// A mutant's action before a start: cuts off unreadable records in older logs, so that the
    /// next log continues from there.
    pub fn cut_damage_off(disk: &SimDisk) {
        let shared: Arc<dyn Disk> = Arc::new(disk.clone());
        while let Ok(mut entries) = TxnLogIterator::new(&shared, Path::new(EPOCH_DIR), Zxid(0)) {
            let error = entries.find_map(Result::err);
            let Some(PersistenceError::DamagedLog { path, offset, .. }) = error else { return };
            disk.cut_log(&path, offset, &[]).unwrap();
        }
    }

    /// Flips a bit in an older log, mostly near its end. Returns the file and the byte, if there is
    /// such a log. `is_hidden`: only a log that the next start reads, and after which another epoch
    /// begins. The zxids alone do not show then that something is missing.
    pub fn rot(disk: &SimDisk, rng: &mut Rng, is_hidden: bool) -> Option<String> {
        let dir = Path::new(EPOCH_DIR);
        let snapshot = numbered(disk, "snapshot.").last().map_or(Zxid(0), |(zxid, _)| *zxid);
        let shared: Arc<dyn Disk> = Arc::new(disk.clone());
        let hides = |log: &str, next: Zxid| {
            let last =
                TxnLogIterator::of_file(&shared, &dir.join(log)).filter_map(Result::ok).last();
            last.is_some_and(|last| last.zxid() > snapshot && last.zxid().epoch() < next.epoch())
        };
        let logs = numbered(disk, "log.");
        let older = logs.iter().zip(logs.iter().skip(1));
        let fitting: Vec<&str> = older
            .filter(|((_, name), (next, _))| !is_hidden || hides(name, *next))
            .map(|((_, name), _)| &**name)
            .collect();
        let name = fitting.get(rng.below(fitting.len() as u64) as usize)?;
        let path = dir.join(name);
        let length = disk.read(&path).ok()?.len() as u64;
        let from_end = if rng.is_one_in(4) { rng.below(length) } else { 30 + rng.below(80) };
        let offset = length.saturating_sub(from_end);
        disk.flip_bit(&path, offset as usize, rng.below(8) as u32);
        Some(format!("{name} at {offset} of {length}"))
    }

    pub fn db(&self) -> &ZkDatabase {
        &self.files.db
    }

    pub fn last_processed(&self) -> Zxid {
        self.files.db.last_processed_zxid()
    }

    pub fn digest(&self) -> u64 {
        self.files.db.tree().tree_digest()
    }

    /// As `QuorumPeer.loadDataBase`: epochs older than the log are raised (ZOOKEEPER-1653).
    fn load_epochs(&mut self) -> Result<(), String> {
        let of_log = self.logged.epoch();
        let current = self.read_number(CURRENT_EPOCH)?.map(Epoch);
        self.current_epoch = current.unwrap_or(of_log).max(of_log);
        if current != Some(self.current_epoch) {
            self.write_number(CURRENT_EPOCH, self.current_epoch.0).map_err(text)?;
        }
        let accepted = self.read_number(ACCEPTED_EPOCH)?.map(Epoch);
        self.accepted_epoch = accepted.unwrap_or(of_log).max(self.current_epoch);
        if accepted != Some(self.accepted_epoch) {
            self.write_number(ACCEPTED_EPOCH, self.accepted_epoch.0).map_err(text)?;
        }
        self.activated_config = self.read_number(ACTIVATED_CONFIG)?.map_or(Zxid(0), Zxid);
        Ok(())
    }

    fn read_number(&self, name: &str) -> Result<Option<i64>, String> {
        match self.disk.read(&Path::new(EPOCH_DIR).join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(text(error)),
            Ok(bytes) => {
                let number = std::str::from_utf8(&bytes).ok().and_then(|text| text.parse().ok());
                number.map(Some).ok_or_else(|| format!("{name} holds {bytes:?}"))
            }
        }
    }

    /// As `AtomicFileOutputStream`, with the directory synced.
    fn write_number(&self, name: &str, number: i64) -> io::Result<()> {
        let dir = Path::new(EPOCH_DIR);
        let (temporary, target) = (dir.join(format!("{name}.tmp")), dir.join(name));
        let mut file = self.disk.create(&temporary)?;
        file.write(number.to_string().as_bytes())?;
        file.sync()?;
        drop(file);
        self.disk.rename(&temporary, &target)?;
        self.disk.sync_dir(dir)
    }

    pub fn set_accepted_epoch(&mut self, epoch: Epoch) -> Step {
        self.write_number(ACCEPTED_EPOCH, epoch.0).map_err(crash)?;
        self.accepted_epoch = epoch;
        Ok(())
    }

    pub fn set_current_epoch(&mut self, epoch: Epoch) -> Step {
        self.write_number(CURRENT_EPOCH, epoch.0).map_err(crash)?;
        self.current_epoch = epoch;
        Ok(())
    }

    pub fn set_activated_config(&mut self, version: Zxid) -> Step {
        self.write_number(ACTIVATED_CONFIG, version.0).map_err(crash)?;
        self.activated_config = version;
        Ok(())
    }

    /// Appends to the log; durable with the next [`sync`](Self::sync).
    pub fn append(&mut self, entry: &TxnLogEntry) -> Step {
        self.files.snap_log.append(entry).map_err(crash)?;
        self.logged = entry.zxid();
        self.since_snapshot += 1;
        Ok(())
    }

    pub fn sync(&mut self) -> Step {
        self.files.snap_log.commit().map_err(crash)?;
        self.durable = self.logged;
        Ok(())
    }

    /// Applies to the tree, to the table of sessions, and adds to the committed log, in the order
    /// in which `FinalRequestProcessor` publishes them. The code for the reply.
    pub fn apply(&mut self, entry: &Arc<TxnLogEntry>, keeps_committed: bool) -> Code {
        let db = &self.files.db;
        let code = db.tree_mut().process_txn(entry, &mut NoWatches).code;
        if keeps_committed {
            db.add_committed([Arc::clone(entry)]);
        }
        code
    }

    /// Applies the logged transactions that the tree lacks (`fastForwardDataBase`).
    pub fn fast_forward(&mut self) -> Step {
        let last = self.files.fast_forward().map_err(crash)?;
        (self.logged, self.durable) = (last, last);
        Ok(())
    }

    /// Reloads everything from the disk.
    pub fn reload(&mut self) -> Step {
        let last = self.files.reload().map_err(crash)?;
        (self.logged, self.durable) = (last, last);
        Ok(())
    }

    /// The configuration that the last reconfiguration in the log proposes, if it is newer than the
    /// active one.
    pub fn logged_config(&self) -> Option<QuorumVerifier> {
        self.files.logged_config(&VerifierOptions::default())
    }

    /// Keeps the configuration of NEWLEADER for the snapshot that replaces the log.
    pub fn keep_config(&mut self, config: &QuorumVerifier) {
        self.files.keep_config(config);
    }

    /// Shows the active configuration to clients.
    pub fn show_config(&self) {
        self.files.show_config();
    }

    /// A new leader's epoch begins: the next transaction is the first of it.
    pub fn begin_epoch(&mut self, zxid: Zxid) {
        self.files.set_last_processed_zxid(zxid);
    }

    /// The digest that a leader sends at this moment.
    pub fn tree_digest(&self) -> Option<TreeDigest> {
        let now = self.files.db.tree().digest_now()?;
        Some(TreeDigest {
            zxid: now.zxid,
            version: now.digest_version,
            digest: now.digest,
            is_confirmed: false,
        })
    }

    /// Compares the tree with a leader's digest. Returns false if they differ.
    pub fn expect_digest(&self, told: TreeDigest) -> bool {
        let TreeDigest { zxid, version: digest_version, digest, .. } = told;
        self.files.db.tree_mut().expect_digest(ZxidDigest { zxid, digest_version, digest })
    }

    /// An empty tree, in memory: the leader sends its whole history.
    pub fn start_from_nothing(&mut self) -> Step {
        self.files.start_from_nothing().map_err(crash)
    }

    /// Forgets everything after `zxid`. The role ends when the files do not reach so far back.
    pub fn truncate(&mut self, zxid: Zxid) -> Step {
        match self.files.truncate_log(zxid) {
            Ok(()) => {}
            Err(DatabaseError::Persistence(error)) => return Err(crash(error)),
            Err(error) => return role_over(error),
        }
        (self.logged, self.durable) = (zxid, zxid);
        Ok(())
    }

    /// Writes a snapshot of the tree; the log goes on in a new file.
    pub fn write_snapshot(&mut self) -> Step {
        self.files.take_snapshot_synced().map_err(crash)?;
        self.since_snapshot = 0;
        self.logged = self.logged.max(self.last_processed());
        self.durable = self.logged;
        Ok(())
    }

    /// A snapshot of the tree takes the place of everything on the disk.
    pub fn replace_files(&mut self) -> Step {
        self.files.write_replacement().map_err(crash)?;
        self.files.snap_log.finish_replacement().map_err(crash)?;
        self.since_snapshot = 0;
        self.logged = self.last_processed();
        self.durable = self.logged;
        Ok(())
    }

    /// A snapshot for a learner begins now.
    pub fn begin_walk(&self) -> SnapshotWalk {
        self.files.db.tree().begin_walk()
    }

    /// Tree and sessions as a leader streams them: the sessions, then the tree, then a signature.
    /// The tree may have gone on since the walk began: the snapshot is fuzzy.
    pub fn snapshot_stream(&self, walk: &mut SnapshotWalk) -> Arc<[u8]> {
        let db = &self.files.db;
        let mut out = Vec::new();
        let mut sessions: Vec<_> = db.sessions().into_iter().collect();
        sessions.sort();
        out.extend_from_slice(&(sessions.len() as u32).to_be_bytes());
        for (id, timeout_ms) in sessions {
            out.extend_from_slice(&id.0.to_be_bytes());
            out.extend_from_slice(&timeout_ms.to_be_bytes());
        }
        let tree = db.tree();
        // A tree that nobody replaces can be walked to its end.
        while !tree.walk_chunk(walk, &mut out, 64).unwrap() {}
        out.extend_from_slice(&(SIGNATURE.len() as u32).to_be_bytes());
        out.extend_from_slice(SIGNATURE);
        out.into()
    }

    /// Takes over a leader's tree, in memory only.
    pub fn load_stream(&mut self, mut stream: &[u8], zxid: Zxid) -> Step {
        match self.files.deserialize_snapshot(&mut stream, zxid) {
            Ok(()) => Ok(()),
            Err(DatabaseError::Persistence(error)) => Err(crash(error)),
            Err(error) => role_over(error),
        }
    }

    /// The log from the file with `zxid` on, up to `until`; for learners that are far behind.
    pub fn read_log(&self, zxid: Zxid, until: Zxid) -> Result<Vec<Arc<TxnLogEntry>>, String> {
        let mut found = Vec::new();
        let mut entries = self.files.snap_log.read_txn_log(zxid).map_err(text)?;
        while let Some(entry) = entries.next_of_history().map_err(text)? {
            if entry.zxid() > until {
                break;
            }
            found.push(Arc::new(entry));
        }
        Ok(found)
    }
}

/// The files with this prefix and a zxid in their names, oldest first.
fn numbered(disk: &SimDisk, prefix: &str) -> Vec<(Zxid, String)> {
    let zxid_of = |name: &str| i64::from_str_radix(name.strip_prefix(prefix)?, 16).ok();
    let names = disk.list(Path::new(EPOCH_DIR)).unwrap_or_default();
    let mut files: Vec<(Zxid, String)> =
        names.into_iter().filter_map(|name| Some((Zxid(zxid_of(&name)?), name))).collect();
    files.sort();
    files
}

fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}
