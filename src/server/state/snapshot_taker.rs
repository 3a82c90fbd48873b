//! Takes snapshots in the background, on its own thread (`Snapshot Thread`).
//!
//! It walks the tree in chunks under the read guard, and compresses and writes without it. So no
//! writer waits longer than for one chunk.
//!
//! Different from Java, where a server ends if it cannot write a snapshot. The logs hold the same
//! data, so this server logs the failure, counts it and tries again. The thread lives as long as
//! its role, because the kernel may refuse a new thread just when a snapshot is due.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded, unbounded};

use super::zk_database::ZkDatabase;
use crate::common::config::{ServerConfig, StorageSettings};
use crate::common::sync::{Mutex, Rank};
use crate::common::thread::{self, OwnedThread, ServerListener};
use crate::common::time;
use crate::metrics::ServerMetrics;
use crate::persistence::{
    FileSnap, Pace, PersistenceError, SnapshotInfo, SnapshotSource, SnapshotTrailer, TreeSnapshot,
    purge,
};
use crate::tree::DataTree;

/// The wait after the first failure. Each further wait is twice as long.
const FIRST_RETRY: Duration = Duration::from_secs(1);
/// The longest wait between two attempts.
const LAST_RETRY: Duration = Duration::from_secs(300);

/// The snapshots of a server, one at a time. Any thread may start one. Dropping this waits for the
/// current one.
pub struct SnapshotTaker {
    job: Arc<Job>,
    listener: Arc<dyn ServerListener>,
    worker: Mutex<Option<Worker>>,
}

/// The parts that snapshots need.
pub struct SnapshotParts {
    /// The target of the snapshots.
    pub snap: Arc<FileSnap>,
    /// The directory of the logs, for a purge when the disk is full.
    pub log_dir: PathBuf,
    /// The state.
    pub db: Arc<ZkDatabase>,
    /// The settings.
    pub config: Arc<ServerConfig>,
    pub metrics: Arc<ServerMetrics>,
}

/// The order of the fields matters: the thread ends when the sender is dropped.
struct Worker {
    orders: Sender<SnapshotTask>,
    _thread: OwnedThread,
}

/// A task of the thread.
enum SnapshotTask {
    /// Write a snapshot, and try again until it is written.
    Due,
    /// Write one at once, and send the result to somebody who waits for it.
    Wanted(Sender<Result<SnapshotInfo, PersistenceError>>),
}

/// The thread's data and progress.
struct Job {
    parts: SnapshotParts,
    phase: Mutex<Phase>,
    /// Whether to abandon the current snapshot.
    is_cancelled: AtomicBool,
    /// Whether the end of the server waits for the current snapshot.
    is_awaited: AtomicBool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Idle,
    Writing,
    /// The last attempt has failed, and another will follow.
    Waiting,
}

impl SnapshotTaker {
    /// Starts the thread, which then waits. `listener` hears of a panic.
    pub fn new(parts: SnapshotParts, listener: Arc<dyn ServerListener>) -> Self {
        let phase = Mutex::new(Rank::Leaf, Phase::Idle);
        let taker = SnapshotTaker {
            job: Arc::new(Job {
                parts,
                phase,
                is_cancelled: false.into(),
                is_awaited: false.into(),
            }),
            listener,
            worker: Mutex::new(Rank::Leaf, None),
        };
        // Start the thread now, because the kernel may refuse it later. If it refuses now, try
        // again later.
        if let Ok(worker) = taker.start_worker() {
            *taker.worker.lock() = Some(worker);
        }
        taker
    }

    fn start_worker(&self) -> io::Result<Worker> {
        let (orders, ordered) = unbounded();
        let job = Arc::clone(&self.job);
        let thread = thread::spawn_critical(
            "Snapshot Thread",
            thread::COMPRESSING_STACK_BYTES,
            &self.listener,
            move || {
                job.run(&ordered);
                Ok(())
            },
        )?;
        Ok(Worker { orders, _thread: thread })
    }

    /// The newest snapshot that was read or written.
    pub fn last(&self) -> Option<SnapshotInfo> {
        self.job.parts.snap.last_snapshot_info()
    }

    /// Starts a snapshot of the current state, or of a slightly later one. Returns false if one is
    /// in progress. If writing it fails, it is tried again until it succeeds.
    pub fn start(&self) -> bool {
        {
            let mut phase = self.job.phase.lock();
            match *phase {
                Phase::Idle => *phase = Phase::Writing,
                Phase::Writing => return false,
                Phase::Waiting => return true,
            }
        }
        match self.orders() {
            Ok(orders) => {
                let _ = orders.send(SnapshotTask::Due); // It has panicked: the server is stopping.
            }
            Err(error) => {
                *self.job.phase.lock() = Phase::Idle;
                self.job.parts.metrics.snapshot_error_count.increment();
                log::error!(
                    "Cannot start a thread to write a snapshot: {error}. The logs are kept; the next \
                     snapshot is tried when it is due"
                );
            }
        }
        true
    }

    /// Takes a snapshot of the current state and waits for it. Errors: it cannot be written, or the
    /// server is ending.
    pub fn take(&self) -> io::Result<SnapshotInfo> {
        let ending = || io::Error::other("the server is ending");
        let (reply, result) = bounded(1);
        // Without a thread the role is over, so do not start another one.
        let orders = self.worker.lock().as_ref().map(|worker| worker.orders.clone());
        orders
            .and_then(|orders| orders.send(SnapshotTask::Wanted(reply)).ok())
            .ok_or_else(ending)?;
        result.recv().map_err(|_| ending())?.map_err(io::Error::other)
    }

    /// Whether a snapshot is in progress that was started by [`start`](Self::start).
    pub fn is_writing(&self) -> bool {
        *self.job.phase.lock() == Phase::Writing
    }

    /// Whether the last attempt failed and another will follow. Until then do not begin a new log,
    /// because that would reserve scarce disk space.
    pub fn is_waiting(&self) -> bool {
        *self.job.phase.lock() == Phase::Waiting
    }

    /// The channel to the thread, which is started if necessary.
    fn orders(&self) -> io::Result<Sender<SnapshotTask>> {
        if let Some(worker) = &*self.worker.lock() {
            return Ok(worker.orders.clone());
        }
        let worker = self.start_worker()?;
        let orders = worker.orders.clone();
        *self.worker.lock() = Some(worker);
        Ok(orders)
    }

    /// Waits for the current snapshot. If it fails, it is not tried again.
    pub fn wait(&self) {
        self.job.is_awaited.store(true, Ordering::Relaxed);
        let worker = self.worker.lock().take();
        drop(worker);
    }

    /// Abandons the current snapshot, removes its file and waits for that. Call this at the end of
    /// a role, before the tree takes in transactions that were logged but perhaps never committed:
    /// a snapshot must not hold transactions that may be truncated later.
    pub fn cancel(&self) {
        self.job.is_cancelled.store(true, Ordering::Relaxed);
        self.wait();
    }
}

impl Job {
    /// Takes orders until the sender is dropped.
    fn run(&self, orders: &Receiver<SnapshotTask>) {
        while let Ok(order) = orders.recv() {
            if let SnapshotTask::Wanted(reply) = order {
                self.answer(&reply);
                continue;
            }
            let mut failures = 0;
            while let Err(error) = self.write_snapshot() {
                if self.is_cancelled.load(Ordering::Relaxed) {
                    log::info!("Snapshot abandoned");
                    return;
                }
                self.parts.metrics.snapshot_error_count.increment();
                if failures == 0 && is_full(&error) && self.purge_old_files() {
                    log::warn!(
                        "Snapshot not written: {error}. Trying again after purging old files"
                    );
                    failures = 1;
                    continue;
                }
                let wait = retry_delay(failures);
                failures += 1;
                log::error!(
                    "Snapshot not written: {error}. The server goes on, but the transaction logs grow and \
                     none of them can be purged until a snapshot is written; trying again in {} s",
                    wait.as_secs()
                );
                *self.phase.lock() = Phase::Waiting;
                match orders.recv_timeout(wait) {
                    Err(RecvTimeoutError::Disconnected) => return,
                    Ok(SnapshotTask::Wanted(reply)) => self.answer(&reply),
                    Ok(SnapshotTask::Due) | Err(RecvTimeoutError::Timeout) => {}
                }
                *self.phase.lock() = Phase::Writing;
            }
            *self.phase.lock() = Phase::Idle;
        }
    }

    fn answer(&self, reply: &Sender<Result<SnapshotInfo, PersistenceError>>) {
        // The server ends. It waits for the current snapshot, but not for each one that was asked for.
        if self.is_awaited.load(Ordering::Relaxed) {
            return;
        }
        let result = self.write_snapshot();
        if result.is_err() {
            self.parts.metrics.snapshot_error_count.increment();
        }
        let _ = reply.send(result); // The thread that waited may have gone.
    }

    fn write_snapshot(&self) -> Result<SnapshotInfo, PersistenceError> {
        let SnapshotParts { snap, db, config, metrics, .. } = &self.parts;
        write_snapshot(db, snap, &config.storage, metrics, &self.is_cancelled, &self.is_awaited)
    }

    /// Removes the files that the purge task would remove later, if there is such a task. Returns
    /// whether there were any.
    fn purge_old_files(&self) -> bool {
        let SnapshotParts { snap, log_dir, config, .. } = &self.parts;
        if config.purge.interval.duration().is_none() {
            return false;
        }
        let count = usize::try_from(config.purge.snap_retain_count).unwrap_or(0);
        match purge(snap.disk(), log_dir, snap.snap_dir(), count) {
            Ok(removed) => !removed.is_empty(),
            Err(error) => {
                log::error!("Error occurred while purging. {error}");
                false
            }
        }
    }
}

/// The wait after a failure. `failures` is the number of earlier ones.
fn retry_delay(failures: u32) -> Duration {
    FIRST_RETRY.saturating_mul(2_u32.saturating_pow(failures)).min(LAST_RETRY)
}

/// Whether the disk is full.
fn is_full(error: &PersistenceError) -> bool {
    let PersistenceError::Io { source, .. } = error else { return false };
    matches!(source.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Writes a snapshot durably. Its name is the last transaction that is certain to be in it.
pub fn take_snapshot(
    db: &ZkDatabase,
    snap: &FileSnap,
    settings: &StorageSettings,
    metrics: &ServerMetrics,
) -> Result<SnapshotInfo, PersistenceError> {
    write_snapshot(db, snap, settings, metrics, &AtomicBool::new(false), &AtomicBool::new(true))
}

/// A source that fails as soon as the snapshot is abandoned.
struct Cancellable<'a, S> {
    source: S,
    is_cancelled: &'a AtomicBool,
    is_awaited: &'a AtomicBool,
}

impl<S: SnapshotSource> SnapshotSource for Cancellable<'_, S> {
    fn next_chunk(&mut self, out: &mut Vec<u8>) -> std::io::Result<bool> {
        if self.is_cancelled.load(Ordering::Relaxed) {
            return Err(std::io::Error::other("the snapshot is not wanted any more"));
        }
        self.source.next_chunk(out)
    }

    fn trailer(&mut self) -> SnapshotTrailer {
        self.source.trailer()
    }

    fn pace(&self) -> Pace {
        if self.is_awaited.load(Ordering::Relaxed) { Pace::Urgent } else { Pace::Polite }
    }
}

fn write_snapshot(
    db: &ZkDatabase,
    snap: &FileSnap,
    settings: &StorageSettings,
    metrics: &ServerMetrics,
    is_cancelled: &AtomicBool,
    is_awaited: &AtomicBool,
) -> Result<SnapshotInfo, PersistenceError> {
    let started_ms = time::elapsed_ms();
    let with_tree = |act: &mut dyn FnMut(&DataTree)| act(&db.tree());
    let has_last_zxid_section = settings.serialize_last_processed_zxid_enabled;
    // First the zxid, then the sessions, then the nodes. Replaying from the zxid repairs later
    // parts.
    let source = TreeSnapshot::begin(with_tree, has_last_zxid_section).map_err(|source| {
        PersistenceError::Io { action: "walk", path: snap.snap_dir().to_owned(), source }
    })?;
    let (sessions, zxid) = (db.sessions(), source.zxid());
    let info =
        snap.serialize(zxid, &sessions, &mut Cancellable { source, is_cancelled, is_awaited })?;
    let elapsed_ms = time::elapsed_ms() - started_ms;
    log::info!("Snapshot taken in {elapsed_ms} ms: {}", info.path.display());
    metrics.snapshottime.add(elapsed_ms);
    Ok(info)
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;
    use std::path::Path;

    use super::*;
    use crate::common::os::exit_code::ExitCode;
    use crate::persistence::StreamMode;
    use crate::persistence::sim_disk::SimDisk;
    use crate::tree::TreeOptions;

    #[test]
    fn waits_between_tries_grow_up_to_a_limit() {
        let seconds = [0, 1, 2, 8, 9, 31, 32, u32::MAX].map(|n| retry_delay(n).as_secs());
        assert_eq!(seconds, [1, 2, 4, 256, 300, 300, 300, 300]);
    }

    #[test]
    fn a_snapshot_that_is_given_up_leaves_nothing() {
        let disk = SimDisk::default();
        let snap = FileSnap::new(Arc::new(disk.clone()), "/snap".into(), StreamMode::Checked);
        let db = ZkDatabase::new(DataTree::new(TreeOptions::default()), HashMap::new());
        let (settings, metrics) = (StorageSettings::default(), ServerMetrics::default());
        let path = Path::new("/snap/snapshot.0");
        let yes = AtomicBool::new(true);
        assert!(write_snapshot(&db, &snap, &settings, &metrics, &yes, &yes).is_err());
        assert!(disk.read(path).is_err());
        take_snapshot(&db, &snap, &settings, &metrics).unwrap();
        assert!(disk.read(path).is_ok());
    }

    struct IgnoringListener;

    impl ServerListener for IgnoringListener {
        fn notify_stopping(&self, thread: &str, _: ExitCode, why: &str) {
            panic!("{thread}: {why}");
        }
    }

    #[test]
    fn a_snapshot_on_demand_is_there_when_the_call_returns() {
        let disk = SimDisk::default();
        let disk = Arc::new(disk.clone());
        let parts = SnapshotParts {
            snap: Arc::new(FileSnap::new(disk, "/snap".into(), StreamMode::Checked)),
            log_dir: "/log".into(),
            db: Arc::new(ZkDatabase::new(DataTree::new(TreeOptions::default()), HashMap::new())),
            config: Arc::default(),
            metrics: Arc::default(),
        };
        let taker = SnapshotTaker::new(parts, Arc::new(IgnoringListener));
        let taken = taker.take().unwrap();
        assert_eq!(taker.last().unwrap().path, taken.path);
        // At the end of the role nobody may wait for ever, and nothing more may be written.
        taker.cancel();
        assert!(taker.take().is_err());
    }
}
