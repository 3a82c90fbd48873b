//! What the replies say about each node, as statements about ranges of zxids.

use std::collections::{BTreeMap, BTreeSet};

use crate::proto::{Code, Zxid};
use crate::workload::history::{Answer, Operation, Request};

/// A property of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Property {
    /// 1 or 0.
    Exists,
    Czxid,
    Mzxid,
    Version,
    Value,
    Pzxid,
    Cversion,
}

/// A property had this value from one zxid to another, both included.
#[derive(Clone, Copy)]
pub(super) struct Fact<'a> {
    pub from: Zxid,
    pub to: Zxid,
    pub value: i64,
    pub op: &'a Operation,
}

/// The facts about each property of each node, sorted by `from`.
#[derive(Default)]
pub(super) struct Facts<'a>(pub BTreeMap<(&'a str, Property), Vec<Fact<'a>>>);

type Listing<'a> = (Zxid, &'a BTreeSet<String>, &'a Operation);

fn parent(path: &str) -> Option<&str> {
    Some(path.rsplit_once('/')?.0)
}

impl<'a> Facts<'a> {
    pub(super) fn of(operations: &'a [Operation]) -> Facts<'a> {
        let mut facts = Facts::default();
        let mut listings: BTreeMap<&str, Vec<Listing<'a>>> = BTreeMap::new();
        for op in operations {
            let Some(answer) = op.observation() else { continue };
            facts.add_outcome(op, answer);
            for node in &answer.nodes {
                let stat = &node.stat;
                let mut since = |from, property, value| {
                    facts.add(&node.path, property, Fact { from, to: answer.zxid, value, op });
                };
                since(stat.czxid, Property::Exists, 1);
                since(stat.czxid, Property::Czxid, stat.czxid.0);
                since(stat.mzxid, Property::Mzxid, stat.mzxid.0);
                since(stat.mzxid, Property::Version, stat.version.into());
                if let Some(value) = node.value {
                    since(stat.mzxid, Property::Value, value as i64);
                }
                if let Some(children) = &node.children {
                    since(stat.pzxid, Property::Pzxid, stat.pzxid.0);
                    since(stat.pzxid, Property::Cversion, stat.cversion.into());
                    listings.entry(&node.path).or_default().push((answer.zxid, children, op));
                }
            }
        }
        listings.values_mut().for_each(|list| list.sort_by_key(|(zxid, ..)| *zxid));
        facts.add_listings(&listings);
        facts.0.values_mut().for_each(|list| list.sort_by_key(|fact| fact.from));
        facts
    }

    pub(super) fn about<'s>(&'s self, path: &'a str, property: Property) -> &'s [Fact<'a>] {
        self.0.get(&(path, property)).map_or(&[], Vec::as_slice)
    }

    fn add(&mut self, path: &'a str, property: Property, fact: Fact<'a>) {
        self.0.entry((path, property)).or_default().push(fact);
    }

    fn add_at(&mut self, path: &'a str, what: Property, at: Zxid, value: i64, op: &'a Operation) {
        self.add(path, what, Fact { from: at, to: at, value, op });
    }

    /// What follows from the code, for the state at the reply and just before a write.
    fn add_outcome(&mut self, op: &'a Operation, answer: &'a Answer) {
        use Request::{Create, Delete, Exists, Get, Set, SetPair};
        let (zxid, before) = (answer.zxid, Zxid(answer.zxid.0.saturating_sub(1)));
        let mut changed = |path: &'a str, exists: i64| {
            self.add_at(path, Property::Exists, before, 1 - exists, op);
            self.add_at(path, Property::Exists, zxid, exists, op);
            if let Some(parent) = parent(path) {
                self.add_at(parent, Property::Pzxid, zxid, zxid.0, op);
            }
        };
        match (&op.request, answer.code) {
            (Create { .. }, Code::Ok) => answer.nodes.iter().for_each(|n| changed(&n.path, 1)),
            (Delete { path }, Code::Ok) => changed(path, 0),
            (Set { .. } | SetPair { .. }, Code::Ok) => {
                for node in &answer.nodes {
                    let version = i64::from(node.stat.version) - 1;
                    self.add_at(&node.path, Property::Version, before, version, op);
                }
            }
            (Create { path, .. }, Code::NodeExists) => {
                self.add_at(path, Property::Exists, zxid, 1, op);
            }
            (Create { path, .. }, Code::NoNode) => {
                self.add_at(parent(path).unwrap_or(path), Property::Exists, zxid, 0, op);
            }
            (Delete { path } | Get { path, .. } | Exists { path, .. }, Code::NoNode) => {
                self.add_at(path, Property::Exists, zxid, 0, op);
            }
            _ => {}
        }
    }

    /// A listing denies all other names. To stay linear, only the denials next to a sign of the
    /// node become facts; the others add nothing to those.
    fn add_listings(&mut self, listings: &BTreeMap<&'a str, Vec<Listing<'a>>>) {
        let mut found = Vec::new();
        for (&(path, _), facts) in self.0.iter().filter(|((_, what), _)| *what == Property::Exists)
        {
            let Some(list) = parent(path).and_then(|parent| listings.get(parent)) else { continue };
            for fact in facts {
                let next = list.get(list.partition_point(|(zxid, ..)| *zxid < fact.from));
                if let Some((zxid, _, op)) = next.filter(|(_, names, _)| !names.contains(path)) {
                    found.push((path, *zxid, 0, *op));
                }
            }
        }
        for list in listings.values() {
            for (zxid, names, op) in list {
                found.extend(names.iter().map(|name| (name.as_str(), *zxid, 1, *op)));
            }
            for (earlier, later) in list.iter().zip(list.iter().skip(1)) {
                for (with, without) in [(earlier, later), (later, earlier)] {
                    let names = with.1.difference(without.1);
                    found.extend(names.map(|name| (name.as_str(), without.0, 0, without.2)));
                }
            }
        }
        for (path, zxid, exists, op) in found {
            self.add_at(path, Property::Exists, zxid, exists, op);
        }
    }
}
