//! The transactions that are whole after damage.

use super::directory::{Directory, records};
use crate::doctor::server_directories::Role;
use crate::persistence::file_names::ZxidFile;
use crate::persistence::find_log_rest;
use crate::persistence::real_disk::RealDisk;
use crate::proto::Zxid;

/// What follows transaction 5 in a log with ten, after a change: the first and the last transaction,
/// and whether the log ends there. The change gets the offsets of the records, too.
fn rest(change: impl FnOnce(&mut Vec<u8>, &[usize])) -> Option<(i64, i64, bool)> {
    let directory = Directory::written(Role::Standalone, |writer| writer.append(10));
    directory.change("log.1", |log| {
        let offsets = records(log);
        change(log, &offsets);
    });
    let file = ZxidFile { zxid: Zxid(1), path: directory.path("log.1") };
    let rest = find_log_rest(&RealDisk, &file, Zxid(5)).unwrap()?;
    Some((rest.first.0, rest.last.0, rest.is_end))
}

/// Damages the data of some transactions, and the lengths of others.
fn damaged(data: &[usize], lengths: &[usize]) -> Option<(i64, i64, bool)> {
    rest(|log, offsets| {
        data.iter().for_each(|txn| log[offsets[txn - 1] + 60] ^= 4);
        lengths.iter().for_each(|txn| log[offsets[txn - 1] + 8] ^= 0x40);
    })
}

#[test]
fn whole_records_after_damage_are_found() {
    let all = Some((6, 10, true));
    assert_eq!(damaged(&[], &[]), all);
    assert_eq!(damaged(&[3], &[]), all);
    assert_eq!(damaged(&[], &[1]), all);
    assert_eq!(damaged(&[], &[5]), all);
    assert_eq!(damaged(&[3, 9], &[]), Some((6, 8, false)));
    // The first one is damaged, so there is a gap.
    assert_eq!(damaged(&[6], &[]), None);
    assert_eq!(damaged(&[], &[6]), None);
}

#[test]
fn data_that_look_like_a_record_do_not_count() {
    // After a damaged length only a search finds the next record.
    let insert = |log: &mut Vec<u8>, offsets: &[usize]| {
        let data = [&[0xff; 20], &log[offsets[5]..offsets[6]], &[0xff; 20]].concat();
        log.splice(offsets[2]..offsets[2], data);
    };
    // The mark after the last record is not in its place any more.
    let cut = |log: &mut Vec<u8>, offsets: &[usize]| {
        log.truncate(offsets[10]);
        insert(log, offsets);
    };
    assert_eq!(rest(cut), Some((6, 10, true)));
    let without_the_real_one = |log: &mut Vec<u8>, offsets: &[usize]| {
        log[offsets[5] + 8] ^= 0x40;
        log.truncate(offsets[10]);
        let data = [&[0xff; 20], &log[offsets[5]..offsets[6]], &[0xff; 20]].concat();
        log.splice(offsets[2]..offsets[2], data);
        log[offsets[2] + 20 + 8] ^= 0x40;
    };
    assert_eq!(rest(without_the_real_one), None);
}
