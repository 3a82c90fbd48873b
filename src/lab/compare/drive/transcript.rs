//! A server's answers to a script.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use super::render::Names;
use super::words;
use crate::client::Reply;
use crate::compare::script::Script;

/// Everything that arrived, in order.
#[derive(Debug, Default)]
pub struct Transcript {
    /// The answers.
    pub entries: Vec<Entry>,
    /// The names for masking and printing them.
    pub names: Names,
    /// The number of requests, connects and words that were sent.
    pub operations: usize,
    /// Transactions with a reply, except for closeSession. Their events have a fixed order. (In
    /// Java the ephemerals of a closed session vanish in the order of a hash set.)
    pub ordered: HashSet<i64>,
    /// The operation of each step.
    pub ops: HashMap<usize, i32>,
}

/// A single packet or event of the connection.
#[derive(Debug, Clone)]
pub struct Entry {
    /// The step during which it arrived, from 0.
    pub step: usize,
    /// The session.
    pub who: Arc<str>,
    /// The step whose request it answers; for anything else the step during which it arrived.
    pub answers: usize,
    /// The operation that it answers; 0 for anything else.
    pub op: i32,
    /// The content.
    pub seen: Seen,
}

/// The content of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Seen {
    /// The answer to a connect request, without its length.
    Connected(Vec<u8>),
    /// A reply or an event.
    Packet(Reply),
    /// A frame that was not decoded.
    Frame(Vec<u8>),
    /// The answer to a four-letter word.
    Answer {
        word: String,
        /// All of the answer.
        text: String,
    },
    /// The server ended the connection.
    Closed,
    /// Nothing arrived in time.
    Nothing,
    /// The connection had ended before, so nothing was sent.
    Gone,
    /// The connection failed, or invalid data arrived.
    Broken(String),
}

impl Seen {
    /// A watch event.
    pub fn is_event(&self) -> bool {
        matches!(self, Seen::Packet(packet) if packet.header.xid == -1)
    }
}

impl Transcript {
    /// Each entry as a line: `a< xid=1 zxid=z+1 OK "/t/n"`.
    #[cfg(any(test, feature = "testing"))]
    pub fn lines(&self) -> Vec<String> {
        self.entries.iter().map(|entry| self.line(entry)).collect()
    }

    /// Records the reason why there is no more.
    pub fn add_end(&mut self, step: usize, why: &str) {
        let seen = Seen::Broken(why.to_owned());
        self.entries.push(Entry { step, who: Arc::from("tree"), answers: step, op: 0, seen });
    }

    /// The requests and answers in order: each step as `a> REQUEST`, and each entry as
    /// `a< xid=1 zxid=z+1 OK "/t/n"`.
    pub fn story(&self, script: &Script) -> Vec<String> {
        let mut lines = Vec::new();
        let mut entries = self.entries.iter().peekable();
        for (n, step) in script.steps.iter().enumerate() {
            lines.push(format!("{}> {}", step.who, step.action));
            while let Some(entry) = entries.next_if(|entry| entry.step == n) {
                lines.push(self.line(entry));
            }
        }
        lines.extend(entries.map(|entry| self.line(entry)));
        lines
    }

    /// An entry as a line.
    pub fn line(&self, entry: &Entry) -> String {
        let names = &self.names;
        let seen = match &entry.seen {
            Seen::Connected(frame) => names.connected(frame),
            Seen::Packet(packet) => names.packet(entry.op, packet),
            Seen::Frame(frame) => format!("{} bytes: {frame:02x?}", frame.len()),
            Seen::Answer { word, text } => words::mask(word, text),
            Seen::Closed => "closed".into(),
            Seen::Nothing => "nothing".into(),
            Seen::Gone => "gone".into(),
            Seen::Broken(why) => format!("broken: {why}"),
        };
        format!("{}< {seen}", entry.who)
    }
}
