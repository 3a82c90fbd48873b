//! `TxnLogger`: logs the proposals of an ensemble, on the SyncThread (Java: the `SyncRequestProcessor`
//! of a leader or learner, and `logRequest`).
//!
//! The thread that has the proposals encodes their records. The SyncThread gets these as one piece
//! and needs nothing else of the transactions, so their memory stays in the caches of the cores that
//! work with them.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::common::millis::ElapsedMs;
use crate::common::sync::linked_blocking_queue::Sender;
use crate::common::sync::{Mutex, Rank};
use crate::common::thread::OwnedThread;
use crate::common::time;
use crate::metrics::WriteClock;
use crate::persistence::{FileTxnSnapLog, LogRecords, PersistenceError};
use crate::proto::{TxnLogEntry, Zxid};
use crate::server::chain::flush_policy::FlushPolicy;
use crate::server::chain::sync_request_processor::{self, LogHolder, ToLog};
use crate::server::state::zookeeper_server::ZooKeeperServer;

/// A transaction that is on the disk.
#[derive(Debug, Clone, Copy)]
pub struct SyncedTxn {
    /// Its zxid.
    pub zxid: Zxid,
    /// When it was made, by the leader's wall clock.
    pub time_ms: i64,
}

/// Makes durable what must be so before later proposals are logged. An error ends the process.
pub type BeforeAppend = dyn Fn() -> Result<(), PersistenceError> + Send + Sync;

/// Proposals that are logged together.
struct TxnBatch {
    before_append: Arc<BeforeAppend>,
    /// `None` once they are appended.
    records: Option<LogRecords>,
    txns: Vec<SyncedTxn>,
    /// See [`TxnLogger`].
    queued: Arc<AtomicUsize>,
    queued_ms: ElapsedMs,
    clock: WriteClock,
}

impl ToLog for TxnBatch {
    fn append_to(&mut self, log: &mut FileTxnSnapLog) -> Result<(), PersistenceError> {
        (self.before_append)()?;
        self.records.take().map_or(Ok(()), |records| log.append_records(records))
    }

    fn txns(&self) -> usize {
        self.txns.len()
    }

    fn requests(&self) -> usize {
        self.txns.len()
    }

    fn leave_queue(&self, _remaining: usize) -> usize {
        self.queued.fetch_sub(self.txns.len(), Ordering::Relaxed)
    }

    fn queued_ms(&self) -> ElapsedMs {
        self.queued_ms
    }

    fn clock(&mut self) -> &mut WriteClock {
        &mut self.clock
    }
}

/// The running SyncThread. Dropping it ends the thread as well.
pub struct TxnLogger {
    before_append: Arc<BeforeAppend>,
    server: Arc<ZooKeeperServer>,
    /// The number of transactions in the queue, for a metric.
    queued: Arc<AtomicUsize>,
    queue: Mutex<Option<Sender<TxnBatch>>>,
    thread: Mutex<Option<OwnedThread>>,
}

impl TxnLogger {
    /// Starts the thread with the log of `holder`. It calls `acknowledge` with transactions that have
    /// become durable, in their order.
    pub fn start(
        server: &Arc<ZooKeeperServer>,
        holder: &LogHolder,
        before_append: Arc<BeforeAppend>,
        mut acknowledge: impl FnMut(&[SyncedTxn]) + Send + 'static,
    ) -> io::Result<TxnLogger> {
        let next = move |batches: &mut Vec<TxnBatch>| {
            let mut batches = batches.drain(..);
            // Mostly there is one batch for a sync.
            let mut txns = batches.next().map(|batch| batch.txns).unwrap_or_default();
            batches.for_each(|batch| txns.extend_from_slice(&batch.txns));
            acknowledge(&txns);
        };
        let (queue, thread) = sync_request_processor::start_thread(server, holder, next)?;
        Ok(TxnLogger {
            before_append,
            server: Arc::clone(server),
            queued: Arc::default(),
            queue: Mutex::new(Rank::Inbox, Some(queue)),
            thread: Mutex::new(Rank::Inbox, Some(thread)),
        })
    }

    /// Logs proposals after all earlier ones. Only one thread at a time may call this. Never waits.
    pub fn log(&self, entries: &[Arc<TxnLogEntry>]) {
        // No flush may have more than these. 0 means no limit.
        let limit = match FlushPolicy::of(self.server.live_settings()).max_batch_size {
            0 => usize::MAX,
            limit => limit,
        };
        entries.chunks(limit).for_each(|batch| self.log_batch(batch));
    }

    fn log_batch(&self, entries: &[Arc<TxnLogEntry>]) {
        let now_ns = time::elapsed_ns();
        let logged =
            |entry: &Arc<TxnLogEntry>| SyncedTxn { zxid: entry.zxid(), time_ms: entry.header.time };
        let batch = TxnBatch {
            before_append: Arc::clone(&self.before_append),
            records: Some(LogRecords::of(entries.iter().map(|entry| &**entry))),
            txns: entries.iter().map(logged).collect(),
            queued: Arc::clone(&self.queued),
            queued_ms: ElapsedMs::from_ns(now_ns),
            clock: WriteClock::start(now_ns),
        };
        self.queued.fetch_add(entries.len(), Ordering::Relaxed);
        if let Some(queue) = &*self.queue.lock() {
            let _ = queue.send(batch); // The thread has failed, which ends the process.
        }
    }

    /// Logs everything that is queued, and ends the thread.
    pub fn shutdown(&self) {
        let queue = self.queue.lock().take();
        drop(queue);
        let thread = self.thread.lock().take();
        drop(thread);
    }
}
