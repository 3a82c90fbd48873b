//! Judges a server that does not start: the damage after the error, and the repair that loses
//! nothing that it has acknowledged.

use std::path::{Path, PathBuf};

use super::contents::Contents;
use super::cut::Cut;
use super::finding::Kind;
use super::others::Others;
use super::repair::Repair;
use super::server_directories::ServerDirectories;
use super::trial::{Preparation, Trial};
use crate::persistence::{
    PersistenceError, TxnLogIterator, describe_position, followed, packed_with,
};
use crate::proto::Zxid;

/// A start that fails.
pub(super) struct Failure<'a> {
    pub(super) place: &'a ServerDirectories,
    pub(super) contents: &'a Contents,
    pub(super) trial: &'a Trial,
    pub(super) others: &'a Others,
}

impl Failure<'_> {
    /// The kind of the fault, its description, and the repair.
    pub(super) fn judge(&self, error: &PersistenceError) -> (Kind, String, Repair) {
        let help = |alone| self.others.help(alone);
        match error {
            // The link to another disk, which is not mounted.
            PersistenceError::Datadir(text) if self.leads_nowhere() => {
                (Kind::MissingDirectory, text.clone(), Repair::FindData)
            }
            PersistenceError::Datadir(text) => (
                Kind::NoAccess,
                text.clone(),
                Repair::GiveAccess(vec![self.place.config.data_dir.clone()]),
            ),
            PersistenceError::LogDirContentCheck | PersistenceError::SnapDirContentCheck => {
                (Kind::MixedDirectories, error.to_string(), Repair::CorrectDirectories)
            }
            PersistenceError::Io { path, source, .. } => self.judge_io(path, source),
            PersistenceError::LogHeader { path, magic } => self.judge_header(path, *magic),
            PersistenceError::DamagedLog { path, offset, last_zxid, what } => {
                self.judge_damage((path, *offset, self.reached_before(*last_zxid)), what)
            }
            PersistenceError::OlderThanRest { path, offset, last_zxid } => {
                self.judge_copy((path, *offset, self.reached_before(*last_zxid)))
            }
            PersistenceError::HiddenGap { path, offset, last_zxid, found } => (
                Kind::MissingTransactions,
                format!("{}: transactions are missing before {found}", path.display()),
                self.help_or_cut((path, *offset, *last_zxid)),
            ),
            PersistenceError::Gap { path, after, found } => self.judge_gap(path, *after, *found),
            PersistenceError::Record { path, offset, source } => (
                Kind::DamagedLog,
                format!(
                    "{}: the record at offset {offset} cannot be read: {source}",
                    path.display()
                ),
                self.help_or_cut((path, *offset, self.trial.reached)),
            ),
            PersistenceError::NoValidSnapshot(dir) => {
                let text = format!("{}: no snapshot is readable", dir.display());
                (Kind::NoReadableSnapshot, text, self.replay_or(help(Repair::Restore(None))))
            }
            PersistenceError::UnfinishedRestore(dir) => {
                let text = format!("{}: a restore was interrupted", dir.display());
                (Kind::UnfinishedRestore, text, Repair::RestoreAgain)
            }
            PersistenceError::LogWithoutSnapshot => {
                let text = "There are logs, but no snapshot".to_owned();
                (Kind::NoSnapshot, text, self.replay_or(help(Repair::Restore(None))))
            }
            PersistenceError::ZxidOrder { .. }
            | PersistenceError::FaultySerialization(_)
            | PersistenceError::Poisoned(_)
            | PersistenceError::NothingToTruncate
            | PersistenceError::RetainCount => {
                (Kind::UnreadableFile, error.to_string(), help(Repair::Restore(None)))
            }
        }
    }

    /// A log that is damaged at its beginning names no transaction before.
    fn reached_before(&self, last: Zxid) -> Zxid {
        if last == Zxid::NONE && self.trial.reached > Zxid(0) { self.trial.reached } else { last }
    }

    fn judge_damage(&self, readable: (&Path, u64, Zxid), what: &str) -> (Kind, String, Repair) {
        let (path, offset, last) = readable;
        let position = describe_position(last);
        let text = format!("{}: damaged at offset {offset}, {position}: {what}", path.display());
        match self.contents.log(path).filter(|log| log.wrong_checksums > 0) {
            Some(log) if log.damage.is_none() && self.trial.snapshot >= Some(log.last_wrong) => {
                // A member sends its old log to members that lag, with any change by the damage.
                let repair = Repair::FixChecksums(path.to_owned(), log.last_wrong);
                (Kind::WrongChecksum, text, self.others.help(repair))
            }
            Some(_) => (Kind::WrongChecksum, text, self.help_or_cut(readable)),
            None => (Kind::DamagedLog, text, self.help_or_cut(readable)),
        }
    }

    fn judge_copy(&self, readable: (&Path, u64, Zxid)) -> (Kind, String, Repair) {
        let (file, offset, last) = (readable.0.display(), readable.1, readable.2);
        let text = format!("{file}: the part before offset {offset} is older than the rest");
        let repair = self.others.help_or(|| {
            let cut = (last != Zxid::NONE).then(|| Cut::plan(self.place, self.contents, readable));
            cut.flatten().map_or(Repair::Restore(None), Repair::CutCopy)
        });
        (Kind::CopiedWhileRunning, text, repair)
    }

    /// Whether a directory is a link to something that does not exist.
    fn leads_nowhere(&self) -> bool {
        let config = &self.place.config;
        let mut dirs = self.place.version_dirs();
        dirs.extend([config.data_dir.clone(), config.data_log_dir.clone()]);
        dirs.iter().any(|dir| dir.is_symlink() && !dir.exists())
    }

    /// The repair of a log that is readable for so many bytes, up to a transaction.
    fn help_or_cut(&self, readable: (&Path, u64, Zxid)) -> Repair {
        let restore = || Repair::Restore(Cut::plan(self.place, self.contents, readable));
        self.others.help_or(restore)
    }

    fn judge_io(&self, path: &Path, source: &std::io::Error) -> (Kind, String, Repair) {
        let text = format!("{}: {source}", path.display());
        if source.kind() == std::io::ErrorKind::PermissionDenied {
            return (Kind::NoAccess, text, Repair::GiveAccess(self.place.version_dirs()));
        }
        // A directory has never held a transaction.
        let aside = vec![path.to_owned()];
        let is_inside = path.parent() == Some(&self.place.log_dir());
        if is_inside
            && path.is_dir()
            && Trial::works_without(self.place, self.trial.reached, &aside)
        {
            return (Kind::ForeignLog, text, Repair::SetAside(aside));
        }
        let repair = match self.contents.log(path) {
            Some(_) => self.help_or_cut((path, 0, self.trial.reached)),
            None => self.others.help(Repair::Restore(None)),
        };
        (Kind::UnreadableFile, text, repair)
    }

    fn judge_header(&self, path: &Path, magic: i32) -> (Kind, String, Repair) {
        if let Some(tool) = packed_with(magic) {
            let text = format!("{}: packed with {tool}, which no server does", path.display());
            return (Kind::PackedLog, text, Repair::Unpack(path.to_owned()));
        }
        let text = format!("{}: does not begin like a log", path.display());
        // If another log has the transaction with which this one would begin, it never was one.
        let zxid = self.contents.log(path).map(|log| log.file.zxid);
        let is_foreign =
            zxid.is_some_and(|zxid| self.contents.logs.iter().any(|log| log.spans(zxid)));
        let aside = vec![path.to_owned()];
        if is_foreign && Trial::works_without(self.place, self.trial.reached, &aside) {
            return (Kind::ForeignLog, text, Repair::SetAside(aside));
        }
        (Kind::DamagedLog, text, self.help_or_cut((path, 0, self.trial.reached)))
    }

    fn judge_gap(&self, path: &Path, after: Zxid, found: Zxid) -> (Kind, String, Repair) {
        let aside = vec![path.to_owned()];
        if path.is_dir() && Trial::works_without(self.place, self.trial.reached, &aside) {
            let text = format!("{}: a directory with the name of a snapshot", path.display());
            return (Kind::ForeignLog, text, Repair::SetAside(aside));
        }
        if self.contents.log(path).is_none() {
            let text = format!(
                "{}: unreadable, and the logs {}. Everything between was acknowledged",
                path.display(),
                match after <= Zxid(0) {
                    true => "have no transaction".to_owned(),
                    false => format!("end at {after}, before it"),
                }
            );
            return (Kind::LostEnd, text, self.help_or_cut((path, 0, after)));
        }
        let text = format!("{}: {}", path.display(), followed(after, found));
        let readable = (path, self.end_before(path, found), after);
        (Kind::MissingTransactions, text, self.help_or_cut(readable))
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
