//! What the clients of a round sent and received. Times count from the round's start.

use std::collections::BTreeSet;
use std::fmt;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use super::plan::{PAIR, Plan};
use crate::proto::{Code, CreateMode, SessionId, Stat, Zxid};

/// A request. Each `value` is sent once in a round; 0 is the value of a new node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Request {
    /// The handshake, with the session's negotiated timeout.
    Connect {
        timeout: Duration,
    },
    Ping,
    Set {
        path: String,
        value: u64,
        version: i32,
    },
    /// A multi. If it `must_fail`, it ends with a check of an impossible version.
    SetPair {
        value: u64,
        must_fail: bool,
    },
    Create {
        path: String,
        mode: CreateMode,
    },
    Delete {
        path: String,
    },
    Get {
        path: String,
        watch: bool,
    },
    Exists {
        path: String,
        watch: bool,
    },
    List {
        path: String,
        watch: bool,
    },
    /// A multiRead.
    GetPair,
    Sync,
    AddWatch,
    SetWatches,
    Close,
}

impl Request {
    pub(super) fn is_write(&self) -> bool {
        use Request::{Create, Delete, Set, SetPair};
        matches!(self, Set { .. } | SetPair { .. } | Create { .. } | Delete { .. })
    }

    pub(super) fn is_read(&self) -> bool {
        use Request::{Exists, Get, GetPair, List};
        matches!(self, Get { .. } | Exists { .. } | List { .. } | GetPair)
    }

    pub(super) fn creates_ephemeral(&self) -> bool {
        matches!(self, Request::Create { mode: CreateMode::Ephemeral, .. })
    }

    /// The value that this request sets, and the nodes.
    pub(super) fn sets(&self) -> Option<(u64, Vec<&str>)> {
        match self {
            Request::Set { path, value, .. } => Some((*value, vec![path])),
            Request::SetPair { value, .. } => Some((*value, PAIR.to_vec())),
            _ => None,
        }
    }

    /// The one-shot watch that a reply with this code leaves.
    pub(super) fn watch(&self, code: Code) -> Option<(&str, Watch)> {
        use Request::{Exists, Get, List};
        match (self, code) {
            (Get { path, watch: true } | Exists { path, watch: true }, Code::Ok) => {
                Some((path, Watch::Data))
            }
            (Exists { path, watch: true }, Code::NoNode) => Some((path, Watch::Creation)),
            (List { path, watch: true }, Code::Ok) => Some((path, Watch::Children)),
            _ => None,
        }
    }
}

/// The three lists of setWatches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Watch {
    Data,
    Creation,
    Children,
}

/// A node in a reply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Node {
    pub path: String,
    pub stat: Stat,
    /// The value that was read or set.
    pub value: Option<u64>,
    /// The paths of the children, if they were listed.
    pub children: Option<BTreeSet<String>>,
}

#[derive(Debug, Clone)]
pub(super) struct Answer {
    pub at: Duration,
    /// The place among all replies and events of the client.
    pub position: u64,
    pub zxid: Zxid,
    /// For a multi, the code of the operation that failed.
    pub code: Code,
    pub nodes: Vec<Node>,
}

#[derive(Debug, Clone)]
pub(super) struct Operation {
    pub client: usize,
    pub session: SessionId,
    /// Counts the client's connections.
    pub connection: u32,
    pub server: SocketAddr,
    pub is_read_only: bool,
    /// Sent or answered on a connection that the session had left.
    pub is_after_move: bool,
    pub sent: Duration,
    pub request: Request,
    pub answer: Option<Answer>,
}

impl Operation {
    /// The answer, if it tells about the committed tree at the zxid in its header.
    pub(super) fn observation(&self) -> Option<&Answer> {
        let is_about_tree = self.request.is_read() || self.request.is_write();
        self.answer.as_ref().filter(|answer| {
            is_about_tree
                && !self.is_read_only
                && matches!(
                    answer.code,
                    Code::Ok | Code::NoNode | Code::NodeExists | Code::BadVersion
                )
        })
    }

    pub(super) fn answered(&self, code: Code) -> Option<&Answer> {
        self.answer.as_ref().filter(|answer| answer.code == code)
    }

    pub(super) fn acknowledged_write(&self) -> Option<&Answer> {
        self.answered(Code::Ok).filter(|_| self.request.is_write() && !self.is_read_only)
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Operation { client, session, connection, server, sent, request, .. } = self;
        write!(f, "client {client}, session {session}, connection {connection} to {server}")?;
        f.write_str(if self.is_read_only { " (read-only)" } else { "" })?;
        f.write_str(if self.is_after_move { " (after the move)" } else { "" })?;
        write!(f, ": at {sent:.4?} {request:?} -> ")?;
        let Some(answer) = &self.answer else { return f.write_str("no reply") };
        write!(f, "at {:.4?} {}, zxid {}", answer.at, answer.code.name(), answer.zxid)?;
        for Node { path, stat, value, children } in &answer.nodes {
            let Stat { czxid, mzxid, pzxid, version, cversion, .. } = stat;
            write!(f, " [{path}: czxid {czxid}, mzxid {mzxid}, pzxid {pzxid}")?;
            write!(f, ", version {version}, cversion {cversion}")?;
            value.iter().try_for_each(|value| write!(f, ", value {value}"))?;
            children.iter().try_for_each(|children| write!(f, ", children {children:?}"))?;
            f.write_str("]")?;
        }
        Ok(())
    }
}

/// A watch event on a session's current connection.
#[derive(Debug, Clone)]
pub(super) struct Event {
    pub client: usize,
    pub session: SessionId,
    pub connection: u32,
    pub at: Duration,
    pub position: u64,
    pub event_type: i32,
    pub path: String,
}

/// The record of one client or of several. Each client's operations are in the order of sending.
#[derive(Debug, Clone, Default)]
pub(super) struct Log {
    pub operations: Vec<Operation>,
    pub events: Vec<Event>,
    /// Frames that could not be decoded.
    pub bad_replies: Vec<String>,
    /// Replies whose xid was not the next one, and whether the session had left that connection.
    pub misplaced_replies: Vec<(String, bool)>,
}

impl Log {
    pub(super) fn append(&mut self, other: Log) {
        self.operations.extend(other.operations);
        self.events.extend(other.events);
        self.bad_replies.extend(other.bad_replies);
        self.misplaced_replies.extend(other.misplaced_replies);
    }
}

/// The record of a round.
#[derive(Debug, Clone)]
pub struct History {
    pub(super) plan: Plan,
    pub(super) start: Instant,
    pub(super) log: Log,
    pub(super) final_state: Vec<Node>,
    pub(super) final_servers: Vec<SocketAddr>,
}

/// How much happened in a round.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// All requests, with handshakes and pings.
    pub operations: usize,
    /// Writes that succeeded.
    pub acknowledged_writes: usize,
    /// Reads that were answered.
    pub reads: usize,
    /// Syncs that succeeded.
    pub syncs: usize,
    /// Watch events.
    pub events: usize,
    /// Sessions resumed on a new connection.
    pub moves: usize,
    /// Handshakes that were answered with "expired".
    pub expiries: usize,
    /// Connections to a read-only server.
    pub read_only_connections: usize,
}

impl History {
    /// How much happened.
    pub fn counts(&self) -> Counts {
        let mut counts = Counts { events: self.log.events.len(), ..Counts::default() };
        let mut sessions = BTreeSet::new();
        for op in &self.log.operations {
            counts.operations += 1;
            let Some(answer) = &op.answer else { continue };
            match (&op.request, answer.code) {
                (Request::Connect { .. }, Code::SessionExpired) => counts.expiries += 1,
                (Request::Connect { .. }, _) if op.is_read_only => {
                    counts.read_only_connections += 1;
                }
                (Request::Connect { .. }, _) if !sessions.insert(op.session) => counts.moves += 1,
                (Request::Sync, Code::Ok) => counts.syncs += 1,
                (request, Code::Ok) if request.is_write() => counts.acknowledged_writes += 1,
                (request, _) if request.is_read() => counts.reads += 1,
                _ => {}
            }
        }
        counts
    }

    /// The servers from which the final state was read. None for an abandoned round.
    pub fn final_servers(&self) -> &[SocketAddr] {
        &self.final_servers
    }
}
