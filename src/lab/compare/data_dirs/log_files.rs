//! Reads the transaction log of a stopped server record by record, without the server's own code,
//! and damages its end.

use std::fs::{self};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};

use crate::proto::TxnLogEntry;

/// A record: the entry, and the length of its payload.
#[derive(Debug, Clone)]
pub struct LogRecord {
    /// The transaction.
    pub entry: TxnLogEntry,
    /// Bytes of the payload.
    pub bytes: usize,
}

const HEADER_BYTES: usize = 16;
/// The checksum and length before the payload.
const PREFIX_BYTES: usize = 12;
/// The unit that a disk writes.
const SECTOR_BYTES: usize = 512;
/// The mark that zabkeeper leaves after the last record. Java has padding there, and reads no
/// further.
const MARK_BYTES: usize = 28;

/// The log files below `version-2`, by zxid.
pub(super) fn log_files(version_dir: &Path) -> anyhow::Result<Vec<(i64, PathBuf)>> {
    let mut files = Vec::new();
    let entries = fs::read_dir(version_dir).with_context(|| version_dir.display().to_string())?;
    for file in entries {
        let file = file?;
        let name = file.file_name().to_string_lossy().into_owned();
        let zxid = name.strip_prefix("log.").and_then(|hex| i64::from_str_radix(hex, 16).ok());
        files.extend(zxid.map(|zxid| (zxid, file.path())));
    }
    files.sort();
    Ok(files)
}

/// All records of all files, in order. Fails on anything that Java would not write.
pub fn log_records(version_dir: &Path) -> anyhow::Result<Vec<LogRecord>> {
    let mut records = Vec::new();
    for (first, path) in log_files(version_dir)? {
        let bytes = fs::read(&path)?;
        let file = path.display();
        ensure!(bytes.get(..4) == Some(b"ZKLG"), "{file}: no log");
        let version = [0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0];
        ensure!(bytes.get(4..HEADER_BYTES) == Some(&version), "{file}: not version 2, dbid 0");
        let mut at = HEADER_BYTES;
        let from = records.len();
        while let Some(record) = Record::at(&bytes, at) {
            ensure!(record.is_whole, "{file}: the record at {at} is not whole");
            ensure!(record.is_checked, "{file}: the checksum of the record at {at}");
            let entry =
                TxnLogEntry::decode(record.payload).with_context(|| format!("{file}: {at}"))?;
            if records.len() == from {
                ensure!(entry.header.zxid.0 == first, "{file} begins with {}", entry.header.zxid);
            }
            records.push(LogRecord { entry, bytes: record.payload.len() });
            at = record.end;
        }
        let head = bytes.get(at..bytes.len().min(at + PREFIX_BYTES)).unwrap_or_default();
        let padding = bytes.get(at + MARK_BYTES..).unwrap_or_default();
        let is_clean = head.iter().chain(padding).all(|byte| *byte == 0);
        ensure!(is_clean, "{file} has no clean end at {at}");
    }
    Ok(records)
}

/// A record in the file.
struct Record<'a> {
    payload: &'a [u8],
    /// The offset after its last byte.
    end: usize,
    is_whole: bool,
    is_checked: bool,
}

impl Record<'_> {
    /// The records of a file, up to its padding.
    fn all(bytes: &[u8]) -> impl Iterator<Item = Record<'_>> {
        std::iter::successors(Record::at(bytes, HEADER_BYTES), |last| Record::at(bytes, last.end))
    }

    /// `None` for padding and at the end.
    fn at(bytes: &[u8], at: usize) -> Option<Record<'_>> {
        let rest = bytes.get(at..)?;
        let (checksum, after) = rest.split_first_chunk::<8>()?;
        let (length, after) = after.split_first_chunk::<4>()?;
        let length = usize::try_from(i32::from_be_bytes(*length)).unwrap_or(0);
        if length == 0 {
            return None;
        }
        let payload = after.get(..length).unwrap_or(after);
        let computed = i64::from(simd_adler32::adler32(&payload));
        Some(Record {
            payload,
            end: at + PREFIX_BYTES + length + 1,
            is_whole: after.get(length) == Some(&b'B'),
            is_checked: i64::from_be_bytes(*checksum) == computed,
        })
    }
}

/// The damage to the last record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tear {
    /// The file ends within it.
    Cut,
    /// Its second half is zeros, as if it was never written.
    Zeros,
    /// Its first whole sector is zeros, as after a power failure.
    Sector,
    /// One byte is changed.
    Flip,
}

/// The last zxid in the logs, whatever follows it.
pub(super) fn last_logged(version_dir: &Path) -> anyhow::Result<Option<i64>> {
    let mut last = None;
    for (_, path) in log_files(version_dir)? {
        let bytes = fs::read(&path)?;
        for record in Record::all(&bytes).take_while(|one| one.is_whole && one.is_checked) {
            last = last.max(Some(TxnLogEntry::decode(record.payload)?.header.zxid.0));
        }
    }
    Ok(last)
}

/// Damages the last record of the newest log that has one. Returns its zxid.
#[expect(clippy::indexing_slicing, reason = "the last record lies inside the bytes")]
pub(super) fn tear_tail(version_dir: &Path, how: Tear) -> anyhow::Result<i64> {
    for (_, path) in log_files(version_dir)?.into_iter().rev() {
        let mut bytes = fs::read(&path)?;
        let Some(last) = Record::all(&bytes).last() else { continue };
        let (from, to) = (last.end - 1 - last.payload.len() - PREFIX_BYTES, last.end);
        ensure!(to <= bytes.len(), "{} ends inside its last record", path.display());
        let zxid = TxnLogEntry::decode(last.payload)?.header.zxid.0;
        let middle = from + (to - from) / 2;
        match how {
            Tear::Cut => bytes.truncate(middle),
            Tear::Zeros => bytes[middle..].fill(0),
            Tear::Sector => {
                let sector = from.next_multiple_of(SECTOR_BYTES);
                ensure!(sector + SECTOR_BYTES < to, "the last record has no whole sector");
                bytes[sector..sector + SECTOR_BYTES].fill(0);
            }
            Tear::Flip => bytes[middle] ^= 0x20,
        }
        fs::write(&path, bytes)?;
        return Ok(zxid);
    }
    bail!("no log in {} has a record", version_dir.display())
}

/// Removes all snapshots, so that only the logs are left. Returns their number.
pub(super) fn remove_snapshots(version_dir: &Path) -> anyhow::Result<usize> {
    let found = snapshots(version_dir)?;
    for path in &found {
        fs::remove_file(path).with_context(|| path.display().to_string())?;
    }
    Ok(found.len())
}

/// The snapshots below `version-2`.
pub(super) fn snapshots(version_dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for file in fs::read_dir(version_dir).with_context(|| version_dir.display().to_string())? {
        let file = file?;
        if file.file_name().to_string_lossy().starts_with("snapshot.") {
            found.push(file.path());
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::txn::ErrorTxn;
    use crate::proto::{OpCode, SessionId, Txn, TxnHeader, Zxid};

    fn log(zxids: std::ops::Range<i64>) -> Vec<u8> {
        let mut bytes = b"ZKLG\0\0\0\x02\0\0\0\0\0\0\0\0".to_vec();
        for zxid in zxids {
            let header = TxnHeader {
                client_id: SessionId(1),
                cxid: 1,
                zxid: Zxid(zxid),
                time: 5,
                txn_type: OpCode::Error.as_i32(),
            };
            let entry = TxnLogEntry::new(header, Txn::Error(ErrorTxn { err: -101 }), None);
            bytes.extend(i64::from(simd_adler32::adler32(&entry.bytes())).to_be_bytes());
            bytes.extend((entry.bytes().len() as i32).to_be_bytes());
            bytes.extend(entry.bytes());
            bytes.push(b'B');
        }
        bytes.extend([0; 50]);
        bytes
    }

    fn zxids(dir: &Path) -> Vec<i64> {
        log_records(dir).unwrap().iter().map(|record| record.entry.header.zxid.0).collect()
    }

    #[test]
    fn records_of_all_files_are_read_in_order_and_checked() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("log.1"), log(1..4)).unwrap();
        fs::write(dir.path().join("log.10"), log(16..18)).unwrap();
        fs::write(dir.path().join("snapshot.0"), b"").unwrap();
        assert_eq!(zxids(dir.path()), [1, 2, 3, 16, 17]);
        fs::write(dir.path().join("log.20"), log(5..6)).unwrap();
        assert!(log_records(dir.path()).is_err(), "a file with another zxid than its name");
    }

    #[test]
    fn the_last_record_is_torn() {
        for how in [Tear::Cut, Tear::Zeros, Tear::Flip] {
            let dir = tempfile::tempdir().unwrap();
            fs::write(dir.path().join("log.1"), log(1..4)).unwrap();
            assert_eq!(tear_tail(dir.path(), how).unwrap(), 3);
            assert!(log_records(dir.path()).is_err(), "{how:?}");
            assert_eq!(last_logged(dir.path()).unwrap(), Some(2));
        }
    }

    #[test]
    fn only_snapshots_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["log.1", "snapshot.0", "snapshot.5.gz", "acceptedEpoch"] {
            fs::write(dir.path().join(name), b"").unwrap();
        }
        assert_eq!(remove_snapshots(dir.path()).unwrap(), 2);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 2);
    }
}
