//! A client's session as Java's `ClientCnxn` keeps it: handshakes, pings, the read timeout, the last
//! zxid, and the watches that it sets again on a new connection.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use super::connection::{Connection, Received, Recorder, Shared};
use super::history::{Answer, Log, Node, Request, Watch};
use super::plan::PAIR_PARENT;
use super::records;
use crate::client::{ClientError, NO_SESSION, RawConnection};
use crate::ensemble::session;
use crate::jute::Jute;
use crate::proto::messages::{SetWatches, SetWatches2};
use crate::proto::{Code, OpCode, Zxid};

/// One read waits for this part of the timeout. It is fixed, which saves system calls.
const READS_PER_TIMEOUT: u32 = 12;

/// What ends with a session.
#[derive(Default)]
pub(super) struct State {
    watches: BTreeMap<String, Watch>,
    has_persistent_watch: bool,
    pub ephemerals: usize,
}

/// The current session of a client. After its end the next handshake opens a new one.
pub(super) struct Session {
    pub recorder: Recorder,
    pub state: State,
    pub connection: Option<Connection>,
    /// Its last zxid outlasts sessions, so that the client never goes back in time.
    pub current: session::Session,
    /// Waits for replies longer than Java's client, and so stays with a server whose disk is slow.
    pub is_patient: bool,
    /// The latest reply about each node that is never deleted.
    pub seen: BTreeMap<String, Node>,
    connections: u32,
}

impl Session {
    pub(super) fn new(shared: &Arc<Shared>, client: usize, last_zxid: Zxid) -> Session {
        let asked_ms = shared.plan.session_timeout.as_millis().try_into().unwrap_or(i32::MAX);
        Session {
            recorder: Recorder { shared: shared.clone(), client, log: Log::default(), frames: 0 },
            state: State::default(),
            connection: None,
            current: session::Session { last_zxid, ..session::Session::new(asked_ms) },
            is_patient: false,
            seen: BTreeMap::new(),
            connections: 0,
        }
    }

    fn read_timeout(&self) -> Duration {
        if self.is_patient { self.current.timeout * 2 } else { self.current.read_timeout() }
    }

    /// Resumes the session on `server`, or opens one if there is none. True if that worked.
    pub(super) fn connect(&mut self, server: SocketAddr, allows_read_only: bool) -> bool {
        self.connection = None;
        let timeout = self.current.timeout;
        let Ok(raw) = RawConnection::connect(server, timeout / 4) else { return false };
        self.connections += 1;
        let now = self.recorder.now();
        let mut connection = Connection {
            raw,
            number: self.connections,
            server,
            session: self.current.credentials.id,
            is_read_only: false,
            is_after_move: false,
            in_flight: VecDeque::new(),
            last_sent: now,
            last_heard: now,
        };
        let code = self.handshake(&mut connection, allows_read_only);
        let request = Request::Connect { timeout: self.current.timeout };
        let mut op = connection.operation(self.recorder.client, request);
        let (at, position) = (self.recorder.now(), self.recorder.next_position());
        op.answer =
            code.map(|code| Answer { at, position, zxid: Zxid(0), code, nodes: Vec::new() });
        if op.session != NO_SESSION {
            self.recorder.log.operations.push(op);
        }
        if code == Some(Code::SessionExpired) {
            self.state = State::default();
            self.current.end();
        }
        connection.last_heard = at;
        if code == Some(Code::Ok)
            && connection.raw.set_timeout(self.current.timeout / READS_PER_TIMEOUT).is_ok()
            && self.set_watches(&mut connection)
        {
            self.connection = Some(connection);
        }
        self.connection.is_some()
    }

    fn handshake(&mut self, connection: &mut Connection, allows_read_only: bool) -> Option<Code> {
        let asked = self.recorder.shared.plan.session_timeout;
        let mut request = self.current.request();
        if allows_read_only {
            request.last_zxid_seen = Zxid(0);
        }
        request.read_only = Some(allows_read_only);
        let wait =
            if self.is_patient { self.current.timeout * 2 } else { self.current.timeout / 3 };
        connection.raw.set_timeout(wait).ok()?;
        let mut granted = self.current;
        let problem = match connection.raw.handshake(&request).inspect(|it| granted.accept(it)) {
            Ok(_) if !granted.is_open() => return Some(Code::SessionExpired),
            Ok(response)
                if ![NO_SESSION, response.session_id].contains(&request.session_id)
                    || (response.read_only == Some(true) && !allows_read_only) =>
            {
                format!("{response:?}")
            }
            Ok(response) => {
                self.current = granted;
                connection.session = response.session_id;
                connection.is_read_only = response.read_only == Some(true);
                return Some(Code::Ok);
            }
            Err(ClientError::Timeout | ClientError::Closed | ClientError::Io(_)) => return None,
            Err(error) => error.to_string(),
        };
        let op = connection.operation(self.recorder.client, Request::Connect { timeout: asked });
        self.recorder.log.bad_replies.push(format!("{op}: {problem}"));
        None
    }

    fn set_watches(&mut self, connection: &mut Connection) -> bool {
        let (plan, state) = (&self.recorder.shared.plan, &self.state);
        let paths = |kind| {
            let watches = state.watches.iter().filter(|(_, watch)| **watch == kind);
            watches.map(|(path, _)| plan.absolute(path)).collect()
        };
        let (data_watches, exist_watches, child_watches) =
            (paths(Watch::Data), paths(Watch::Creation), paths(Watch::Children));
        let relative_zxid = self.current.last_zxid;
        let record = if state.has_persistent_watch {
            let record = SetWatches2 {
                relative_zxid,
                data_watches,
                exist_watches,
                child_watches,
                persistent_watches: Vec::new(),
                persistent_recursive_watches: vec![plan.absolute(PAIR_PARENT)],
            };
            (OpCode::SetWatches2, record.to_bytes())
        } else if state.watches.is_empty() {
            return true;
        } else {
            let record = SetWatches { relative_zxid, data_watches, exist_watches, child_watches };
            (OpCode::SetWatches, record.to_bytes())
        };
        connection.send(&mut self.recorder, [(Request::SetWatches, record)])
    }

    /// Sends the requests together, if there is a connection.
    pub(super) fn send(&mut self, requests: Vec<Request>) {
        let Some(connection) = &mut self.connection else { return };
        let plan = &self.recorder.shared.plan;
        let records: Vec<_> = requests.iter().map(|one| records::encode(plan, one)).collect();
        if !connection.send(&mut self.recorder, requests.into_iter().zip(records)) {
            self.connection = None;
        }
    }

    /// Sends the requests and waits for all replies. False if the connection was lost.
    pub(super) fn call(&mut self, requests: Vec<Request>) -> bool {
        self.send(requests);
        let is_waiting = |connection: &Connection| {
            connection.in_flight.iter().any(|(xid, _)| *xid != crate::client::PING_XID)
        };
        while self.connection.as_ref().is_some_and(is_waiting) {
            self.listen();
        }
        self.connection.is_some()
    }

    /// Whether a sleep of this length delays no ping by much.
    pub(super) fn can_sleep(&self, time: Duration) -> bool {
        time <= self.current.timeout / READS_PER_TIMEOUT
    }

    /// Pings if that is due, and waits a short time for one frame.
    pub(super) fn listen(&mut self) {
        let (now, read_timeout) = (self.recorder.now(), self.read_timeout());
        // With the wait of one read this makes a third of the timeout.
        let idle_max = self.current.timeout / 4;
        if self.connection.as_ref().is_some_and(|open| now >= open.last_sent + idle_max) {
            self.send(vec![Request::Ping]);
        }
        let Some(connection) = &mut self.connection else { return };
        let is_lost = match connection.receive(&mut self.recorder) {
            Received::Lost => true,
            Received::Nothing => self.recorder.now() >= connection.last_heard + read_timeout,
            Received::Event(event) => {
                self.state.watches.remove(&event.path);
                false
            }
            Received::Reply(op) => {
                if let Some(answer) = op.observation() {
                    self.current.see(answer.zxid);
                    if let Some((path, watch)) = op.request.watch(answer.code) {
                        self.state.watches.insert(path.to_owned(), watch);
                    }
                    if !matches!(op.request, Request::Create { .. }) {
                        let nodes = answer.nodes.iter().cloned();
                        self.seen.extend(nodes.map(|node| (node.path.clone(), node)));
                    }
                }
                let is_ok = op.answered(Code::Ok).is_some();
                self.state.has_persistent_watch |= is_ok && op.request == Request::AddWatch;
                // The next handshake tells what has become of the session.
                [Code::SessionExpired, Code::SessionMoved, Code::UnknownSession]
                    .into_iter()
                    .any(|code| op.answered(code).is_some())
            }
        };
        if is_lost {
            self.connection = None;
        }
    }

    /// Sends a request on a connection that the session has left, and reads what comes at once.
    pub(super) fn use_old(&mut self, mut old: Connection, request: Request) {
        old.is_after_move = true;
        let record = records::encode(&self.recorder.shared.plan, &request);
        if old.send(&mut self.recorder, [(request, record)]) {
            while !old.in_flight.is_empty()
                && matches!(old.receive(&mut self.recorder), Received::Reply(_))
            {}
        }
    }

    /// Closes the session. Without a connection it is left to expire.
    pub(super) fn close(&mut self) {
        self.call(vec![Request::Close]);
        self.connection = None;
        self.state = State::default();
        self.current.end();
    }
}
