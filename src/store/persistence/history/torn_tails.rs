//! Cuts off the torn end of a log. The verdict "torn" may be wrong, because a sector that has gone bad
//! can look the same. So the bytes are saved first, as `replaced/torn.ZXID`. Java leaves them in the log.

use std::path::{Path, PathBuf};

use super::replaced_sets::{REPLACED_DIR, free_name, prepare_replaced};
use crate::persistence::disk::Disk;
use crate::persistence::error::{AtPath, PersistenceError, describe_position};
use crate::persistence::file_names::{ZxidFile, sort_data_dir};
use crate::persistence::txn_log::log_reader::{FILE_HEADER_BYTES, LogReader, WINDOW_BYTES};
use crate::persistence::txn_log::sync_mark;
use crate::persistence::txn_log_iterator::TornTail;
use crate::proto::Zxid;

const TORN_PREFIX: &str = "torn";

/// Afterwards no readable record can follow an unreadable one.
pub(crate) fn cut_off(
    disk: &dyn Disk,
    log_dir: &Path,
    tail: &TornTail,
) -> Result<(), PersistenceError> {
    if tail.offset < FILE_HEADER_BYTES {
        log::warn!("Removing a log without content: {}", tail.path.display());
        disk.remove(&tail.path).at("remove", &tail.path)?;
        return disk.sync_dir(log_dir).at("sync", log_dir);
    }
    let file = ZxidFile { zxid: tail.next_zxid, path: tail.path.clone() };
    let mut reader = LogReader::new(disk, file, Zxid::NONE, true)?;
    reader.offset = tail.offset;
    let end = reader.content_end(tail.offset)?.unwrap_or(tail.offset);
    let kept = match save(disk, log_dir, &mut reader, end) {
        Ok(path) => format!("The bytes are kept in {}", path.display()),
        // A full disk must not stop a start for the sake of a part of one record.
        Err(error) if reader.count_whole_records(end, 1)? == 0 => {
            format!("The bytes have no whole record, and are not kept: {error}")
        }
        Err(error) => return Err(error),
    };
    log::warn!(
        "Cutting {} at offset {}, {}: the next transactions are torn. A crash does that to transactions that this server has not acknowledged. If somebody has shortened the file, or the disk has failed, acknowledged ones are missing too. {kept}",
        tail.path.display(),
        tail.offset,
        describe_position(tail.last_zxid)
    );
    let mark = sync_mark::encode(tail.offset, tail.offset);
    disk.cut_log(&tail.path, tail.offset, &mark).at("truncate", &tail.path)
}

/// Copies the bytes from the reader's offset to `end`, durably.
fn save(
    disk: &dyn Disk,
    log_dir: &Path,
    reader: &mut LogReader,
    end: u64,
) -> Result<PathBuf, PersistenceError> {
    let folder = prepare_replaced(disk, log_dir)?;
    let path = free_name(disk, &folder.join(format!("{TORN_PREFIX}.{:x}", reader.first_zxid.0)));
    let mut copy = || {
        let mut file = disk.create_like(&path, &reader.path).at("create", &path)?;
        for at in (reader.offset..end).step_by(WINDOW_BYTES) {
            let length = (end - at).min(WINDOW_BYTES as u64) as usize;
            file.write(reader.bytes(at, length)?).at("write", &path)?;
        }
        file.sync().at("sync", &path)?;
        disk.sync_dir(&folder).at("sync", &folder)
    };
    copy().inspect_err(|_| drop(disk.remove(&path)))?;
    Ok(path)
}

/// The saved ends, for a purge.
pub(crate) fn saved_tails(disk: &dyn Disk, log_dir: &Path) -> Vec<ZxidFile> {
    // Another user may own the folder.
    sort_data_dir(disk, &log_dir.join(REPLACED_DIR), TORN_PREFIX).unwrap_or_default()
}
