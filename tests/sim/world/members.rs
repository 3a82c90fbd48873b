//! A list of members, as the simulated operator knows and writes it.

use std::collections::{BTreeMap, BTreeSet};

/// A server's id. Server N runs on the host `zkN`.
pub type Sid = u8;

pub const CLIENT_PORT: u16 = 2181;

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Members {
    pub lines: BTreeMap<Sid, Line>,
    /// For each voter its group and weight; empty for a plain majority.
    pub groups: BTreeMap<Sid, (u8, u64)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Line {
    pub is_voter: bool,
    pub spelling: Spelling,
    pub quorum_port: u16,
    pub election_port: u16,
}

/// The ways to name one host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Spelling {
    Address,
    ShortName,
    FullName,
    /// Both of its addresses.
    Addresses,
}

impl Line {
    pub fn new(is_voter: bool, spelling: Spelling) -> Line {
        Line { is_voter, spelling, quorum_port: 2888, election_port: 3888 }
    }

    pub fn text(&self, sid: Sid) -> String {
        let hosts = match self.spelling {
            Spelling::Address => vec![format!("10.0.0.{sid}")],
            Spelling::ShortName => vec![format!("zk{sid}")],
            Spelling::FullName => vec![format!("zk{sid}.example")],
            Spelling::Addresses => vec![format!("10.0.0.{sid}"), format!("10.0.1.{sid}")],
        };
        let Line { quorum_port, election_port, .. } = self;
        let addresses: Vec<_> =
            hosts.iter().map(|host| format!("{host}:{quorum_port}:{election_port}")).collect();
        let role = if self.is_voter { "participant" } else { "observer" };
        format!("server.{sid}={}:{role};{CLIENT_PORT}", addresses.join("|"))
    }
}

impl Members {
    pub fn contains(&self, sid: Sid) -> bool {
        self.lines.contains_key(&sid)
    }

    pub fn ids(&self) -> Vec<Sid> {
        self.lines.keys().copied().collect()
    }

    pub fn observers(&self) -> Vec<Sid> {
        self.lines.iter().filter(|(_, line)| !line.is_voter).map(|(sid, _)| *sid).collect()
    }

    pub fn voters(&self) -> Vec<Sid> {
        self.lines.iter().filter(|(_, line)| line.is_voter).map(|(sid, _)| *sid).collect()
    }

    /// The simulator's own rule, so that a mistake in the server's does not hide itself.
    pub fn is_quorum(&self, servers: &BTreeSet<Sid>) -> bool {
        let mut weights = BTreeMap::<u8, (u64, u64)>::new();
        for sid in self.voters() {
            let (group, weight) = self.groups.get(&sid).copied().unwrap_or((1, 1));
            let (present, all) = weights.entry(group).or_default();
            *all += weight;
            *present += if servers.contains(&sid) { weight } else { 0 };
        }
        weights.retain(|_, (_, all)| *all > 0);
        2 * weights.values().filter(|(present, all)| 2 * present > *all).count() > weights.len()
    }

    /// The lines of `zoo.cfg`.
    pub fn text(&self) -> Vec<String> {
        let mut text: Vec<_> = self.lines.iter().map(|(sid, line)| line.text(*sid)).collect();
        let mut groups = BTreeMap::<u8, Vec<String>>::new();
        for (sid, (group, weight)) in &self.groups {
            groups.entry(*group).or_default().push(sid.to_string());
            text.push(format!("weight.{sid}={weight}"));
        }
        text.extend(groups.iter().map(|(group, sids)| format!("group.{group}={}", sids.join(":"))));
        text
    }
}
