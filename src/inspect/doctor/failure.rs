//! Judges a server that does not start: the damage after the error, and the repair that loses
//! nothing that it has acknowledged.

use std::path::{Path, PathBuf};

use super::contents::Contents;
use super::cut::Cut;
use super::finding::{Finding, Kind};
use super::others::Others;
use super::repair::Repair;
use super::server_directories::ServerDirectories;
use super::trial::{Preparation, Trial};
use crate::persistence::{PersistenceError, TxnLogIterator, packed_with};
use crate::proto::Zxid;

/// A start that fails.
pub(super) struct Failure<'a> {
    pub(super) place: &'a ServerDirectories,
    pub(super) contents: &'a Contents,
    pub(super) trial: &'a Trial,
    pub(super) others: &'a Others,
}

impl Failure<'_> {
    /// The finding and the repair.
    pub(super) fn judge(&self, error: &PersistenceError) -> (Finding, Repair) {
        let restore = || self.others.help(Repair::Restore(None));
        let (kind, repair) = match error {
            // The link to another disk, which is not mounted.
            PersistenceError::Datadir(_) if self.leads_nowhere() => {
                (Kind::MissingDirectory, Repair::FindData)
            }
            PersistenceError::Datadir(_) => {
                (Kind::NoAccess, Repair::GiveAccess(vec![self.place.config.data_dir.clone()]))
            }
            PersistenceError::LogDirContentCheck | PersistenceError::SnapDirContentCheck => {
                (Kind::MixedDirectories, Repair::CorrectDirectories)
            }
            PersistenceError::Io { path, source, .. } => self.judge_io(path, source),
            PersistenceError::LogHeader { path, magic } => self.judge_header(path, *magic),
            PersistenceError::DamagedLog { path, offset, last_zxid, .. } => {
                self.judge_damage((path, *offset, self.reached_before(*last_zxid)))
            }
            PersistenceError::OlderThanRest { path, offset, last_zxid } => {
                let readable = (path.as_path(), *offset, self.reached_before(*last_zxid));
                (Kind::CopiedWhileRunning, self.others.help_or(|| self.cut_copy(readable)))
            }
            PersistenceError::HiddenGap { path, offset, last_zxid, .. } => {
                (Kind::MissingTransactions, self.help_or_cut((path, *offset, *last_zxid)))
            }
            PersistenceError::Gap { path, after, found }
            | PersistenceError::MissingLogs { path, after, found } => {
                self.judge_gap(path, *after, *found)
            }
            PersistenceError::Record { path, offset, .. } => {
                (Kind::DamagedLog, self.help_or_cut((path, *offset, self.trial.reached)))
            }
            PersistenceError::NoValidSnapshot(_) => {
                (Kind::NoReadableSnapshot, self.replay_or(restore()))
            }
            PersistenceError::LogWithoutSnapshot => (Kind::NoSnapshot, self.replay_or(restore())),
            PersistenceError::UnfinishedRestore(_) => {
                (Kind::UnfinishedRestore, Repair::RestoreAgain)
            }
            PersistenceError::Unsaved(_) => (Kind::MissingTransactions, restore()),
            PersistenceError::EmptiedLog(_) => (Kind::NoLog, restore()),
            PersistenceError::ZxidOrder { .. }
            | PersistenceError::Changed(_)
            | PersistenceError::FaultySerialization(_)
            | PersistenceError::Poisoned(_)
            | PersistenceError::NothingToTruncate
            | PersistenceError::RetainCount => (Kind::UnreadableFile, restore()),
        };
        (Finding { kind, text: describe(error, kind) }, repair)
    }

    /// A log that is damaged at its beginning names no transaction before.
    fn reached_before(&self, last: Zxid) -> Zxid {
        if last == Zxid::NONE && self.trial.reached > Zxid(0) { self.trial.reached } else { last }
    }

    fn judge_damage(&self, readable: (&Path, u64, Zxid)) -> (Kind, Repair) {
        let path = readable.0;
        match self.contents.log(path).filter(|log| log.wrong_checksums > 0) {
            Some(log) if log.damage.is_none() && self.trial.snapshot >= Some(log.last_wrong) => {
                // A member sends its old log to members that lag, with any change by the damage.
                let repair = Repair::FixChecksums(path.to_owned(), log.last_wrong);
                (Kind::WrongChecksum, self.others.help(repair))
            }
            Some(_) => (Kind::WrongChecksum, self.help_or_cut(readable)),
            None => (Kind::DamagedLog, self.help_or_cut(readable)),
        }
    }

    fn cut_copy(&self, readable: (&Path, u64, Zxid)) -> Repair {
        let cut =
            (readable.2 != Zxid::NONE).then(|| Cut::plan(self.place, self.contents, readable));
        cut.flatten().map_or(Repair::Restore(None), Repair::CutCopy)
    }

    /// Whether a directory is a link to something that does not exist.
    fn leads_nowhere(&self) -> bool {
        let dirs = [self.place.version_dirs(), self.place.outer_dirs()].concat();
        dirs.iter().any(|dir| dir.is_symlink() && !dir.exists())
    }

    /// The repair of a log that is readable for so many bytes, up to a transaction.
    fn help_or_cut(&self, readable: (&Path, u64, Zxid)) -> Repair {
        let restore = || Repair::Restore(Cut::plan(self.place, self.contents, readable));
        self.others.help_or(restore)
    }

    /// The repair of a file that never was a log or snapshot, if a start works without it.
    fn set_aside(&self, path: &Path) -> Option<(Kind, Repair)> {
        let aside = vec![path.to_owned()];
        Trial::works_without(self.place, self.trial.reached, &aside)
            .then_some((Kind::ForeignLog, Repair::SetAside(aside)))
    }

    fn judge_io(&self, path: &Path, source: &std::io::Error) -> (Kind, Repair) {
        if source.kind() == std::io::ErrorKind::PermissionDenied {
            return (Kind::NoAccess, Repair::GiveAccess(self.place.version_dirs()));
        }
        // A directory has never held a transaction.
        let is_foreign = path.parent() == Some(&self.place.log_dir()) && path.is_dir();
        if is_foreign && let Some(found) = self.set_aside(path) {
            return found;
        }
        let repair = match self.contents.log(path) {
            Some(_) => self.help_or_cut((path, 0, self.trial.reached)),
            None => self.others.help(Repair::Restore(None)),
        };
        (Kind::UnreadableFile, repair)
    }

    fn judge_header(&self, path: &Path, magic: i32) -> (Kind, Repair) {
        if packed_with(magic).is_some() {
            return (Kind::PackedLog, Repair::Unpack(path.to_owned()));
        }
        // If another log has the transaction with which this one would begin, it never was one.
        let zxid = self.contents.log(path).map(|log| log.file.zxid);
        let is_foreign =
            zxid.is_some_and(|zxid| self.contents.logs.iter().any(|log| log.spans(zxid)));
        if is_foreign && let Some(found) = self.set_aside(path) {
            return found;
        }
        (Kind::DamagedLog, self.help_or_cut((path, 0, self.trial.reached)))
    }

    fn judge_gap(&self, path: &Path, after: Zxid, found: Zxid) -> (Kind, Repair) {
        if path.is_dir()
            && let Some(found) = self.set_aside(path)
        {
            return found;
        }
        let (kind, bytes) = match self.contents.log(path) {
            Some(_) => (Kind::MissingTransactions, self.end_before(path, found)),
            None => (Kind::LostEnd, 0),
        };
        (kind, self.help_or_cut((path, bytes, after)))
    }

    /// The end of the transactions before this one in a log; 0 if it is the first.
    fn end_before(&self, log: &Path, zxid: Zxid) -> u64 {
        let mut txns = TxnLogIterator::of_file(&self.place.disk, log);
        let mut end = 0;
        while let Some(Ok(txn)) = txns.next() {
            if txn.zxid() >= zxid {
                break;
            }
            end = txns.position();
        }
        end
    }

    /// Whether the logs alone give the whole tree. If they do not begin with the first transaction,
    /// the digests show it; without digests the epoch has to.
    fn replay_or(&self, otherwise: Repair) -> Repair {
        if matches!(self.others, Others::Suffice(_)) {
            return otherwise;
        }
        let broken: Vec<PathBuf> =
            self.contents.snapshots.iter().map(|snapshot| snapshot.file.path.clone()).collect();
        let first = self.contents.logs.iter().find(|log| log.txns > 0).map(|log| log.first);
        let preparation = Preparation {
            without: broken.clone(),
            trusts_empty_snapshot: true,
            ..Preparation::default()
        };
        let newest = self.contents.snapshots.iter().map(|snapshot| snapshot.file.zxid);
        let newest = newest.filter(|zxid| zxid.counter() != 0).max().unwrap_or(Zxid::NONE);
        let is_first = first.is_some_and(|zxid| zxid.epoch().0 <= 1 && zxid.counter() <= 1);
        let trial = Trial::run(self.place, &preparation);
        let is_whole = is_first
            && trial.reached >= newest
            && trial.restored.is_ok_and(|restored| restored.digest_mismatches == 0);
        if is_whole { Repair::ReplayLogs(broken) } else { otherwise }
    }
}

/// The server's own message, unless that would mislead.
fn describe(error: &PersistenceError, kind: Kind) -> String {
    match (error, kind) {
        // It names an option that loses data unless the logs are whole.
        (PersistenceError::LogWithoutSnapshot, _) => "There are logs, but no snapshot".to_owned(),
        (PersistenceError::Gap { path, .. }, Kind::ForeignLog) => {
            format!("{}: a directory with the name of a snapshot", path.display())
        }
        _ => error.to_string(),
    }
}
