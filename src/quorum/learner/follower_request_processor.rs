//! `FollowerRequestProcessor` and `ObserverRequestProcessor`: the first stage of a learner. It
//! passes each request to CommitProcessor, where it waits for its commit, and then to the leader if
//! only the leader can decide it.
//!
//! Deliberate differences: sessions are upgraded before this stage, on the threads of their
//! connections. Requests are handled in batches, and each batch goes to the leader with one write.

use std::io;
use std::sync::Arc;

use super::leader_queries::{LeaderQueries, SyncRequester};
use crate::common::sync::linked_blocking_queue::{Receiver, unbounded};
use crate::common::thread;
use crate::common::time;
use crate::jute::{Jute, OutputExt};
use crate::metrics::{ServerMetrics, WriteStage};
use crate::packet_stream::PacketType;
use crate::proto::OpCode;
use crate::server::chain::request_processor::RequestProcessor;
use crate::server::chain::stage::Stage;
use crate::server::request::Request;
use crate::server::state::zookeeper_server::ZooKeeperServer;
use crate::zab::pending_queries::Requester;

/// The number of requests to pass on together.
const BATCH_MAX: usize = 256;

/// A larger buffer for packets is freed after sending.
const KEEP_BYTES_MAX: usize = 512 << 10;

/// The bytes before the body in the data of a REQUEST.
const HEAD_BYTES: usize = 8 + 4 + 4;

/// Starts the stage. `name` is the name of the Java class.
pub(super) fn start(
    name: &str,
    server: &ZooKeeperServer,
    queries: Arc<LeaderQueries>,
    next: Arc<dyn RequestProcessor>,
) -> io::Result<Stage> {
    let (queue, requests) = unbounded();
    let to = Arc::clone(&next);
    let (name, metrics) = (format!("{name}:{}", server.role().server_id()), server.metrics_arc());
    let thread_name = name.clone();
    let thread = thread::spawn_critical(name, thread::STACK_BYTES, server.listener(), move || {
        run(&metrics, &requests, &queries, &*to);
        log::info!("{thread_name} exited loop!");
        Ok(())
    })?;
    Ok(Stage::new(queue, thread, next))
}

fn run(
    metrics: &ServerMetrics,
    requests: &Receiver<Box<Request>>,
    queries: &LeaderQueries,
    next: &dyn RequestProcessor,
) {
    let mut batch: Vec<Box<Request>> = Vec::new();
    let mut packets: Vec<u8> = Vec::new();
    while let Ok(first) = requests.recv() {
        metrics.learner_request_processor_queue_size.add(requests.len() as i64 + 1);
        batch.push(first);
        batch.extend(requests.try_iter().take(BATCH_MAX - 1));
        packets.clear();
        let now_ns = time::elapsed_ns();
        batch.iter_mut().for_each(|request| request.outcome.clock.end(WriteStage::Queue, now_ns));
        let mut syncs: Vec<SyncRequester> = Vec::new();
        let forwarded = batch.iter_mut().filter(|request| is_forwarded(request));
        for request in forwarded {
            if request.body.op_code() == Some(OpCode::Sync) {
                syncs.push(Requester::Client((request.session_id, request.cxid)));
            }
            put_request(request, &mut packets);
        }
        // First, so that each request precedes its answer.
        next.process_requests(&mut batch);
        if !packets.is_empty() {
            queries.forward(&packets, syncs);
            packets.shrink_to(KEEP_BYTES_MAX);
        }
    }
}

/// Whether the leader has to decide it.
fn is_forwarded(request: &Request) -> bool {
    if request.outcome.is_throttled {
        return false;
    }
    match request.body.op_code() {
        Some(OpCode::CreateSession | OpCode::CloseSession) => !request.is_local_session,
        op => op.is_some_and(is_for_leader),
    }
}

/// Whether only the leader can decide it.
pub(super) fn is_for_leader(op: OpCode) -> bool {
    let is_of_session = matches!(op, OpCode::CreateSession | OpCode::CloseSession);
    is_of_session || matches!(op, OpCode::Sync | OpCode::Check) || op.is_change()
}

/// Appends a REQUEST packet. Its data are session id, cxid, operation, and the body as the client sent
/// it (`Learner.request`). Drops the request's own copy of the body.
fn put_request(request: &mut Request, out: &mut Vec<u8>) {
    let body = std::mem::take(&mut request.bytes);
    out.put_i32(PacketType::Request.as_i32());
    out.put_i64(-1);
    out.put_count(HEAD_BYTES + body.len());
    out.put_i64(request.session_id.0);
    out.put_i32(request.cxid);
    out.put_i32(request.body.op_code().map_or(0, OpCode::as_i32));
    out.extend_from_slice(&body);
    request.auth_info.encode(out);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::millis::ElapsedMs;
    use crate::jute::Limits;
    use crate::packet_stream::PacketReader;
    use crate::proto::messages::{ExistsRequest, SyncRequest};
    use crate::proto::{Id, SessionId, Zxid};
    use crate::server::request_body::RequestBody;
    use zabkeeper_store::session::Owner;

    fn request(body: RequestBody) -> Request {
        Request::internal(SessionId(5), body, ElapsedMs(0))
    }

    #[test]
    fn writes_syncs_and_global_sessions_are_forwarded() {
        let check = |mut request: Request, expected| {
            assert_eq!(is_forwarded(&request), expected, "{:?}", request.body);
            request.outcome.is_throttled = true;
            assert!(!is_forwarded(&request));
        };
        check(request(RequestBody::Sync(SyncRequest { path: Some("/".into()) })), true);
        check(request(RequestBody::Malformed(OpCode::SetData)), true);
        check(request(RequestBody::CreateSession { timeout_ms: 1 }), true);
        check(request(RequestBody::CloseSession), true);
        check(Request { is_local_session: true, ..request(RequestBody::CloseSession) }, false);
        let exists = ExistsRequest { path: "/".into(), watch: false };
        check(request(RequestBody::Exists(exists)), false);
        check(request(RequestBody::Ping), false);
        check(request(RequestBody::Unknown(77)), false);
    }

    #[test]
    fn a_leader_reads_what_was_asked() {
        let id = Id { scheme: "ip".into(), id: "127.0.0.1".into() };
        let sync = SyncRequest { path: Some("/a".into()) };
        let mut request = Request {
            cxid: 9,
            bytes: sync.to_bytes(),
            auth_info: Arc::new(vec![id.clone()]),
            ..request(RequestBody::Sync(sync.clone()))
        };
        let mut bytes = Vec::new();
        put_request(&mut request, &mut bytes);
        let mut reader = PacketReader::new(&*bytes, Limits::default());
        let packet = reader.read_packet().unwrap();
        assert!(reader.read_packet().is_err(), "nothing is left over");
        assert_eq!((packet.packet_type, packet.zxid), (1, Zxid::NONE));
        let data = packet.data.unwrap();
        let read = Request::from_learner(
            &data,
            packet.authinfo.into(),
            Owner::Learner(7),
            Limits::default(),
            0,
        )
        .unwrap();
        assert_eq!((read.session_id, read.cxid, &*read.auth_info), (SessionId(5), 9, &vec![id]));
        assert_eq!(read.body, RequestBody::Sync(sync));
    }
}
