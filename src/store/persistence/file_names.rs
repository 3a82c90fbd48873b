//! File names of logs and snapshots: the parts of `org.apache.zookeeper.server.persistence.Util`
//! that are still in use. `file_txn_log` and `txn_log_iterator` have its record framing.
//!
//! Deliberate difference: a name that ends in `.tmp` is not a snapshot. After an interrupted atomic
//! write Java takes `snapshot.5.tmp` for snapshot 5.

use std::path::{Path, PathBuf};

use super::disk::Disk;
use super::error::{AtPath, PersistenceError};
use super::snapshot::stream_mode::StreamMode;
use crate::proto::Zxid;

/// The first part of a log's name.
pub const LOG_FILE_PREFIX: &str = "log";
/// The first part of a snapshot's name.
pub const SNAPSHOT_FILE_PREFIX: &str = "snapshot";

/// `log.<zxid>` (`Util.makeLogName`), with the zxid of its first transaction, hexadecimal without
/// padding.
pub fn make_log_name(zxid: Zxid) -> String {
    format!("{LOG_FILE_PREFIX}.{:x}", zxid.0)
}

/// `snapshot.<zxid>[.gz|.snappy]` (`Util.makeSnapshotName`), with the last zxid that was processed
/// when the write began.
pub fn make_snapshot_name(zxid: Zxid, mode: StreamMode) -> String {
    format!("{SNAPSHOT_FILE_PREFIX}.{:x}{}", zxid.0, mode.file_extension())
}

/// The zxid in a file name (`Util.getZxidFromName`); `None` where Java answers -1.
pub fn zxid_from_name(name: &str, prefix: &str) -> Option<Zxid> {
    let mut parts = name.split('.');
    if parts.next() != Some(prefix) {
        return None;
    }
    let zxid = Zxid::from_hex(parts.next()?)?;
    (zxid >= Zxid(0) && !name.ends_with(".tmp")).then_some(zxid)
}

/// Whether the content checks of the directories count `name` as a log (`Util.isLogFileName`).
pub fn is_log_file_name(name: &str) -> bool {
    name.strip_prefix(LOG_FILE_PREFIX).is_some_and(|rest| rest.starts_with('.'))
}

/// Whether the content checks count `name` as a snapshot (`Util.isSnapshotFileName`).
pub fn is_snapshot_file_name(name: &str) -> bool {
    name.strip_prefix(SNAPSHOT_FILE_PREFIX).is_some_and(|rest| rest.starts_with('.'))
}

/// A log or snapshot and the zxid in its name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZxidFile {
    /// The zxid in the name.
    pub zxid: Zxid,
    /// The whole path.
    pub path: PathBuf,
}

/// The files of `dir` with names `prefix.<zxid>…`, by ascending zxid (`Util.sortDataDir`). A
/// missing directory counts as empty, as in Java.
pub fn sort_data_dir(
    disk: &dyn Disk,
    dir: &Path,
    prefix: &str,
) -> Result<Vec<ZxidFile>, PersistenceError> {
    Ok(files_among(&list_names(disk, dir)?, dir, prefix))
}

pub(super) fn list_names(disk: &dyn Disk, dir: &Path) -> Result<Vec<String>, PersistenceError> {
    match disk.list(dir) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
        other => other.at("list", dir),
    }
}

pub(super) fn files_among(names: &[String], dir: &Path, prefix: &str) -> Vec<ZxidFile> {
    let mut files: Vec<ZxidFile> = names
        .iter()
        .filter_map(|name| {
            let zxid = zxid_from_name(name, prefix)?;
            Some(ZxidFile { zxid, path: dir.join(name) })
        })
        .collect();
    files.sort_by(|a, b| (a.zxid, &a.path).cmp(&(b.zxid, &b.path)));
    files
}

/// The logs of `dir`, by ascending zxid. If several files have the same zxid, only `log.<zxid>`
/// counts: the others are copies that somebody has made or compressed beside it. Java stops at
/// those.
pub fn find_logs(disk: &dyn Disk, dir: &Path) -> Result<Vec<ZxidFile>, PersistenceError> {
    Ok(logs_among(&list_names(disk, dir)?, dir))
}

pub(super) fn logs_among(names: &[String], dir: &Path) -> Vec<ZxidFile> {
    let mut files = files_among(names, dir, LOG_FILE_PREFIX);
    // The name that servers write comes first, also before `log.0a` and `log.A`.
    files.sort_by_key(|file| (file.zxid, !file.path.ends_with(make_log_name(file.zxid))));
    files.dedup_by_key(|file| file.zxid);
    files
}

/// The files that may hold transactions from `zxid` on (`FileTxnLog.getLogFiles`): the newest file
/// whose first transaction is not after `zxid`, and all later ones. `files` must be sorted
/// ascending.
pub fn log_files_from(files: &[ZxidFile], zxid: Zxid) -> &[ZxidFile] {
    let start = files.iter().rposition(|file| file.zxid <= zxid).unwrap_or(0);
    files.split_at(start).1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_lower_case_hex_without_padding() {
        assert_eq!(make_log_name(Zxid(0x1_0000_00ab)), "log.1000000ab");
        assert_eq!(make_snapshot_name(Zxid(0), StreamMode::Checked), "snapshot.0");
        assert_eq!(make_snapshot_name(Zxid(0xa), StreamMode::Gzip), "snapshot.a.gz");
        assert_eq!(make_snapshot_name(Zxid(0xa), StreamMode::Snappy), "snapshot.a.snappy");
    }

    #[test]
    fn the_zxid_is_the_second_part_of_the_name() {
        let check = |name, prefix, zxid: i64| {
            assert_eq!(zxid_from_name(name, prefix).map_or(-1, |z| z.0), zxid, "{name}");
        };
        check("log.1f", "log", 0x1f);
        check("log.1F", "log", 0x1f);
        check("snapshot.1f.gz", "snapshot", 0x1f);
        check("snapshot.1f.snappy", "snapshot", 0x1f);
        check("snapshot.1f", "log", -1);
        check("log", "log", -1);
        check("log.", "log", -1);
        check("log.xyz", "log", -1);
        check("log.ffffffffffffffff", "log", -1);
        check("logs.1", "log", -1);
        check("snapshot.5.tmp", "snapshot", -1);
    }

    #[test]
    fn of_several_logs_with_a_zxid_the_one_with_the_plain_name_counts() {
        let disk = super::super::disk::sim_disk::SimDisk::default();
        let dir = Path::new("/d");
        disk.create_dir_all(dir).unwrap();
        for name in ["log.0a", "log.A", "log.a", "log.a.bak", "log.b.bak"] {
            disk.put(&dir.join(name), b"");
        }
        let names = find_logs(&disk, dir).unwrap().into_iter().map(|file| file.path);
        assert_eq!(names.collect::<Vec<_>>(), [dir.join("log.a"), dir.join("log.b.bak")]);
    }

    #[test]
    fn reading_starts_in_the_newest_file_that_may_hold_the_zxid() {
        let file = |zxid| ZxidFile { zxid: Zxid(zxid), path: make_log_name(Zxid(zxid)).into() };
        let files = [file(1), file(5), file(9)];
        let check = |zxid, first: usize| {
            assert_eq!(log_files_from(&files, Zxid(zxid)), &files[first..], "{zxid}");
        };
        check(0, 0);
        check(1, 0);
        check(4, 0);
        check(5, 1);
        check(8, 1);
        check(9, 2);
        check(99, 2);
        assert_eq!(log_files_from(&[], Zxid(1)), &[]);
    }
}
