//! `FinalRequestProcessor`: applies transactions and answers requests.
//!
//! The thread that owns the last stage calls it with batches of requests. It puts replies and watch
//! events into the connections' outboxes while it holds the tree's write guard, and then sends them.
//! It releases the guard now and then to let readers in: see [`GuardBudget`]. During a long batch
//! selector threads send the replies so far, so that their clients go on while the rest is applied.
//! Reads do not come here if nothing of their session is in flight.
//! [`replies`](crate::server::answer::replies) has the code that both ways share.

use std::sync::Arc;

use super::guard_budget::{GuardBudget, LockHandover, operations_of};
use super::prefetch;
use super::request_processor::{RequestProcessor, ToApply};
use crate::common::time;
use crate::metrics::{WriteClock, WriteStage};
use crate::proto::txn::SessionChange;
use crate::proto::{Code, Txn, TxnLogEntry};
use crate::server::answer::audit_helper::{add_audit_log, add_deleted_ephemerals};
use crate::server::answer::connect;
use crate::server::answer::event_sink::EventSink;
use crate::server::answer::replies::{
    Answering, ReadRequest, answer_read, count_operation, last_op, send, set_watches_ahead,
};
use crate::server::answer::write_replies;
use crate::server::audit::AuditLines;
use crate::server::cnxn::server_cnxn::{ReplyBody, ServerCnxn};
use crate::server::request::{PipelinedRead, Request};
use crate::server::request_body::RequestBody;
use crate::server::state::zk_database::TreeWriter;
use crate::server::state::zookeeper_server::{State, ZooKeeperServer};
use crate::server::throttle::request_throttler::Finished;
use crate::tree::{DataTree, FoundNode, ProcessTxnResult};

/// If applying a batch takes longer than this (ns), events are sent too before it is complete.
const SEND_AFTER_NS: i64 = 10_000_000;
/// The number of connections that the applying thread flushes itself. Selector threads flush the
/// others.
const FLUSH_SELF_MAX: usize = 64;
/// While so many requests are left to apply, it is worth waking another thread for the replies so far.
const LEFT_FOR_HAND_OVER_MIN: usize = 64;

/// The last stage of every chain.
pub struct FinalRequestProcessor {
    server: Arc<ZooKeeperServer>,
}

impl FinalRequestProcessor {
    /// Applies to `server`'s tree.
    pub fn new(server: Arc<ZooKeeperServer>) -> Self {
        FinalRequestProcessor { server }
    }

    /// Applies and answers everything, in order.
    pub fn apply(&self, work: Vec<ToApply>) {
        let server = &*self.server;
        let _busy = server.stages().apply.begin(time::elapsed_ms());
        let mut unsent = Unsent::default();
        unsent.writes.reserve(work.len());
        let mut scratch = Vec::new();
        let mut audit = server.audit().map(AuditLines::new);
        let keeps_committed_log = server.db().keeps_committed_log();
        let mut committed = Vec::new();
        let mut work = work.into_iter();
        // The number of watches that the next request has set already, if it is a long setWatches.
        let mut watches_set = 0;
        let (mut handover, mut unsent_since_ns) = (LockHandover::default(), None);
        while !work.as_slice().is_empty() {
            let applied_before = unsent.writes.len();
            let mut tree = server.db().tree_mut();
            prefetch::for_final(&tree, work.as_slice());
            let (mut budget, mut answering) = (GuardBudget::default(), Answering::begin());
            let mut finished = Finished::default();
            let _guard = StopServingOnPanic(server);
            let mismatches = tree.digest_mismatches();
            let mut sink = EventSink::new(
                server.cnxns(),
                server.acl_policy(),
                server.metrics(),
                server.stats(),
                &mut unsent.notified,
            );
            while let Some(next) = work.as_slice().first() {
                if let ToApply::Request(request) = next
                    && let Some(end) = set_queued_watches_ahead(server, &tree, request, watches_set)
                {
                    let count = end - std::mem::replace(&mut watches_set, end);
                    if budget.spend(count, time::elapsed_ns) {
                        continue;
                    }
                    break;
                }
                let Some(next) = work.next() else { break };
                let mut target =
                    Target { sink: &mut sink, audit: audit.as_mut(), answering: &mut answering };
                let operations = match next {
                    ToApply::Txn(entry, found) => {
                        apply_txn(server, &mut tree, &mut target, &entry, found);
                        if entry.session_change() == Some(SessionChange::Closed) {
                            server.cnxns().close_session(entry.header.client_id);
                        }
                        let operations = operations_of(&entry.txn);
                        if keeps_committed_log {
                            committed.push(entry);
                        }
                        operations
                    }
                    ToApply::Request(mut request) => {
                        process(server, &mut tree, target, &request, watches_set, &mut scratch);
                        watches_set = 0;
                        answer_pipelined_reads(server, &tree, &request, &mut scratch);
                        if let Some(cnxn) = &request.cnxn {
                            // Not before the reply is in the outbox: see `claim_flush`.
                            if cnxn.claim_flush() {
                                unsent.answered.push(Arc::clone(cnxn));
                            }
                            if matches!(request.body, RequestBody::CloseSession) {
                                unsent.closing.push(Arc::clone(cnxn));
                            }
                            if request.outcome.entry.is_some() {
                                unsent.writes.push(request.outcome.clock);
                            }
                        }
                        server.intake().finish_one(&request, &mut finished);
                        let entry = request.outcome.entry.take();
                        let operations =
                            entry.as_ref().map_or(1, |entry| operations_of(&entry.txn))
                                + request.pipelined_reads.len();
                        if keeps_committed_log {
                            committed.extend(entry);
                        }
                        operations
                    }
                };
                if !budget.spend(operations, || answering.read_clock()) {
                    break;
                }
            }
            drop(sink);
            answering.end(server);
            server.intake().admission().release_capacity(finished);
            let mismatches = tree.digest_mismatches() - mismatches;
            let applied_ns = time::elapsed_ns();
            // After the last request the lock is free long enough anyway.
            let now_ns = work.as_slice().first().map(|_| applied_ns);
            if now_ns.is_some_and(|now_ns| handover.is_due(now_ns)) {
                tree.unlock_fair();
            } else {
                drop(tree);
            }
            for clock in unsent.writes.iter_mut().skip(applied_before) {
                clock.end(WriteStage::Apply, applied_ns);
            }
            if let Some(lines) = &mut audit {
                lines.write();
            }
            server.slow_requests().write();
            if mismatches > 0 {
                server.metrics().digest_mismatches_count.add(mismatches as i64);
            }
            if !committed.is_empty() {
                server.db().add_committed(committed.drain(..));
            }
            if let Some(now_ns) = now_ns
                && now_ns - *unsent_since_ns.get_or_insert(now_ns) > SEND_AFTER_NS
            {
                std::mem::take(&mut unsent).send(server);
                unsent_since_ns = None;
            } else if work.len() >= LEFT_FOR_HAND_OVER_MIN {
                unsent.hand_over_replies(server);
            }
        }
        unsent.send(server);
        forget_changes(server);
    }
}

/// Removes the records of changes, if the tree has all of them. Otherwise Prep does it, with the next
/// requests.
fn forget_changes(server: &ZooKeeperServer) {
    let applied = server.db().last_processed_zxid();
    if applied >= server.last_prepared() {
        let removed = server.outstanding_changes().lock().remove_applied(applied);
        server.metrics().outstanding_changes_removed.add(removed as i64);
    }
}

impl RequestProcessor for FinalRequestProcessor {
    fn process_requests(&self, requests: &mut Vec<Box<Request>>) {
        self.apply(requests.drain(..).map(ToApply::Request).collect());
    }

    fn shutdown(&self) {
        log::info!("shutdown of request processor complete");
    }
}

/// Dropped before the tree's guard, so that nobody gets answers from a half-changed tree.
struct StopServingOnPanic<'a>(&'a ZooKeeperServer);

impl Drop for StopServingOnPanic<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.set_state(State::Error);
        }
    }
}

/// Connections with unsent bytes.
#[derive(Default)]
struct Unsent {
    /// Connections with replies. They come first, so that no client waits because many others have
    /// events.
    answered: Vec<Arc<ServerCnxn>>,
    /// Connections with watch events only.
    notified: Vec<Arc<ServerCnxn>>,
    /// Connections whose sessions were closed.
    closing: Vec<Arc<ServerCnxn>>,
    /// The clocks of the clients' writes among them.
    writes: Vec<WriteClock>,
    /// Whether selector threads send everything. Once they are awake they get the rest of the batch too.
    is_handed_over: bool,
}

impl Unsent {
    /// Lets selector threads send the replies so far. The newest connection stays, because more of
    /// its requests are likely to follow.
    fn hand_over_replies(&mut self, server: &ZooKeeperServer) {
        if self.answered.len() < 2 {
            return;
        }
        self.is_handed_over = true;
        let last = self.answered.split_off(self.answered.len() - 1);
        let replies = Unsent {
            answered: std::mem::replace(&mut self.answered, last),
            notified: Vec::new(),
            closing: std::mem::take(&mut self.closing),
            writes: std::mem::take(&mut self.writes),
            is_handed_over: true,
        };
        replies.send(server);
    }

    fn send(mut self, server: &ZooKeeperServer) {
        // Do this before the client can see its reply: it may connect again at once, and the server
        // must not refuse that connection because of the one that is ending.
        for cnxn in &self.closing {
            // Some watches may stay until the connection's thread removes them. They fire without
            // effect.
            server.cnxns().forget(cnxn);
            server.db().tree().remove_watcher(cnxn.id());
            // A reconnect may have come in between. Its client must learn that the session is gone.
            server.cnxns().close_session(cnxn.session_id());
        }
        let self_max = if self.is_handed_over { 0 } else { FLUSH_SELF_MAX };
        for (index, cnxn) in self.answered.into_iter().chain(self.notified).enumerate() {
            match server.cnxns().selector(&cnxn) {
                Some(selector) if index >= self_max || cnxn.outbox().is_full() => {
                    selector.flush(cnxn);
                }
                _ => {
                    cnxn.release_flush();
                    server.cnxns().flush(&cnxn);
                }
            }
        }
        // Selector threads do not check the total.
        if server.cnxns().unsent().is_exceeded() {
            server.cnxns().close_slow_readers();
        }
        for cnxn in self.closing.iter().filter(|cnxn| cnxn.outbox().is_closing()) {
            cnxn.stop_reading();
        }
        if self.writes.is_empty() {
            return;
        }
        let sent_ns = time::elapsed_ns();
        self.writes.iter_mut().for_each(|clock| clock.end(WriteStage::Reply, sent_ns));
        // The thread that logs counts the other two, because here they are missing in an ensemble.
        let stages = [WriteStage::Queue, WriteStage::Quorum, WriteStage::Apply, WriteStage::Reply];
        for stage in stages {
            server.metrics().write_times.add_clocks(stage, &self.writes);
        }
    }
}

/// [`set_watches_ahead`] for a request of the chain, if it will be answered as a read.
fn set_queued_watches_ahead(
    server: &ZooKeeperServer,
    tree: &DataTree,
    request: &Request,
    watches_set: usize,
) -> Option<usize> {
    let is_refused = request.outcome.error.is_some() || request.outcome.is_throttled;
    let cnxn = request.cnxn.as_ref().filter(|_| !is_refused)?;
    let read = ReadRequest { watches_set, ..ReadRequest::new(cnxn, request) };
    set_watches_ahead(server, tree, &read, &request.auth_info)
}

/// The receivers of the events, log lines and connections that result from a request.
struct Target<'a, 's, 'l> {
    sink: &'a mut EventSink<'s>,
    /// `None` if the audit log is off.
    audit: Option<&'a mut AuditLines<'l>>,
    answering: &'a mut Answering,
}

/// Applies a transaction to the tree and the sessions.
fn apply_txn<'t>(
    server: &ZooKeeperServer,
    tree: &mut TreeWriter<'_>,
    Target { sink, audit, answering }: &mut Target<'_, '_, '_>,
    entry: &'t TxnLogEntry,
    found: Option<FoundNode>,
) -> ProcessTxnResult<'t> {
    if let Some(lines) = audit {
        add_deleted_ephemerals(lines, tree, entry);
    }
    let result = tree.process_found(entry, found, &mut **sink);
    sink.finish();
    match entry.session_change() {
        Some(SessionChange::Created { timeout_ms }) => {
            server.tracker().commit_session(entry.header.client_id, timeout_ms);
        }
        Some(SessionChange::Closed) => server.tracker().remove_session(entry.header.client_id),
        None => {}
    }
    if operations_of(&entry.txn) > 1 {
        answering.read_clock();
    }
    answering.applied(server, entry.header.time);
    result
}

/// Applies and answers one request.
fn process(
    server: &ZooKeeperServer,
    tree: &mut TreeWriter<'_>,
    mut target: Target<'_, '_, '_>,
    request: &Request,
    watches_set: usize,
    scratch: &mut Vec<u8>,
) {
    let result = request.outcome.entry.as_ref().map(|entry| {
        (&entry.txn, apply_txn(server, tree, &mut target, entry, request.outcome.found))
    });
    let Target { audit, answering, .. } = target;
    let is_close = matches!(request.body, RequestBody::CloseSession);
    if is_close && request.is_local_session {
        // There is no transaction for this.
        server.tracker().remove_session(request.session_id);
    }
    let Some(cnxn) = &request.cnxn else {
        if is_close {
            server.cnxns().close_session(request.session_id);
        }
        return;
    };
    if let (Some(lines), Some((_, result))) = (audit, &result) {
        add_audit_log(lines, server.acl_policy().providers(), cnxn, request, result);
    }
    let failure = failure(request);
    if failure == Some(Code::SessionMoved) {
        // The client is connected to another server now, and could take a reply from here for one
        // from there (ZOOKEEPER-710).
        cnxn.close_after_flush();
        return;
    }
    if request.outcome.is_throttled {
        send(server, tree, answering, request, cnxn, Code::ThrottledOp, &ReplyBody::default());
    } else if let (RequestBody::CreateSession { .. }, Some(session)) =
        (&request.body, &request.session)
    {
        let now_ms = time::elapsed_ms();
        server.stats().update_latency(request.created_ms, now_ms, true);
        // The reply is a connect response, but `cons` shows it as the first operation.
        let zxid = tree.last_processed_zxid();
        let op = last_op(&request.body);
        cnxn.outbox().lock().stats.responded(request.cxid, zxid, op, request.created_ms, now_ms);
        count_operation(server, &request.body);
        connect::send_connect_response(server, cnxn, Some(session));
    } else if let Some((txn, result)) = &result {
        if let (Some(path_stats), None) = (server.path_stats(), failure)
            && let (Some(op), Some(path)) = (request.body.op_code(), result.path)
        {
            path_stats.register_request(op, path);
        }
        let answer = match failure {
            Some(code) => Err(code),
            None => Ok((*txn, result)),
        };
        answer_write(server, tree, answering, request, cnxn, answer, scratch);
    } else if is_close && request.is_local_session {
        send(server, tree, answering, request, cnxn, Code::Ok, &ReplyBody::default());
    } else if let Some(code) = failure {
        send(server, tree, answering, request, cnxn, code, &ReplyBody::default());
    } else {
        let read = ReadRequest { watches_set, ..ReadRequest::new(cnxn, request) };
        answer_read(server, tree, &read, &request.auth_info, scratch);
    }
    if is_close {
        cnxn.close_after_flush();
    }
}

/// Answers the reads that have come with a request.
fn answer_pipelined_reads(
    server: &ZooKeeperServer,
    tree: &DataTree,
    request: &Request,
    scratch: &mut Vec<u8>,
) {
    let Some(cnxn) = request.cnxn.as_ref().filter(|_| !request.pipelined_reads.is_empty()) else {
        return;
    };
    if failure(request) == Some(Code::SessionMoved) {
        return; // As for the request itself, the client may not get an answer from here.
    }
    for PipelinedRead { cxid, body } in &request.pipelined_reads {
        let read = ReadRequest { xid: *cxid, body, ..ReadRequest::new(cnxn, request) };
        answer_read(server, tree, &read, &request.auth_info, scratch);
    }
}

/// The code of a request that failed as a whole. An error that this server found before it
/// forwarded the request comes first, then that of the transaction; a learner knows only these two.
///
/// A multi does not fail as a whole, because its results have the codes. But a multi of a session
/// that has moved gets no answer, whichever of the two reports that.
fn failure(request: &Request) -> Option<Code> {
    let is_moved = |txn: &Txn| matches!(txn, Txn::Error(txn) if txn.err == MOVED);
    match request.outcome.entry.as_ref().map(|entry| &entry.txn) {
        Some(Txn::Error(txn)) => request.outcome.error.or(Code::from_i32(txn.err)),
        Some(Txn::Multi(txns)) => {
            let has_moved =
                request.outcome.error == Some(Code::SessionMoved) || txns.iter().any(is_moved);
            has_moved.then_some(Code::SessionMoved)
        }
        _ => request.outcome.error,
    }
}

const MOVED: i32 = Code::SessionMoved.as_i32();

fn answer_write(
    server: &ZooKeeperServer,
    tree: &DataTree,
    answering: &mut Answering,
    request: &Request,
    cnxn: &ServerCnxn,
    answer: Result<(&Txn, &ProcessTxnResult<'_>), Code>,
    scratch: &mut Vec<u8>,
) {
    scratch.clear();
    let code = match answer {
        Err(code) => code,
        Ok((txn, result)) => write_replies::encode_write_reply(txn, result, scratch),
    };
    send(server, tree, answering, request, cnxn, code, &ReplyBody { bytes: scratch, splices: &[] });
}
