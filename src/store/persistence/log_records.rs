//! `LogRecords`: transactions as the log has them, to append them together.
//!
//! One thread makes or receives transactions, and another one owns the log. The first
//! encodes their records while they are still in its core's cache. The second copies one block of
//! bytes, and touches nothing else of them. (A cache line that another core has written takes longer
//! to read than the whole record takes to encode.)

use super::error::PersistenceError;
use super::log_reader::{RECORD_HEAD_BYTES, RECORD_TRAILER};
use crate::jute::OutputExt;
use crate::proto::{TxnLogEntry, Zxid};

/// The records of transactions whose zxids rise.
#[derive(Debug)]
pub struct LogRecords {
    pub(super) bytes: Vec<u8>,
    pub(super) txns: u64,
    /// The first of these transactions, and the last one; [`Zxid::NONE`] if there are none.
    pub(super) first: Zxid,
    pub(super) last: Zxid,
    /// The reason why the next transaction cannot be logged. The log fails when it has appended the
    /// others.
    pub(super) refusal: Option<PersistenceError>,
}

impl LogRecords {
    /// Encodes the records of `entries`.
    pub fn of<'a>(entries: impl Iterator<Item = &'a TxnLogEntry> + Clone) -> LogRecords {
        let size = entries.clone().map(|entry| RECORD_HEAD_BYTES + entry.len_hint() + 1).sum();
        let mut records = LogRecords {
            bytes: Vec::with_capacity(size),
            txns: 0,
            first: Zxid::NONE,
            last: Zxid::NONE,
            refusal: None,
        };
        for entry in entries {
            if let Err(error) = put_record(&mut records.bytes, records.last, entry) {
                records.refusal = Some(error);
                break;
            }
            if records.txns == 0 {
                records.first = entry.zxid();
            }
            records.last = entry.zxid();
            records.txns += 1;
        }
        records
    }
}

/// Appends the record of a transaction after that of `last`.
pub(super) fn put_record(
    out: &mut Vec<u8>,
    last: Zxid,
    entry: &TxnLogEntry,
) -> Result<(), PersistenceError> {
    let zxid = entry.zxid();
    if zxid <= last {
        return Err(PersistenceError::ZxidOrder { zxid, last });
    }
    let start = out.len();
    out.extend_from_slice(&[0; RECORD_HEAD_BYTES]);
    entry.encode(out);
    let (head, payload) = out.split_at_mut(start).1.split_at_mut(RECORD_HEAD_BYTES);
    let length = i32::try_from(payload.len()).unwrap_or(0);
    if length == 0 {
        out.truncate(start);
        return Err(PersistenceError::FaultySerialization(zxid));
    }
    let (checksum, length_place) = head.split_at_mut(8);
    checksum.copy_from_slice(&i64::from(simd_adler32::adler32(&&*payload)).to_be_bytes());
    length_place.copy_from_slice(&length.to_be_bytes());
    out.put_u8(RECORD_TRAILER);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::testing::{entry, log_in, sim_dir, zxids};
    use super::*;

    fn records(zxids: &[i64]) -> LogRecords {
        LogRecords::of(zxids.iter().map(|zxid| entry(*zxid)).collect::<Vec<_>>().iter())
    }

    #[test]
    fn records_are_those_of_single_transactions() {
        let (one, many) = (sim_dir(), sim_dir());
        let (mut single, mut together) = (log_in(&one.1, &one.2), log_in(&many.1, &many.2));
        (5..=8).for_each(|zxid| single.append(&entry(zxid)).unwrap());
        together.append(&entry(5)).unwrap();
        together.append_records(records(&[])).unwrap();
        together.append_records(records(&[6, 7, 8])).unwrap();
        single.commit().unwrap();
        together.commit().unwrap();
        let path = one.2.join("log.5");
        assert_eq!(one.0.read(&path).unwrap(), many.0.read(&path).unwrap());
    }

    #[test]
    fn the_log_takes_no_transaction_out_of_its_order() {
        let (_, disk, dir) = sim_dir();
        let mut log = log_in(&disk, &dir);
        log.append_records(records(&[5, 6])).unwrap();
        let refused = |log: &mut super::super::FileTxnLog, zxids: &[i64]| {
            let error = log.append_records(records(zxids)).unwrap_err();
            assert!(matches!(error, PersistenceError::ZxidOrder { .. }), "{error}");
        };
        refused(&mut log, &[6, 7]);
        refused(&mut log, &[7, 8, 8, 9]);
        log.commit().unwrap();
        assert_eq!(zxids(&log, 0), Ok(vec![5, 6, 7, 8]));
    }
}
