//! Makes replies that are as long as ZooKeeper's. A set tells all connections that have set a watch
//! since the last one, or a persistent one at any time.

use std::io::{self, Write};
use std::sync::Arc;

use parking_lot::Mutex;

use super::batch::Client;
use crate::client::EVENT_XID;
use crate::jute::{Input, Jute, OutputExt};
use crate::proto::messages::{
    ConnectRequest, ConnectResponse, GetDataRequest, ReplyHeader, RequestHeader, WatcherEvent,
};
use crate::proto::{EventType, KeeperState, OpCode, SessionId, Stat, Zxid};

/// The creates in a multi.
pub const MULTI_OPS: usize = 10;
/// The generator sends no longer frames.
const FRAME_BYTES_MAX: usize = 1 << 24;
/// The header of each result in a multi, and of its end.
const MULTI_HEADER: [u8; 9] = [0; 9];
const CREATED_PATH: &str = "/zabkeeper-bench/create/s0000/n00000000";

/// The form of the answers, and the connections to tell of the next set.
#[derive(Debug, Clone)]
pub struct Answers {
    data: Arc<[u8]>,
    watchers: Arc<Mutex<Vec<Arc<Client>>>>,
    persistent_watchers: Arc<Mutex<Vec<Arc<Client>>>>,
    /// Whether reads have to be logged like writes.
    logs_reads: bool,
}

/// What the whole frames of one read have asked for.
#[derive(Default)]
pub(super) struct Answered {
    /// Their total length.
    pub bytes: usize,
    /// Whether one of them has to be logged, if there is a log.
    pub needs_log: bool,
    /// Whether the last of them closes the session.
    pub closes: bool,
}

impl Answers {
    /// Answers gets with `size` bytes of data.
    pub fn new(size: usize, logs_reads: bool) -> Answers {
        Answers {
            data: crate::requests::data(size),
            watchers: Arc::default(),
            persistent_watchers: Arc::default(),
            logs_reads,
        }
    }

    /// Answers the whole frames in `received`.
    pub(super) fn answer(
        &self,
        client: &Arc<Client>,
        received: &[u8],
        has_session: &mut bool,
        replies: &mut Vec<u8>,
    ) -> io::Result<Answered> {
        let mut rest = received;
        let mut answered = Answered::default();
        let mut sets = 0;
        while let Some((prefix, after)) = rest.split_first_chunk::<4>() {
            let length = usize::try_from(i32::from_be_bytes(*prefix)).unwrap_or(usize::MAX);
            if length > FRAME_BYTES_MAX {
                return Err(io::ErrorKind::InvalidData.into());
            }
            let Some((frame, next)) = after.split_at_checked(length) else { break };
            rest = next;
            let mut input = Input::unbounded(frame);
            let start = replies.len();
            replies.put_i32(0);
            if *has_session {
                let header = RequestHeader::decode(&mut input).map_err(io::Error::other)?;
                answered.closes = header.op == OpCode::CloseSession.as_i32();
                answered.needs_log |= self.logs_reads || header.op != OpCode::GetData.as_i32();
                sets += usize::from(header.op == OpCode::SetData.as_i32());
                self.reply(header, &mut input, client, replies);
            } else {
                let request = ConnectRequest::decode(&mut input).map_err(io::Error::other)?;
                (*has_session, answered.needs_log) = (true, true);
                connect_response(&request).encode(replies);
            }
            let length = (replies.len() - start - 4) as i32;
            if let Some(hole) = replies.get_mut(start..start + 4) {
                hole.copy_from_slice(&length.to_be_bytes());
            }
        }
        if sets > 0 {
            let one_shot = std::mem::take(&mut *self.watchers.lock());
            send_events(&one_shot, 1)?;
            send_events(&self.persistent_watchers.lock(), sets)?;
        }
        Ok(Answered { bytes: received.len() - rest.len(), ..answered })
    }

    fn reply(
        &self,
        header: RequestHeader,
        input: &mut Input<'_>,
        client: &Arc<Client>,
        out: &mut Vec<u8>,
    ) {
        ReplyHeader { xid: header.xid, zxid: Zxid(1), err: 0 }.encode(out);
        match OpCode::from_i32(header.op) {
            Some(OpCode::GetData) => {
                if GetDataRequest::decode(input).is_ok_and(|request| request.watch) {
                    self.watchers.lock().push(Arc::clone(client));
                }
                out.put_bytes(Some(&self.data));
                Stat::default().encode(out);
            }
            Some(OpCode::SetData) => Stat::default().encode(out),
            Some(OpCode::AddWatch) => self.persistent_watchers.lock().push(Arc::clone(client)),
            Some(OpCode::Sync) => out.put_str("/"),
            Some(OpCode::Create) => out.put_str(CREATED_PATH),
            Some(OpCode::Multi) => {
                for _ in 0..MULTI_OPS {
                    out.extend_from_slice(&MULTI_HEADER);
                    out.put_str(CREATED_PATH);
                }
                out.extend_from_slice(&MULTI_HEADER);
            }
            _ => {}
        }
    }
}

fn send_events(watchers: &[Arc<Client>], count: usize) -> io::Result<()> {
    if watchers.is_empty() {
        return Ok(());
    }
    let mut event = ReplyHeader { xid: EVENT_XID, zxid: Zxid(1), err: 0 }.to_bytes();
    let (event_type, state) = (EventType::NodeDataChanged, KeeperState::SyncConnected);
    let path = "/zabkeeper-bench/watch-123456789ab/n00000000".to_owned();
    WatcherEvent { event_type: event_type as i32, state: state as i32, path }.encode(&mut event);
    let frames = crate::client::frame(&event).repeat(count);
    watchers.iter().try_for_each(|watcher| (&watcher.stream).write_all(&frames))
}

fn connect_response(request: &ConnectRequest) -> ConnectResponse {
    ConnectResponse {
        protocol_version: 0,
        timeout_ms: request.timeout_ms,
        session_id: request.session_id.max(SessionId(1)),
        passwd: [0; 16],
        read_only: request.read_only,
    }
}
