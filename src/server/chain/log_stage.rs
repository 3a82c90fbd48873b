//! The log of a standalone server, as a stage: between the thread that checks requests and the one that
//! owns the log.
//!
//! `Prep` encodes the log records of a batch while its transactions are in its core's cache. The
//! SyncThread gets them as one piece, and touches no request before all are on the disk.

#![expect(clippy::vec_box, reason = "requests move from queue to queue, and are large")]

use std::io;
use std::sync::Arc;

use super::request_processor::RequestProcessor;
use super::sync_request_processor::{LogBatch, LogHolder, SyncRequestProcessor};
use crate::persistence::LogRecords;
use crate::request::Request;
use crate::state::zookeeper_server::ZooKeeperServer;

struct LogStage {
    sync: SyncRequestProcessor<Box<Request>>,
    next: Arc<dyn RequestProcessor>,
}

/// Starts the SyncThread with the log of `holder`. It passes requests on to `next` once all
/// transactions up to them are durable.
pub fn start(
    server: &Arc<ZooKeeperServer>,
    holder: &LogHolder,
    next: Arc<dyn RequestProcessor>,
) -> io::Result<Arc<dyn RequestProcessor>> {
    let to = Arc::clone(&next);
    let pass_on = move |batches: &mut Vec<LogBatch<Box<Request>>>| {
        let mut requests = Vec::with_capacity(batches.iter().map(|batch| batch.items.len()).sum());
        for mut batch in batches.drain(..) {
            for request in &mut batch.items {
                request.outcome.clock.follow(&batch.clock);
            }
            requests.append(&mut batch.items);
        }
        to.process_requests(&mut requests);
    };
    let sync = SyncRequestProcessor::start(server, holder, None, pass_on)?;
    Ok(Arc::new(LogStage { sync, next }))
}

/// Encodes the records of `requests`; `None` if there are no requests.
fn batch_of(requests: Vec<Box<Request>>) -> Option<LogBatch<Box<Request>>> {
    let first = requests.first()?;
    let (queued_ms, clock) = (first.outcome.queued_ms, first.outcome.clock);
    let entries = || requests.iter().filter_map(|request| request.outcome.entry.as_ref());
    let txns = entries().count();
    let records = (txns > 0).then(|| LogRecords::of(entries()));
    Some(LogBatch { may_wait: false, items: requests, txns, records, queued_ms, clock })
}

impl RequestProcessor for LogStage {
    fn process_requests(&self, requests: &mut Vec<Box<Request>>) {
        // Reads in front of the first transaction need not wait for the disk.
        let first_txn = requests.iter().position(|request| request.outcome.entry.is_some());
        let reads = first_txn.unwrap_or(requests.len());
        let mut remaining = requests.split_off(reads);
        let mut batches = vec![std::mem::take(requests)];
        let limit = self.sync.items_max();
        while remaining.len() > limit {
            let rest = remaining.split_off(limit);
            batches.push(std::mem::replace(&mut remaining, rest));
        }
        batches.push(remaining);
        // Encoded before the queue is locked.
        self.sync.send_all(batches.into_iter().filter_map(batch_of).collect::<Vec<_>>());
    }

    fn shutdown(&self) {
        self.sync.shutdown();
        self.next.shutdown();
    }
}
