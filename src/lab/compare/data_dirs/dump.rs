//! A server's content as clients see it: every node with data, all stat fields and ACL. Nothing
//! is masked, because a directory keeps its zxids, times and sessions when it is handed over.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::net::SocketAddr;

use super::session::Session;
use crate::compare::script::{acl_text, data_text};
use crate::jute::Buffer;
use crate::proto::messages::{
    GetAclRequest, GetAclResponse, GetChildrenRequest, GetChildrenResponse, GetDataRequest,
    GetDataResponse,
};
use crate::proto::{Acl, OpCode, Stat};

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
    /// Reads the tree as the super user, except the subtree at `left_out`. That is not visited, so
    /// its nodes may vanish meanwhile.
    pub fn of(addr: SocketAddr, left_out: &str) -> anyhow::Result<Dump> {
        let mut session = Session::of_super_user(addr)?;
        let mut nodes = BTreeMap::new();
        let mut todo = vec!["/".to_owned()];
        while let Some(path) = todo.pop() {
            if path == left_out {
                continue;
            }
            let watch = false;
            let data = GetDataRequest { path: path.clone(), watch };
            let data: GetDataResponse = session.must(OpCode::GetData, &data)?.decode()?;
            let acl = GetAclRequest { path: path.clone() };
            let acl: GetAclResponse = session.must(OpCode::GetAcl, &acl)?.decode()?;
            let list = GetChildrenRequest { path: path.clone(), watch };
            let list: GetChildrenResponse = session.must(OpCode::GetChildren, &list)?.decode()?;
            let slash = if path == "/" { "" } else { "/" };
            todo.extend(list.children.iter().map(|child| format!("{path}{slash}{child}")));
            nodes.insert(path, Node { data: data.data, stat: data.stat, acl: acl.acl });
        }
        session.close()?;
        Ok(Dump { nodes })
    }

    /// The number of compared things.
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Whether it is empty. No server's dump is.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The differences.
    pub fn mismatches(&self, after: &Dump) -> Vec<Mismatch> {
        let paths: BTreeSet<&String> = self.nodes.keys().chain(after.nodes.keys()).collect();
        let mut found = Vec::new();
        for path in paths {
            let (one, other) = (self.nodes.get(path), after.nodes.get(path));
            if one != other {
                found.push(Mismatch {
                    what: format!("node {path}"),
                    before: text(one),
                    after: text(other),
                });
            }
        }
        found
    }
}

/// One field per line, so that differing ones stand out.
fn text(node: Option<&Node>) -> String {
    let Some(Node { data, stat, acl }) = node else { return "no such node".into() };
    let mut text = format!("data {}\nacl {}\n", data_text(data), acl_text(acl));
    let numbers = [
        ("czxid", stat.czxid.0),
        ("mzxid", stat.mzxid.0),
        ("pzxid", stat.pzxid.0),
        ("ephemeralOwner", stat.ephemeral_owner),
    ];
    for (name, number) in numbers {
        let _ = writeln!(text, "{name} {number:#x}"); // Writing to a string does not fail.
    }
    let numbers = [
        ("ctime", stat.ctime),
        ("mtime", stat.mtime),
        ("version", stat.version.into()),
        ("cversion", stat.cversion.into()),
        ("aversion", stat.aversion.into()),
        ("dataLength", stat.data_length.into()),
        ("numChildren", stat.num_children.into()),
    ];
    for (name, number) in numbers {
        let _ = writeln!(text, "{name} {number}"); // Likewise.
    }
    text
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
