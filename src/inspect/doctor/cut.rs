//! Gives up a part of a history: where to cut a log, and which files have to go with the rest. The
//! server's recovery tries it first, so the advice works when somebody follows it.

use std::path::{Path, PathBuf};

use super::contents::Contents;
use super::server_directories::{ServerDirectories, name_of};
use super::shell;
use super::trial::{NewLog, Preparation, Trial};
use crate::persistence::file_names::{ZxidFile, make_log_name};
use crate::persistence::{FILE_HEADER_BYTES, Loss, PersistenceError, find_log_rest};
use crate::proto::Zxid;

/// A history without the damage, and without what it needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Cut {
    /// The snapshot with which the history begins, if the damage is before it.
    start: Option<Start>,
    /// The log in which it ends, and the bytes to keep. `None`: no log is cut.
    end: Option<(PathBuf, u64)>,
    /// The last transaction that is left.
    pub(super) last: Zxid,
    /// Whether the damage is all before the snapshot, and everything after that is left.
    pub(super) loses_nothing: bool,
    /// The logs and snapshots that have to go, in this order.
    without: Vec<PathBuf>,
}

/// The beginning of a history after damage.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Start {
    snapshot: PathBuf,
    /// The transactions after it that are whole in the damaged log.
    new_log: Option<NewLog>,
}

/// The transactions after a snapshot.
struct SalvagedLogs {
    new_log: NewLog,
    /// The later logs that follow without a gap.
    later: Vec<PathBuf>,
}

impl Cut {
    /// Ends the log at `path` after so many bytes, after transaction `last`. If it has no record
    /// there, or is no log, it goes. Or begins the history with a snapshot after the damage, if
    /// that leaves more. `None` if no server starts from what is left.
    pub(super) fn plan(
        place: &ServerDirectories,
        contents: &Contents,
        (path, bytes, last): (&Path, u64, Zxid),
    ) -> Option<Cut> {
        let last = last.max(Zxid(0));
        if let Some(cut) = Cut::after_damage(place, contents, last) {
            return Some(cut);
        }
        let log = contents.log(path).map(|log| log.file.zxid);
        let end = (log.is_some() && bytes > FILE_HEADER_BYTES).then(|| (path.to_owned(), bytes));
        // Without a log at the path only snapshots go.
        let first_gone = log.map(|zxid| if end.is_some() { zxid.next() } else { zxid });
        let (mut snapshots, newer): (Vec<_>, Vec<_>) =
            contents.snapshots.iter().partition(|snapshot| snapshot.file.zxid <= last);
        let logs =
            contents.log_files().filter(|log| first_gone.is_some_and(|first| log.zxid >= first));
        let mut without: Vec<PathBuf> = logs.map(|log| log.path.clone()).collect();
        without.extend(newer.iter().map(|snapshot| snapshot.file.path.clone()));
        loop {
            let preparation = Preparation {
                without: without.clone(),
                cut: end.clone(),
                ..Preparation::default()
            };
            let trial = Trial::run(place, &preparation);
            let restored = trial.restored.ok().filter(|_| trial.reached >= last)?;
            if restored.report.uncovered_snapshot_zxid.is_none() {
                without.extend(outdated_mark(trial.loss));
                return Some(Cut {
                    start: None,
                    end,
                    last: trial.reached,
                    loses_nothing: false,
                    without,
                });
            }
            // The snapshot was written while later transactions were applied.
            without.push(snapshots.pop()?.file.path.clone());
        }
    }

    /// Begins the history with the newest snapshot that leads beyond `last`, by itself or with the whole
    /// transactions after it.
    fn after_damage(place: &ServerDirectories, contents: &Contents, last: Zxid) -> Option<Cut> {
        let snapshots = contents.snapshots.iter().rev();
        let readable = snapshots.filter(|snapshot| snapshot.is_readable);
        let mut files = readable.map(|snapshot| &snapshot.file).filter(|file| file.zxid >= last);
        files.find_map(|snapshot| {
            let rest = SalvagedLogs::find(place, contents, snapshot.zxid);
            let cut = rest.and_then(|rest| Cut::begin(place, contents, snapshot, Some(rest)));
            cut.or_else(|| match snapshot.zxid > last {
                true => Cut::begin(place, contents, snapshot, None),
                false => None,
            })
        })
    }

    /// Begins the history with this snapshot.
    ///
    /// All older logs go, and with a gap after it the later ones, too: a leader reads its logs for
    /// a member that lags, and could send it the transactions before and after the gap. The other
    /// snapshots go because a server falls back on an older one if this one becomes unreadable. It would
    /// apply the new log to that, and a gap between two epochs does not show in the zxids.
    fn begin(
        place: &ServerDirectories,
        contents: &Contents,
        snapshot: &ZxidFile,
        rest: Option<SalvagedLogs>,
    ) -> Option<Cut> {
        let (new_log, mut later) = match rest {
            Some(rest) => (Some(rest.new_log), rest.later),
            None => (None, Vec::new()),
        };
        let others = contents.snapshots.iter().map(|other| &other.file);
        let mut without: Vec<PathBuf> =
            others.filter(|other| *other != snapshot).map(|other| other.path.clone()).collect();
        let mut logs: Vec<_> =
            contents.log_files().filter(|log| !later.contains(&log.path)).collect();
        // The damaged one is the last to go. Until then no server starts.
        let damaged = log_after(contents, snapshot.zxid);
        logs.sort_by_key(|log| Some(*log) == damaged);
        without.extend(logs.into_iter().map(|log| log.path.clone()));
        let mut end = None;
        loop {
            let preparation = Preparation {
                without: without.clone(),
                cut: end.clone(),
                new_log: new_log.clone(),
                ..Preparation::default()
            };
            let trial = Trial::run(place, &preparation);
            let error = match trial.restored {
                Ok(restored) => {
                    let is_whole = restored.report.uncovered_snapshot_zxid.is_none()
                        && restored.digest_mismatches == 0;
                    let loses_nothing = new_log.is_some()
                        && end.is_none()
                        && trial.reached >= contents.last_seen()
                        && contents.logs.last().is_some_and(|log| !log.ends_in_damage);
                    let start = Some(Start { snapshot: snapshot.path.clone(), new_log });
                    without.extend(outdated_mark(trial.loss));
                    return is_whole.then_some(Cut {
                        start,
                        end,
                        last: trial.reached,
                        loses_nothing,
                        without,
                    });
                }
                Err(error) => error,
            };
            // One of the later logs is damaged, too. The history ends there.
            let (path, bytes) = first_damage(&error)?;
            let index = later.iter().position(|log| log == path)?;
            let has_records = bytes > FILE_HEADER_BYTES;
            let gone = later.split_off(index + usize::from(has_records));
            if gone.is_empty() && end.is_some() {
                return None;
            }
            without.extend(gone);
            end = has_records.then(|| (path.to_owned(), bytes));
        }
    }

    /// The command. If it is interrupted, no server starts from the remains.
    pub(super) fn command(&self) -> String {
        let (mut commands, mut finish) = (Vec::new(), None);
        if let Some(Start { snapshot, new_log: Some(NewLog { from, part, to }) }) = &self.start {
            let [from, new, to] = [from, &unfinished(to), to].map(|path| shell::quote(path));
            let [snapshot, away] = [snapshot, &unfinished(snapshot)].map(|path| shell::quote(path));
            let bytes = FILE_HEADER_BYTES + (part.end - part.start);
            commands.extend([
                // The copy gives the new log the owner of the old one.
                format!("cp -p {from} {new}"),
                format!(
                    "{{ head -c {FILE_HEADER_BYTES} {from} && tail -c +{} {from}; }} > {new}",
                    part.start + 1
                ),
                format!("truncate -s {bytes} {new}"),
                format!("sync {new}"),
                // Without it no server starts until all files are in their places.
                format!("mv -n {snapshot} {away}"),
                format!("mv -n {new} {to}"),
            ]);
            finish = Some(format!("mv -n {away} {snapshot}"));
        }
        commands.extend(shell::set_aside(&self.without));
        if let Some((path, bytes)) = &self.end {
            commands.push(shell::shorten(path, *bytes));
        }
        commands.extend(finish);
        commands.join(" && ")
    }

    /// Something to know after the command, in a sentence, or nothing.
    pub(super) fn consequence(&self) -> &'static str {
        match &self.start {
            None => "",
            Some(Start { new_log: Some(_), .. }) => {
                " Do not put the old files back: transactions are missing between them and the new ones."
            }
            Some(Start { new_log: None, .. }) => {
                " The doctor will then miss the logs (no-log), but do not put these back."
            }
        }
    }
}

impl SalvagedLogs {
    /// Looks for the transactions after this one, which a snapshot has.
    fn find(place: &ServerDirectories, contents: &Contents, after: Zxid) -> Option<SalvagedLogs> {
        let log = log_after(contents, after)?;
        // If the system cannot read the log, nothing can be copied from it.
        let rest = find_log_rest(place.disk.as_ref(), log, after).ok()??;
        let to = place.log_dir().join(make_log_name(rest.first));
        if to.exists() {
            return None;
        }
        let later = contents.logs.iter().map(|log| &log.file).filter(|other| other.zxid > log.zxid);
        let mut later = later.peekable();
        let follows = rest.is_end || later.peek().is_some_and(|next| next.zxid == rest.last.next());
        let later = later.filter(|_| follows).map(|log| log.path.clone()).collect();
        let new_log = NewLog { from: log.path.clone(), part: rest.place, to };
        Some(SalvagedLogs { new_log, later })
    }
}

/// The end mark, if it names transactions that the operator gives up.
fn outdated_mark(loss: Option<Loss>) -> Option<PathBuf> {
    if let Loss::ShortLog(mark) = loss? { Some(mark.path) } else { None }
}

/// The log in which a server looks for the transactions after this one.
fn log_after(contents: &Contents, zxid: Zxid) -> Option<&ZxidFile> {
    contents.logs.iter().map(|log| &log.file).rfind(|log| log.zxid <= zxid.next())
}

/// The log at which a start fails, and the length of its readable part; 0 if it must go.
fn first_damage(error: &PersistenceError) -> Option<(&Path, u64)> {
    match error {
        PersistenceError::DamagedLog { path, offset, .. }
        | PersistenceError::OlderThanRest { path, offset, .. }
        | PersistenceError::HiddenGap { path, offset, .. }
        | PersistenceError::Record { path, offset, .. } => Some((path, *offset)),
        PersistenceError::Gap { path, .. }
        | PersistenceError::MissingLogs { path, .. }
        | PersistenceError::LogHeader { path, .. } => Some((path, 0)),
        _ => None,
    }
}

/// A name beside a log or snapshot that no server takes for one.
fn unfinished(path: &Path) -> PathBuf {
    path.with_file_name(format!("unfinished-{}", name_of(path)))
}
