//! Finds the transactions after a snapshot in a log that is damaged before them. A server reads its
//! logs from their beginning, and stops at the damage. A tool can save what is whole after it.

use std::ops::Range;

use super::log_reader::{
    FILE_HEADER_BYTES, LogReader, RECORD_HEAD_BYTES, RecordHead, WINDOW_BYTES,
};
use super::log_survey::{SEARCH_BYTES_MAX, frame_at};
use crate::persistence::disk::Disk;
use crate::persistence::error::PersistenceError;
use crate::persistence::file_names::ZxidFile;
use crate::proto::{TxnLogEntry, Zxid};

/// Whole records of a log, each right after the other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogRest {
    /// The first transaction.
    pub first: Zxid,
    /// The last one.
    pub last: Zxid,
    /// The offsets of the first byte, and of the one after the last.
    pub place: Range<u64>,
    /// Whether the log has nothing after them.
    pub is_end: bool,
}

/// The transactions that follow `after` in this log, up to the next damage. `None` if the first of them
/// is not whole. Errors: the system cannot read the file.
///
/// The data of a client can look like records. So after a search for the next record, only those count
/// that reach the end of the log: a client's data have at least the end of their own record after
/// them.
pub fn find_log_rest(
    disk: &dyn Disk,
    file: &ZxidFile,
    after: Zxid,
) -> Result<Option<LogRest>, PersistenceError> {
    let mut reader = LogReader::new(disk, file.clone(), Zxid(0), true)?;
    let end = reader.content_end(FILE_HEADER_BYTES)?.unwrap_or(FILE_HEADER_BYTES);
    // Our server writes a mark after its last record.
    let end = reader.mark_before(end)?.map_or(end, |(position, _)| position);
    let (mut at, mut bytes_left) = (FILE_HEADER_BYTES, SEARCH_BYTES_MAX);
    // Whether all lengths so far have led from one record to the next.
    let mut is_aligned = true;
    // The transaction of the whole record right before `at`.
    let mut before: Option<Zxid> = None;
    let mut rest: Option<LogRest> = None;
    while at < end {
        let head = RecordHead::parse(reader.bytes(at, RECORD_HEAD_BYTES)?).filter(|head| {
            at + head.length as u64 <= end
                && (is_aligned || before.is_some() || head.length <= WINDOW_BYTES)
        });
        let mut whole = None;
        if let Some(head) = head {
            let Some(left) = bytes_left.checked_sub(head.length as u64) else { return Ok(None) };
            bytes_left = left;
            if let Some(payload) = reader.record_at(at)? {
                let bytes = reader.loaded(payload);
                // Servers read the whole transaction, not only its header.
                let entry = TxnLogEntry::decode(bytes);
                let next = at + (RECORD_HEAD_BYTES + head.length + 1) as u64;
                whole = entry.ok().map(|entry| (entry.zxid(), next));
            }
        }
        if let Some((zxid, next)) = whole {
            match &mut rest {
                Some(rest) => (rest.last, rest.place.end) = (rest.last.max(zxid), next),
                // Nothing is missing between two records that touch, even if an epoch ends there.
                None if zxid > after
                    && (before.is_some_and(|before| before <= after) || zxid.0 - 1 == after.0) =>
                {
                    rest =
                        Some(LogRest { first: zxid, last: zxid, place: at..next, is_end: false });
                }
                None => {}
            }
            (before, at) = (Some(zxid), next);
            continue;
        }
        if is_aligned && rest.is_some() {
            return Ok(rest);
        }
        (before, rest) = (None, None);
        reader.offset = at;
        let frame = if is_aligned { frame_at(&mut reader)? } else { None };
        match frame {
            Some((_, next)) => at = next,
            None => (is_aligned, at) = (false, at + 1),
        }
    }
    Ok(rest.map(|rest| LogRest { is_end: true, ..rest }))
}
