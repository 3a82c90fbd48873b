//! Converts a recording into a [`Script`]: the actions of its clients, in an order that works with
//! every server.
//!
//! It keeps each connection's requests with their xids, the order of an action after an answer on
//! another connection, pipelining within a connection (if a request was sent before the reply to
//! the last one, both go out together), words, garbage, and the way in which connections ended.
//!
//! It changes three things. Connections take turns, so that two servers cannot order their writes
//! differently. A reconnect asks for the session that the replay has opened. Zxids in requests are
//! counted in recorded transactions, so they are never ahead of a server that has seen fewer.
//!
//! Events caused by a recorded write precede every later reply on their connection, so the script
//! need not wait for them. It waits for the others (of expired sessions and removed containers).

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use super::expiries::{OpenSession, with_expiries};
use super::{Kind, Record};
use crate::client::{EVENT_XID, NO_SESSION};
use crate::compare::drive::transcript::{Seen, Transcript};
use crate::compare::script::{Action, Call, Hello, Passwd, Request, Script, ScriptZxid, Step};
use crate::jute::{Input, Jute};
use crate::proto::OpCode;
use crate::proto::messages::{ConnectRequest, ConnectResponse, ReplyHeader, RequestHeader};

/// The maximal number of requests to send together, and of their bytes.
const WINDOW_MAX: usize = 256;
const WINDOW_BYTES_MAX: usize = 128 * 1024;
/// How much longer than recorded the script waits for an event that only time brings.
const EVENT_SLACK: Duration = Duration::from_secs(15);

/// The result of a conversion.
#[derive(Debug, Default)]
pub struct Replay {
    /// The steps. Connections are called `c1`, `c2` …
    pub script: Script,
    /// The number of recorded connections.
    pub connections: usize,
    /// Descriptions of parts that could not be converted.
    pub left_out: Vec<String>,
    /// The ids of the recorded sessions.
    pub sessions: BTreeSet<i64>,
    /// The last transaction before the first answered request.
    pub start_zxid: Option<i64>,
    /// The recorded error codes by connection and xid, in order.
    pub answers: BTreeMap<(String, i32), Vec<i32>>,
}

impl Replay {
    /// Counts the replies with the recorded error code, and all recorded replies. If the replay
    /// starts with another tree than the recording, answers differ.
    pub fn as_recorded(&self, transcript: &Transcript) -> (usize, usize) {
        let mut given: BTreeMap<(String, i32), Vec<i32>> = BTreeMap::new();
        for entry in &transcript.entries {
            if let Seen::Packet(reply) = &entry.seen
                && reply.header.xid != EVENT_XID
            {
                let key = (entry.who.to_string(), reply.header.xid);
                given.entry(key).or_default().push(reply.header.err);
            }
        }
        let same = self.answers.iter().map(|(key, recorded)| {
            let given = given.get(key).map_or(&[][..], Vec::as_slice);
            recorded.iter().zip(given).filter(|(one, other)| one == other).count()
        });
        (same.sum(), self.answers.values().map(Vec::len).sum())
    }
}

/// Converts records into a script. Stops at the first error of the reader.
pub fn replay_of(records: impl IntoIterator<Item = io::Result<Record>>) -> io::Result<Replay> {
    let mut converter = ReplayConverter::default();
    for record in records {
        converter.take(record?);
    }
    Ok(converter.finish())
}

/// A recorded connection.
#[derive(Default)]
struct Connection {
    phase: ConnectionPhase,
    /// Requests to send together, which are not in the script yet.
    window: Vec<Call>,
    window_bytes: usize,
    /// When the last of them was sent.
    window_us: u64,
    /// One of them was answered, so the next request starts a new group.
    is_answered: bool,
    /// The unanswered requests: xid and operation, in order.
    waiting: Vec<(i32, i32)>,
    /// The number of events since the last reply.
    unread: usize,
    /// Whether the connect request was for an existing session.
    is_old: bool,
    session: Option<i64>,
}

#[derive(Default, PartialEq)]
enum ConnectionPhase {
    /// Nothing was sent yet.
    #[default]
    New,
    /// The connect request was sent.
    Greeted,
    /// Connected.
    Open,
    /// A four letter word, which is a single step.
    Word,
    /// Invalid bytes were sent.
    Raw,
    /// The connection has ended, or is not in the script.
    Ended,
}

#[derive(Default)]
struct ReplayConverter {
    /// Each with its time in microseconds.
    steps: Vec<(u64, Step)>,
    /// The time of the last record.
    now_us: u64,
    open: BTreeMap<i64, OpenSession>,
    connections: BTreeMap<u64, Connection>,
    /// The connection whose requests are not in the script yet.
    writing: Option<u64>,
    /// The last connection of each session.
    sessions: BTreeMap<i64, u64>,
    passwords: BTreeMap<i64, [u8; 16]>,
    zxids: Zxids,
    /// The time of the last request, in microseconds.
    acted_us: u64,
    left_out: Vec<String>,
    answers: BTreeMap<(String, i32), Vec<i32>>,
}

/// Converts zxids into numbers of transactions since the first session.
#[derive(Default)]
struct Zxids {
    has_begun: bool,
    /// See [`Replay::start_zxid`].
    start: Option<i64>,
    transactions: i64,
    /// The number of transactions at each zxid in a reply.
    known: BTreeMap<i64, i64>,
    /// Zxids in replies to writes.
    of_writes: BTreeSet<i64>,
}

impl Zxids {
    fn session_was_made(&mut self) {
        // The first one is where counting begins.
        if self.has_begun {
            self.transactions += 1;
        }
        self.has_begun = true;
    }

    fn reply(&mut self, zxid: i64, is_transaction: bool) {
        if zxid <= 0 {
            return;
        }
        let before = zxid - i64::from(is_transaction);
        self.start = Some(self.start.map_or(before, |start| start.min(before)));
        if is_transaction && self.of_writes.insert(zxid) {
            self.transactions += 1;
        }
        self.known.entry(zxid).or_insert(self.transactions);
    }

    fn script_zxid(&self, zxid: i64) -> ScriptZxid {
        if zxid <= 0 {
            return ScriptZxid::Absolute(zxid);
        }
        // A zxid that is not in the recording is from before it.
        match self.known.range(..=zxid).next_back() {
            Some((_, transactions)) => ScriptZxid::Relative(*transactions),
            None => ScriptZxid::Absolute(0),
        }
    }
}

impl ReplayConverter {
    fn take(&mut self, record: Record) {
        let id = record.connection;
        self.now_us = self.now_us.max(record.at_us);
        let phase = &self.connections.entry(id).or_default().phase;
        match (record.kind, phase) {
            (Kind::Opened | Kind::ServerBytes, _)
            | (_, ConnectionPhase::Ended | ConnectionPhase::Word) => {}
            (Kind::ClientFrame, ConnectionPhase::New) => self.greet(id, &record),
            (Kind::ClientFrame, _) => self.request(id, &record),
            (Kind::ClientBytes, ConnectionPhase::New) if is_word(&record.payload) => {
                self.acted_us = record.at_us;
                let word = String::from_utf8_lossy(&record.payload).into_owned();
                self.step(id, Action::Word(word));
                self.connection(id).phase = ConnectionPhase::Word;
            }
            (Kind::ClientBytes, _) => {
                self.acted_us = record.at_us;
                self.raw(id, record.payload);
            }
            (Kind::ServerFrame, ConnectionPhase::Greeted) => self.connected(id, &record.payload),
            (Kind::ServerFrame, _) => self.answer(id, &record),
            (Kind::ServerClosed, _) => self.ended(id, false),
            (Kind::ClientClosed, _) => self.ended(id, true),
        }
    }

    fn connection(&mut self, id: u64) -> &mut Connection {
        self.connections.entry(id).or_default()
    }

    /// Adds a step after the waiting requests.
    fn step(&mut self, id: u64, action: Action) {
        self.flush();
        self.steps.push((self.now_us, Step::new(&name(id), action)));
    }

    /// Moves the waiting requests into the script.
    fn flush(&mut self) {
        let Some(id) = self.writing.take() else { return };
        let connection = self.connection(id);
        let mut calls = std::mem::take(&mut connection.window);
        let sent_us = connection.window_us;
        connection.window_bytes = 0;
        connection.is_answered = false;
        if let Some((_, before)) = calls.split_last_mut() {
            before.iter_mut().for_each(|call| call.is_joined = true);
        }
        let who = name(id);
        let steps = calls.into_iter().map(|call| Step::new(&who, Action::Send(call)));
        self.steps.extend(steps.map(|step| (sent_us, step)));
    }

    fn greet(&mut self, id: u64, record: &Record) {
        self.acted_us = record.at_us;
        let mut input = Input::unbounded(&record.payload);
        let Ok(request) = ConnectRequest::decode(&mut input) else {
            return self.raw_frame(id, &record.payload);
        };
        let mut hello = Hello::new(request.timeout_ms);
        hello.protocol = request.protocol_version;
        hello.last_zxid = self.zxids.script_zxid(request.last_zxid_seen.0);
        hello.read_only = request.read_only;
        hello.more = input.rest().to_vec();
        let from = self.sessions.get(&request.session_id.0).copied();
        let right = self.passwords.get(&request.session_id.0).copied().unwrap_or_default();
        if request.passwd.as_deref() != Some(&right[..]) {
            hello.passwd = Passwd::Bytes(request.passwd);
        }
        let connection = self.connection(id);
        connection.phase = ConnectionPhase::Greeted;
        connection.is_old = request.session_id != NO_SESSION;
        match from {
            _ if request.session_id == NO_SESSION => self.step(id, Action::Open(hello)),
            Some(from) => self.step(id, Action::Take { from: name(from), hello }),
            None => {
                hello.session = Some(request.session_id.0);
                self.step(id, Action::Open(hello));
            }
        }
    }

    fn connected(&mut self, id: u64, payload: &[u8]) {
        let response = ConnectResponse::decode(&mut Input::unbounded(payload)).ok();
        let timeout_ms = response.as_ref().map_or(0, |response| response.timeout_ms);
        let session = response
            .filter(|response| response.session_id != NO_SESSION)
            .map(|response| (response.session_id.0, response.passwd));
        // The server refused the session, so the connection has ended, in the script as well.
        self.connection(id).phase =
            if session.is_some() { ConnectionPhase::Open } else { ConnectionPhase::Ended };
        let Some((session, passwd)) = session else { return };
        self.sessions.insert(session, id);
        self.connection(id).session = Some(session);
        self.open.insert(session, OpenSession { who: name(id), heard_us: self.now_us, timeout_ms });
        if !self.connection(id).is_old {
            self.zxids.session_was_made();
        }
        self.passwords.insert(session, passwd);
    }

    fn request(&mut self, id: u64, record: &Record) {
        self.acted_us = record.at_us;
        let mut input = Input::unbounded(&record.payload);
        let Ok(header) = RequestHeader::decode(&mut input) else {
            return self.raw_frame(id, &record.payload);
        };
        if *self.phase(id) != ConnectionPhase::Open {
            return self.raw_frame(id, &record.payload);
        }
        let request = self.decode(header.op, input.rest());
        // Its reply may overtake others, so send it alone.
        let is_alone = matches!(request, Request::Auth { .. });
        let connection = self.connection(id);
        let is_full = connection.window.len() >= WINDOW_MAX
            || connection.window_bytes.saturating_add(record.payload.len()) > WINDOW_BYTES_MAX;
        let is_next = is_alone || is_full || connection.is_answered;
        if is_next || self.writing != Some(id) {
            self.flush();
        }
        let call = Call { xid: Some(header.xid), ..Call::new(request) };
        let now_us = self.now_us;
        let connection = self.connection(id);
        connection.window_us = now_us;
        connection.waiting.push((header.xid, header.op));
        connection.window.push(call);
        connection.window_bytes = connection.window_bytes.saturating_add(record.payload.len());
        self.writing = Some(id);
        if is_alone {
            self.flush();
        }
    }

    fn phase(&mut self, id: u64) -> &ConnectionPhase {
        &self.connection(id).phase
    }

    fn answer(&mut self, id: u64, record: &Record) {
        let Ok(header) = ReplyHeader::decode(&mut Input::unbounded(&record.payload)) else {
            return;
        };
        if header.xid == EVENT_XID {
            return self.event(id, header.zxid.0, record.at_us);
        }
        let connection = self.connection(id);
        connection.is_answered = true;
        connection.unread = 0;
        let at = connection.waiting.iter().position(|(xid, _)| *xid == header.xid);
        let op = at.map(|at| connection.waiting.remove(at).1).unwrap_or_default();
        if let Some(session) = connection.session {
            self.open.entry(session).and_modify(|open| open.heard_us = self.now_us);
            if op == OpCode::CloseSession.as_i32() {
                self.open.remove(&session);
            }
        }
        // The others succeed on any data, so they would hide a replay on the wrong ones.
        if header.xid >= 0 && op != OpCode::CloseSession.as_i32() {
            self.answers.entry((name(id), header.xid)).or_default().push(header.err);
        }
        self.zxids.reply(header.zxid.0, makes_transaction(op));
    }

    fn event(&mut self, id: u64, zxid: i64, at_us: u64) {
        let connection = self.connection(id);
        connection.unread += 1;
        // The script reads it in front of that reply, however long both take.
        if !connection.waiting.is_empty() {
            return;
        }
        let waited = Duration::from_micros(at_us.saturating_sub(self.acted_us));
        // Servers before 3.9 do not name the transaction. Then decide by the time.
        let is_explained = match zxid {
            1.. => self.zxids.of_writes.contains(&zxid),
            _ => waited < Duration::from_millis(200),
        };
        // The reply to the write may follow a moment later, on another connection.
        if is_explained || waited < Duration::from_millis(20) {
            return;
        }
        let limit = waited.saturating_add(EVENT_SLACK);
        let unread = std::mem::take(&mut self.connection(id).unread);
        for _ in 0..unread {
            self.step(id, Action::Event(limit));
        }
    }

    fn ended(&mut self, id: u64, by_client: bool) {
        let has_acted = *self.phase(id) != ConnectionPhase::New;
        let was_greeted = *self.phase(id) == ConnectionPhase::Greeted;
        self.connection(id).phase = ConnectionPhase::Ended;
        if !has_acted {
            self.left_out.push(format!("connection {id}: nothing was sent"));
        } else if was_greeted {
            // The script waits for the answer, or for the end of the connection.
        } else {
            if by_client {
                self.step(id, Action::Half);
            }
            self.step(id, Action::Ends);
        }
    }

    fn raw_frame(&mut self, id: u64, payload: &[u8]) {
        self.raw(id, crate::client::frame(payload));
    }

    fn raw(&mut self, id: u64, bytes: Vec<u8>) {
        if *self.phase(id) == ConnectionPhase::New {
            self.connection(id).phase = ConnectionPhase::Raw;
        }
        self.step(id, Action::Raw(bytes));
    }

    /// Decodes a request. Converts the zxid of a setWatches into a number of transactions.
    fn decode(&self, op: i32, body: &[u8]) -> Request {
        let mut request = Request::from_wire(op, body);
        if let Some(since) = request.since()
            && let ScriptZxid::Absolute(zxid) = *since
        {
            *since = self.zxids.script_zxid(zxid);
        }
        request
    }

    fn finish(mut self) -> Replay {
        self.flush();
        Replay {
            script: Script { steps: with_expiries(self.steps, self.open.values()) },
            connections: self.connections.len(),
            left_out: self.left_out,
            sessions: self.sessions.into_keys().collect(),
            start_zxid: self.zxids.start,
            answers: self.answers,
        }
    }
}

fn name(connection: u64) -> String {
    format!("c{connection}")
}

/// `FourLetterWordMain`, `nc` and `telnet` send it in this form.
fn is_word(bytes: &[u8]) -> bool {
    let word = bytes.strip_suffix(b"\n").unwrap_or(bytes);
    let word = word.strip_suffix(b"\r").unwrap_or(word);
    word.len() == 4 && word.iter().all(u8::is_ascii_lowercase)
}

/// Whether the reply has the zxid of its own transaction, even if the request failed.
fn makes_transaction(op: i32) -> bool {
    let op = OpCode::from_i32(op);
    op.is_some_and(|op| op.is_change() || op == OpCode::CloseSession)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::messages::{
        AuthPacket, ExistsRequest, SetDataRequest, SetWatches, WatcherEvent,
    };
    use crate::proto::{SessionId, Zxid};

    /// Builds a recording concisely.
    #[derive(Default)]
    struct RecordingBuilder {
        records: Vec<Record>,
        now_us: u64,
    }

    impl RecordingBuilder {
        fn add(mut self, connection: u64, kind: Kind, payload: Vec<u8>) -> RecordingBuilder {
            self.now_us += 1000;
            self.records.push(Record { kind, connection, at_us: self.now_us, payload });
            self
        }

        fn later(mut self, ms: u64) -> RecordingBuilder {
            self.now_us += ms * 1000;
            self
        }

        /// Adds a connect request and its answer.
        fn connect(
            self,
            connection: u64,
            asked: i64,
            last_zxid: i64,
            session: i64,
        ) -> RecordingBuilder {
            let passwd = [if asked == 0 { 0 } else { asked as u8 }; 16];
            let request = ConnectRequest {
                last_zxid_seen: Zxid(last_zxid),
                session_id: SessionId(asked),
                passwd: Some(passwd.into()),
                ..crate::client::new_session_request(20_000)
            };
            let response = ConnectResponse {
                protocol_version: 0,
                timeout_ms: 20_000,
                session_id: SessionId(session),
                passwd: [session as u8; 16],
                read_only: Some(false),
            };
            self.add(connection, Kind::Opened, vec![])
                .add(connection, Kind::ClientFrame, request.to_bytes())
                .add(connection, Kind::ServerFrame, response.to_bytes())
        }

        fn send(
            self,
            connection: u64,
            xid: i32,
            op: OpCode,
            record: &impl Jute,
        ) -> RecordingBuilder {
            let mut bytes = RequestHeader { xid, op: op.as_i32() }.to_bytes();
            record.encode(&mut bytes);
            self.add(connection, Kind::ClientFrame, bytes)
        }

        fn set(self, connection: u64, xid: i32) -> RecordingBuilder {
            let request = SetDataRequest { path: "/t".into(), data: None, version: -1 };
            self.send(connection, xid, OpCode::SetData, &request)
        }

        fn exists(self, connection: u64, xid: i32) -> RecordingBuilder {
            let request = ExistsRequest { path: "/t".into(), watch: true };
            self.send(connection, xid, OpCode::Exists, &request)
        }

        fn reply(self, connection: u64, xid: i32, zxid: i64) -> RecordingBuilder {
            let header = ReplyHeader { xid, zxid: Zxid(zxid), err: -101 };
            self.add(connection, Kind::ServerFrame, header.to_bytes())
        }

        fn event(self, connection: u64, zxid: i64) -> RecordingBuilder {
            let mut bytes = ReplyHeader { xid: -1, zxid: Zxid(zxid), err: 0 }.to_bytes();
            WatcherEvent { event_type: 3, state: 3, path: "/t".into() }.encode(&mut bytes);
            self.add(connection, Kind::ServerFrame, bytes)
        }

        #[track_caller]
        fn check(self, script: &str) {
            let replay = replay_of(self.records.into_iter().map(Ok)).unwrap();
            let lines: Vec<String> = replay.script.steps.iter().map(ToString::to_string).collect();
            let expected: Vec<&str> = script.lines().map(str::trim).collect();
            assert_eq!(lines, expected);
            // The printed script can be run.
            assert_eq!(replay.script.to_string().parse(), Ok(replay.script));
        }
    }

    #[test]
    fn pipelines_stay_and_connections_alternate() {
        RecordingBuilder::default()
            .connect(1, 0, 0, 7)
            .connect(2, 0, 0, 8)
            .set(1, 1)
            .set(1, 2)
            .reply(1, 1, 3)
            .set(1, 3)
            .set(2, 1)
            .set(1, 4)
            .check(
                "c1 open 20000
                c2 open 20000
                c1 xid=1 setData \"/t\" null -1 &
                c1 xid=2 setData \"/t\" null -1
                c1 xid=3 setData \"/t\" null -1
                c2 xid=1 setData \"/t\" null -1
                c1 xid=4 setData \"/t\" null -1",
            );
    }

    #[test]
    fn a_session_that_is_taken_again_is_that_of_the_replay() {
        RecordingBuilder::default()
            .connect(1, 0, 0, 7)
            .set(1, 1)
            .reply(1, 1, 90)
            .set(1, 2)
            .reply(1, 2, 95)
            .add(1, Kind::ClientClosed, vec![])
            .add(1, Kind::ServerClosed, vec![])
            .connect(2, 7, 95, 7)
            .connect(3, 99, 50, 0)
            .check(
                "c1 open 20000
                c1 xid=1 setData \"/t\" null -1
                c1 xid=2 setData \"/t\" null -1
                c1 half
                c1 ends
                c2 take c1 zxid=+2
                c3 open 20000 session=0x63 passwd=hex:63636363636363636363636363636363",
            );
    }

    #[test]
    fn zxids_of_requests_count_the_transactions_of_the_recording() {
        let watches = SetWatches {
            relative_zxid: Zxid(94),
            data_watches: vec!["/t".into()],
            exist_watches: vec![],
            child_watches: vec![],
        };
        RecordingBuilder::default()
            .connect(1, 0, 0, 7)
            .set(1, 1)
            .reply(1, 1, 90)
            .exists(1, 2)
            .reply(1, 2, 94)
            .connect(2, 0, 0, 8)
            .set(1, 3)
            .reply(1, 3, 96)
            .send(2, -8, OpCode::SetWatches, &watches)
            .check(
                "c1 open 20000
                c1 xid=1 setData \"/t\" null -1
                c1 xid=2 exists \"/t\" watch
                c2 open 20000
                c1 xid=3 setData \"/t\" null -1
                c2 xid=-8 setWatches +1 [\"/t\"] [] []",
            );
    }

    #[test]
    fn only_events_that_time_brings_are_waited_for() {
        RecordingBuilder::default()
            .connect(1, 0, 0, 7)
            .connect(2, 0, 0, 8)
            .exists(1, 1)
            .reply(1, 1, 2)
            .set(2, 1)
            .event(1, 3)
            .reply(2, 1, 3)
            .later(900)
            .event(1, 3)
            .later(4100)
            .event(1, 9)
            .check(
                "c1 open 20000
                c2 open 20000
                c1 xid=1 exists \"/t\" watch
                c2 xid=1 setData \"/t\" null -1
                c1 event 20004
                c1 event 20004
                c1 event 20004",
            );
    }

    #[test]
    fn a_session_that_has_expired_is_closed_before_its_event() {
        RecordingBuilder::default()
            .connect(1, 0, 0, 7)
            .later(15_000)
            .connect(2, 0, 0, 8)
            .exists(2, 1)
            .reply(2, 1, 2)
            .later(6000)
            .event(2, 3)
            .check(
                "c1 open 20000
                c2 open 20000
                c2 xid=1 exists \"/t\" watch
                c1-expires take c1
                c1-expires closeSession
                c2 event 21002",
            );
    }

    #[test]
    fn an_event_is_not_waited_for_after_the_reply_that_it_precedes() {
        RecordingBuilder::default()
            .connect(1, 0, 0, 7)
            .exists(1, 1)
            .reply(1, 1, 2)
            .set(1, 2)
            .later(900)
            .event(1, 3)
            .reply(1, 2, 3)
            .set(1, 3)
            .check(
                "c1 open 20000
                c1 xid=1 exists \"/t\" watch
                c1 xid=2 setData \"/t\" null -1
                c1 xid=3 setData \"/t\" null -1",
            );
    }

    #[test]
    fn words_garbage_and_ends_are_taken_over() {
        RecordingBuilder::default()
            .add(1, Kind::Opened, vec![])
            .add(1, Kind::ClientBytes, b"mntr\n".to_vec())
            .add(1, Kind::ServerBytes, b"zk_...".to_vec())
            .add(1, Kind::ServerClosed, vec![])
            .add(1, Kind::ClientClosed, vec![])
            .connect(2, 0, 0, 7)
            .add(2, Kind::ClientFrame, vec![1, 2, 3])
            .add(2, Kind::ServerClosed, vec![])
            .add(2, Kind::ClientClosed, vec![])
            .add(3, Kind::ClientBytes, b"\xff\xff\xff\xff".to_vec())
            .add(3, Kind::ServerClosed, vec![])
            .add(4, Kind::Opened, vec![])
            .add(4, Kind::ClientClosed, vec![])
            .check(
                "c1 word \"mntr\\n\"
                c2 open 20000
                c2 raw hex:00000003010203
                c2 ends
                c3 raw hex:ffffffff
                c3 ends",
            );
    }

    #[test]
    fn auth_is_sent_by_itself_and_odd_requests_as_their_bytes() {
        let auth =
            AuthPacket { op: 0, scheme: Some("digest".into()), auth: Some(b"u:p"[..].into()) };
        RecordingBuilder::default()
            .connect(1, 0, 0, 7)
            .set(1, 1)
            .send(1, -4, OpCode::Auth, &auth)
            .set(1, 2)
            .send(1, 3, OpCode::Exists, &7i32)
            .send(1, 4, OpCode::CreateSession, &7i32)
            .check(
                "c1 open 20000
                c1 xid=1 setData \"/t\" null -1
                c1 xid=-4 auth \"digest\" \"u:p\"
                c1 xid=2 setData \"/t\" null -1 &
                c1 xid=3 op 3 hex:00000007 &
                c1 xid=4 op -10 hex:00000007",
            );
    }

    #[test]
    fn large_windows_are_cut() {
        let mut builder = RecordingBuilder::default().connect(1, 0, 0, 7);
        for xid in 0..(WINDOW_MAX as i32 + 10) {
            builder = builder.set(1, xid);
        }
        let replay = replay_of(builder.records.into_iter().map(Ok)).unwrap();
        let single = |step: &&Step| matches!(&step.action, Action::Send(call) if !call.is_joined);
        assert_eq!(replay.script.steps.iter().filter(single).count(), 2);
    }
}
