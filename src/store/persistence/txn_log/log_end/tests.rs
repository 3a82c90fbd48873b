//! The server reads every image that a crash can leave up to the synced end, and refuses every
//! damage to synced data. Tested with files of both writers, and with all kinds of data.

use std::sync::Arc;

use super::super::log_reader::EXAMINED_BYTES;
use super::super::sync_mark;
use super::*;
use crate::jute::OutputExt;
use crate::persistence::disk::Disk;
use crate::persistence::disk::sim_disk::SimDisk;
use crate::persistence::testing::{entry_with, log_in, sim_dir};
use crate::persistence::txn_log_iterator::{TornTail, TxnLogIterator};
use crate::proto::Zxid;

const SECTOR: usize = SECTOR_BYTES as usize;
const PAGE: usize = 4096;

/// The server that wrote the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Writer {
    Here,
    Java,
}

const WRITERS: [Writer; 2] = [Writer::Here, Writer::Java];

/// The data that clients put into their nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Data {
    Letters,
    Zeros,
    Random,
    /// Whole log records, with later zxids.
    Records,
    /// Heads of records that claim to be long.
    Heads,
}

const DATA: [Data; 5] = [Data::Letters, Data::Zeros, Data::Random, Data::Records, Data::Heads];

/// A generator that always gives the same numbers.
struct Random(u64);

impl Random {
    fn next(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0
    }

    fn below(&mut self, end: usize) -> usize {
        (self.next() % end.max(1) as u64) as usize
    }
}

impl Data {
    fn bytes(self, zxid: i64, length: usize) -> Vec<u8> {
        let mut random = Random(zxid as u64 * 77 + 5);
        let mut bytes = Vec::with_capacity(length + 100);
        while bytes.len() < length {
            match self {
                Data::Letters => bytes.push(b'B'),
                Data::Zeros => bytes.push(0),
                Data::Random => bytes.push(random.next() as u8),
                Data::Records => {
                    let next = zxid + 1 + (bytes.len() / 80) as i64;
                    put_record(&mut bytes, entry_with(next, vec![b'x'; 10]).bytes());
                }
                Data::Heads => {
                    bytes.put_i64(77);
                    bytes.put_i32(1 << 20);
                }
            }
        }
        bytes.truncate(length);
        bytes
    }
}

fn put_record(out: &mut Vec<u8>, payload: &[u8]) {
    out.put_i64(simd_adler32::adler32(&payload).into());
    out.put_i32(payload.len() as i32);
    out.extend_from_slice(payload);
    out.push(RECORD_TRAILER);
}

/// A log before and after its last batch was written.
struct Batch {
    /// The end of each record, and first that of the header.
    ends: Vec<usize>,
    before: Vec<u8>,
    after: Vec<u8>,
    /// The number of transactions that were synced before.
    synced: i64,
}

impl Batch {
    /// Writes batches. Each is a list of records, given by their bytes of data.
    fn new(writer: Writer, data: Data, batches: &[&[usize]]) -> Batch {
        let mut batch = Batch { ends: vec![16], before: vec![], after: vec![], synced: 0 };
        let (sim, disk, dir) = sim_dir();
        let mut log = log_in(&disk, &dir);
        let mut zxid = 0;
        for sizes in batches {
            batch.before = std::mem::take(&mut batch.after);
            batch.synced = zxid;
            for size in *sizes {
                zxid += 1;
                log.append(&entry_with(zxid, data.bytes(zxid, *size))).unwrap();
                batch.ends.push(log.current_log_size() as usize);
            }
            log.commit().unwrap();
            batch.after = sim.read(&dir.join("log.1")).unwrap();
            if writer == Writer::Java {
                batch.after[log.current_log_size() as usize..].fill(0);
            }
        }
        // Gives all files the same padding.
        let size = (batch.after.len() / PAGE + 2) * PAGE;
        batch.before.resize(size, 0);
        batch.after.resize(size, 0);
        batch
    }

    fn count(&self) -> i64 {
        self.ends.len() as i64 - 1
    }

    /// The start of the last batch.
    fn begin(&self) -> usize {
        self.ends[self.synced as usize]
    }

    fn end(&self) -> usize {
        *self.ends.last().unwrap()
    }
}

fn read_as(bytes: &[u8], is_newest: bool) -> (Result<Vec<i64>, String>, Vec<TornTail>) {
    let (sim, disk, dir): (SimDisk, Arc<dyn Disk>, _) = sim_dir();
    sim.put(&dir.join("log.1"), bytes);
    if !is_newest {
        sim.put(&dir.join("log.fffff"), &[]);
    }
    let mut entries = TxnLogIterator::new(&disk, &dir, Zxid(0)).unwrap();
    let all = entries
        .by_ref()
        .map(|entry| entry.map(|entry| entry.zxid().0).map_err(|error| error.to_string()))
        .collect();
    let torn = entries.torn_tails().iter().filter(|tail| tail.path.ends_with("log.1"));
    (all, torn.cloned().collect())
}

fn read(bytes: &[u8]) -> (Result<Vec<i64>, String>, Vec<TornTail>) {
    read_as(bytes, true)
}

/// Checks an image that a crash has left: all synced records are there, and only whole records in
/// their order follow.
fn check_crash(batch: &Batch, image: &[u8], what: &str) {
    let (all, torn) = read(image);
    let all = all.unwrap_or_else(|error| panic!("{what}: {error}"));
    let count = all.len() as i64;
    assert!(all.iter().copied().eq(1..=count), "{what}: {all:?}");
    assert!((batch.synced..=batch.count()).contains(&count), "{what}: {count} of {}", batch.synced);
    for tail in torn {
        assert_eq!(tail.offset as usize, batch.ends[count as usize], "{what}");
        let (again, torn) = read(&image[..tail.offset as usize]);
        assert_eq!((again.as_ref(), torn.len()), (Ok(&all), 0), "{what}: once it is cut");
    }
}

/// Checks an image with damage to synced data: the server notices it, or nothing is missing.
fn check_damage(batch: &Batch, image: &[u8], what: &str) {
    if let (Ok(all), _) = read(image) {
        assert!(all.iter().copied().eq(1..=batch.count()), "{what}: only {} are left", all.len());
    }
}

/// Small records, some in one sector; one over many sectors; batches that begin anywhere.
fn shapes() -> Vec<Vec<&'static [usize]>> {
    vec![
        vec![&[10], &[0, 30, 5]],
        vec![&[10, 400], &[7], &[2000]],
        vec![&[300], &[100, 100, 100, 100, 100, 100, 100, 100]],
        vec![&[5000, 20], &[9, 9000, 30, 700]],
        vec![&[385], &[1, 1500]],
    ]
}

fn for_each_batch(mut check: impl FnMut(&Batch, Writer, &str)) {
    for writer in WRITERS {
        for data in DATA {
            for (number, shape) in shapes().iter().enumerate() {
                let batch = Batch::new(writer, data, shape);
                check(&batch, writer, &format!("{writer:?} {data:?} shape {number}"));
            }
        }
    }
}

#[test]
fn a_process_killed_at_any_byte_of_a_write_leaves_what_was_synced() {
    for_each_batch(|batch, _, what| {
        // Each byte around the ends of records and pages, and some of the others.
        let is_near = |at: &usize| batch.ends.iter().any(|end| end.abs_diff(*at) < 30);
        let is_tried = |at: &usize| is_near(at) || (at + 2) % PAGE < 4 || at.is_multiple_of(97);
        for cut in (batch.begin()..batch.end() + MARK_BYTES).filter(is_tried) {
            let mut image = batch.after[..cut].to_vec();
            image.extend_from_slice(&batch.before[cut..]);
            check_crash(batch, &image, &format!("{what} cut at {cut}"));
            image.truncate(cut);
            check_crash(batch, &image, &format!("{what} ends at {cut}"));
        }
    });
}

#[test]
fn a_process_killed_between_two_stores_of_a_copy_leaves_what_was_synced() {
    for_each_batch(|batch, writer, what| {
        if writer == Writer::Java || batch.end() - batch.begin() >= MAP_BATCH_BYTES_MAX {
            return;
        }
        for pair in batch.ends[batch.synced as usize..].windows(2) {
            let (start, end) = (pair[0], pair[1]);
            let payload = start + RECORD_HEAD_BYTES..end - 1;
            let mut image = batch.after[..start].to_vec();
            image.extend_from_slice(&batch.before[start..]);
            let mut check = |part: std::ops::Range<usize>, is_kept: bool| {
                let kept = image[part.clone()].to_vec();
                image[part.clone()].copy_from_slice(&batch.after[part.clone()]);
                check_crash(batch, &image, &format!("{what} {part:?} copied"));
                if !is_kept {
                    image[part].copy_from_slice(&kept);
                }
            };
            // The payload from its start or from its end; then length, checksum and trailer.
            for at in payload.clone().step_by(7) {
                check(payload.start..at, false);
                check(at..payload.end, false);
            }
            check(payload, true);
            check(start + 8..start + 12, true);
            check(start..start + 8, true);
            check(end - 1..end, true);
        }
    });
}

#[test]
fn a_loss_of_power_may_leave_any_sectors_of_a_batch() {
    let mut random = Random(1);
    for_each_batch(|batch, _, what| {
        let (first, last) = (batch.begin() / SECTOR, (batch.end() + MARK_BYTES) / SECTOR);
        let check = |is_lost: &mut dyn FnMut(usize) -> bool, what: &str| {
            let mut image = batch.after.clone();
            for sector in (first..=last).filter(|sector| is_lost(*sector)) {
                let place = sector * SECTOR..(sector + 1) * SECTOR;
                image[place.clone()].copy_from_slice(&batch.before[place]);
            }
            check_crash(batch, &image, what);
        };
        for sector in first..=last {
            check(&mut |other| other == sector, &format!("{what} without sector {sector}"));
            check(&mut |other| other != sector, &format!("{what} with sector {sector} only"));
            check(&mut |other| other < sector, &format!("{what} from sector {sector}"));
            let page = sector * SECTOR / PAGE;
            check(&mut |one| one * SECTOR / PAGE == page, &format!("{what} without page {page}"));
        }
        for _ in 0..40 {
            let lost = random.next();
            check(&mut |sector| lost >> (sector % 64) & 1 == 1, &format!("{what} lost {lost:#b}"));
        }
    });
}

#[test]
fn a_flipped_bit_in_what_was_synced_is_never_served_without() {
    let mut random = Random(2);
    for_each_batch(|batch, _, what| {
        // Each byte of heads, headers and trailers, and some of the data.
        let is_near = |at: usize| batch.ends.iter().any(|end| at + 2 >= *end && at < end + 46);
        for at in (0..batch.end() + MARK_BYTES).filter(|at| is_near(*at) || at.is_multiple_of(211))
        {
            let mut image = batch.after.clone();
            let bit = random.below(8);
            image[at] ^= 1 << bit;
            check_damage(batch, &image, &format!("{what} bit {bit} of {at}"));
            // The same rule holds for an older file.
            if let (Ok(all), torn) = read_as(&image, false) {
                let is_all = all.len() as i64 == batch.count();
                let is_padding = at >= batch.end();
                let is_right = is_all && (torn.is_empty() || is_padding);
                assert!(is_right, "{what} bit {bit} of {at} in an older file");
            }
        }
    });
}

#[test]
fn a_sector_lost_before_the_last_batch_is_never_served_without() {
    for data in DATA {
        for shape in shapes() {
            let batch = Batch::new(Writer::Here, data, &shape);
            for unit in [SECTOR, PAGE] {
                for place in (0..batch.begin()).step_by(unit) {
                    let mut image = batch.after.clone();
                    image[place..(place + unit).min(batch.begin())].fill(0);
                    check_damage(&batch, &image, &format!("{data:?} {unit} bytes at {place}"));
                }
            }
        }
    }
}

#[test]
fn nothing_is_missing_from_a_log_that_was_closed() {
    let (sim, disk, dir) = sim_dir();
    let mut log = log_in(&disk, &dir);
    for zxid in 1..=9 {
        log.append(&entry_with(zxid, vec![b'x'; 900])).unwrap();
    }
    log.close().unwrap();
    let bytes = sim.read(&dir.join("log.1")).unwrap();
    assert_eq!(read(&bytes).0, Ok((1..=9).collect()));
    for place in (0..bytes.len()).step_by(SECTOR) {
        let mut image = bytes.clone();
        let end = (place + SECTOR).min(bytes.len() - MARK_BYTES);
        image[place..end].fill(0);
        assert!(read(&image).0.unwrap_err().contains("damaged"), "at {place}");
    }
}

#[test]
fn a_sector_lost_from_a_log_of_java_is_noticed_when_more_than_a_batch_follows() {
    for (later_records, is_torn) in [(1, true), (1000, true), (1001, false)] {
        for data in [Data::Letters, Data::Records] {
            let sizes = [&[9000][..], &vec![30; later_records]].concat();
            let mut batch = Batch::new(Writer::Java, data, &[&sizes]);
            batch.after[PAGE..2 * PAGE].fill(0);
            let (all, torn) = read(&batch.after);
            assert_eq!(all.is_ok(), is_torn, "{later_records} {data:?}");
            assert_eq!(torn.len(), usize::from(is_torn));
        }
    }
}

#[test]
fn what_a_snapshot_shows_committed_has_lost_no_sector() {
    let mut batch = Batch::new(Writer::Java, Data::Letters, &[&[60; 200]]);
    batch.after[PAGE..2 * PAGE].fill(0);
    let last = batch.ends.iter().filter(|end| **end <= PAGE).count() as i64 - 1;
    for (from, is_torn) in [(0, true), (last + 1, true), (last + 2, false)] {
        let (sim, disk, dir) = sim_dir();
        sim.put(&dir.join("log.1"), &batch.after);
        let mut entries = TxnLogIterator::new(&disk, &dir, Zxid(from)).unwrap();
        assert_eq!(entries.all(|entry| entry.is_ok()), is_torn, "{from}");
    }
}

#[test]
fn the_cost_of_an_unreadable_record_does_not_grow_with_what_its_data_look_like() {
    for data in [Data::Records, Data::Heads, Data::Zeros] {
        let size = 2 << 20;
        let mut batch = Batch::new(Writer::Java, data, &[&[10], &[size, size]]);
        // Its first sector is missing, and the last: the file ends within data.
        let begin = batch.begin();
        batch.after[begin..begin / SECTOR * SECTOR + SECTOR].fill(0);
        let end = batch.end() / SECTOR * SECTOR;
        batch.after[end..].fill(0);
        EXAMINED_BYTES.set(0);
        // Over a thousand embedded records cannot be told from a long log that has lost a sector.
        let expected = (!matches!(data, Data::Records)).then(|| vec![1]);
        assert_eq!(read(&batch.after).0.ok(), expected, "{data:?}");
        // The search reads a head at each byte. It must not read the megabyte that each one claims.
        let passes = EXAMINED_BYTES.get() / batch.after.len();
        assert!(passes < 2 * RECORD_HEAD_BYTES, "{data:?}: {passes}");
    }
}

#[test]
fn a_header_that_is_lost_before_records_is_damage() {
    let mut batch = Batch::new(Writer::Java, Data::Letters, &[&[10, 10]]);
    batch.after[..16].fill(0);
    assert!(read(&batch.after).0.unwrap_err().contains("damaged at offset 0"));
}

#[test]
fn the_error_says_where_and_what_the_damage_is() {
    let mut batch = Batch::new(Writer::Here, Data::Letters, &[&[10], &[10], &[10]]);
    batch.after[batch.ends[1] + 30] ^= 4;
    let error = read(&batch.after).0.unwrap_err();
    let (path, offset) = ("/data/version-2/log.1", batch.ends[1]);
    let place = format!("{path}: transaction log is damaged at offset {offset}, after zxid 0x1");
    assert_eq!(error, format!("{place}: it had been synced, as the end of the file tells"));
}

#[test]
fn a_copy_made_while_the_server_wrote_is_named_and_usable_once_it_is_cut() {
    let sizes = &[900; 40][..];
    let old = Batch::new(Writer::Here, Data::Letters, &[&[10], &sizes[..3]]);
    let new = Batch::new(Writer::Here, Data::Letters, &[&[10], &sizes[..3], sizes, &[10]]);
    for border in (old.end() + MARK_BYTES..new.begin()).step_by(SECTOR) {
        // The copy read the part up to the border earlier than the part after it.
        let mut image = new.after.clone();
        image[..border].fill(0);
        let kept = border.min(old.after.len());
        image[..kept].copy_from_slice(&old.after[..kept]);
        for is_newest in [true, false] {
            let error = read_as(&image, is_newest).0.unwrap_err();
            let place = format!("before offset {} ", old.end());
            for text in ["a copy made while the server was writing", "zxid 0x4", &place] {
                assert!(error.contains(text), "{border} {text}: {error}");
            }
        }
        assert_eq!(read(&image[..old.end()]), (Ok((1..=4).collect()), vec![]), "{border}");
    }
}

#[test]
fn one_flipped_bit_is_told_from_lost_bytes() {
    let mut random = Random(3);
    for length in [1, 40, 5000, 200_000] {
        let payload: Vec<u8> = (0..length).map(|_| random.next() as u8).collect();
        let stored = simd_adler32::adler32(&&payload[..]);
        assert!(is_flipped_bit(&payload, stored ^ 1 << random.below(32)));
        for _ in 0..50 {
            let mut flipped = payload.clone();
            flipped[random.below(length)] ^= 1 << random.below(8);
            assert!(is_flipped_bit(&flipped, stored), "{length}");
        }
        if length > SECTOR {
            let mut lost = payload.clone();
            let at = random.below(length - SECTOR);
            lost[at..at + SECTOR].fill(0);
            assert!(!is_flipped_bit(&lost, stored), "{length}");
        }
    }
}

#[test]
fn a_mark_may_be_overwritten_by_the_shortest_record() {
    let shortest = RECORD_HEAD_BYTES + TXN_HEADER_BYTES + 1;
    assert!(MARK_BYTES < shortest);
    assert_eq!(sync_mark::encode(1, 1).len(), MARK_BYTES);
}
