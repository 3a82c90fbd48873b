//! One connection of a session: sends requests, matches the replies, and records both.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use super::history::{Answer, Event, Log, Operation, Request};
use super::plan::Plan;
use super::records;
use crate::client::{ClientError, PING_XID, RawConnection, Reply, SET_WATCHES_XID, request_frame};
use crate::proto::{Code, OpCode, SessionId};

/// What all clients of a round share.
pub(super) struct Shared {
    pub plan: Plan,
    pub start: Instant,
    pub acknowledged_writes: AtomicU64,
}

/// The log of one client.
pub(super) struct Recorder {
    pub shared: Arc<Shared>,
    pub client: usize,
    pub log: Log,
    pub frames: u64,
}

impl Recorder {
    pub(super) fn now(&self) -> Duration {
        self.shared.start.elapsed()
    }

    pub(super) fn next_position(&mut self) -> u64 {
        self.frames += 1;
        self.frames
    }
}

/// The outcome of a wait for a frame.
pub(super) enum Received<'a> {
    Reply(&'a Operation),
    Event(&'a Event),
    Nothing,
    /// The connection is of no further use.
    Lost,
}

pub(super) struct Connection {
    pub raw: RawConnection,
    pub number: u32,
    pub server: SocketAddr,
    pub session: SessionId,
    pub is_read_only: bool,
    pub is_after_move: bool,
    /// The xids without a reply, and the places of their operations in the log.
    pub in_flight: VecDeque<(i32, usize)>,
    pub last_sent: Duration,
    pub last_heard: Duration,
}

impl Connection {
    pub(super) fn operation(&self, client: usize, request: Request) -> Operation {
        Operation {
            client,
            session: self.session,
            connection: self.number,
            server: self.server,
            is_read_only: self.is_read_only,
            is_after_move: self.is_after_move,
            sent: self.last_sent,
            request,
            answer: None,
        }
    }

    /// Sends requests with their records in one write. False if the connection is lost.
    pub(super) fn send(
        &mut self,
        recorder: &mut Recorder,
        requests: impl IntoIterator<Item = (Request, (OpCode, Vec<u8>))>,
    ) -> bool {
        self.last_sent = recorder.now();
        let mut bytes = Vec::new();
        for (request, (op, record)) in requests {
            let xid = match request {
                Request::Ping => PING_XID,
                Request::SetWatches => SET_WATCHES_XID,
                // As in Java's client, xids go on across connections: servers match a commit with
                // its request by session and xid.
                _ => recorder.log.operations.len() as i32 + 1,
            };
            bytes.extend(request_frame(xid, op.as_i32(), &record));
            self.in_flight.push_back((xid, recorder.log.operations.len()));
            recorder.log.operations.push(self.operation(recorder.client, request));
        }
        self.raw.send_bytes(&bytes).is_ok()
    }

    pub(super) fn receive<'a>(&mut self, recorder: &'a mut Recorder) -> Received<'a> {
        let reply = match self.raw.read_reply() {
            Ok(reply) => reply,
            Err(ClientError::Timeout) => return Received::Nothing,
            Err(ClientError::Closed | ClientError::Io(_)) => return Received::Lost,
            Err(error) => return self.bad_reply(recorder, &error),
        };
        self.last_heard = recorder.now();
        match reply.event() {
            Err(error) => self.bad_reply(recorder, &error),
            Ok(None) => self.record_reply(recorder, &reply),
            Ok(Some(_)) if self.is_after_move => Received::Nothing,
            Ok(Some(event)) => {
                let event = Event {
                    client: recorder.client,
                    session: self.session,
                    connection: self.number,
                    at: self.last_heard,
                    position: recorder.next_position(),
                    event_type: event.event_type,
                    path: recorder.shared.plan.relative(&event.path).to_owned(),
                };
                recorder.log.events.push(event);
                recorder.log.events.last().map_or(Received::Nothing, Received::Event)
            }
        }
    }

    #[expect(clippy::indexing_slicing, reason = "`send` has put the operation there")]
    fn record_reply<'a>(&mut self, recorder: &'a mut Recorder, reply: &Reply) -> Received<'a> {
        let xid = reply.header.xid;
        // Clients do not match the replies to pings, so these need not keep their place.
        let is_ping = xid == PING_XID;
        let next = self.in_flight.iter().position(|(sent, _)| (*sent == PING_XID) == is_ping);
        let expected = next.and_then(|next| self.in_flight.remove(next));
        let Some((_, index)) = expected.filter(|(sent, _)| *sent == xid) else {
            let mut text = format!("{}: {:?} is not next", self.describe(recorder), reply.header);
            for (xid, index) in expected.iter().chain(&self.in_flight) {
                text += &format!("\n  xid {xid}: {}", recorder.log.operations[*index]);
            }
            recorder.log.misplaced_replies.push((text, self.is_after_move));
            return Received::Lost;
        };
        let request = &recorder.log.operations[index].request;
        let (code, nodes) = match records::decode(&recorder.shared.plan, request, reply) {
            Ok(decoded) => decoded,
            Err(error) => {
                let error = ClientError::BadReply(format!("{error}, for {request:?}"));
                return self.bad_reply(recorder, &error);
            }
        };
        if code == Code::Ok && request.is_write() {
            recorder.shared.acknowledged_writes.fetch_add(1, Ordering::Relaxed);
        }
        let position = recorder.next_position();
        let op = &mut recorder.log.operations[index];
        op.is_after_move = self.is_after_move;
        let zxid = reply.header.zxid;
        op.answer = Some(Answer { at: self.last_heard, position, zxid, code, nodes });
        Received::Reply(op)
    }

    fn bad_reply(&self, recorder: &mut Recorder, error: &ClientError) -> Received<'static> {
        recorder.log.bad_replies.push(format!("{}: {error}", self.describe(recorder)));
        Received::Lost
    }

    fn describe(&self, recorder: &Recorder) -> String {
        let (client, now) = (recorder.client, recorder.now());
        let Connection { session, server, .. } = self;
        let moved = if self.is_after_move { " (after the move)" } else { "" };
        format!("client {client}, session {session}, {server}{moved}, at {now:.4?}")
    }
}
