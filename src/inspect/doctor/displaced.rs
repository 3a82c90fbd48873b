//! Finds the data of a server that seems to be new: somebody has copied them one level too deep
//! (`version-2/version-2`), or into `dataDir` itself. The server's recovery tries them in their place.

use std::fs;
use std::path::{Path, PathBuf};

use super::contents::Contents;
use super::server_directories::{EPOCH_FILES, ServerDirectories};
use super::shell::Move;
use super::trial::{Preparation, Trial};
use crate::persistence::StreamMode;
use crate::persistence::VERSION_DIR;
use crate::persistence::file_names::{
    LOG_FILE_PREFIX, SNAPSHOT_FILE_PREFIX, make_log_name, make_snapshot_name, zxid_from_name,
};
use crate::proto::Zxid;

/// The number of folders in `dataDir` to look into.
const FOLDERS_MAX: usize = 16;

/// Data that no server reads where they are.
#[derive(Debug)]
pub(super) struct Displaced {
    /// Puts them in their place.
    pub(super) moves: Vec<Move>,
    /// The last transaction that a start would have then.
    pub(super) reached: Zxid,
}

impl Displaced {
    /// Looks for them if the server has no data. If there are several, those that reach farthest count.
    pub(super) fn find(
        place: &ServerDirectories,
        contents: &Contents,
        trial: &Trial,
    ) -> Option<Displaced> {
        let is_new = trial.restored.as_ref().is_ok_and(|restored| !restored.has_data)
            && contents.last_logged() <= Zxid(0)
            && contents.snapshots.iter().all(|snapshot| snapshot.file.zxid.counter() == 0);
        if !is_new {
            return None;
        }
        let deeper =
            folders(place).into_iter().filter_map(|(data, log)| one_level_up(place, &data, &log));
        let found = deeper.chain(in_data_dir(place));
        found.max_by_key(|found| found.reached)
    }
}

/// The directories that may have been meant as `dataDir` and `dataLogDir`.
fn folders(place: &ServerDirectories) -> Vec<(PathBuf, PathBuf)> {
    let (data_dir, log_dir) = (&place.config.data_dir, &place.config.data_log_dir);
    let mut found = vec![(place.snap_dir(), place.log_dir())];
    let entries = fs::read_dir(data_dir).into_iter().flatten().flatten();
    let mut names: Vec<PathBuf> = entries.map(|entry| entry.file_name().into()).collect();
    names.sort();
    // Somebody has set those aside on purpose.
    let is_meant = |name: &&PathBuf| {
        !name.to_string_lossy().starts_with("set-aside-")
            && !name.ends_with(VERSION_DIR)
            && data_dir.join(name).join(VERSION_DIR).is_dir()
    };
    for name in names.iter().filter(is_meant).take(FOLDERS_MAX) {
        let log = Some(log_dir.join(name)).filter(|dir| dir.is_dir());
        found.push((data_dir.join(name), log.unwrap_or_else(|| log_dir.clone())));
    }
    found
}

/// The data in `version-2` of other directories.
fn one_level_up(place: &ServerDirectories, data_dir: &Path, log_dir: &Path) -> Option<Displaced> {
    let there = place.moved_to(data_dir, log_dir);
    let pairs = there.version_dirs().into_iter().zip(place.version_dirs());
    let is_elsewhere = |(from, to): &(PathBuf, PathBuf)| from != to && from.is_dir();
    let moves = pairs.filter(is_elsewhere).map(|(from, to)| Move::Folder { from, to });
    let moves: Vec<Move> = moves.collect();
    if moves.is_empty() {
        return None;
    }
    Displaced::proven(moves, &Trial::run(&there, &Preparation::default()))
}

/// The files that are directly in `dataDir` and `dataLogDir`.
fn in_data_dir(place: &ServerDirectories) -> Option<Displaced> {
    let mut roots = vec![
        (place.config.data_dir.clone(), place.snap_dir()),
        (place.config.data_log_dir.clone(), place.log_dir()),
    ];
    roots.dedup();
    let (mut preparation, mut moves) = (Preparation::default(), Vec::new());
    preparation.without = place.files().into_iter().map(|(path, _)| path).collect();
    for (dir, to) in roots {
        let files = data_files(&dir);
        let name = |path: &PathBuf| to.join(path.file_name().unwrap_or_default());
        preparation.renamed.extend(files.iter().map(|path| (path.clone(), name(path))));
        if !files.is_empty() {
            moves.push(Move::Files { files, to });
        }
    }
    if moves.is_empty() {
        return None;
    }
    Displaced::proven(moves, &Trial::run(place, &preparation))
}

impl Displaced {
    /// `None`: the trial has found no data, either.
    fn proven(moves: Vec<Move>, trial: &Trial) -> Option<Displaced> {
        let has_data =
            trial.restored.as_ref().map_or(trial.reached > Zxid(0), |found| found.has_data);
        has_data.then_some(Displaced { moves, reached: trial.reached })
    }
}

/// The logs and snapshots in a directory under the names that servers give them, and the epochs.
fn data_files(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    files.retain(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_log = || {
            zxid_from_name(&name, LOG_FILE_PREFIX).is_some_and(|zxid| name == make_log_name(zxid))
        };
        let is_snapshot = || {
            zxid_from_name(&name, SNAPSHOT_FILE_PREFIX)
                .is_some_and(|zxid| name == make_snapshot_name(zxid, StreamMode::of_file(&name)))
        };
        (EPOCH_FILES.contains(&&*name) || is_log() || is_snapshot()) && path.is_file()
    });
    files.sort();
    files
}
