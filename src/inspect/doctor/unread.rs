//! Finds data that no server reads, because of the name or the place of a file.
//!
//! These are facts without a repair. The files do not show who renamed or moved them, or why: a log
//! may hold the newest transactions, or those that a leader has removed. So an operator decides, and
//! until then the doctor proposes nothing that changes the data.

use std::path::{Path, PathBuf};

use super::finding::{Finding, Kind};
use super::server_directories::{SET_ASIDE_PREFIX, ServerDirectories, entries, name_of};
use crate::persistence::file_names::{
    LOG_FILE_PREFIX, SNAPSHOT_FILE_PREFIX, ZxidFile, is_log_file_name, is_snapshot_file_name,
    zxid_from_name,
};
use crate::persistence::{
    FileContent, LogSurvey, StreamMode, TEMPORARY_PREFIX, TxnLogIterator, VERSION_DIR, survey_log,
};
use crate::proto::Zxid;

/// The files that no server reads as what they are.
#[derive(Debug, Default)]
pub(super) struct UnreadFiles {
    pub(super) findings: Vec<Finding>,
    /// Those that may hold transactions which a start lacks.
    pub(super) with_data: Vec<PathBuf>,
    /// Those at which Java's server stops, and whose transactions are all in other logs.
    pub(super) duplicates: Vec<PathBuf>,
}

impl UnreadFiles {
    /// Looks among the snapshots and logs, and one level above. `copies` have the zxid of another log
    /// in their names.
    pub(super) fn find(
        place: &ServerDirectories,
        logs: &[LogSurvey],
        copies: &[ZxidFile],
    ) -> UnreadFiles {
        let mut found = UnreadFiles::default();
        for log in logs.iter().filter(|log| has_wrong_name(log)) {
            let text = format!("begins with transaction {}, but servers go by its name", log.first);
            found.add_with_data(Kind::WrongName, &log.file.path, &text);
        }
        for ZxidFile { path, .. } in copies {
            if is_duplicate(place, path) {
                found.add(Kind::LogCopy, path, "a copy of another log. Java's server stops there");
                found.duplicates.push(path.clone());
            } else {
                let text =
                    "no server reads it, and it may have transactions that the other logs lack";
                found.add_with_data(Kind::LogCopy, path, text);
            }
        }
        let inner = place.version_dirs();
        for dir in inner.iter().chain(&place.outer_dirs()) {
            let files = entries(dir).into_iter().filter(|path| path.is_file());
            let files = files.filter(|path| copies.iter().all(|copy| copy.path != *path));
            files.for_each(|path| found.look_at(place, &path, inner.contains(dir)));
        }
        found
    }

    /// `is_inner`: the file is where servers look.
    fn look_at(&mut self, place: &ServerDirectories, path: &Path, is_inner: bool) {
        let name = name_of(path);
        if name.starts_with(TEMPORARY_PREFIX) {
            return;
        }
        let content = FileContent::of(place.disk.as_ref(), path).ok();
        let is_read_as = |prefix| is_inner && zxid_from_name(&name, prefix).is_some();
        let (as_log, as_snapshot) = (is_read_as(LOG_FILE_PREFIX), is_read_as(SNAPSHOT_FILE_PREFIX));
        let is_alike = is_log_file_name(&name) || is_snapshot_file_name(&name);
        let what = match content {
            Some(FileContent::Log) if as_log => return,
            Some(FileContent::Log) if is_duplicate(place, path) => {
                let text = "no server reads it, and the other logs have all its transactions";
                return self.add(Kind::StrayFile, path, text);
            }
            Some(FileContent::Log) => "a log with transactions that the others may lack",
            _ if is_inner && is_left_over(path) => return,
            Some(FileContent::Snapshot(mode))
                if as_snapshot && mode == StreamMode::of_file(&name) =>
            {
                return;
            }
            Some(FileContent::Snapshot(_)) => "a snapshot",
            Some(FileContent::Packed)
                if as_snapshot && StreamMode::of_file(&name) == StreamMode::Checked =>
            {
                "a packed file"
            }
            // The trial of a start and the surveys report these.
            _ if as_log || as_snapshot => return,
            Some(FileContent::Packed) if is_inner || is_alike => "a packed file",
            None if is_alike => "an unreadable file",
            Some(FileContent::Other) if is_inner && is_alike => {
                if survey(place, path).last_hidden == Zxid::NONE {
                    return self.add(Kind::StrayFile, path, "neither a log nor a snapshot");
                }
                "a log with a damaged header"
            }
            _ => return,
        };
        let text = format!("{what}. No server reads it under this name in this place");
        let kind = if as_log || as_snapshot { Kind::WrongName } else { Kind::UnreadData };
        self.add_with_data(kind, path, &text);
    }

    fn add(&mut self, kind: Kind, path: &Path, text: &str) {
        self.findings.push(Finding { kind, text: format!("{}: {text}", path.display()) });
    }

    fn add_with_data(&mut self, kind: Kind, path: &Path, text: &str) {
        self.add(kind, path, text);
        self.with_data.push(path.to_owned());
    }
}

/// The folders near a server's own that hold logs or snapshots: the data directories themselves, and
/// `version-2` one level too deep.
pub(super) fn other_folders(place: &ServerDirectories) -> Vec<PathBuf> {
    let outer = place.outer_dirs();
    // Somebody has set those aside on purpose.
    let children = outer.iter().flat_map(|dir| entries(dir));
    let children = children.filter(|child| !name_of(child).starts_with(SET_ASIDE_PREFIX));
    let mut folders: Vec<PathBuf> = children.map(|child| child.join(VERSION_DIR)).collect();
    folders.extend(outer);
    let is_data = |path: &PathBuf| {
        let zxid = |prefix| zxid_from_name(&name_of(path), prefix);
        // Every new server writes `snapshot.0`.
        zxid(LOG_FILE_PREFIX).or(zxid(SNAPSHOT_FILE_PREFIX)) > Some(Zxid(0))
            && FileContent::of(place.disk.as_ref(), path).ok() != Some(FileContent::Other)
    };
    let own = place.version_dirs();
    folders.retain(|folder| !own.contains(folder) && entries(folder).iter().any(is_data));
    folders
}

/// Whether `zabkeeper backup` has written into this directory.
pub(super) fn is_backup_folder(dir: &Path) -> bool {
    entries(dir).iter().any(|path| {
        let name = name_of(path);
        let number = name.strip_prefix("manifest.").or(name.strip_prefix("history."));
        number.is_some_and(|number| number.parse::<u32>().is_ok())
    })
}

fn has_wrong_name(log: &LogSurvey) -> bool {
    log.txns > 0 && log.first != log.file.zxid
}

/// Reads a file as a log, whatever its name.
fn survey(place: &ServerDirectories, path: &Path) -> LogSurvey {
    survey_log(place.disk.as_ref(), &ZxidFile { zxid: Zxid(0), path: path.to_owned() }, true)
}

/// Whether a file is a whole log, and the logs that a server reads have each of its transactions.
fn is_duplicate(place: &ServerDirectories, path: &Path) -> bool {
    let log = survey(place, path);
    let Ok(own) = TxnLogIterator::new(&place.disk, &place.log_dir(), log.first) else {
        return false;
    };
    let mut own = own.map_while(Result::ok).skip_while(|own| own.zxid() < log.first);
    !log.is_damaged()
        && TxnLogIterator::of_file(&place.disk, path).all(|entry| {
            let pair = entry.ok().zip(own.next());
            pair.is_some_and(|(one, own)| (one.header, one.txn) == (own.header, own.txn))
        })
}

/// Whether Java's server writes a snapshot under this name before it renames it.
pub(super) fn is_left_over(path: &Path) -> bool {
    let name = name_of(path);
    is_snapshot_file_name(&name) && name.ends_with(".tmp")
}
