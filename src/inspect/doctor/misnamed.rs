//! Judges the files that no server reads because of their names. If a start lacks what one of them has, the
//! file must get its name back. The server's recovery tries that first.

use std::path::{Path, PathBuf};

use super::contents::Contents;
use super::finding::{Finding, Kind};
use super::others::Others;
use super::repair::Repair;
use super::server_directories::ServerDirectories;
use super::stray::{Held, Stray};
use super::trial::{Preparation, Trial};
use crate::persistence::file_names::{
    SNAPSHOT_FILE_PREFIX, make_log_name, make_snapshot_name, zxid_from_name,
};
use crate::persistence::{
    FileContent, LogSurvey, PersistenceError, SnapshotTrailer, StreamMode, TxnLogIterator,
};
use crate::proto::Zxid;

/// The number of files that the trials of a start take one by one.
const TRIALS_MAX: usize = 8;
/// The number of files to name that nobody misses.
const NOTES_MAX: usize = 10;

/// The findings and repairs.
#[derive(Debug, Default)]
pub(super) struct Advice {
    pub(super) findings: Vec<Finding>,
    pub(super) repairs: Vec<Repair>,
    /// Whether a start that fails gets further with these repairs. Then others have to wait.
    pub(super) comes_first: bool,
}

impl Advice {
    fn add(&mut self, kind: Kind, text: String) {
        self.findings.push(Finding { kind, text });
    }
}

/// A file that has something which a start lacks.
struct Missed<'a> {
    path: &'a Path,
    /// The name under which a server reads it.
    to: PathBuf,
    /// Its last transaction.
    last: Zxid,
    /// Its content, in a sentence.
    what: String,
    is_log: bool,
    /// Whether the new name is certain, or the trial proves it.
    has_certain_name: bool,
}

/// Judges the strays of a server.
pub(super) fn judge(
    place: &ServerDirectories,
    contents: &Contents,
    trial: &Trial,
    others: &Others,
) -> Advice {
    let judge = Judge { place, contents, trial };
    let (mut advice, mut notes, mut missed) = (Advice::default(), Vec::new(), Vec::new());
    let is_started = trial.restored.is_ok();
    for stray in contents.strays.iter().filter(|stray| !is_started || !stray.is_known) {
        match judge.look_at(stray) {
            Ok(found) => missed.push(found),
            Err(Note::Packed(text)) => {
                advice.add(Kind::PackedLog, text);
                advice.repairs.push(Repair::Unpack(stray.path.clone()));
                advice.comes_first |= stray.is_known;
            }
            Err(Note::Harmless(text)) if !stray.is_known => notes.push(text),
            Err(Note::Harmless(_)) => {}
        }
    }
    missed.sort_by_key(|found| (found.last, found.to.clone()));
    let fitting = judge.find_fitting(&missed);
    for (index, found) in missed.iter().enumerate() {
        let (file, what) = (found.path.display(), &found.what);
        if fitting.contains(&index) {
            let text =
                format!("{file}: no server reads a file of this name, and a start needs {what}");
            advice.add(Kind::WrongName, text);
            advice.repairs.push(Repair::Rename(found.path.to_owned(), found.to.clone()));
            advice.comes_first = true;
        } else if !is_started {
            notes.push(format!(
                "{file}: {what}, which a start does not read. Run the doctor again after the other repairs: \
                 it tells whether anything of this is missing then"
            ));
        } else if found.is_log {
            let text = format!(
                "{file}: {what}, which the other logs lack. It does not fit behind them, and no server reads a \
                 file of this name"
            );
            advice.add(Kind::LogCopy, text);
            let path = found.path.to_owned();
            advice.repairs.push(match (others, judge.log_in_place_of(&found.to)) {
                (Others::Suffice(_), _) => Repair::SetAside(vec![path]),
                (_, Some(log)) => Repair::CompareLogs(path, log),
                (_, None) => others.help(Repair::Restore(None)),
            });
        } else {
            let text = format!(
                "{file}: {what}. A start does not reach that, and no server reads a file of this name"
            );
            advice.add(Kind::LostEnd, text);
            advice.repairs.push(others.help(Repair::Restore(None)));
        }
    }
    let more = notes.len().saturating_sub(NOTES_MAX);
    notes.into_iter().take(NOTES_MAX).for_each(|text| advice.add(Kind::StrayFile, text));
    if more > 0 {
        advice.add(Kind::StrayFile, format!("{more} more files like these"));
    }
    advice
}

/// Something to say about a file that a start does not miss, as far as can be seen.
enum Note {
    Harmless(String),
    /// It may be missed, but it has to be unpacked first.
    Packed(String),
}

/// The transactions of a log that the logs of the server lack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Extra {
    None,
    /// Nobody can tell: it is older than all of them.
    Older,
    Some,
}

struct Judge<'a> {
    place: &'a ServerDirectories,
    contents: &'a Contents,
    trial: &'a Trial,
}

impl Judge<'_> {
    /// Errors: a start does not miss the file.
    fn look_at<'a>(&self, stray: &'a Stray) -> Result<Missed<'a>, Note> {
        let file = stray.path.display();
        match &stray.held {
            Held::Log(log) => self.look_at_log(&stray.path, log),
            Held::Other(FileContent::Snapshot(mode, trailer)) => {
                self.look_at_snapshot(&stray.path, *mode, *trailer)
            }
            Held::Other(FileContent::PackedLog(first)) => Err(self.look_at_packed(stray, *first)),
            Held::Other(FileContent::Packed(tool)) => {
                let text = format!("{file}: packed with {tool}, which no server reads");
                Err(match stray.is_known && self.lacks_snapshot(&stray.path) {
                    true => Note::Packed(text),
                    false => Note::Harmless(text),
                })
            }
            Held::Other(FileContent::Log | FileContent::Other) => {
                Err(Note::Harmless(format!("{file}: neither a log nor a snapshot")))
            }
            Held::Unreadable(error) => Err(Note::Harmless(error.clone())),
        }
    }

    /// Whether a start fails for want of the snapshot at this path, or of any.
    fn lacks_snapshot(&self, snapshot: &Path) -> bool {
        match &self.trial.restored {
            Err(PersistenceError::Gap { path, .. }) => path == snapshot,
            Err(PersistenceError::NoValidSnapshot(_) | PersistenceError::LogWithoutSnapshot) => {
                true
            }
            _ => false,
        }
    }

    fn look_at_log<'a>(&self, path: &'a Path, log: &LogSurvey) -> Result<Missed<'a>, Note> {
        let file = path.display();
        if log.txns == 0 && log.last_hidden == Zxid::NONE {
            return Err(Note::Harmless(format!("{file}: a log without a transaction")));
        }
        let range = format!("the transactions {} to {}", log.first, log.last.max(log.last_hidden));
        let current = match &self.trial.epochs {
            Some(Ok(epochs)) => epochs.current.in_file,
            _ => None,
        };
        let what = match self.extra(log) {
            Extra::None => format!("a log with {range}, which the others have, too"),
            Extra::Older => format!("a log with {range}, older than all others"),
            // A leader removes what was never committed, and somebody may have kept a copy.
            Extra::Some
                if is_whole(self.trial)
                    && self.place.why_no_tree.is_none()
                    && current > Some(log.last.epoch()) =>
            {
                format!("a log with {range}, without which a later leader has gone on")
            }
            Extra::Some => {
                return Ok(Missed {
                    path,
                    to: self.place.log_dir().join(make_log_name(log.first)),
                    last: log.last,
                    what: range,
                    is_log: true,
                    has_certain_name: true,
                });
            }
        };
        Err(Note::Harmless(format!("{file}: {what}. No server reads a file of this name")))
    }

    /// Compares a log with those that a server reads.
    fn extra(&self, log: &LogSurvey) -> Extra {
        let (disk, dir) = (&self.place.disk, self.place.log_dir());
        let Ok(own) = TxnLogIterator::new(disk, &dir, log.first) else { return Extra::Some };
        let mut own = own.map_while(Result::ok).peekable();
        let own_logs = self.contents.logs.iter().filter(|own| own.txns > 0);
        let own_first = own_logs.map(|own| own.first).min();
        let mut extra = Extra::None;
        for entry in TxnLogIterator::of_file(disk, &log.file.path).map_while(Result::ok) {
            let zxid = entry.zxid();
            while own.next_if(|own| own.zxid() < zxid).is_some() {}
            let is_there = own
                .peek()
                .is_some_and(|own| (&own.header, &own.txn) == (&entry.header, &entry.txn));
            if is_there {
                continue;
            }
            // Purged logs are in the snapshot.
            let is_purged = own_first.is_none_or(|first| zxid < first);
            if !is_purged || self.trial.snapshot < Some(zxid) {
                return Extra::Some;
            }
            extra = Extra::Older;
        }
        if log.last_hidden > self.trial.reached { Extra::Some } else { extra }
    }

    fn look_at_snapshot<'a>(
        &self,
        path: &'a Path,
        mode: StreamMode,
        trailer: Option<SnapshotTrailer>,
    ) -> Result<Missed<'a>, Note> {
        let file = path.display();
        let Some(trailer) = trailer else {
            return Err(Note::Harmless(format!("{file}: a damaged snapshot")));
        };
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let named = zxid_from_name(&name, SNAPSHOT_FILE_PREFIX);
        // A snapshot that was written while transactions were applied has an older name. The digest shows
        // in the trial whether the tree is the one behind its transaction.
        let digested = trailer.digest.map(|digest| digest.zxid);
        let is_compared = digested.is_some() && self.place.why_no_tree.is_none();
        let zxid = named.or(digested).or(trailer.last_processed_zxid);
        let Some(zxid) = zxid else {
            let text = format!("{file}: a snapshot that does not tell its last transaction");
            return Err(Note::Harmless(text));
        };
        if self.trial.restored.is_ok() && zxid <= self.trial.reached {
            let text = format!("{file}: a snapshot of {zxid}. No server reads a file of this name");
            return Err(Note::Harmless(text));
        }
        Ok(Missed {
            path,
            to: self.place.snap_dir().join(make_snapshot_name(zxid, mode)),
            last: zxid,
            what: format!("the snapshot of {zxid}"),
            is_log: false,
            has_certain_name: named.is_some() || is_compared,
        })
    }

    /// Only the beginning of a packed log is known.
    fn look_at_packed(&self, stray: &Stray, first: Zxid) -> Note {
        let file = stray.path.display();
        let text = format!("{file}: a packed log, which no server reads, from {first} on");
        let own = self.contents.logs.iter().filter(|log| log.txns > 0);
        // It ends where the next log begins.
        let is_old = own.map(|log| log.first).max() > Some(first) || first == Zxid::NONE;
        match is_old || stray.is_known {
            true => Note::Harmless(text),
            false => Note::Packed(format!("{text}. It may have transactions that the others lack")),
        }
    }

    /// The indexes of the files with which a start has more, under the right names.
    fn find_fitting(&self, missed: &[Missed<'_>]) -> Vec<usize> {
        let mut all: Vec<usize> = Vec::new();
        // Of several copies the longest is the last one.
        for index in (0..missed.len()).rev() {
            let to = missed.get(index).map(|found| &found.to);
            if !all.iter().any(|other| missed.get(*other).map(|found| &found.to) == to) {
                all.push(index);
            }
        }
        all.reverse();
        let before = Worth::of(self.trial);
        // A start may need all of them.
        if all.is_empty() || self.try_names(missed, &all).is_some_and(|worth| worth > before) {
            return all;
        }
        let (mut fitting, mut best) = (Vec::new(), before);
        for index in all.iter().take(TRIALS_MAX).filter(|_| all.len() > 1) {
            fitting.push(*index);
            match self.try_names(missed, &fitting).filter(|worth| *worth > best) {
                Some(worth) => best = worth,
                None => drop(fitting.pop()),
            }
        }
        fitting
    }

    /// Starts with these files under their right names. `None`: that is not possible, or does not reach
    /// their ends.
    fn try_names(&self, missed: &[Missed<'_>], indexes: &[usize]) -> Option<Worth> {
        let mut preparation = Preparation::default();
        let (mut last, mut needs_proof) = (self.trial.reached, false);
        for found in indexes.iter().filter_map(|index| missed.get(*index)) {
            if !found.has_certain_name {
                return None;
            }
            needs_proof |= !found.is_log;
            if found.to.exists() {
                last = last.max(self.last_in_useless(&found.to)?);
                preparation.without.push(found.to.clone());
            }
            preparation.renamed.push((found.path.to_owned(), found.to.clone()));
            last = last.max(found.last);
        }
        let after = Trial::run(self.place, &preparation);
        let has_hidden_gap = matches!(after.restored, Err(PersistenceError::HiddenGap { .. }));
        // A copy may have the same damage under right checksums. Only if the tree was wrong before, it need
        // not be right now.
        let was_wrong = self.trial.restored.is_ok() && !is_whole(self.trial);
        let is_proven = is_whole(&after) || (was_wrong && !needs_proof);
        (after.reached >= last && !has_hidden_gap && is_proven).then(|| Worth::of(&after))
    }

    /// The last transaction that a damaged or empty file shows; `None` if it is sound.
    fn last_in_useless(&self, path: &Path) -> Option<Zxid> {
        if self.contents.strays.iter().any(|stray| stray.path == path) {
            return None; // It only has the wrong name.
        }
        let snapshot = self.contents.snapshots.iter().find(|snapshot| snapshot.file.path == path);
        if let Some(snapshot) = snapshot {
            return (!snapshot.is_readable).then_some(Zxid::NONE);
        }
        let log = self.contents.log(path)?;
        (log.is_damaged() || log.txns == 0).then_some(log.last.max(log.last_hidden))
    }

    /// The log that a server reads in the place of `path`, if there is any.
    fn log_in_place_of(&self, path: &Path) -> Option<PathBuf> {
        let newest = self.contents.logs.last().map(|log| log.file.path.clone());
        if path.exists() { Some(path.to_owned()) } else { newest }
    }
}

/// Whether a start has a tree without known faults.
fn is_whole(trial: &Trial) -> bool {
    trial.restored.as_ref().is_ok_and(|restored| {
        restored.digest_mismatches == 0 && restored.report.uncovered_snapshot_zxid.is_none()
    })
}

/// The worth of a start: first of all it has to work, then to have the right tree, then to reach far.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Worth {
    starts: bool,
    is_whole: bool,
    reached: Zxid,
}

impl Worth {
    fn of(trial: &Trial) -> Worth {
        Worth { starts: trial.restored.is_ok(), is_whole: is_whole(trial), reached: trial.reached }
    }
}
