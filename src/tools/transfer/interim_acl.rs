//! The ACL that a node has while its own might keep the writer from creating its children.
//!
//! It is the node's own, a mark that grants nothing, and an entry for the writer. By the mark, the run
//! after an interruption tells an unfinished node from one that somebody has changed.

use std::net::IpAddr;

use ipnet::IpNet;

use super::node::is_same_acl;
use crate::proto::{Acl, perms};

/// At least the length of the two added entries.
pub(super) const ADDED_BYTES: usize = 80;
const MARK: &str = "zabkeeper-import:unfinished";

/// Who writes.
#[derive(Clone, Copy)]
pub(super) enum Identity {
    /// It needs no entry, and one would show the hash of its password to the node's owner.
    Super,
    /// The scheme `auth` stands for it.
    LoggedIn,
    /// Only `world` is sure to admit it, also from behind a NAT.
    Anonymous(Option<IpAddr>),
}

impl Identity {
    /// Whether it is known to need no entry of its own to create children.
    pub(super) fn may_create(self, acl: &[Acl]) -> bool {
        let Identity::Anonymous(Some(ip)) = self else { return matches!(self, Identity::Super) };
        let is_own = |id: &str| {
            id.parse() == Ok(ip) || id.parse::<IpNet>().is_ok_and(|net| net.contains(&ip))
        };
        let mut granting = acl.iter().filter(|entry| entry.perms & perms::CREATE != 0);
        granting.any(|entry| &*entry.id.scheme == "ip" && is_own(&entry.id.id))
    }

    pub(super) fn interim_acl(self, acl: &[Acl]) -> Vec<Acl> {
        let writer = match self {
            Identity::Super => None,
            Identity::LoggedIn => Some(Acl::new(perms::ALL, "auth", "")),
            Identity::Anonymous(_) => Some(Acl::new(perms::ALL, "world", "anyone")),
        };
        [acl, &[Acl::new(0, "digest", MARK)], writer.as_slice()].concat()
    }
}

/// Whether `acl` is an interim ACL that stands for `own`.
pub(super) fn is_interim_of(acl: &[Acl], own: &[Acl]) -> bool {
    let mark = acl.iter().position(|entry| &*entry.id.id == MARK);
    mark.is_some_and(|mark| is_same_acl(acl.split_at(mark).0, own))
}
