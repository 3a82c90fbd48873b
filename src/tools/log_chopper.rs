//! Copies a log up to a transaction: `org.apache.zookeeper.server.util.LogChopper`, which
//! `zkTxnLogToolkit.sh -c -z` calls.
//!
//! Difference: the records after the wanted transaction may be unreadable, so this can cut a log
//! in front of its damage. Java fails there.

use std::path::Path;

use super::ToolError;
use super::new_file::NewFile;
use super::output::Output;
use super::txn_records::{TxnRecords, header_line};
use crate::jute::{Input, Jute};
use crate::persistence::RawRecord;
use crate::proto::file::TXNLOG_MAGIC;
use crate::proto::{TxnHeader, Zxid};

/// The command that keeps everything before the damage.
pub(super) fn chop_hint(log: &str, last_zxid: Zxid) -> String {
    match last_zxid {
        Zxid::NONE => format!("Nothing before the damage: {log} holds nothing to keep."),
        Zxid(zxid) => {
            format!(
                "To keep everything before the damage: zkTxnLogToolkit.sh -c -z 0x{zxid:x} {log}"
            )
        }
    }
}

/// Copies everything up to and including `zxid` from `log` to `chopped`, and reports on `out`.
/// Returns false if there is nothing to cut off or `zxid` is missing.
pub(super) fn chop(
    log: &Path,
    chopped: &mut NewFile,
    zxid: Zxid,
    out: &mut Output,
) -> Result<bool, ToolError> {
    let (mut records, header) = TxnRecords::open(log, false)?;
    if header.magic != TXNLOG_MAGIC {
        eprintln!("Invalid magic number in txn log file");
        return Ok(false);
    }
    out.println(format_args!("{}", header_line(&header)));
    chopped.write(&header.to_bytes())?;
    let mut count = 0;
    let mut previous: Option<Zxid> = None;
    let mut bytes = Vec::new();
    loop {
        let has_zxid = previous == Some(zxid);
        let found = match records.next_record() {
            Ok(None) => {
                out.println(format_args!("EOF reached after {count} txns."));
                return Ok(false);
            }
            Ok(Some(record)) => read_zxid(&record).map(|next| (record, next)),
            Err(error) => Err(ToolError::unexpected(error)),
        };
        let (record, next) = match found {
            Ok(found) => found,
            Err(error) if !has_zxid => return Err(error),
            Err(_) => {
                records.progress.clear();
                out.println(format_args!("Chopping at {:x} new log has {count} records", zxid.0));
                return Ok(true);
            }
        };
        if let Some(previous) = previous {
            print_gap(previous, next, out);
        }
        if next > zxid {
            if has_zxid {
                out.println(format_args!("Chopping at {:x} new log has {count} records", zxid.0));
            } else {
                out.println(format_args!("This log does not contain zxid {:x}", zxid.0));
            }
            return Ok(has_zxid);
        }
        bytes.clear();
        record.encode(record.stored_checksum, &mut bytes);
        chopped.write(&bytes)?;
        previous = Some(next);
        count += 1;
    }
}

/// The transaction's zxid, if the record is complete.
fn read_zxid(record: &RawRecord<'_>) -> Result<Zxid, ToolError> {
    if !record.is_sound() {
        let (stored, right) = (record.stored_checksum, record.checksum);
        return Err(ToolError::unexpected(format!("CRC doesn't match {stored} vs {right}")));
    }
    let header = TxnHeader::decode(&mut Input::unbounded(record.payload));
    if !record.has_trailer {
        return Err(ToolError::unexpected("Last transaction was partial."));
    }
    Ok(header.map_err(ToolError::unexpected)?.zxid)
}

/// Reports missing transactions, because the user may be looking for them.
fn print_gap(previous: Zxid, next: Zxid, out: &mut Output) {
    if next == Zxid(previous.0.wrapping_add(1)) {
        return;
    }
    let kind = match next.epoch() == previous.epoch() {
        true => "intra",
        false if next.counter() != 1 => "inter",
        false => return,
    };
    out.println(format_args!(
        "There is {kind}-epoch gap between {:x} and {:x}",
        previous.0, next.0
    ));
}
