//! A message between two members, with all of its content.

use std::fmt;

use jiff::Timestamp;

use crate::proto::{SessionId, Zxid};

/// The two ports at which members talk to each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Port {
    Election,
    Quorum,
}

/// A message on its way.
#[derive(Debug, Clone)]
pub struct Message {
    /// When the relay read its last byte.
    pub time: Timestamp,
    /// The caller's TCP port, which tells the connections of two members apart.
    pub connection: u16,
    pub port: Port,
    pub from: u16,
    pub to: u16,
    pub content: Content,
}

/// What a message says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Content {
    /// Java's types are in capitals, and zabkeeper's extensions are not.
    pub kind: &'static str,
    pub fields: Vec<Field>,
    /// The first sessions, ACLs and znodes of a snapshot.
    pub parts: Vec<Content>,
}

/// A name and its value.
pub type Field = (&'static str, Value);

/// The value of a field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Value {
    /// The length -1 of a buffer or a list.
    Null,
    Number(i64),
    Zxid(Zxid),
    Session(SessionId),
    /// Milliseconds since 1970.
    Time(i64),
    /// The digest of a tree. It is not shown, because a short value could be guessed from it.
    Digest(i64),
    Text(String),
    /// Bytes that may hold users' data or credentials. Only their number is shown.
    Private(Vec<u8>),
    /// Sessions with their timeouts.
    Sessions(Vec<(SessionId, i32)>),
}

impl Content {
    pub fn new(kind: &'static str, fields: Vec<Field>) -> Content {
        Content { kind, fields, parts: Vec::new() }
    }

    /// The value of the field with this name.
    pub fn get(&self, name: &str) -> Option<&Value> {
        self.fields.iter().find(|field| field.0 == name).map(|field| &field.1)
    }

    /// Whether the field with this name has this text.
    pub fn has_text(&self, name: &str, text: &str) -> bool {
        matches!(self.get(name), Some(Value::Text(found)) if found == text)
    }

    /// The zxid of a quorum packet or a vote.
    pub fn zxid(&self) -> Option<Zxid> {
        match self.get("zxid") {
            Some(Value::Zxid(zxid)) => Some(*zxid),
            _ => None,
        }
    }

    /// Whether it is a PING with which zabkeeper's leader confirms its role, or the answer.
    pub fn is_probe(&self) -> bool {
        self.kind == "PING" && self.zxid().is_some_and(|zxid| zxid.0 < -1)
    }

    /// Whether members send it all the time, to show that they live.
    pub fn is_periodic(&self) -> bool {
        matches!(self.kind, "PING" | "Heartbeat" | "HeartbeatAck") && !self.is_probe()
    }
}

impl fmt::Display for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Port::Election => "election",
            Port::Quorum => "quorum",
        })
    }
}

/// Shows nothing private.
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Null => f.write_str("null"),
            Value::Number(number) | Value::Time(number) => write!(f, "{number}"),
            Value::Zxid(Zxid(zxid)) if *zxid < 0 => write!(f, "{zxid}"),
            Value::Zxid(Zxid(id)) | Value::Session(SessionId(id)) => write!(f, "{id:#x}"),
            Value::Digest(_) => f.write_str("8B"),
            Value::Text(text) => f.write_str(text),
            Value::Private(bytes) => write!(f, "{}B", bytes.len()),
            Value::Sessions(sessions) => write!(f, "{}", sessions.len()),
        }
    }
}
