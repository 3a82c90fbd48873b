//! The stream after a SNAP packet (`SerializeUtils.serializeSnapshot`). It has no length, so its end
//! is found by reading all of its records.

use super::fields::Type::{Int, Long, Private, Session, Text, Time, Zxid};
use super::fields::{Layout, between, read};
use super::message::{Content, Value};
use crate::jute::{Input, Jute, JuteError};
use crate::proto::Acl;

/// The records within so many bytes are kept, for comparisons. Later ones are only counted.
const KEPT_BYTES_MAX: i64 = 256 << 10;

const ZNODE: &Layout = &[
    ("value", Private),
    ("acl", Long),
    ("czxid", Zxid),
    ("mzxid", Zxid),
    ("ctime", Time),
    ("mtime", Time),
    ("data_version", Int),
    ("cversion", Int),
    ("aversion", Int),
    ("owner", Session),
    ("pzxid", Zxid),
];

/// A snapshot of which a part has been read.
#[derive(Debug, Default)]
pub(super) struct Snapshot {
    next: Next,
    sessions: i64,
    znodes: i64,
    bytes: i64,
    parts: Vec<Content>,
}

#[derive(Debug, Default, Clone, Copy)]
enum Next {
    #[default]
    SessionCount,
    /// So many sessions, and then the number of ACLs.
    Sessions(i32),
    /// So many ACLs, and then the znodes.
    Acls(i32),
    Signature,
}

impl Snapshot {
    /// Reads one record, and returns the snapshot after its last. An error changes nothing in `self`.
    pub(super) fn read(&mut self, input: &mut Input<'_>) -> Result<Option<Content>, JuteError> {
        let available = input.rest().len();
        let mut fields = Vec::new();
        match self.next {
            Next::SessionCount => self.next = Next::Sessions(count(input)?),
            Next::Sessions(left @ 1..) => {
                read(input, &[("session", Session), ("timeout_ms", Int)], &mut fields)?;
                self.keep(Content::new("session", fields));
                self.sessions += 1;
                self.next = Next::Sessions(left - 1);
            }
            Next::Sessions(_) => self.next = Next::Acls(count(input)?),
            Next::Acls(left @ 1..) => {
                read(input, &[("acl", Long)], &mut fields)?;
                let start = *input;
                Vec::<Acl>::decode(input)?;
                fields.push(("entries", between(start, *input)));
                self.keep(Content::new("acl", fields));
                self.next = Next::Acls(left - 1);
            }
            Next::Acls(_) => self.read_znode(input)?,
            Next::Signature => {
                fields.push(("sessions", Value::Number(self.sessions)));
                fields.push(("znodes", Value::Number(self.znodes)));
                fields.push(("bytes", Value::Number(self.bytes)));
                read(input, &[("signature", Private)], &mut fields)?;
                let parts = std::mem::take(&mut self.parts);
                return Ok(Some(Content { kind: "SNAPSHOT", fields, parts }));
            }
        }
        self.bytes += (available - input.rest().len()) as i64;
        Ok(None)
    }

    fn read_znode(&mut self, input: &mut Input<'_>) -> Result<(), JuteError> {
        let mut znode = Content::new("znode", Vec::new());
        read(input, &[("path", Text)], &mut znode.fields)?;
        // The root has the empty path, and this one ends the list.
        if znode.has_text("path", "/") {
            self.next = Next::Signature;
            return Ok(());
        }
        read(input, ZNODE, &mut znode.fields)?;
        self.keep(znode);
        self.znodes += 1;
        Ok(())
    }

    fn keep(&mut self, part: Content) {
        if self.bytes < KEPT_BYTES_MAX {
            self.parts.push(part);
        }
    }
}

fn count(input: &mut Input<'_>) -> Result<i32, JuteError> {
    let count = input.read_i32()?;
    if count < 0 { Err(JuteError::Length(count)) } else { Ok(count) }
}
