//! The ACL that a node has while its own might keep the writer from creating its children.
//!
//! It is the node's own, a mark that grants nothing, and an entry for the writer. By the mark, the run
//! after an interruption tells an unfinished node from one that somebody has changed.

use std::net::IpAddr;

use ipnet::IpNet;

use super::node::{allows_anyone, is_same_acl};
use crate::proto::{Acl, perms};

pub(super) const ADDED_ENTRIES: usize = 2;
/// At least the length of the added entries.
pub(super) const ADDED_BYTES: usize = 80;
/// To create children, write large data, compare after an interruption, and set the final ACL.
const NEEDED: [i32; 4] = [perms::CREATE, perms::WRITE, perms::READ, perms::ADMIN];
const MARK: &str = "zabkeeper-import:unfinished";

/// Who writes.
#[derive(Clone, Copy)]
pub(super) enum Identity {
    /// It needs no entry, and one would show the hash of its password to the node's owner.
    Super,
    /// The scheme `auth` stands for it.
    LoggedIn,
    /// The server takes no digest, so no entry would admit only the writer.
    Anonymous(Option<IpAddr>),
}

impl Identity {
    /// Whether it is known to need no entry of its own for this permission.
    pub(super) fn may(self, acl: &[Acl], permission: i32) -> bool {
        let Identity::Anonymous(Some(ip)) = self else { return matches!(self, Identity::Super) };
        let is_own = |id: &str| {
            id.parse() == Ok(ip) || id.parse::<IpNet>().is_ok_and(|net| net.contains(&ip))
        };
        let mut granting = acl.iter().filter(|entry| entry.perms & permission != 0);
        granting.any(|entry| &*entry.id.scheme == "ip" && is_own(&entry.id.id))
    }

    /// `None` if it would have to admit others too. Only raising a counter `deletes` children.
    pub(super) fn interim_acl(self, acl: &[Acl], deletes: bool) -> Option<Vec<Acl>> {
        let writer = match self {
            _ if is_open(acl) && (!deletes || allows_anyone(acl, perms::DELETE)) => None,
            Identity::Super => None,
            Identity::LoggedIn if deletes => Some(Acl { perms: perms::ALL, ..writer_entry() }),
            Identity::LoggedIn => Some(writer_entry()),
            Identity::Anonymous(_) => return None,
        };
        Some([acl, &[Acl::new(0, "digest", MARK)], writer.as_slice()].concat())
    }
}

pub(super) fn writer_entry() -> Acl {
    Acl::new(NEEDED.iter().sum(), "auth", "")
}

/// Whether everybody may do what the writer has to.
pub(super) fn is_open(acl: &[Acl]) -> bool {
    NEEDED.iter().all(|permission| allows_anyone(acl, *permission))
}

pub(super) fn is_interim(acl: &[Acl]) -> bool {
    acl.iter().any(|entry| &*entry.id.id == MARK)
}

/// Whether `acl` is an interim ACL that stands for `own`.
pub(super) fn is_interim_of(acl: &[Acl], own: &[Acl]) -> bool {
    let mark = acl.iter().position(|entry| &*entry.id.id == MARK);
    mark.is_some_and(|mark| is_same_acl(acl.split_at(mark).0, own))
}
