//! Runs a script on one server and records everything that the server sends.
//!
//! The order is deterministic across sessions: before another session acts, all replies to a step
//! have arrived, and with them every event that precedes them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::transcript::{Entry, Seen, Transcript};
use super::wire::{Received, ScriptedClient, old_session};
use crate::client::{
    Endpoint, Reply, ZooKeeper, four_letter_word, frame, new_session_request, request_frame,
};
use crate::compare::script::{Action, Call, Hello, Passwd, Request, Script, Step};
use crate::jute::{Input, Jute};
use crate::proto::messages::{ConnectRequest, ConnectResponse, ReplyHeader};
use crate::proto::{OpCode, SessionId, Zxid};

/// How long to wait for anything that a healthy server does at once.
pub const TIMEOUT: Duration = Duration::from_secs(15);
/// A long wait for an event lets the other sessions be renewed this often.
const WAIT_SLICE: Duration = Duration::from_millis(100);

/// Runs a script on one server.
pub struct Driver {
    server: Endpoint,
    peers: HashMap<Arc<str>, Peer>,
    /// Sessions to close at the end.
    opened: Vec<(i64, [u8; 16])>,
    /// By the ids of the sessions. `None` if sessions may expire.
    renewals: Option<HashMap<i64, Renewal>>,
    joined: Joined,
    step: usize,
    transcript: Transcript,
}

struct Peer {
    /// `None` after the connection has ended.
    wire: Option<ScriptedClient>,
    session: Option<(i64, [u8; 16])>,
    next_xid: i32,
}

/// What keeps a session from expiring.
struct Renewal {
    /// Its latest connection.
    who: Arc<str>,
    timeout_ms: i32,
    last: Instant,
}

/// Requests to send together.
#[derive(Default)]
struct Joined {
    who: Option<Arc<str>>,
    bytes: Vec<u8>,
    awaited: Vec<Awaited>,
}

#[derive(Clone, Copy)]
struct Awaited {
    op: i32,
    xid: i32,
    step: usize,
    is_write: bool,
}

impl Driver {
    /// Starts without sending anything.
    pub fn new(server: impl Into<Endpoint>) -> Driver {
        Driver {
            server: server.into(),
            peers: HashMap::new(),
            opened: Vec::new(),
            renewals: None,
            joined: Joined::default(),
            step: 0,
            transcript: Transcript::default(),
        }
    }

    /// Masks zxids from now on. Called at the start, it also saves the ping that asks for the first
    /// one.
    #[cfg(any(test, feature = "testing"))]
    pub fn hide_zxids(&mut self) {
        self.transcript.names.hides_zxids = true;
    }

    /// Lets no later session expire, however long the script takes. The transcript does not show how.
    pub fn keep_sessions_alive(&mut self) {
        self.renewals = Some(HashMap::new());
    }

    /// Opens later connections to this server. Those that are open stay.
    pub fn set_server(&mut self, server: Endpoint) {
        self.server = server;
    }

    /// The transcript, for adding entries from elsewhere.
    pub fn transcript_mut(&mut self) -> &mut Transcript {
        &mut self.transcript
    }

    /// The id and password of a peer's session.
    pub fn session(&self, who: &str) -> Option<(i64, [u8; 16])> {
        self.peers.get(who).and_then(|peer| peer.session)
    }

    /// Whether the script has a connection of this name, and has not seen its end.
    pub fn is_connected(&self, who: &str) -> bool {
        self.peers.get(who).is_some_and(|peer| peer.wire.is_some())
    }

    /// Runs all steps of a script.
    pub fn play(&mut self, script: &Script) {
        for step in &script.steps {
            self.step(step);
        }
    }

    fn step(&mut self, step: &Step) {
        let who: Arc<str> = Arc::from(&*step.who);
        let goes_on =
            matches!(step.action, Action::Send(_)) && self.joined.who.as_ref() == Some(&who);
        if !goes_on {
            self.flush();
            self.renew_sessions();
        }
        match &step.action {
            Action::Open(hello) => self.open(&who, hello, None),
            Action::Take { from, hello } => {
                let session = self.session(from);
                // Closing the connection could lose its events.
                self.ping(from);
                match session {
                    Some(session) => self.open(&who, hello, Some(session)),
                    None => self.note(&who, Seen::Gone),
                }
            }
            Action::Send(call) => self.send(&who, call),
            Action::Raw(bytes) => self.raw(&who, bytes),
            Action::Receive => self.receive(&who, TIMEOUT),
            Action::Ends => self.ends(&who),
            Action::Event(limit) => self.receive(&who, *limit),
            Action::Cut => {
                if let Some(mut wire) = self.take_wire(&who) {
                    wire.cut();
                }
            }
            Action::Reset => {
                if let Some(wire) = self.take_wire(&who) {
                    wire.reset();
                }
            }
            Action::Half => {
                if let Some(wire) = self.wire(&who) {
                    wire.half_close();
                }
            }
            Action::Word(word) => {
                self.transcript.operations += 1;
                let seen = match four_letter_word(&self.server, word, TIMEOUT) {
                    Ok(text) => Seen::Answer { word: word.clone(), text },
                    Err(error) => Seen::Broken(error.to_string()),
                };
                self.note(&who, seen);
            }
            Action::Wait(time) => std::thread::sleep(*time),
        }
        self.step += 1;
    }

    /// Pings each session that is due. One without a connection is resumed for a moment.
    fn renew_sessions(&mut self) {
        let Some(renewals) = &mut self.renewals else { return };
        for (id, passwd) in &self.opened {
            let is_due =
                |it: &&mut Renewal| it.last.elapsed().as_millis() * 4 >= it.timeout_ms as u128;
            let Some(renewal) = renewals.get_mut(id).filter(is_due) else { continue };
            renewal.last = Instant::now();
            match self.peers.get_mut(&renewal.who).and_then(|peer| peer.wire.as_mut()) {
                Some(wire) => wire.send_hidden_ping(),
                None => {
                    let hello = old_session(*id, passwd, renewal.timeout_ms);
                    // A later step shows it if the session is gone.
                    let _ = ZooKeeper::connect_with(&self.server, &hello, TIMEOUT);
                }
            }
        }
    }

    /// Reads the rest of the packets to each session.
    pub fn collect(&mut self) {
        self.flush();
        for who in self.open_names() {
            self.ping(&who);
        }
    }

    /// Closes all sessions and returns the transcript.
    pub fn finish(mut self) -> Transcript {
        self.flush();
        for who in self.open_names() {
            self.close(&who);
        }
        self.close_the_rest();
        self.transcript
    }

    fn open_names(&self) -> Vec<Arc<str>> {
        let mut names: Vec<Arc<str>> = self
            .peers
            .iter()
            .filter(|(_, peer)| peer.wire.is_some() && peer.session.is_some())
            .map(|(name, _)| Arc::clone(name))
            .collect();
        names.sort();
        names
    }

    fn close(&mut self, who: &str) {
        let Some(peer) = self.peers.get_mut(who) else { return };
        let (Some(mut wire), Some((id, _))) = (peer.wire.take(), peer.session) else { return };
        let xid = peer.next_xid;
        if wire.send(&request_frame(xid, OpCode::CloseSession.as_i32(), &[])).is_ok() {
            while let Received::Frame(frame) = wire.receive(TIMEOUT) {
                let is_answer = frame.first_chunk::<4>() == Some(&xid.to_be_bytes());
                if is_answer {
                    self.opened.retain(|(open, _)| *open != id);
                    break;
                }
            }
        }
    }

    fn close_the_rest(&mut self) {
        for (id, passwd) in std::mem::take(&mut self.opened) {
            let Ok(mut wire) = ScriptedClient::open(&self.server, TIMEOUT) else { return };
            let hello = old_session(id, &passwd, 4000);
            if wire.send(&frame(&hello.to_bytes())).is_err() {
                continue;
            }
            let Received::Frame(answer) = wire.receive(TIMEOUT) else { continue };
            let is_open = ConnectResponse::decode(&mut Input::unbounded(&answer))
                .is_ok_and(|response| response.session_id != SessionId(0));
            let close = request_frame(1, OpCode::CloseSession.as_i32(), &[]);
            if is_open && wire.send(&close).is_ok() {
                while let Received::Frame(_) = wire.receive(TIMEOUT) {}
            }
        }
    }

    fn note(&mut self, who: &str, seen: Seen) {
        let step = self.step;
        self.add(who, step, 0, seen);
    }

    fn add(&mut self, who: &str, answers: usize, op: i32, seen: Seen) {
        let entry = Entry { step: self.step, who: Arc::from(who), answers, op, seen };
        self.transcript.entries.push(entry);
    }

    fn wire(&mut self, who: &str) -> Option<&mut ScriptedClient> {
        self.peers.get_mut(who)?.wire.as_mut()
    }

    fn take_wire(&mut self, who: &str) -> Option<ScriptedClient> {
        self.peers.get_mut(who)?.wire.take()
    }

    fn ping(&mut self, who: &str) {
        if self.wire(who).is_some() && self.session(who).is_some() {
            self.send(&Arc::from(who), &Call::new(Request::Ping));
        }
    }

    fn open(&mut self, who: &Arc<str>, hello: &Hello, taken: Option<(i64, [u8; 16])>) {
        self.transcript.operations += 1;
        let mut wire = match ScriptedClient::open(&self.server, TIMEOUT) {
            Ok(wire) => wire,
            Err(error) => return self.note(who, Seen::Broken(error.to_string())),
        };
        let request = self.connect_request(hello, taken);
        let mut bytes = request.to_bytes();
        bytes.extend_from_slice(&hello.more);
        if let Err(error) = wire.send(&frame(&bytes)) {
            return self.note(who, Seen::Broken(error.to_string()));
        }
        let answer = match wire.receive(TIMEOUT) {
            Received::Frame(answer) => answer,
            other => return self.note(who, unframed(other)),
        };
        let response = ConnectResponse::decode(&mut Input::unbounded(&answer)).ok();
        let timeout_ms = response.as_ref().map_or(0, |response| response.timeout_ms);
        let session = response
            .filter(|response| response.session_id != SessionId(0))
            .map(|response| (response.session_id.0, response.passwd));
        if let Some((id, _)) = session {
            let names = &mut self.transcript.names;
            if !names.order.contains(&id) {
                names.order.push(id);
                names.sessions.insert(id, who.to_string());
            }
        }
        self.note(who, Seen::Connected(answer));
        let Some(session) = session else {
            let end = unframed(wire.receive(TIMEOUT));
            return self.note(who, end);
        };
        self.opened.retain(|(id, _)| *id != session.0);
        self.opened.push(session);
        if let Some(renewals) = &mut self.renewals {
            let renewal = Renewal { who: Arc::clone(who), timeout_ms, last: Instant::now() };
            renewals.insert(session.0, renewal);
        }
        if let Err(error) = wire.authenticate() {
            return self.note(who, Seen::Broken(error.to_string()));
        }
        let names = &self.transcript.names;
        if names.base_zxid.is_none() && !names.hides_zxids {
            self.transcript.names.base_zxid = self.first_zxid(&mut wire);
        }
        let peer = Peer { wire: Some(wire), session: Some(session), next_xid: 1 };
        self.peers.insert(Arc::clone(who), peer);
    }

    /// Asks with a ping that is not recorded.
    fn first_zxid(&self, wire: &mut ScriptedClient) -> Option<i64> {
        wire.send(&request_frame(-2, OpCode::Ping.as_i32(), &[])).ok()?;
        match wire.receive(TIMEOUT) {
            Received::Frame(frame) => Some(parse(frame).ok()?.header.zxid.0),
            _ => None,
        }
    }

    fn connect_request(&self, hello: &Hello, taken: Option<(i64, [u8; 16])>) -> ConnectRequest {
        let base = self.transcript.names.base_zxid.unwrap_or_default();
        let (id, right) = taken.unwrap_or_default();
        ConnectRequest {
            protocol_version: hello.protocol,
            last_zxid_seen: Zxid(hello.last_zxid.zxid(base)),
            session_id: SessionId(hello.session.unwrap_or(id)),
            passwd: match &hello.passwd {
                Passwd::Right => Some(Arc::from(right)),
                Passwd::Wrong => {
                    let mut wrong = right;
                    wrong[0] ^= 1;
                    Some(Arc::from(wrong))
                }
                Passwd::Bytes(bytes) => bytes.clone(),
            },
            read_only: hello.read_only,
            ..new_session_request(hello.timeout_ms)
        }
    }

    fn send(&mut self, who: &Arc<str>, call: &Call) {
        self.transcript.operations += 1;
        let base = self.transcript.names.base_zxid.unwrap_or_default();
        let Some(peer) = self.peers.get_mut(who).filter(|peer| peer.wire.is_some()) else {
            return self.note(who, Seen::Gone);
        };
        let op = call.request.op();
        let xid = call.xid.or(call.request.fixed_xid()).unwrap_or_else(|| {
            let xid = peer.next_xid;
            peer.next_xid = peer.next_xid.wrapping_add(1);
            xid
        });
        let reply = if op == OpCode::Ping.as_i32() { -2 } else { xid };
        self.transcript.ops.insert(self.step, op);
        self.joined.who = Some(Arc::clone(who));
        self.joined.bytes.extend(request_frame(xid, op, &call.request.body(base)));
        self.joined.awaited.push(Awaited {
            op,
            xid: call.reply.unwrap_or(reply),
            step: self.step,
            is_write: call.request.is_write(),
        });
        if !call.is_joined {
            self.flush();
        }
    }

    /// Sends all waiting requests in one write, and reads up to the last reply.
    fn flush(&mut self) {
        let joined = std::mem::take(&mut self.joined);
        let Some(who) = joined.who else { return };
        if let Some(wire) = self.wire(&who)
            && let Err(error) = wire.send(&joined.bytes)
        {
            return self.note(&who, Seen::Broken(error.to_string()));
        }
        for awaited in joined.awaited {
            if !self.await_reply(&who, awaited) {
                break;
            }
        }
    }

    /// Records everything up to the reply. Returns false if the reply does not come.
    fn await_reply(&mut self, who: &Arc<str>, awaited: Awaited) -> bool {
        loop {
            let Some(wire) = self.wire(who) else { return false };
            let frame = match wire.receive(TIMEOUT) {
                Received::Frame(frame) => frame,
                other => {
                    if other == Received::Closed {
                        self.take_wire(who);
                    }
                    self.add(who, awaited.step, 0, unframed(other));
                    return false;
                }
            };
            let packet = match parse(frame) {
                Ok(packet) => packet,
                Err(frame) => {
                    self.note(who, Seen::Frame(frame));
                    continue;
                }
            };
            let header = packet.header;
            let is_answer = header.xid == awaited.xid;
            if is_answer {
                if awaited.is_write && header.zxid > Zxid(0) {
                    self.transcript.ordered.insert(header.zxid.0);
                }
                if awaited.op == OpCode::CloseSession.as_i32() && header.err == 0 {
                    let closed = self.session(who).map(|(id, _)| id);
                    self.opened.retain(|(id, _)| Some(*id) != closed);
                }
                self.add(who, awaited.step, awaited.op, Seen::Packet(packet));
                return true;
            }
            self.note(who, Seen::Packet(packet));
        }
    }

    fn raw(&mut self, who: &Arc<str>, bytes: &[u8]) {
        self.transcript.operations += 1;
        // A ping could end up in the middle of a frame.
        self.renewals.iter_mut().for_each(|all| all.retain(|_, renewal| renewal.who != *who));
        if !self.peers.contains_key(who) {
            match ScriptedClient::open(&self.server, TIMEOUT) {
                Ok(wire) => {
                    let peer = Peer { wire: Some(wire), session: None, next_xid: 1 };
                    self.peers.insert(Arc::clone(who), peer);
                }
                Err(error) => return self.note(who, Seen::Broken(error.to_string())),
            }
        }
        match self.wire(who) {
            Some(wire) => {
                if let Err(error) = wire.send(bytes) {
                    self.note(who, Seen::Broken(error.to_string()));
                }
            }
            None => self.note(who, Seen::Gone),
        }
    }

    fn receive(&mut self, who: &Arc<str>, limit: Duration) {
        let has_session = self.session(who).is_some();
        let Some(received) = self.await_frame(who, limit) else {
            return self.note(who, Seen::Gone);
        };
        let seen = match received {
            Received::Frame(frame) if has_session => {
                parse(frame).map_or_else(Seen::Frame, Seen::Packet)
            }
            // The first frame of a connection whose connect request was raw bytes.
            Received::Frame(frame) => {
                match ConnectResponse::decode(&mut Input::unbounded(&frame)) {
                    Ok(response) => {
                        self.adopt(who, &response);
                        Seen::Connected(frame)
                    }
                    Err(_) => Seen::Frame(frame),
                }
            }
            other => unframed(other),
        };
        if seen == Seen::Closed {
            self.take_wire(who);
        }
        self.note(who, seen);
    }

    /// `None` without a connection.
    fn await_frame(&mut self, who: &str, limit: Duration) -> Option<Received> {
        let begun = Instant::now();
        loop {
            let received = self.wire(who)?.receive(limit.min(WAIT_SLICE));
            if received != Received::Nothing || begun.elapsed() >= limit {
                return Some(received);
            }
            self.renew_sessions();
        }
    }

    fn adopt(&mut self, who: &Arc<str>, response: &ConnectResponse) {
        let session = (response.session_id.0, response.passwd);
        if session.0 == 0 {
            return;
        }
        self.opened.push(session);
        let names = &mut self.transcript.names;
        names.order.push(session.0);
        names.sessions.insert(session.0, who.to_string());
        if let Some(peer) = self.peers.get_mut(who) {
            peer.session = Some(session);
        }
    }

    fn ends(&mut self, who: &Arc<str>) {
        loop {
            let Some(wire) = self.wire(who) else { return self.note(who, Seen::Gone) };
            match wire.receive(TIMEOUT) {
                Received::Frame(frame) => {
                    let seen = parse(frame).map_or_else(Seen::Frame, Seen::Packet);
                    self.note(who, seen);
                }
                other => {
                    self.take_wire(who);
                    return self.note(who, unframed(other));
                }
            }
        }
    }
}

fn unframed(received: Received) -> Seen {
    match received {
        Received::Closed => Seen::Closed,
        Received::Nothing => Seen::Nothing,
        Received::Broken(why) => Seen::Broken(why),
        Received::Frame(frame) => Seen::Frame(frame),
    }
}

/// Splits a frame into header and body. Returns the frame if it is too short.
fn parse(frame: Vec<u8>) -> Result<Reply, Vec<u8>> {
    let mut input = Input::unbounded(&frame);
    let Ok(header) = ReplyHeader::decode(&mut input) else { return Err(frame) };
    Ok(Reply { header, body: input.rest().to_vec() })
}
