//! Finds the files that hold a log or a snapshot, or look like one, but that no server reads, because of
//! their names or places.

use std::fs;
use std::path::{Path, PathBuf};

use super::server_directories::ServerDirectories;
use crate::persistence::file_names::{
    LOG_FILE_PREFIX, SNAPSHOT_FILE_PREFIX, ZxidFile, is_log_file_name, is_snapshot_file_name,
    zxid_from_name,
};
use crate::persistence::{FileContent, LogSurvey, StreamMode, TEMPORARY_PREFIX, survey_log};
use crate::proto::Zxid;

/// The end of the name of a log that the toolkit has copied. It has right checksums, also where the data
/// are damaged.
const FIXED_EXTENSION: &str = ".fixed";

/// The content of such a file.
#[derive(Debug)]
pub(super) enum Held {
    /// A log.
    Log(LogSurvey),
    /// Something else, or nothing.
    Other(FileContent),
    /// The system cannot read it, for this reason.
    Unreadable(String),
}

/// A file that no server reads.
#[derive(Debug)]
pub(super) struct Stray {
    pub(super) path: PathBuf,
    pub(super) held: Held,
    /// Whether servers know the name, but not with this content, or read another file in its place. Other
    /// findings name the file if the start works.
    pub(super) is_known: bool,
}

impl Stray {
    /// Looks for them among the snapshots and logs, and one level above. `doubtful` are the files with the
    /// names of logs and snapshots that a server does not read, or cannot.
    pub(super) fn find(place: &ServerDirectories, doubtful: &[&Path]) -> Vec<Stray> {
        let inner = place.version_dirs();
        let mut dirs = inner.clone();
        dirs.extend([place.config.data_dir.clone(), place.config.data_log_dir.clone()]);
        dirs.dedup();
        let mut found = Vec::new();
        for dir in &dirs {
            let entries = fs::read_dir(dir).into_iter().flatten().flatten();
            let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
            paths.retain(|path| path.is_file());
            paths.sort();
            let is_inner = inner.contains(dir);
            found.extend(paths.into_iter().filter_map(|path| {
                match doubtful.contains(&path.as_path()) {
                    true => Stray::of_known_name(place, path),
                    false => Stray::of_unknown_name(place, path, is_inner),
                }
            }));
        }
        found
    }

    fn of_known_name(place: &ServerDirectories, path: PathBuf) -> Option<Stray> {
        let name = name_of(&path);
        let is_log = zxid_from_name(&name, LOG_FILE_PREFIX).is_some();
        let held = Held::read(place, &path);
        let is_known = match &held {
            Held::Log(_) if name.ends_with(FIXED_EXTENSION) => return None,
            // Nobody else notices that this is no broken snapshot.
            Held::Log(_) => is_log,
            Held::Other(FileContent::Snapshot(mode, Some(_))) => {
                if !is_log && StreamMode::of_file(&name) == *mode {
                    return None;
                }
                true
            }
            Held::Other(FileContent::Packed(_)) if !is_log => true,
            Held::Other(_) | Held::Unreadable(_) => return None,
        };
        Some(Stray { path, held, is_known })
    }

    fn of_unknown_name(place: &ServerDirectories, path: PathBuf, is_inner: bool) -> Option<Stray> {
        let name = name_of(&path);
        let is_read = [LOG_FILE_PREFIX, SNAPSHOT_FILE_PREFIX]
            .iter()
            .any(|prefix| zxid_from_name(&name, prefix).is_some());
        let is_alike = is_log_file_name(&name) || is_snapshot_file_name(&name);
        // Java's unfinished snapshots have a finding of their own.
        let is_left_over = is_snapshot_file_name(&name) && name.ends_with(".tmp");
        let is_out = match is_inner {
            true => is_read || is_left_over || name.starts_with(TEMPORARY_PREFIX),
            // There may be large files of other programs.
            false => !name.contains(LOG_FILE_PREFIX) && !name.contains(SNAPSHOT_FILE_PREFIX),
        };
        if is_out {
            return None;
        }
        let held = Held::read(place, &path);
        let is_data = match &held {
            Held::Log(_) => true,
            Held::Other(content) => {
                matches!(content, FileContent::Snapshot(..) | FileContent::PackedLog(_))
            }
            Held::Unreadable(_) => false,
        };
        (is_data || (is_inner && is_alike)).then_some(Stray { path, held, is_known: false })
    }

    /// The last transaction that its log shows, readable or not.
    pub(super) fn last_seen(&self) -> Option<Zxid> {
        match &self.held {
            Held::Log(log) if !self.is_known => Some(log.last.max(log.last_hidden)),
            _ => None,
        }
    }

    /// Whether this is a log.
    pub(super) fn is_log(&self) -> bool {
        matches!(self.held, Held::Log(_))
    }
}

impl Held {
    fn read(place: &ServerDirectories, path: &Path) -> Held {
        let disk = place.disk.as_ref();
        match FileContent::of(disk, path) {
            Ok(FileContent::Log) => {
                let file = ZxidFile { zxid: Zxid(0), path: path.to_owned() };
                Held::Log(survey_log(disk, &file, true))
            }
            Ok(content) => Held::Other(content),
            Err(error) => Held::Unreadable(error.to_string()),
        }
    }
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}
