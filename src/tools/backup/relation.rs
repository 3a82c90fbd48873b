//! Finds out how the server's log relates to the last history of the backup.
//!
//! The two may differ. After an election a member cuts off transactions that no quorum had, and
//! goes on with those of the new leader. After a power failure a server may lack records that it had
//! written but not synced, and give their zxids to others. An operator may have put an older copy
//! into place, or another server altogether. So records count as the same only if zxid and checksum
//! agree.

use super::error::BackupError;
use super::manifest::{Manifest, Segment, SourceLogPosition};
use super::source::{SourceDirectories, SourceLog};
use super::store::{Store, StoredSegment};
use crate::persistence::LogRecord;
use crate::proto::Zxid;

/// The number of segments to search for the last common transaction. A server gives up few
/// transactions. If none is found, the backup begins a history of its own.
const SEGMENTS_SEARCHED_MAX: usize = 16;

/// The relation of the server's log to a history of the backup.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum LogRelation {
    /// The log holds the history's last transaction, at this place. The history continues after
    /// it.
    Continues(Option<SourceLogPosition>),
    /// The log ends here, on the history but before its end. The server may get the rest again.
    Lagging(SourceLogPosition),
    /// The log has other transactions after this one.
    Forked(Fork),
    /// There is no common transaction, or the log begins too late.
    Unrelated,
}

/// The last transaction before two histories part.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Fork {
    /// The transaction.
    pub(super) common: Zxid,
    /// Its place in the server's log.
    pub(super) mark: SourceLogPosition,
}

/// Compares the server's log with a history.
pub(super) fn relate(
    source: &SourceDirectories,
    store: &Store,
    (number, manifest): (u32, &Manifest),
) -> Result<LogRelation, BackupError> {
    let last = manifest.last();
    let Some(mark) = &manifest.mark else {
        // The server had no log up to its snapshot, so it can only have a later one.
        let first = source.read_from(last.next())?.next_record()?;
        let is_later = first.is_none_or(|first| first.zxid > last);
        return Ok(if is_later { LogRelation::Continues(None) } else { LogRelation::Unrelated });
    };
    if source.read_after(mark)?.is_some() {
        return Ok(LogRelation::Continues(Some(mark.clone())));
    }
    // Another server has the same records at other places.
    let last_id = (mark.zxid, mark.checksum);
    if let Some(log) = find(source, last_id)? {
        return Ok(LogRelation::Continues(log.mark()));
    }
    for (index, segment) in manifest.segments.iter().enumerate().rev().take(SEGMENTS_SEARCHED_MAX) {
        let mut own = OwnLog { store, number, segments: &manifest.segments, index, open: None };
        let Some(first) = own.next_record()? else { continue };
        if let Some(log) = find(source, (segment.first, first.checksum))? {
            return compare(log, own, segment.first);
        }
    }
    Ok(LogRelation::Unrelated)
}

/// The server's log after the record with this zxid and checksum.
fn find(source: &SourceDirectories, id: (Zxid, u32)) -> Result<Option<SourceLog>, BackupError> {
    let mut log = source.read_from(id.0)?;
    while let Some(record) = log.next_record()? {
        if (record.zxid, record.checksum) == id {
            return Ok(Some(log));
        }
        if record.zxid > id.0 {
            break;
        }
    }
    Ok(None)
}

/// Both logs are positioned after the same record. Goes on as long as they agree.
fn compare(
    mut log: SourceLog,
    mut own: OwnLog<'_>,
    mut common: Zxid,
) -> Result<LogRelation, BackupError> {
    let Some(mut mark) = log.mark() else { return Ok(LogRelation::Unrelated) };
    loop {
        let Some(next) = own.next_record()? else { return Ok(LogRelation::Continues(Some(mark))) };
        let Some(found) = next_after(&mut log, common)? else {
            return Ok(LogRelation::Lagging(mark));
        };
        if (found.zxid, found.checksum) != (next.zxid, next.checksum) {
            return Ok(LogRelation::Forked(Fork { common, mark }));
        }
        common = found.zxid;
        let Some(here) = log.mark() else { return Ok(LogRelation::Unrelated) };
        mark = here;
    }
}

/// Java's leaders may log a transaction twice. The backup has it once.
fn next_after(log: &mut SourceLog, last: Zxid) -> Result<Option<LogRecord>, BackupError> {
    while let Some(record) = log.next_record()? {
        if record.zxid > last {
            return Ok(Some(record));
        }
    }
    Ok(None)
}

/// The records of a history, from a segment on.
struct OwnLog<'a> {
    store: &'a Store,
    number: u32,
    segments: &'a [Segment],
    /// The next segment to open.
    index: usize,
    open: Option<StoredSegment>,
}

impl OwnLog<'_> {
    fn next_record(&mut self) -> Result<Option<LogRecord>, BackupError> {
        loop {
            if let Some(open) = &mut self.open
                && let Some(record) = open.next_record()?
            {
                return Ok(Some(record));
            }
            let Some(segment) = self.segments.get(self.index) else { return Ok(None) };
            self.index += 1;
            self.open = Some(self.store.open_segment(self.number, segment)?);
        }
    }
}
