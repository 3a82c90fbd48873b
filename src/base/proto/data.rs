//! `org.apache.zookeeper.data`.
#![allow(missing_docs, reason = "field names are those of zookeeper.jute")]

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use super::Zxid;
use super::perms;
use crate::jute::{Input, Jute, JuteError, OutputExt, java_str_len};
use crate::records;

records! {
    /// An identity: an authentication scheme, and an id within it.
    #[derive(Hash, PartialOrd, Ord)]
    Id { scheme: IdText, id: IdText }

    /// The permissions of `id`: bits of [`perms`].
    #[derive(Hash, PartialOrd, Ord)]
    Acl { perms: i32, id: Id }

    /// A node's statistics for clients: `cversion` is `2 * stored - numChildren`, and the owner of
    /// container and TTL nodes is 0 (`DataNode.copyStat`).
    #[derive(Copy, Default)]
    Stat {
        czxid: Zxid, mzxid: Zxid, ctime: i64, mtime: i64, version: i32, cversion: i32, aversion: i32,
        ephemeral_owner: i64, data_length: i32, num_children: i32, pzxid: Zxid,
    }

    /// A node's statistics as snapshots store and digests count them.
    #[derive(Copy, Default)]
    StatPersisted {
        czxid: Zxid, mzxid: Zxid, ctime: i64, mtime: i64, version: i32, cversion: i32, aversion: i32,
        ephemeral_owner: i64, pzxid: Zxid,
    }

    /// An entry of the answer to `whoAmI`.
    ClientInfo { auth_scheme: String, user: String }
}

/// A string of an id. A null reads as "" and is written as null again. Java refuses an id with a
/// null for other reasons, and with another code, than one with an empty string.
#[derive(Clone, Default)]
pub struct IdText(Text);

#[derive(Clone, Default)]
enum Text {
    #[default]
    Null,
    /// One of [`KNOWN`]. Nearly all ACLs consist of these, and each create brings one.
    Known(&'static str),
    Own(Box<str>),
}

const KNOWN: [&str; 8] = ["world", "anyone", "digest", "ip", "sasl", "x509", "auth", "super"];

impl IdText {
    /// Java replaces each wrong byte of invalid UTF-8 with a replacement character, which triples
    /// the length. Longer texts than this become a single such character here.
    const LOSSY_BYTES_MAX: usize = 4096;

    /// Whether it was null in the packet.
    pub fn is_null(&self) -> bool {
        self.get().is_none()
    }

    fn get(&self) -> Option<&str> {
        match &self.0 {
            Text::Null => None,
            Text::Known(text) => Some(text),
            Text::Own(text) => Some(text),
        }
    }
}

impl PartialEq for IdText {
    fn eq(&self, other: &IdText) -> bool {
        self.get() == other.get()
    }
}

impl Eq for IdText {}

impl PartialOrd for IdText {
    fn partial_cmp(&self, other: &IdText) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for IdText {
    fn cmp(&self, other: &IdText) -> Ordering {
        self.get().cmp(&other.get())
    }
}

impl Hash for IdText {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.get().hash(state);
    }
}

impl fmt::Debug for IdText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("IdText").field(&self.get()).finish()
    }
}

impl Jute for IdText {
    fn java_len(&self) -> usize {
        java_str_len(self)
    }
    fn encode(&self, out: &mut Vec<u8>) {
        out.put_bytes(self.get().map(str::as_bytes));
    }
    fn decode(input: &mut Input<'_>) -> Result<Self, JuteError> {
        let text = |bytes: &[u8]| match std::str::from_utf8(bytes) {
            Ok(text) => text.into(),
            Err(_) if bytes.len() > IdText::LOSSY_BYTES_MAX => "\u{fffd}".into(),
            Err(_) => (&*String::from_utf8_lossy(bytes)).into(),
        };
        Ok(input.read_bytes()?.map(text).unwrap_or_default())
    }
}

impl std::ops::Deref for IdText {
    type Target = str;
    fn deref(&self) -> &str {
        self.get().unwrap_or_default()
    }
}

impl From<&str> for IdText {
    fn from(text: &str) -> Self {
        let known = KNOWN.iter().find(|known| **known == text);
        IdText(known.map_or_else(|| Text::Own(text.into()), |known| Text::Known(known)))
    }
}

impl Id {
    /// From scheme and identity.
    pub fn new(scheme: &str, id: &str) -> Id {
        Id { scheme: scheme.into(), id: id.into() }
    }
}

impl Acl {
    /// `perms` for the identity `id` of `scheme`.
    pub fn new(perms: i32, scheme: &str, id: &str) -> Acl {
        Acl { perms, id: Id::new(scheme, id) }
    }

    /// `ZooDefs.Ids.OPEN_ACL_UNSAFE`: everything for everybody.
    pub fn open_unsafe() -> Vec<Acl> {
        vec![Acl::new(perms::ALL, "world", "anyone")]
    }

    /// `ZooDefs.Ids.READ_ACL_UNSAFE`: reading for everybody.
    pub fn read_unsafe() -> Vec<Acl> {
        vec![Acl::new(perms::READ, "world", "anyone")]
    }
}
