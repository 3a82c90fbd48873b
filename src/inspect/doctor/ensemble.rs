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
#![expect(clippy::indexing_slicing, reason = "every index is the position of a server")]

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
    let sound = (0..servers.len()).filter(|index| servers[*index].is_sound()).collect();
    let mut members = Members {
        servers,
        quorum: Quorum::of(servers, &sound),
        histories: Histories::read(servers),
        sound,
        foreign: BTreeSet::new(),
        undecided: BTreeSet::new(),
        findings: vec![Vec::new(); servers.len()],
    };
    members.check_ids();
    members.drop_outvoted();
    members.add_those_without_logs();
    let newest = members.find_newest();
    if let Some(newest) = newest {
        members.drop_older_files(newest);
    }
    if !members.undecided.is_empty() {
        members.undecided.extend(&members.sound);
    }
    let must_stay = (0..servers.len()).filter(|index| {
        servers[*index].may_have_data()
            && (members.foreign.contains(index) || !members.is_replaceable(*index))
    });
    let undecided = Vec::from_iter(members.undecided.iter().copied());
    EnsembleComparison {
        others: (0..servers.len()).map(|index| members.help_for(index, newest)).collect(),
        sides: members.histories.sides(&undecided),
        undecided,
        newest,
        must_stay: must_stay.collect(),
        assurance: members.coverage(),
        findings: members.findings,
    }
}

/// The state of a comparison. Members are known by their positions in `servers`.
struct Members<'a> {
    servers: &'a [Server],
    quorum: Quorum,
    histories: Histories,
    /// Those whose files count towards a quorum.
    sound: BTreeSet<usize>,
    /// Those with the files of another ensemble.
    foreign: BTreeSet<usize>,
    /// Those that contradict each other without a majority.
    undecided: BTreeSet<usize>,
    findings: Vec<Vec<Finding>>,
}

impl Members<'_> {
    fn add(&mut self, index: usize, kind: Kind, text: String) {
        self.findings[index].push(Finding { kind, text });
    }

    fn names(&self, members: &BTreeSet<usize>) -> Vec<String> {
        members.iter().map(|index| self.servers[*index].place.name()).collect()
    }

    fn check_ids(&mut self) {
        let ids: Vec<_> = self.servers.iter().map(Server::id).collect();
        for (index, id) in ids.iter().enumerate().filter(|(_, id)| id.is_some()) {
            if let Some(other) = (0..ids.len()).find(|other| *other != index && ids[*other] == *id)
            {
                let dir = self.servers[other].place.config.data_dir.display();
                self.add(index, Kind::SameMyId, format!("{dir} has the same myid"));
            }
        }
    }

    /// A member whose log contradicts a majority does not count.
    fn drop_outvoted(&mut self) {
        for index in 0..self.servers.len() {
            let difference = |other: &usize| self.histories.difference(index, *other);
            let against: BTreeSet<usize> =
                (0..self.servers.len()).filter(|other| difference(other).is_some()).collect();
            let Some(zxid) = against.iter().filter_map(difference).min() else { continue };
            if !self.quorum.is_majority(&against) || !self.histories.agree(&against) {
                continue;
            }
            self.sound.remove(&index);
            let others = self.names(&against).join(" and ");
            let mut text =
                format!("Transaction {zxid} is another one than on {others}, which agree");
            if against.iter().any(|other| self.histories.have_common(index, *other)) {
                self.add(index, Kind::Diverged, text);
            } else {
                self.foreign.insert(index);
                text += ". Not one is the same: these are the files of another ensemble";
                self.add(index, Kind::ForeignFiles, text);
            }
        }
    }

    fn add_those_without_logs(&mut self) {
        for (index, like) in without_need_for_logs(self.servers, &self.sound, &self.quorum) {
            let text = format!(
                "No log reaches its newest snapshot, as when a leader has just sent that. {like} has the same \
                 tree in the same epoch, and nothing after it. If this server did have later logs, put them back"
            );
            self.add(index, Kind::SnapshotOnly, text);
            self.sound.insert(index);
        }
    }

    /// The winner of an election, not counting those that a quorum contradicts. Reports how the
    /// others differ from it.
    fn find_newest(&mut self) -> Option<usize> {
        loop {
            let first = newest_of(self.servers, &self.sound)?;
            let relation = |index: usize| match self.histories.difference(first, index) {
                Some(zxid) => HistoryRelation::Differs(format!(
                    "Transaction {zxid} is another one than elsewhere"
                )),
                None => compare(&self.servers[first], &self.servers[index]),
            };
            let rest = self.sound_without(first).into_iter();
            let relations: Vec<_> = rest.map(|index| (index, relation(index))).collect();
            let against =
                relations.iter().filter(|(_, relation)| *relation != HistoryRelation::Agrees);
            let against: BTreeSet<usize> = against.map(|(index, _)| *index).collect();
            if !self.quorum.is_majority(&against) || self.histories.contradict(&against) {
                let has_quorum = self.quorum.is_in(&(&self.sound - &against));
                self.report_relations(first, relations, has_quorum);
                return Some(first);
            }
            let text = "It would win elections, but a quorum has transactions that it lacks";
            self.add(first, Kind::FalseEpoch, text.to_owned());
            self.sound.remove(&first);
        }
    }

    /// `has_quorum`: those that agree with the newest member are a quorum.
    fn report_relations(
        &mut self,
        newest: usize,
        relations: Vec<(usize, HistoryRelation)>,
        has_quorum: bool,
    ) {
        let name = self.servers[newest].place.name();
        for (index, relation) in relations {
            match relation {
                HistoryRelation::Agrees => {}
                HistoryRelation::Ahead { from, count } => {
                    let text = format!(
                        "{count} transactions from {from} on are not in the history of {name}, which has a \
                         later epoch. They were never committed, and the leader removes them"
                    );
                    self.add(index, Kind::Uncommitted, text);
                }
                HistoryRelation::Differs(what) => {
                    self.add(index, Kind::Diverged, format!("{what} ({name})"));
                    if has_quorum {
                        self.sound.remove(&index);
                    } else {
                        self.undecided.extend([newest, index]);
                    }
                }
            }
        }
    }

    fn drop_older_files(&mut self, newest: usize) {
        let best = &self.servers[newest];
        let older = OlderFiles::find(self.servers, &self.sound, best, &self.quorum);
        let Some(OlderFiles { members, lost }) = older else { return };
        let (name, all) = (best.place.name(), self.names(&members).join(" and "));
        for index in members {
            let mut text = format!(
                "{name} has {lost}, which a quorum must have had. That is missing on {all}, and there is no \
                 quorum without them. So files went back to an older state, as from a backup. They must not \
                 elect a leader without {name}"
            );
            if !self.histories.have_common(newest, index) {
                text += ". Or that one has the files of another ensemble: no log shows a common history";
                self.undecided.extend([newest, index]);
            }
            self.add(index, Kind::OlderFiles, text);
            self.sound.remove(&index);
        }
    }

    fn sound_without(&self, index: usize) -> BTreeSet<usize> {
        self.sound.iter().copied().filter(|other| *other != index).collect()
    }

    /// The last transaction that any of these restores; 0 if there is none.
    fn reached(&self, among: &BTreeSet<usize>) -> Zxid {
        among.iter().map(|index| self.servers[*index].trial.reached).fold(Zxid(0), Zxid::max)
    }

    /// Whether a member may have later transactions than all of these. The zxid of a damaged last
    /// record is not known, so it counts as later if it may be of an epoch that none of them knows.
    fn shows_more(&self, index: usize, among: &BTreeSet<usize>) -> bool {
        let server = &self.servers[index];
        let is_unknown =
            |epoch| !among.iter().any(|other| self.servers[*other].has_accepted(epoch));
        server.last_seen() > self.reached(among)
            || server.epoch_of_damaged_end().is_some_and(is_unknown)
    }

    /// A member that shows later transactions than these. Nothing in the files of another ensemble was
    /// acknowledged here.
    fn later_than(&self, among: &BTreeSet<usize>) -> Option<usize> {
        let mut own = (0..self.servers.len()).filter(|index| !self.foreign.contains(index));
        own.find(|index| self.shows_more(*index, among))
    }

    fn is_new(&self) -> bool {
        !self.servers.iter().any(Server::may_have_data)
    }

    /// Whether the others have everything of this ensemble that the member may have.
    fn is_replaceable(&self, index: usize) -> bool {
        let (server, rest) = (&self.servers[index], self.sound_without(index));
        let has_no_more =
            !self.shows_more(index, &rest) && server.contents.unread.with_data.is_empty();
        self.undecided.is_empty()
            && self.quorum.is_in(&rest)
            && (has_no_more || self.foreign.contains(&index))
    }

    fn help_for(&self, index: usize, newest: Option<usize>) -> Others {
        if self.is_new() {
            return Others::None;
        }
        if self.is_replaceable(index) {
            return Others::Suffice(self.names(&self.sound_without(index)));
        }
        // A disk that is missing may have the newest transactions.
        let lacks_disk =
            |server: &Server| server.last_seen() > Zxid(0) && !server.place.log_dir().exists();
        let is_settled = self.undecided.is_empty() && !self.servers.iter().any(lacks_disk);
        let has_all = |best: &usize| self.later_than(&BTreeSet::from([*best])).is_none();
        let best = newest.filter(|best| *best != index && is_settled).filter(has_all);
        let best = best.map(|best| &self.servers[best]);
        Others::TooFew(best.map(|best| CopySourceMember {
            name: best.place.name(),
            dirs: best.place.version_dirs(),
        }))
    }

    fn coverage(&self) -> QuorumCoverage {
        match self.later_than(&self.sound) {
            _ if self.is_new() => QuorumCoverage::NoData,
            _ if !self.undecided.is_empty() => QuorumCoverage::Contradiction,
            _ if !self.quorum.is_known() => QuorumCoverage::UnknownMembers,
            _ if !self.quorum.is_in(&self.sound) => QuorumCoverage::NoQuorum,
            Some(index) => QuorumCoverage::LaterElsewhere(index),
            None => QuorumCoverage::Whole,
        }
    }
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
        let mut logged = sound.iter().map(|other| &servers[*other]);
        match logged.find(|other| server.ends_like(other)) {
            Some(like) if server.may_have_needed_no_log() => found.push((index, like.place.name())),
            _ => return Vec::new(),
        }
    }
    let all = found.iter().map(|(index, _)| *index).chain(sound.iter().copied()).collect();
    if quorum.has_all_voters(&all) { found } else { Vec::new() }
}
