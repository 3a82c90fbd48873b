//! The log of a standalone server, as a stage: between the thread that checks requests and the one that
//! owns the log.
//!
//! `Prep` encodes the log records of a batch while its transactions are in its core's cache. The
//! SyncThread gets them as one piece, and touches no request before all are on the disk.

#![expect(clippy::vec_box, reason = "requests move from queue to queue, and are large")]

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::flush_policy::FlushPolicy;
use super::request_processor::RequestProcessor;
use super::stage::Stage;
use super::sync_request_processor::{LogHolder, ToLog, start_thread};
use crate::common::millis::ElapsedMs;
use crate::metrics::WriteClock;
use crate::persistence::{FileTxnSnapLog, LogRecords, PersistenceError};
use crate::server::request::Request;
use crate::server::state::zookeeper_server::ZooKeeperServer;

/// Requests that were checked together.
struct RequestBatch {
    requests: Vec<Box<Request>>,
    /// The number of transactions among them.
    txns: usize,
    /// `None` if there are no transactions, or once they are appended.
    records: Option<LogRecords>,
    /// See [`SyncRequestProcessor`].
    queued: Arc<AtomicUsize>,
    queued_ms: ElapsedMs,
    clock: WriteClock,
}

impl ToLog for RequestBatch {
    fn append_to(&mut self, log: &mut FileTxnSnapLog) -> Result<(), PersistenceError> {
        self.records.take().map_or(Ok(()), |records| log.append_records(records))
    }

    fn txns(&self) -> usize {
        self.txns
    }

    fn requests(&self) -> usize {
        self.requests.len()
    }

    fn leave_queue(&self, _queued_after: usize) -> usize {
        self.queued.fetch_sub(self.requests.len(), Ordering::Relaxed)
    }

    fn queued_ms(&self) -> ElapsedMs {
        self.queued_ms
    }

    fn clock(&mut self) -> &mut WriteClock {
        &mut self.clock
    }
}

/// The running SyncThread of a standalone server.
struct SyncRequestProcessor {
    server: Arc<ZooKeeperServer>,
    /// The number of requests in the queue, for a metric.
    queued: Arc<AtomicUsize>,
    stage: Stage<RequestBatch>,
}

/// Starts the SyncThread with the log of `holder`. It passes requests on to `next` once all
/// transactions up to them are durable.
pub fn start(
    server: &Arc<ZooKeeperServer>,
    holder: &LogHolder,
    next: Arc<dyn RequestProcessor>,
) -> io::Result<Arc<dyn RequestProcessor>> {
    let to = Arc::clone(&next);
    let (queue, thread) = start_thread(server, holder, move |batches: &mut Vec<RequestBatch>| {
        let mut requests = Vec::with_capacity(batches.iter().map(ToLog::requests).sum());
        for mut batch in batches.drain(..) {
            for request in &mut batch.requests {
                request.outcome.clock.follow(&batch.clock);
            }
            requests.append(&mut batch.requests);
        }
        to.process_requests(&mut requests);
    })?;
    let (server, queued) = (Arc::clone(server), Arc::default());
    Ok(Arc::new(SyncRequestProcessor { server, queued, stage: Stage::new(queue, thread, next) }))
}

impl SyncRequestProcessor {
    fn batch(&self, requests: Vec<Box<Request>>) -> Option<RequestBatch> {
        let first = requests.first()?;
        let (queued_ms, clock) = (first.outcome.queued_ms, first.outcome.clock);
        let entries = || requests.iter().filter_map(|request| request.outcome.entry.as_deref());
        let txns = entries().count();
        let records = (txns > 0).then(|| LogRecords::of(entries()));
        let queued = Arc::clone(&self.queued);
        queued.fetch_add(requests.len(), Ordering::Relaxed);
        Some(RequestBatch { requests, txns, records, queued, queued_ms, clock })
    }
}

impl RequestProcessor for SyncRequestProcessor {
    fn process_requests(&self, requests: &mut Vec<Box<Request>>) {
        // Reads in front of the first transaction need not wait for the disk.
        let first_txn = requests.iter().position(|request| request.outcome.entry.is_some());
        let reads = first_txn.unwrap_or(requests.len());
        let mut remaining = requests.split_off(reads);
        let mut batches = vec![std::mem::take(requests)];
        // No flush may have more than these. 0 means no limit.
        let limit = FlushPolicy::of(self.server.live_settings()).max_batch_size;
        while limit > 0 && remaining.len() > limit {
            let rest = remaining.split_off(limit);
            batches.push(std::mem::replace(&mut remaining, rest));
        }
        batches.push(remaining);
        // Encoded before the queue is locked.
        let batches: Vec<RequestBatch> =
            batches.into_iter().filter_map(|requests| self.batch(requests)).collect();
        self.stage.send_all(batches.into_iter());
    }

    fn shutdown(&self) {
        self.stage.end();
    }
}
