//! Compares the transactions in the logs of the members.
//!
//! An epoch has one leader, which uses each zxid once. So the members of an ensemble have the same
//! transaction under each zxid. Two that do not belong to different ensembles, or one of them went its own
//! way. But a leader that sends a snapshot may leave old logs in place, with transactions that were
//! never committed. So the last zxid decides that both have.

use std::collections::{BTreeMap, BTreeSet};

use super::server::Server;
use crate::persistence::{PersistenceError, TxnLogIterator};
use crate::proto::{TxnLogEntry, Zxid};

/// What the logs of all members say about each other.
#[derive(Debug)]
pub(super) struct Histories(BTreeMap<(usize, usize), Pair>);

/// What the logs of two members say about each other.
#[derive(Debug, Default, Clone, Copy)]
struct Pair {
    /// Whether a transaction is the same.
    has_common: bool,
    /// The first transaction that differs, if none is the same after it.
    differs_from: Option<Zxid>,
}

impl Histories {
    /// Reads all logs once, side by side. Memory is bounded by one record of each member. After
    /// damage nothing is compared.
    pub(super) fn read(servers: &[Server]) -> Histories {
        let mut pairs: BTreeMap<(usize, usize), Pair> = BTreeMap::new();
        let mut open = Vec::new();
        for (index, server) in servers.iter().enumerate() {
            if let Ok(mut history) = History::new(server, Zxid(0), Zxid(i64::MAX))
                && let Ok(Some(entry)) = history.next()
            {
                open.push((index, history, entry));
            }
        }
        while open.len() > 1
            && let Some(zxid) = open.iter().map(|(_, _, entry)| entry.zxid()).min()
        {
            let mut here = open.iter().filter(|(_, _, entry)| entry.zxid() == zxid);
            while let Some((one, _, entry)) = here.next() {
                for (other, _, same) in here.clone() {
                    let pair = pairs.entry((*one, *other)).or_default();
                    if is_same(entry, same) {
                        *pair = Pair { has_common: true, differs_from: None };
                    } else {
                        pair.differs_from.get_or_insert(zxid);
                    }
                }
            }
            open.retain_mut(|(_, history, entry)| {
                if entry.zxid() > zxid {
                    return true;
                }
                let next = history.next().ok().flatten();
                next.map(|next| *entry = next).is_some()
            });
        }
        Histories(pairs)
    }

    fn pair(&self, one: usize, other: usize) -> Pair {
        self.0.get(&(one.min(other), one.max(other))).copied().unwrap_or_default()
    }

    /// The first transaction that two members have differently, if they contradict each other.
    pub(super) fn difference(&self, one: usize, other: usize) -> Option<Zxid> {
        self.pair(one, other).differs_from
    }

    /// Whether two members have a transaction in common.
    pub(super) fn have_common(&self, one: usize, other: usize) -> bool {
        self.pair(one, other).has_common
    }

    /// Whether two of these contradict each other.
    pub(super) fn contradict(&self, members: &BTreeSet<usize>) -> bool {
        self.0.iter().any(|((one, other), pair)| {
            pair.differs_from.is_some() && members.contains(one) && members.contains(other)
        })
    }

    /// Whether each two of these have a common history.
    pub(super) fn agree(&self, members: &BTreeSet<usize>) -> bool {
        let have_common = |one: &usize| {
            members.iter().all(|other| one == other || self.have_common(*one, *other))
        };
        !self.contradict(members) && members.iter().all(have_common)
    }

    /// Divides members into groups that agree.
    pub(super) fn sides(&self, members: &[usize]) -> Vec<BTreeSet<usize>> {
        let mut sides: Vec<BTreeSet<usize>> = Vec::new();
        for index in members {
            let with = |side: &BTreeSet<usize>| -> BTreeSet<usize> {
                side.iter().copied().chain([*index]).collect()
            };
            match sides.iter_mut().find(|side| self.agree(&with(side))) {
                Some(side) => {
                    side.insert(*index);
                }
                None => sides.push(BTreeSet::from([*index])),
            }
        }
        sides
    }
}

fn is_same(one: &TxnLogEntry, other: &TxnLogEntry) -> bool {
    one.bytes() == other.bytes() || (&one.header, &one.txn) == (&other.header, &other.txn)
}

/// A server's history, compared with the newest one.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum HistoryRelation {
    /// It is the same, or ends earlier.
    Agrees,
    /// It has transactions that the newest one lacks.
    Ahead { from: Zxid, count: u64 },
    /// The two cannot both be right.
    Differs(String),
}

/// Compares a server with the newest one after the snapshots of both.
pub(super) fn compare(newest: &Server, other: &Server) -> HistoryRelation {
    let (zxid, digests) = (newest.trial.reached, [newest.trial.digest(), other.trial.digest()]);
    let has_other_tree =
        zxid == other.trial.reached && digests[0] != digests[1] && !digests.contains(&0);
    match compare_logs(newest, other) {
        // A log that a start can read does not fail here, unless the disk does.
        Err(error) => HistoryRelation::Differs(error.to_string()),
        Ok(HistoryRelation::Agrees) if has_other_tree => {
            HistoryRelation::Differs(format!("At {zxid} the tree is another one than elsewhere"))
        }
        Ok(relation) => relation,
    }
}

/// Compares the transactions after the snapshots of both, one at a time. Running servers may have
/// written more since the trials, but not all of them equally.
fn compare_logs(newest: &Server, other: &Server) -> Result<HistoryRelation, PersistenceError> {
    let start = newest.trial.snapshot.max(other.trial.snapshot).unwrap_or(Zxid(0)).next();
    let mut ours = History::new(newest, start, newest.trial.reached)?;
    let mut theirs = History::new(other, start, other.trial.reached)?;
    let (mut first, mut count) = (None, 0);
    let (mut a, mut b) = (ours.next()?, theirs.next()?);
    loop {
        match (&a, &b) {
            (_, None) => break,
            (Some(one), Some(two)) if one.zxid() == two.zxid() => {
                if !is_same(one, two) {
                    let text = format!("Transaction {} is another one than elsewhere", one.zxid());
                    return Ok(HistoryRelation::Differs(text));
                }
                (a, b) = (ours.next()?, theirs.next()?);
            }
            (Some(one), Some(two)) if one.zxid() < two.zxid() => {
                let text =
                    format!("Transaction {} is missing, but later ones are there", one.zxid());
                return Ok(HistoryRelation::Differs(text));
            }
            (_, Some(two)) => {
                first = first.or(Some(two.zxid()));
                count += 1;
                b = theirs.next()?;
            }
        }
    }
    Ok(first.map_or(HistoryRelation::Agrees, |from| HistoryRelation::Ahead { from, count }))
}

/// The transactions of a server in their order, each once.
struct History {
    entries: TxnLogIterator,
    last: Zxid,
    /// Nothing is read after this one.
    end: Zxid,
}

impl History {
    fn new(server: &Server, start: Zxid, end: Zxid) -> Result<History, PersistenceError> {
        let entries = TxnLogIterator::new(&server.trial.disk, &server.place.log_dir(), start)?;
        Ok(History { entries, last: Zxid::NONE, end })
    }

    fn next(&mut self) -> Result<Option<TxnLogEntry>, PersistenceError> {
        while self.last < self.end
            && let Some(entry) = self.entries.next()
        {
            let entry = entry?;
            if entry.zxid() > self.end {
                self.last = self.end;
                break;
            }
            // A Java leader may log a transaction twice.
            if entry.zxid() > self.last {
                self.last = entry.zxid();
                return Ok(Some(entry));
            }
        }
        Ok(None)
    }
}
