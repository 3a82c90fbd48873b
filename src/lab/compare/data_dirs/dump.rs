//! A server's content as clients see it: every node with data, all stat fields and ACL. Nothing
//! is masked, because a directory keeps its zxids, times and sessions when it is handed over.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context;

use super::session;
use crate::compare::launch::SUPER_TOKEN;
use crate::compare::script::{acl_text, data_text};
use crate::ensemble::tree;
use crate::jute::Buffer;
use crate::proto::{Acl, Stat};

const READ_TIMEOUT: Duration = Duration::from_secs(600);

/// A node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    /// The data. Null and empty differ.
    pub data: Buffer,
    /// The stat as sent.
    pub stat: Stat,
    /// The ACL as the super user sees it.
    pub acl: Vec<Acl>,
}

/// The nodes by path.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Dump {
    /// The tree.
    pub nodes: BTreeMap<String, Node>,
}

/// A difference between two dumps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mismatch {
    /// The place, for example `node /path`.
    pub what: String,
    /// The earlier value.
    pub before: String,
    /// The later value.
    pub after: String,
}

impl Dump {
    /// Reads the tree as the super user, except the subtree at `left_out`, whose nodes may vanish.
    pub fn of(addr: SocketAddr, left_out: &str) -> anyhow::Result<Dump> {
        let mut session = session::open(addr, 30_000)?;
        session.auth("digest", SUPER_TOKEN.as_bytes())?;
        let mut nodes = BTreeMap::new();
        let paths = tree::paths(&mut session, "/", Instant::now() + READ_TIMEOUT)?;
        for path in paths.into_iter().filter(|path| !Path::new(path).starts_with(left_out)) {
            let (data, stat) = session.get(&path, false).with_context(|| path.clone())?;
            let (acl, _) = session.acl(&path)?;
            nodes.insert(path, Node { data, stat, acl });
        }
        session.close()?;
        Ok(Dump { nodes })
    }

    /// The differences.
    pub fn mismatches(&self, after: &Dump) -> Vec<Mismatch> {
        let paths: BTreeSet<&String> = self.nodes.keys().chain(after.nodes.keys()).collect();
        let mut found = Vec::new();
        for path in paths {
            let (one, other) = (self.nodes.get(path), after.nodes.get(path));
            if one != other {
                let (before, after) = (text(one), text(other));
                found.push(Mismatch { what: format!("node {path}"), before, after });
            }
        }
        found
    }
}

/// One field per line, so that differing ones stand out.
fn text(node: Option<&Node>) -> String {
    let Some(Node { data, stat, acl }) = node else { return "no such node".into() };
    let Stat { czxid, mzxid, pzxid, ephemeral_owner, ctime, mtime, .. } = stat;
    let Stat { version, cversion, aversion, data_length, num_children, .. } = stat;
    format!(
        "data {}\nacl {}\nczxid {czxid:#x}\nmzxid {mzxid:#x}\npzxid {pzxid:#x}\n\
         ephemeralOwner {ephemeral_owner:#x}\nctime {ctime}\nmtime {mtime}\nversion {version}\n\
         cversion {cversion}\naversion {aversion}\ndataLength {data_length}\n\
         numChildren {num_children}\n",
        data_text(data),
        acl_text(acl)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dump(paths: &[(&str, i32)]) -> Dump {
        let node = |version| Node {
            data: None,
            stat: Stat { version, ..Stat::default() },
            acl: Acl::open_unsafe(),
        };
        let nodes = paths.iter().map(|(path, version)| ((*path).to_owned(), node(*version)));
        Dump { nodes: nodes.collect() }
    }

    #[test]
    fn whatever_differs_is_found_on_both_sides() {
        let before = dump(&[("/", 0), ("/a", 1), ("/b", 0)]);
        let after = dump(&[("/", 0), ("/a", 2), ("/c", 0)]);
        let what: Vec<String> =
            before.mismatches(&after).into_iter().map(|found| found.what).collect();
        assert_eq!(what, ["node /a", "node /b", "node /c"]);
        assert_eq!(before.mismatches(&before), []);
    }
}
