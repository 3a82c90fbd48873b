//! The values in which two healthy servers may differ, in one place. Everything else must be equal,
//! byte for byte.
//!
//! | masked | as |
//! | --- | --- |
//! | zxids | relative to the script's first; older ones as "old" |
//! | session ids, in connect responses and as owners of ephemerals | the order in which the script opened them |
//! | passwords | zero or not |
//! | wall times (`ctime`, `mtime`) | 0, recent or the number; and whether a node that was never set has two different ones |
//! | ports and version in the configuration of an ensemble | no ports; the version as a zxid |
//! | lists of children and of ephemerals, identities of whoAmI | sorted |
//! | events of one closeSession | sorted (see [`Transcript::ordered`]) |
//! | four-letter words | see [`crate::compare::drive::words`] |

use crate::client::Reply;
use crate::compare::drive::render::{Names, is_recent};
use crate::compare::drive::transcript::{Entry, Seen, Transcript};
use crate::compare::drive::words;
use crate::jute::{Buffer, Input, Jute, OutputExt, Record};
// The table of the operations names the records.
use crate::proto::messages::*;
use crate::proto::multi::{MultiHeader, MultiResponse};
use crate::proto::{Acl, ClientInfo, OpCode, SessionId, Stat, Zxid, operations};

/// The bytes that must be equal on both sides.
pub fn entry(transcript: &Transcript, entry: &Entry) -> Vec<u8> {
    let names = &transcript.names;
    match &entry.seen {
        Seen::Connected(frame) => connected(names, frame),
        Seen::Packet(packet) => reply(names, entry.op, packet),
        Seen::Frame(frame) => frame.clone(),
        Seen::Answer { word, text } => words::mask(word, text).into_bytes(),
        Seen::Closed => b"closed".to_vec(),
        Seen::Nothing => b"nothing".to_vec(),
        Seen::Gone => b"gone".to_vec(),
        Seen::Broken(why) => why.clone().into_bytes(),
    }
}

/// Masks a zxid. A missing one stays as it is, and an old one becomes the smallest number.
fn zxid(names: &Names, zxid: i64) -> i64 {
    match names.offset(zxid) {
        _ if names.hides_zxids && zxid > 0 => i64::MAX,
        Some(offset) => offset.saturating_add(1 << 48),
        None if zxid > 0 => i64::MIN,
        None => zxid,
    }
}

fn session(names: &Names, id: i64) -> i64 {
    match names.order.iter().position(|known| *known == id) {
        Some(at) => i64::MIN.saturating_add(i64::try_from(at).unwrap_or(i64::MAX)),
        None => id,
    }
}

fn time(ms: i64) -> i64 {
    if ms != 0 && is_recent(ms) { 1 } else { ms }
}

fn connected(names: &Names, frame: &[u8]) -> Vec<u8> {
    let mut input = Input::unbounded(frame);
    let Ok(mut response) = ConnectResponse::decode(&mut input) else { return frame.to_vec() };
    response.session_id = SessionId(session(names, response.session_id.0));
    if response.passwd != [0; 16] {
        response.passwd = [1; 16];
    }
    let mut bytes = response.to_bytes();
    bytes.extend_from_slice(input.rest());
    bytes
}

fn reply(names: &Names, op: i32, packet: &Reply) -> Vec<u8> {
    let mut header = packet.header;
    header.zxid = Zxid(zxid(names, header.zxid.0));
    let mut bytes = header.to_bytes();
    let is_event = header.xid == -1;
    let mut input = Input::unbounded(&packet.body);
    let body = if is_event || header.err != 0 { None } else { body(names, op, &mut input) };
    match body {
        Some(body) => {
            bytes.extend_from_slice(&body);
            bytes.extend_from_slice(input.rest());
        }
        // There is nothing to mask, or the reply is not of the expected form.
        None => bytes.extend_from_slice(&packet.body),
    }
    bytes
}

macro_rules! replies {
    ($($kind:ident { $(
        $name:ident $(($request:ident))? $(-> $reply:ident)?
            = $number:literal, $java:literal, $in_cons:literal;
    )* })*) => {
        /// The masked body of a reply to `op`; `None` if it is not of the expected form.
        fn body(names: &Names, op: i32, input: &mut Input<'_>) -> Option<Vec<u8>> {
            match OpCode::from_i32(op) {
                $($($(Some(OpCode::$name) => $reply::masked(names, input),)?)*)*
                _ => Some(Vec::new()),
            }
        }
    };
}

operations! { replies }

/// The record of a reply. `Kind` only keeps the two implementations from overlapping.
trait ReplyBody<Kind> {
    /// Reads the record and masks the fields that may differ.
    fn masked(names: &Names, input: &mut Input<'_>) -> Option<Vec<u8>>;
}

impl<R: Record> ReplyBody<()> for R
where
    R::Fields: Masked,
{
    fn masked(names: &Names, input: &mut Input<'_>) -> Option<Vec<u8>> {
        let before = input.rest();
        let record = R::decode(input).ok()?;
        // Different bytes can decode to the same record: null and empty lists, and texts that are
        // not UTF-8.
        if !before.starts_with(&record.to_bytes()) {
            return None;
        }
        let mut fields = record.into_fields();
        fields.mask(names);
        Some(R::from_fields(fields).to_bytes())
    }
}

impl ReplyBody<Self> for MultiResponse {
    fn masked(names: &Names, input: &mut Input<'_>) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        loop {
            let header = MultiHeader::decode(input).ok()?;
            header.encode(&mut bytes);
            if header.done {
                return Some(bytes);
            }
            match OpCode::from_i32(header.op) {
                Some(OpCode::Error) => bytes.put_i32(i32::decode(input).ok()?),
                _ => bytes.extend(body(names, header.op, input)?),
            }
        }
    }
}

/// A record with fields that may differ.
trait Masked {
    fn mask(&mut self, _names: &Names) {}
}

impl Masked for i32 {}
impl Masked for String {}
impl Masked for Option<String> {}
impl Masked for Vec<Acl> {}

impl Masked for Buffer {
    fn mask(&mut self, names: &Names) {
        if let Some(text) = names.configuration(self) {
            *self = Some(text.into_bytes().into());
        }
    }
}

impl Masked for Vec<String> {
    fn mask(&mut self, _names: &Names) {
        self.sort();
    }
}

impl Masked for Vec<ClientInfo> {
    fn mask(&mut self, _names: &Names) {
        self.sort_by(|a, b| (&a.auth_scheme, &a.user).cmp(&(&b.auth_scheme, &b.user)));
    }
}

impl Masked for Stat {
    fn mask(&mut self, names: &Names) {
        let is_unset = self.mzxid == self.czxid && self.mtime != self.ctime;
        *self = Stat {
            czxid: Zxid(zxid(names, self.czxid.0)),
            mzxid: Zxid(zxid(names, self.mzxid.0)),
            pzxid: Zxid(zxid(names, self.pzxid.0)),
            ctime: time(self.ctime),
            mtime: if is_unset { -2 } else { time(self.mtime) },
            ephemeral_owner: session(names, self.ephemeral_owner),
            ..*self
        };
    }
}

impl<A: Masked> Masked for (A,) {
    fn mask(&mut self, names: &Names) {
        self.0.mask(names);
    }
}

impl<A: Masked, B: Masked> Masked for (A, B) {
    fn mask(&mut self, names: &Names) {
        self.0.mask(names);
        self.1.mask(names);
    }
}

/// The entries of a step, in the order of comparison.
#[expect(clippy::indexing_slicing, reason = "both are partition points, in rising order")]
pub fn in_order(transcript: &Transcript, step: usize) -> Vec<&Entry> {
    let zxid_of = |entry: &Entry| match &entry.seen {
        Seen::Packet(packet) if entry.seen.is_event() => Some(packet.header.zxid),
        _ => None,
    };
    // Entries are in the order of steps.
    let from = transcript.entries.partition_point(|entry| entry.step < step);
    let to = transcript.entries.partition_point(|entry| entry.step <= step);
    let mut entries: Vec<&Entry> = transcript.entries[from..to].iter().collect();
    let is_run =
        |a: &&Entry, b: &&Entry| zxid_of(a).is_some() && zxid_of(a) == zxid_of(b) && a.who == b.who;
    for run in entries.chunk_by_mut(is_run) {
        let zxid = run.first().and_then(|first| zxid_of(first));
        let has_order = zxid.is_none_or(|z| z <= Zxid(0) || transcript.ordered.contains(&z.0));
        if run.len() > 1 && !has_order {
            run.sort_by_key(|one| entry(transcript, one));
        }
    }
    entries
}
