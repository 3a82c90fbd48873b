//! Splits one direction of a connection into messages.
//!
//! Nothing marks the start of a message. So after bytes that make no sense, and on a connection that
//! is older than the trace, a stream waits for a read that consists of whole, known messages.

use super::fields::Type::{Int, Private};
use super::fields::read;
use super::message::{Content, Port, Value};
use super::snapshot::Snapshot;
use super::{election, quorum};
use crate::jute::{Input, JuteError, Limits};

/// The longest message to decode. A server accepts as much on an established link.
const MESSAGE_BYTES_MAX: usize = 64 << 20;
const LIMITS: Limits = Limits { buffer_bytes_max: MESSAGE_BYTES_MAX as i32 };
/// A larger buffer is freed after its message.
const KEPT_BYTES_MAX: usize = 128 << 10;
/// `QuorumAuth.QUORUM_AUTH_MAGIC_NUMBER`.
const AUTH_MAGIC: i64 = 0x5f24_3501_3501_edcc;
/// A record of a TLS handshake.
const TLS_START: [u8; 2] = [0x16, 0x03];

/// One direction of a connection.
#[derive(Debug)]
pub struct Stream {
    port: Port,
    state: State,
    /// The start of an incomplete message.
    unread: Vec<u8>,
    is_unused: bool,
}

#[derive(Debug)]
enum State {
    Hello,
    Messages,
    Snapshot(Snapshot),
    /// The start of the next message is unknown.
    Searching,
    Encrypted,
}

impl Stream {
    /// Follows a connection from its first byte.
    pub fn new(port: Port, is_from_caller: bool) -> Stream {
        let has_hello = port == Port::Election && is_from_caller;
        let state = if has_hello { State::Hello } else { State::Messages };
        Stream { port, state, unread: Vec::new(), is_unused: true }
    }

    /// Follows a connection whose earlier bytes are unknown.
    pub fn joined(port: Port) -> Stream {
        Stream { port, state: State::Searching, unread: Vec::new(), is_unused: false }
    }

    /// Takes the bytes of one read, and returns the messages that they complete.
    pub fn push(&mut self, bytes: &[u8]) -> Vec<Content> {
        self.is_unused = false;
        match self.state {
            State::Encrypted => Vec::new(),
            State::Searching => self.search(bytes),
            State::Hello | State::Messages | State::Snapshot(_) => self.decode(bytes),
        }
    }

    /// Whether it is known that no byte has passed.
    pub fn is_unused(&self) -> bool {
        self.is_unused
    }

    /// The last messages of a direction that has ended.
    pub fn end(&self) -> Vec<Content> {
        let is_cut = !self.unread.is_empty() || matches!(self.state, State::Snapshot(_));
        let rest = is_cut.then(|| undecoded(self.unread.len(), "the connection ends in a message"));
        rest.into_iter().chain([Content::new("CLOSE", Vec::new())]).collect()
    }

    fn search(&mut self, bytes: &[u8]) -> Vec<Content> {
        let mut trial = Stream::new(self.port, false);
        let found = trial.decode(bytes);
        let is_whole = trial.unread.is_empty() && matches!(trial.state, State::Messages);
        if !is_whole || found.iter().any(|content| content.kind == quorum::UNKNOWN) {
            return vec![undecoded(bytes.len(), "the start of the message is unknown")];
        }
        self.state = State::Messages;
        found
    }

    fn decode(&mut self, bytes: &[u8]) -> Vec<Content> {
        let mut unread = std::mem::take(&mut self.unread);
        unread.extend_from_slice(bytes);
        let mut rest = unread.as_slice();
        let mut found = Vec::new();
        while !rest.is_empty() {
            let mut input = Input::new(rest, LIMITS);
            match self.next(&mut input) {
                Ok(content) => found.extend(content),
                Err(JuteError::Eof { .. }) if rest.len() <= MESSAGE_BYTES_MAX => break,
                Err(error) => {
                    found.push(undecoded(rest.len(), &reason(&error)));
                    self.state = State::Searching;
                    return found;
                }
            }
            rest = input.rest();
        }
        let used = unread.len() - rest.len();
        if used > 0 {
            unread.drain(..used);
            unread.shrink_to(KEPT_BYTES_MAX);
        }
        self.unread = unread;
        found
    }

    fn next(&mut self, input: &mut Input<'_>) -> Result<Option<Content>, JuteError> {
        if let State::Snapshot(snapshot) = &mut self.state {
            return Ok(snapshot.read(input)?.inspect(|_| self.state = State::Messages));
        }
        if input.rest().starts_with(&TLS_START) {
            self.state = State::Encrypted;
            input.take(input.rest().len())?;
            let why = Value::Text("the rest of this connection is encrypted".to_owned());
            return Ok(Some(Content::new("TLS", vec![("why", why)])));
        }
        let mut after_magic = *input;
        if after_magic.read_i64()? == AUTH_MAGIC {
            let mut fields = Vec::new();
            read(&mut after_magic, &[("status", Int), ("token", Private)], &mut fields)?;
            *input = after_magic;
            return Ok(Some(Content::new("SASL", fields)));
        }
        let content = match (self.port, &self.state) {
            (Port::Election, State::Hello) => election::hello(input)?,
            (Port::Election, _) => election::vote(input)?,
            (Port::Quorum, _) => quorum::packet(input)?,
        };
        self.state = match content.kind {
            "SNAP" => State::Snapshot(Snapshot::default()),
            _ => State::Messages,
        };
        Ok(Some(content))
    }
}

/// Leaves out the error's numbers, which may be pieces of a user's value.
fn reason(error: &JuteError) -> String {
    match error {
        JuteError::Eof { .. } => "the message is too long".to_owned(),
        JuteError::Length(_) => "impossible length".to_owned(),
        JuteError::Null(what) | JuteError::Value { what, .. } => format!("impossible {what}"),
    }
}

fn undecoded(count: usize, why: &str) -> Content {
    let fields = vec![("bytes", Value::Number(count as i64)), ("why", Value::Text(why.to_owned()))];
    Content::new("UNDECODED", fields)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jute::{Jute, OutputExt};
    use crate::proto::quorum::QuorumPacket;
    use crate::proto::txn::SetDataTxn;
    use crate::proto::{SessionId, StatPersisted, Txn, TxnLogEntry, Zxid};

    fn packet(packet_type: i32, data: Option<&[u8]>) -> Vec<u8> {
        let data = data.map(Into::into);
        QuorumPacket { packet_type, zxid: Zxid(7), data, authinfo: Vec::new() }.to_bytes()
    }

    /// SNAP with one znode, a PROPOSAL and its COMMIT.
    fn synchronisation() -> Vec<u8> {
        let mut bytes = packet(15, None);
        bytes.put_i32(0);
        bytes.put_i32(0);
        bytes.put_str("");
        bytes.put_str("BenWasHere");
        bytes.put_i64(-1);
        StatPersisted::default().encode(&mut bytes);
        bytes.put_str("/");
        bytes.put_str("BenWasHere");
        let txn = Txn::SetData(SetDataTxn { path: "/a".into(), data: None, version: 1 });
        let entry = TxnLogEntry::new(txn.header(SessionId(1), Zxid(7), 5), txn, None);
        bytes.extend(packet(2, Some(entry.bytes())));
        bytes.extend(packet(4, None));
        bytes
    }

    fn decoded(bytes: &[u8], chunk_bytes: usize) -> Vec<Content> {
        let mut stream = Stream::new(Port::Quorum, false);
        let mut found = Vec::from_iter(bytes.chunks(chunk_bytes).flat_map(|it| stream.push(it)));
        found.extend(stream.end());
        found
    }

    fn kinds(found: &[Content]) -> Vec<&str> {
        found.iter().map(|content| content.kind).collect()
    }

    #[test]
    fn the_size_of_reads_does_not_matter() {
        let bytes = synchronisation();
        let whole = decoded(&bytes, bytes.len());
        assert_eq!(kinds(&whole), ["SNAP", "SNAPSHOT", "PROPOSAL", "COMMIT", "CLOSE"]);
        for chunk_bytes in 1..bytes.len() {
            assert_eq!(decoded(&bytes, chunk_bytes), whole, "{chunk_bytes}");
        }
    }

    #[test]
    fn every_changed_bit_changes_a_field() {
        let bytes = synchronisation();
        let whole = decoded(&bytes, bytes.len());
        for bit in 0..8 * bytes.len() {
            let mut changed = bytes.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            assert_ne!(decoded(&changed, changed.len()), whole, "bit {bit}");
        }
    }

    #[test]
    fn decoding_goes_on_after_bytes_that_make_no_sense() {
        let mut stream = Stream::new(Port::Quorum, true);
        assert_eq!(kinds(&stream.push(&packet(77, Some(b"new")))), ["UNKNOWN"]);
        assert_eq!(kinds(&stream.push(b"GET / HTTP/1.1")), ["UNDECODED"]);
        assert_eq!(kinds(&stream.push(&[0; 40])), ["UNDECODED"]);
        assert_eq!(kinds(&stream.push(&packet(3, None))), ["ACK"]);
    }
}
