//! Tests reading through the files of a directory. The tests of `log_end` cover the end of a file.

use super::super::disk::real_disk::RealDisk;
use super::super::disk::sim_disk::SimDisk;
use super::super::file_txn_log::{FileTxnLog, TxnLogOptions};
use super::super::testing::{entry, entry_of, log_in, sim_dir, zxids};
use super::super::txn_log::log_reader::WINDOW_BYTES;
use super::super::txn_log::log_survey::survey_log;
use super::super::txn_log::log_tail::LogTail;
use super::*;

/// One file with the transactions 1 to `count`, and the end of each record.
fn small_log(count: i64) -> (Vec<u8>, Vec<usize>) {
    let (sim, disk, dir) = sim_dir();
    let mut log = log_in(&disk, &dir);
    let mut ends = vec![16];
    for zxid in 1..=count {
        log.append(&entry(zxid)).unwrap();
        ends.push(log.current_log_size() as usize);
    }
    log.commit().unwrap();
    (sim.read(&dir.join("log.1")).unwrap(), ends)
}

#[test]
fn padding_is_passed_over_without_reading_it() {
    let dir = tempfile::tempdir().unwrap();
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    let mut log = log_in(&disk, dir.path());
    log.append(&entry(1)).unwrap();
    log.commit().unwrap();
    let path = dir.path().join("log.1");
    // With a hole of a terabyte the test ends only if holes are skipped.
    std::fs::OpenOptions::new().write(true).open(&path).unwrap().set_len(1 << 40).unwrap();
    assert_eq!(zxids(&log, 0), Ok(vec![1]));
}

#[test]
fn files_without_a_header_count_as_absent() {
    let (bytes, _) = small_log(3);
    let check = |name: &str, content: &[u8], want: &[i64]| {
        let (sim, disk, dir): (SimDisk, _, _) = sim_dir();
        sim.put(&dir.join("log.1"), &bytes);
        sim.put(&dir.join(name), content);
        assert_eq!(zxids(&log_in(&disk, &dir), 0), Ok(want.to_vec()), "{name}");
    };
    check("log.4", &[], &[1, 2, 3]);
    check("log.4", &[0; 10_000], &[1, 2, 3]);
    check("log.4", b"ZKLG\0\0", &[1, 2, 3]);
    check("log.0", &[], &[1, 2, 3]);
}

#[test]
fn reading_starts_at_the_wanted_zxid_and_crosses_files() {
    let (_, disk, dir) = sim_dir();
    let mut log = log_in(&disk, &dir);
    for zxid in 1..=30 {
        log.append(&entry(zxid)).unwrap();
        if zxid % 10 == 0 {
            log.commit().unwrap();
            log.roll_log().unwrap();
        }
    }
    for from in 0..=31 {
        assert_eq!(zxids(&log, from), Ok((from.max(1)..=30).collect()));
    }
    let mut entries = log.read(Zxid(15)).unwrap();
    assert!(entries.storage_size().unwrap() > 20 * 80);
    assert_eq!(entries.next().unwrap().unwrap(), entry(15));
    assert_eq!(entries.current_path(), Some(dir.join("log.b").as_path()));
}

#[test]
fn records_larger_than_the_window_are_read() {
    let (_, disk, dir) = sim_dir();
    let mut log = log_in(&disk, &dir);
    let sizes = [10, WINDOW_BYTES - 100, WINDOW_BYTES, 3 * WINDOW_BYTES, 10];
    for (zxid, size) in (1..).zip(sizes) {
        log.append(&entry_of(zxid, size)).unwrap();
    }
    log.commit().unwrap();
    let all: Vec<_> = log.read(Zxid(0)).unwrap().map(Result::unwrap).collect();
    assert!(all.into_iter().eq((1..).zip(sizes).map(|(zxid, size)| entry_of(zxid, size))));
}

#[test]
fn an_unknown_type_with_a_right_checksum_is_an_error() {
    let (sim, disk, dir) = sim_dir();
    let mut log = log_in(&disk, &dir);
    let strange = entry(1);
    let mut bytes = strange.bytes().to_vec();
    bytes[31] = 99;
    let TxnLogEntry { header, txn, digest, .. } = strange;
    let strange = TxnLogEntry::with_bytes(header, txn, digest, bytes.into());
    log.append(&strange).unwrap();
    log.commit().unwrap();
    let error = zxids(&log, 0).unwrap_err();
    assert!(error.contains("offset 16") && error.contains("99"), "{error}");
    drop(sim);
}

#[test]
fn a_log_packed_by_another_program_is_named_where_it_is_needed_and_passed_over_elsewhere() {
    let (bytes, _) = small_log(3);
    let (sim, disk, dir) = sim_dir();
    let packed = b"\x1f\x8b\x08\0\0\0\0\0\0\x03packed by logrotate";
    sim.put(&dir.join("log.1"), &bytes);
    sim.put(&dir.join("log.1.gz"), packed);
    assert_eq!(zxids(&log_in(&disk, &dir), 0), Ok(vec![1, 2, 3]), "a copy beside the log");
    sim.remove(&dir.join("log.1")).unwrap();
    let error = zxids(&log_in(&disk, &dir), 0).unwrap_err();
    assert!(error.contains("log.1.gz") && error.contains("packed with gzip"), "{error}");
    let mut log = log_in(&disk, &dir);
    log.append(&entry(4)).unwrap();
    log.commit().unwrap();
    assert_eq!(zxids(&log, 4), Ok(vec![4]), "older than what is read");
}

/// A log on the real disk, whose readers see what is written meanwhile.
fn shared_log(dir: &Path) -> (Arc<dyn Disk>, FileTxnLog) {
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    let options =
        TxnLogOptions { pre_alloc_bytes: 4 << 20, force_sync: false, ..TxnLogOptions::default() };
    (Arc::clone(&disk), FileTxnLog::new(disk, dir.to_owned(), options))
}

#[test]
fn records_that_come_while_a_log_is_read_are_no_damage() {
    let dir = tempfile::tempdir().unwrap();
    let (disk, mut log) = shared_log(dir.path());
    let mut write = |zxids: std::ops::RangeInclusive<i64>| {
        zxids.for_each(|zxid| log.append(&entry(zxid)).unwrap());
        log.commit().unwrap();
    };
    write(1..=3);
    // Both iterators have the old end of the log in their windows.
    let mut entries = TxnLogIterator::new(&disk, dir.path(), Zxid(0)).unwrap();
    let first = entries.next().unwrap().unwrap();
    let file = ZxidFile { zxid: Zxid(1), path: dir.path().join("log.1") };
    let mut tail = LogTail::open(disk.as_ref(), file, 0).unwrap();
    while tail.next_record().unwrap().is_some() {}
    write(4..=6);
    let rest: Vec<i64> = entries.map(|entry| entry.unwrap().zxid().0).collect();
    assert_eq!((first.zxid().0, rest), (1, vec![2, 3, 4, 5, 6]));
    assert!(!tail.check_end().unwrap());
    assert_eq!(tail.next_record().unwrap().unwrap().zxid, Zxid(4));
}

#[test]
fn a_reader_ends_although_the_server_goes_on() {
    let dir = tempfile::tempdir().unwrap();
    let (disk, mut log) = shared_log(dir.path());
    let mut write = |zxid| {
        log.append(&entry(zxid)).unwrap();
        log.commit().unwrap();
    };
    write(1);
    let mut entries = TxnLogIterator::new(&disk, dir.path(), Zxid(0)).unwrap();
    let file = ZxidFile { zxid: Zxid(1), path: dir.path().join("log.1") };
    let mut tail = LogTail::open(disk.as_ref(), file, 0).unwrap();
    // Each time the server has added another transaction.
    let mut zxids = 2..1000;
    while entries.next().transpose().unwrap().is_some() {
        write(zxids.next().unwrap());
    }
    while tail.next_record().unwrap().is_some() || !tail.check_end().unwrap() {
        write(zxids.next().unwrap());
    }
}

#[test]
fn a_log_can_be_read_at_any_moment_while_it_is_written() {
    let dir = tempfile::tempdir().unwrap();
    let (disk, mut log) = shared_log(dir.path());
    log.append(&entry(1)).unwrap();
    log.commit().unwrap();
    let is_over = std::sync::atomic::AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for zxid in 2..=20_000 {
                log.append(&entry_of(zxid, (zxid % 90) as usize * 40)).unwrap();
                if zxid % 3 != 0 {
                    log.commit().unwrap();
                }
            }
            is_over.store(true, std::sync::atomic::Ordering::Relaxed);
        });
        let (mut last, mut from) = (1, Zxid(1));
        while !is_over.load(std::sync::atomic::Ordering::Relaxed) {
            for entry in TxnLogIterator::new(&disk, dir.path(), from).unwrap() {
                let zxid = entry.unwrap().zxid();
                assert!(zxid.0 <= last + 1, "{zxid} after {last}");
                last = last.max(zxid.0);
            }
            from = Zxid(last);
            let file = ZxidFile { zxid: Zxid(1), path: dir.path().join("log.1") };
            let survey = survey_log(disk.as_ref(), &file, true);
            assert!(!survey.is_damaged(), "{survey:?}");
        }
    });
}
