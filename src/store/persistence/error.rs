//! Errors of the disk. In `org.apache.zookeeper.server.persistence` they are plain `IOException`s;
//! here each kind names the place that an operator has to check. The repair of a damaged log depends
//! on the other files and members, so it is left to `zabkeeper doctor`.

use std::io;
use std::path::{Path, PathBuf};

use crate::jute::JuteError;
use crate::proto::Zxid;

/// A failure of the transaction log, of a snapshot or of their directories: a fault of the disk, or
/// a bug. The server stops, because it must never go on with a part of its data.
#[derive(Debug, thiserror::Error)]
pub enum PersistenceError {
    /// A system call failed.
    #[error("{path}: {action}: {source}", path = path.display())]
    Io {
        /// The failed action: "write", "fdatasync", …
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// A directory is missing and must not be created, cannot be created or cannot be written
    /// (Java's `DatadirException`, exit code 3).
    #[error("{0}")]
    Datadir(String),
    /// A snapshot lies among the logs (`LogDirContentCheckException`).
    #[error(
        "Log directory has snapshot files. Check if dataLogDir and dataDir configuration is correct."
    )]
    LogDirContentCheck,
    /// A log lies among the snapshots (`SnapDirContentCheckException`).
    #[error(
        "Snapshot directory has log files. Check if dataLogDir and dataDir configuration is correct."
    )]
    SnapDirContentCheck,
    /// A synced record is no longer readable. Going on would silently drop acknowledged
    /// transactions.
    #[error(
        "{path}: transaction log is damaged at offset {offset}, {}: {what}",
        describe_position(*last_zxid), path = path.display()
    )]
    DamagedLog {
        /// The log file.
        path: PathBuf,
        /// The offset of the unreadable record.
        offset: u64,
        /// The last readable transaction before it; -1 when there is none in this file.
        last_zxid: Zxid,
        /// The damage, and the reason why it is no torn write.
        what: &'static str,
    },
    /// The beginning of a log is older than its end.
    #[error(
        "{path}: this looks like a copy made while the server was writing: the part before offset {offset} \
         ({}) is older than the rest. If it is no copy, the disk has lost a write",
        describe_position(*last_zxid), path = path.display()
    )]
    OlderThanRest {
        /// The log file.
        path: PathBuf,
        /// The end of the older part.
        offset: u64,
        /// The last transaction of the older part; -1 if this file has none before it.
        last_zxid: Zxid,
    },
    /// A log ends within a record, and the transactions after it do not fit the tree. So
    /// transactions are missing between them. Zxids cannot show that at the border of two epochs.
    #[error(
        "{path}: transactions are missing from offset {offset} on, {}: the log continues with {found}, whose digest does not match the tree",
        describe_position(*last_zxid), path = path.display()
    )]
    HiddenGap {
        /// The log file with the incomplete end.
        path: PathBuf,
        /// The end of its readable part.
        offset: u64,
        /// The last transaction of that part.
        last_zxid: Zxid,
        /// The first transaction after the gap.
        found: Zxid,
    },
    /// A log begins an epoch, and its transactions do not fit the tree that the files before it give.
    #[error(
        "{path}: transactions are missing: {}, whose digest does not match the tree. Logs between \
         log.{:x} and log.{:x} were removed, perhaps by a cleanup job, or the leader had another tree. \
         If you know that no log was removed, start once with digest.enabled=false",
        followed(*after, *found), after.0.max(0), found.0, path = path.display()
    )]
    MissingLogs {
        /// The log after the gap.
        path: PathBuf,
        /// The last transaction before the gap; 0 if there is none.
        after: Zxid,
        /// The first transaction after it.
        found: Zxid,
    },
    /// The file does not begin with a log header.
    #[error(
        "{path}: invalid magic number {magic:#x} of a transaction log{}", what_begins_so(*magic),
        path = path.display()
    )]
    LogHeader {
        /// The log file.
        path: PathBuf,
        /// The first four bytes.
        magic: i32,
    },
    /// A record's checksum is right but its content cannot be decoded.
    #[error("{path}: record at offset {offset}: {source}", path = path.display())]
    Record {
        /// The log file.
        path: PathBuf,
        /// The offset of the record.
        offset: u64,
        /// The reason.
        source: JuteError,
    },
    /// Transactions are missing between a snapshot and the logs, or between two logs.
    #[error(
        "{path}: transactions are missing: {}; a log file was lost or the snapshot that covers them is \
         unreadable", followed(*after, *found), path = path.display()
    )]
    Gap {
        /// The log file with the later transaction.
        path: PathBuf,
        /// The last transaction before the gap; 0 or less if there is none.
        after: Zxid,
        /// The first transaction after it.
        found: Zxid,
    },
    /// An append whose zxid is not greater than the last one (ZOOKEEPER-4712).
    #[error("zxid {zxid} is not greater than {last}, the last one in the log")]
    ZxidOrder {
        /// The refused transaction.
        zxid: Zxid,
        /// The last one appended.
        last: Zxid,
    },
    /// A transaction without bytes.
    #[error("faulty serialization: transaction {0} is empty or too long")]
    FaultySerialization(Zxid),
    /// An earlier write or sync failed. The content of the file is unknown, so the server may not
    /// acknowledge anything any more.
    #[error("the transaction log is out of order after an earlier failure: {0}")]
    Poisoned(String),
    /// Somebody has changed the files of a running server, so they no longer have its data.
    #[error("the data files were changed from outside: {0}")]
    Changed(String),
    /// A server of 0.5.0 missed a file, and ended before it had saved its data again.
    #[error("{0}")]
    Unsaved(String),
    /// Somebody has cut the logs to nothing. Java refuses them too.
    #[error(
        "{}: this log was emptied, and no other one reaches the snapshot, so transactions may be missing. \
         Put the logs back. To go on without their transactions, remove the empty logs. A member then \
         gets the rest from its leader", .0.display()
    )]
    EmptiedLog(PathBuf),
    /// There are snapshots, but none is readable.
    #[error("Not able to find valid snapshots in {}", .0.display())]
    NoValidSnapshot(PathBuf),
    /// A restore was interrupted.
    #[error(
        "{}: zabkeeper restore did not finish here, so most data are missing. Move this folder away, and the \
         version-2 folder of dataLogDir if that is another, and run the restore again", .0.display()
    )]
    UnfinishedRestore(PathBuf),
    /// There are log entries but no snapshot (ZOOKEEPER-2325, 3056).
    #[error(
        "No snapshot found, but there are log entries. Something is broken! \
         (zookeeper.snapshot.trust.empty=true skips this check after an upgrade from 3.4)"
    )]
    LogWithoutSnapshot,
    /// Nothing to truncate (`FileTxnLog.truncate`).
    #[error(
        "No log files found to truncate! This could happen if you still have snapshots from an \
         old setup or log files were deleted accidentally or dataLogDir was changed in zoo.cfg."
    )]
    NothingToTruncate,
    /// Fewer than three snapshots to keep.
    #[error("count should be greater than or equal to 3")]
    RetainCount,
}

impl PersistenceError {
    /// Whether the content of logs or snapshots is wrong or missing, so that another member's data would help.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Io { action, source, .. } => {
                *action == "read" && source.raw_os_error() == Some(libc::EIO)
            }
            Self::DamagedLog { .. }
            | Self::OlderThanRest { .. }
            | Self::HiddenGap { .. }
            | Self::MissingLogs { .. }
            | Self::LogHeader { .. }
            | Self::Record { .. }
            | Self::Gap { .. }
            | Self::Unsaved(_)
            | Self::EmptiedLog(_)
            | Self::NoValidSnapshot(_)
            | Self::LogWithoutSnapshot => true,
            Self::Datadir(_)
            | Self::LogDirContentCheck
            | Self::SnapDirContentCheck
            | Self::ZxidOrder { .. }
            | Self::FaultySerialization(_)
            | Self::Poisoned(_)
            | Self::Changed(_)
            | Self::UnfinishedRestore(_)
            | Self::NothingToTruncate
            | Self::RetainCount => false,
        }
    }
}

/// The damage to a record that is otherwise readable.
pub(super) const WRONG_CHECKSUM: &str = "the record is whole, but its checksum is wrong";

/// The position after the last readable transaction of a log, in a sentence.
pub fn describe_position(last: Zxid) -> String {
    match last {
        Zxid::NONE => "before its first transaction".to_owned(),
        last => format!("after zxid {last}"),
    }
}

/// Two transactions with a gap between them, in a sentence. `after` is 0 or less if there is none
/// before the gap.
fn followed(after: Zxid, found: Zxid) -> String {
    match after <= Zxid(0) {
        true => format!("the first one is {found}"),
        false => format!("{after} is followed by {found}"),
    }
}

/// The program that packed a file which begins with these four bytes.
pub fn packed_with(magic: i32) -> Option<&'static str> {
    Some(match magic.to_be_bytes() {
        [0x1f, 0x8b, ..] => "gzip",
        [0x28, 0xb5, 0x2f, 0xfd] => "zstd",
        [0xfd, b'7', b'z', b'X'] => "xz",
        [b'B', b'Z', b'h', _] => "bzip2",
        [0x04, 0x22, 0x4d, 0x18] => "lz4",
        _ => return None,
    })
}

/// Advice for operators whose tools compress old logs.
fn what_begins_so(magic: i32) -> String {
    packed_with(magic).map_or_else(String::new, |tool| {
        format!(
            ": it was packed with {tool}, which no server does. Its transactions are needed: unpack it, and \
             leave log files to autopurge"
        )
    })
}

/// Adds the place to a system error.
pub(super) trait AtPath<T> {
    /// `action` on `path` failed.
    fn at(self, action: &'static str, path: &Path) -> Result<T, PersistenceError>;
}

impl<T> AtPath<T> for io::Result<T> {
    fn at(self, action: &'static str, path: &Path) -> Result<T, PersistenceError> {
        self.map_err(|source| PersistenceError::Io { action, path: path.to_owned(), source })
    }
}
