//! Reads the connections of all clients: their handshakes, and the headers of requests and replies.

use std::collections::BTreeMap;
use std::net::SocketAddrV4;

use zabkeeper::proto::{Code, OpCode, SessionId};

use super::roles::Roles;
use super::wire::buffer_end;
use crate::kernel::{MILLISECOND, Nanos};
use crate::world::members::Sid;

pub struct Connection {
    pub server: Sid,
    pub client: SocketAddrV4,
    pub opened_at: Nanos,
    /// The one that the handshake has asked for, or has got.
    pub session: Option<SessionId>,
    pub accepted_at: Option<Nanos>,
    /// [`Roles::link_to_leader`] at that time. The connection may outlive that role.
    pub accepted_through: Option<Sid>,
    pub timeout: Nanos,
    /// The last packet in either direction.
    pub used_at: Nanos,
    pub closed_by_client: Option<Nanos>,
    pub closed_by_server: Option<Nanos>,
    /// Oldest first. The handshake is one too.
    pub unanswered: Vec<Request>,
    /// When each write was sent, by its xid.
    pub writes: BTreeMap<i32, Nanos>,
    pub has_sent_close: bool,
    /// From the client, and from the server.
    unread: [Vec<u8>; 2],
}

#[derive(Debug, Clone, Copy)]
pub struct Request {
    /// `None` for the handshake.
    pub xid: Option<i32>,
    pub sent_at: Nanos,
}

#[derive(Debug, Clone, Copy)]
pub struct Reply {
    pub request: Request,
    pub code: Code,
}

#[derive(Default)]
pub struct Connections {
    all: BTreeMap<SocketAddrV4, Connection>,
    by_session: BTreeMap<SessionId, Vec<SocketAddrV4>>,
}

impl Connections {
    pub fn get(&self, client: SocketAddrV4) -> Option<&Connection> {
        self.all.get(&client)
    }

    /// Oldest first.
    pub fn of(&self, session: SessionId) -> impl DoubleEndedIterator<Item = &Connection> {
        self.by_session.get(&session).into_iter().flatten().map(|client| &self.all[client])
    }

    pub fn open(&self) -> impl Iterator<Item = &Connection> {
        self.all.values().filter(|it| it.closed_by_client.or(it.closed_by_server).is_none())
    }

    /// Whether no other handshake of its session can have reached a leader after its own.
    pub fn is_sole_home(&self, connection: &Connection) -> bool {
        self.of(connection.session.unwrap()).all(|other| {
            other.client == connection.client
                || other.accepted_at.is_some_and(|at| at < connection.opened_at)
        })
    }

    pub fn on_client_bytes(&mut self, client: SocketAddrV4, server: Sid, bytes: &[u8], now: Nanos) {
        let is_four_letter_word = !self.all.contains_key(&client) && bytes[0] != 0;
        if is_four_letter_word {
            return;
        }
        let connection =
            self.all.entry(client).or_insert_with(|| Connection::new(server, client, now));
        connection.used_at = now;
        for frame in frames(&mut connection.unread[0], bytes) {
            let is_handshake = connection.session.is_none() && connection.unanswered.is_empty();
            let xid = (!is_handshake).then(|| int(&frame, 0));
            connection.unanswered.push(Request { xid, sent_at: now });
            if let Some(xid) = xid {
                let op = OpCode::from_i32(int(&frame, 4)).unwrap();
                connection.writes.extend(op.is_change().then_some((xid, now)));
                connection.has_sent_close |= op == OpCode::CloseSession;
            } else if let Some(session) = session_at(&frame, 16) {
                connection.session = Some(session);
                self.by_session.entry(session).or_default().push(client);
            }
        }
    }

    pub fn on_server_bytes(
        &mut self,
        client: SocketAddrV4,
        bytes: &[u8],
        now: Nanos,
        roles: &Roles,
    ) -> Vec<Reply> {
        let Some(connection) = self.all.get_mut(&client) else { return Vec::new() };
        let mut replies = Vec::new();
        for frame in frames(&mut connection.unread[1], bytes) {
            let xid = connection.accepted_at.map(|_| int(&frame, 0));
            // Events answer no request.
            let Some(at) = connection.unanswered.iter().position(|it| it.xid == xid) else {
                continue;
            };
            let code = if xid.is_some() {
                Code::from_i32(int(&frame, 12)).unwrap()
            } else if let Some(session) = session_at(&frame, 8) {
                connection.accepted_at = Some(now);
                connection.accepted_through = roles.link_to_leader(connection.server);
                connection.timeout = int(&frame, 4) as Nanos * MILLISECOND;
                if connection.session.replace(session).is_none() {
                    self.by_session.entry(session).or_default().push(client);
                }
                Code::Ok
            } else {
                Code::SessionExpired
            };
            connection.used_at = now;
            replies.push(Reply { request: connection.unanswered.remove(at), code });
        }
        replies
    }

    pub fn on_close(&mut self, client: SocketAddrV4, is_by_client: bool, now: Nanos) {
        if let Some(it) = self.all.get_mut(&client) {
            let end =
                if is_by_client { &mut it.closed_by_client } else { &mut it.closed_by_server };
            end.get_or_insert(now);
        }
    }
}

impl Connection {
    fn new(server: Sid, client: SocketAddrV4, now: Nanos) -> Connection {
        Connection {
            server,
            client,
            opened_at: now,
            session: None,
            accepted_at: None,
            accepted_through: None,
            timeout: 0,
            used_at: now,
            closed_by_client: None,
            closed_by_server: None,
            unanswered: Vec::new(),
            writes: BTreeMap::new(),
            has_sent_close: false,
            unread: Default::default(),
        }
    }
}

fn frames(unread: &mut Vec<u8>, bytes: &[u8]) -> Vec<Vec<u8>> {
    unread.extend_from_slice(bytes);
    std::iter::from_fn(|| {
        let rest = unread.split_off(buffer_end(unread, 0)?);
        Some(std::mem::replace(unread, rest).split_off(4))
    })
    .collect()
}

fn int(frame: &[u8], at: usize) -> i32 {
    i32::from_be_bytes(*frame[at..].first_chunk().unwrap())
}

fn session_at(frame: &[u8], at: usize) -> Option<SessionId> {
    Some(i64::from_be_bytes(*frame[at..].first_chunk().unwrap()))
        .filter(|id| *id != 0)
        .map(SessionId)
}
