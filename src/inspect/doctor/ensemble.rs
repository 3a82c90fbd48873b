//! Compares the members of an ensemble: which has the newest history, whether a quorum agrees with
//! it, and which one the others can replace.
//!
//! The rule: a committed transaction is on the disks of a quorum. So if the sound servers are a
//! quorum without a damaged one, one of them has every committed transaction, and the election
//! finds that one. Then the damaged server may be emptied.
//!
//! That needs a list of the members, and their numbers. Without them nothing counts as a quorum.
//! And a file that looks sound may have lost its end, so a server with later transactions than all
//! others is never emptied, either.
//!
//! All that is true only of members of one ensemble, with the newest files that they ever had. So members whose
//! logs contradict each other never count together, and neither do members that [`OlderFiles`] finds.
//!
//! A member whose newest snapshot no log reaches may have lost its logs, or its leader has just sent the
//! snapshot; see [`without_need_for_logs`].

use std::collections::BTreeSet;

use super::finding::{Finding, Kind, Severity};
use super::histories::{Histories, HistoryRelation, compare};
use super::older_files::OlderFiles;
use super::others::Others;
use super::repair::CopySourceMember;
use super::server::Server;
use super::server_directories::Role;
use super::voters::{Quorum, newest_of};
use crate::proto::Zxid;

/// The result of comparing the members.
#[derive(Debug)]
pub(super) struct EnsembleComparison {
    /// For each server, the help that it can expect of the others.
    pub(super) others: Vec<Others>,
    /// For each server, the findings that only the comparison shows.
    pub(super) findings: Vec<Vec<Finding>>,
    /// The sound servers, if some of their histories contradict each other without a majority.
    pub(super) undecided: Vec<usize>,
    /// The same in groups that agree.
    pub(super) sides: Vec<BTreeSet<usize>>,
    /// The server with the newest history that counts.
    pub(super) newest: Option<usize>,
    /// The servers that must not be emptied.
    pub(super) must_stay: Vec<usize>,
    /// Whether the sound servers have everything that was acknowledged.
    pub(super) assurance: QuorumCoverage,
}

/// Whether the sound servers have everything that was acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum QuorumCoverage {
    /// They are a quorum, and no other file shows more.
    Whole,
    /// They are a quorum, but this server's damaged files show later transactions.
    LaterElsewhere(usize),
    /// They contradict each other, and no quorum agrees.
    Contradiction,
    /// They are no quorum.
    NoQuorum,
    /// The number of members is unknown.
    UnknownMembers,
    /// No server has ever had a transaction.
    NoData,
}

impl QuorumCoverage {
    /// Members without data may look like new ones, each by itself. Together they may be a quorum that
    /// would begin with an empty tree.
    pub(super) fn severity(self) -> Severity {
        match self {
            QuorumCoverage::Contradiction
            | QuorumCoverage::NoQuorum
            | QuorumCoverage::LaterElsewhere(_) => Severity::Doubt,
            QuorumCoverage::Whole | QuorumCoverage::UnknownMembers | QuorumCoverage::NoData => {
                Severity::Note
            }
        }
    }
}

/// Compares the servers of one ensemble.
pub(super) fn consult(servers: &[Server]) -> EnsembleComparison {
    let mut sound: BTreeSet<usize> = (0..servers.len())
        .filter(|index| servers.get(*index).is_some_and(Server::is_sound))
        .collect();
    let quorum = Quorum::of(servers, &sound);
    let mut findings: Vec<Vec<Finding>> = servers.iter().map(|_| Vec::new()).collect();
    let mut add = |index: usize, kind, text| {
        if let Some(findings) = findings.get_mut(index) {
            findings.push(Finding { kind, text });
        }
    };
    for (index, server) in servers.iter().enumerate() {
        let same = servers.iter().enumerate().find(|(other, place)| {
            *other != index && server.id().is_some() && place.id() == server.id()
        });
        if let Some((_, other)) = same {
            let text = format!("{} has the same myid", other.place.config.data_dir.display());
            add(index, Kind::SameMyId, text);
        }
    }
    let histories = Histories::read(servers);
    let mut foreign = BTreeSet::new();
    for index in 0..servers.len() {
        let Some((against, zxid)) = histories.against(index) else { continue };
        if !quorum.is_majority(&against) || !histories.agree(&against) {
            continue;
        }
        sound.remove(&index);
        let others = names(servers, &against).join(" and ");
        let text = format!("Transaction {zxid} is another one than on {others}, which agree");
        if against.iter().any(|other| histories.have_common(index, *other)) {
            add(index, Kind::Diverged, text);
        } else {
            foreign.insert(index);
            let text =
                format!("{text}. Not one is the same: these are the files of another ensemble");
            add(index, Kind::ForeignFiles, text);
        }
    }
    for (index, like) in without_need_for_logs(servers, &sound, &quorum) {
        let text = format!(
            "No log reaches its newest snapshot, as when a leader has just sent that. {like} has the same \
             tree in the same epoch, and nothing after it. If this server did have later logs, put them back"
        );
        add(index, Kind::SnapshotOnly, text);
        sound.insert(index);
    }
    let mut undecided = Vec::new();
    let mut newest = None;
    while let Some(first) = newest_of(servers, &sound) {
        let Some(reference) = servers.get(first) else { break };
        let relations: Vec<(usize, HistoryRelation)> = sound
            .iter()
            .filter(|index| **index != first)
            .filter_map(|index| {
                let relation = match histories.difference(first, *index) {
                    Some(zxid) => HistoryRelation::Differs(format!(
                        "Transaction {zxid} is another one than elsewhere"
                    )),
                    None => compare(reference, servers.get(*index)?),
                };
                Some((*index, relation))
            })
            .collect();
        let against = relations.iter().filter(|(_, relation)| relation.contradicts());
        let against: BTreeSet<usize> = against.map(|(index, _)| *index).collect();
        if quorum.is_majority(&against) && !histories.contradict(&against) {
            let text =
                "It would win elections, but a quorum has transactions that it lacks".to_owned();
            add(first, Kind::FalseEpoch, text);
            sound.remove(&first);
            continue;
        }
        newest = Some(first);
        let agreeing: BTreeSet<usize> = sound.difference(&against).copied().collect();
        for (index, relation) in relations {
            match relation {
                HistoryRelation::Agrees => {}
                HistoryRelation::Ahead { from, count } => {
                    let text = format!(
                        "{count} transactions from {from} on are not in the history of {}, which has a later \
                         epoch. They were never committed, and the leader removes them",
                        reference.place.name()
                    );
                    add(index, Kind::Uncommitted, text);
                }
                HistoryRelation::Differs(what) => {
                    add(index, Kind::Diverged, format!("{what} ({})", reference.place.name()));
                    if quorum.is_in(&agreeing) {
                        sound.remove(&index);
                    } else {
                        undecided.extend([first, index]);
                    }
                }
            }
        }
        break;
    }
    let best = newest.and_then(|newest| Some((newest, servers.get(newest)?)));
    let older = best.and_then(|(_, best)| OlderFiles::find(servers, &sound, best, &quorum));
    if let (Some((newest, best)), Some(OlderFiles { members, lost })) = (best, older) {
        let (name, all) = (best.place.name(), names(servers, &members).join(" and "));
        for index in members {
            let mut text = format!(
                "{name} has {lost}, which a quorum must have had. That is missing on {all}, and there is no \
                 quorum without them. So files went back to an older state, as from a backup. They must not \
                 elect a leader without {name}"
            );
            if !histories.have_common(newest, index) {
                text += ". Or that one has the files of another ensemble: no log shows a common history";
                undecided.extend([newest, index]);
            }
            add(index, Kind::OlderFiles, text);
            sound.remove(&index);
        }
    }
    if !undecided.is_empty() {
        undecided.extend(&sound);
    }
    undecided.sort_unstable();
    undecided.dedup();
    let sides = histories.sides(&undecided);
    let without = |index: usize| -> BTreeSet<usize> {
        sound.iter().copied().filter(|other| *other != index).collect()
    };
    let reached = |among: &BTreeSet<usize>| {
        let reached = among.iter().filter_map(|index| Some(servers.get(*index)?.trial.reached));
        reached.max().unwrap_or(Zxid(0)).max(Zxid(0))
    };
    let can_replace = |rest: &BTreeSet<usize>, index: usize| {
        undecided.is_empty()
            && quorum.is_in(rest)
            && servers.get(index).is_some_and(|server| server.last_seen() <= reached(rest))
    };
    let is_new = servers.iter().all(|server| server.last_seen() <= Zxid(0));
    // The disk that is missing may have the newest transactions.
    let may_find_more = servers
        .iter()
        .any(|server| server.last_seen() > Zxid(0) && !server.place.log_dir().exists());
    // Nothing in the files of another ensemble was acknowledged here.
    let later_than = |reached: Zxid| {
        let mut own = servers.iter().enumerate().filter(|(index, _)| !foreign.contains(index));
        own.find(|(_, server)| server.last_seen() > reached).map(|(index, _)| index)
    };
    let others = (0..servers.len()).map(|index| {
        if is_new {
            return Others::None;
        }
        let rest = without(index);
        let is_foreign = foreign.contains(&index) && undecided.is_empty() && quorum.is_in(&rest);
        if is_foreign || can_replace(&rest, index) {
            return Others::Suffice(names(servers, &rest));
        }
        let best = newest.filter(|best| *best != index && undecided.is_empty() && !may_find_more);
        let best = best
            .and_then(|best| servers.get(best))
            .filter(|best| later_than(best.trial.reached).is_none());
        Others::TooFew(best.map(|best| CopySourceMember {
            name: best.place.name(),
            dirs: best.place.version_dirs(),
        }))
    });
    let others = others.collect();
    let must_stay = (0..servers.len())
        .filter(|index| servers.get(*index).is_some_and(|server| server.last_seen() > Zxid(0)))
        .filter(|index| foreign.contains(index) || !can_replace(&without(*index), *index))
        .collect();
    let assurance = match later_than(reached(&sound)) {
        _ if is_new => QuorumCoverage::NoData,
        _ if !undecided.is_empty() => QuorumCoverage::Contradiction,
        _ if !quorum.is_known() => QuorumCoverage::UnknownMembers,
        _ if !quorum.is_in(&sound) => QuorumCoverage::NoQuorum,
        Some(index) => QuorumCoverage::LaterElsewhere(index),
        None => QuorumCoverage::Whole,
    };
    EnsembleComparison { others, findings, undecided, sides, newest, must_stay, assurance }
}

fn names(servers: &[Server], indices: &BTreeSet<usize>) -> Vec<String> {
    indices.iter().filter_map(|index| Some(servers.get(*index)?.place.name())).collect()
}

/// The members that need no logs, although none reaches their newest snapshot. Each with the name of a
/// sound member that ends there, too.
///
/// A leader has just sent them the snapshot, or they have lost their logs. With those, transactions are
/// lost if the others went on without the sound member. Their snapshots do not rule that out: Java's
/// leader writes one when it begins, and its follower another one after SNAP and after TRUNC. But whoever
/// has acknowledged a transaction has a log. So nobody is trusted whose logs may have been on a lost disk.
///
/// Somebody may have removed the logs by hand. Mostly the rest shows that: another epoch, or an older
/// snapshot. So all voters have to be here, and to agree. If anything is wrong with one of them, nobody is
/// trusted without logs. The finding stays all the same.
fn without_need_for_logs(
    servers: &[Server],
    sound: &BTreeSet<usize>,
    quorum: &Quorum,
) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    for (index, server) in servers.iter().enumerate() {
        let is_voter = server.place.role != Role::Observer;
        if !is_voter || sound.contains(&index) {
            continue;
        }
        let mut logged = sound.iter().filter_map(|other| servers.get(*other));
        match logged.find(|other| server.ends_like(other)) {
            Some(like) if server.may_have_needed_no_log() => found.push((index, like.place.name())),
            _ => return Vec::new(),
        }
    }
    let all = found.iter().map(|(index, _)| *index).chain(sound.iter().copied()).collect();
    if quorum.has_all_voters(&all) { found } else { Vec::new() }
}
