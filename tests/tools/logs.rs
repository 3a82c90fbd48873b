//! Compares `zkTxnLogToolkit.sh` with Java's.

use crate::session::{Files, check, run, stored};

/// Bytes of a log's header and in front of a payload.
const FILE_HEADER_BYTES: usize = 16;
const RECORD_HEAD_BYTES: usize = 12;

/// The offset of the first record.
pub fn records(log: &[u8]) -> Vec<usize> {
    let mut offsets = Vec::new();
    let mut at = FILE_HEADER_BYTES;
    while let Some(length) = log.get(at + 8..at + RECORD_HEAD_BYTES) {
        let length = u32::from_be_bytes(length.try_into().unwrap()) as usize;
        if length == 0 {
            break;
        }
        offsets.push(at);
        at += RECORD_HEAD_BYTES + length + 1;
    }
    offsets
}

/// Java's log of sixteen transactions of all kinds.
pub fn log() -> Vec<u8> {
    stored("golden/storage/plain/log.1")
}

/// With other data in the records that create nodes 2 and 4, and wrong checksums so.
pub fn damaged_log() -> Vec<u8> {
    let mut log = log();
    let records = records(&log);
    for (record, was, is) in [(1, &b"data of a"[..], &b"Data of a"[..]), (3, b"xxxx", b"xxyx")] {
        let at = log[records[record]..].windows(was.len()).position(|bytes| bytes == was).unwrap();
        log[records[record] + at..][..is.len()].copy_from_slice(is);
    }
    log
}

fn files(log: Vec<u8>) -> Files {
    vec![("log.1".to_owned(), log)]
}

#[test]
fn logs_of_every_release_are_printed() {
    let files = vec![
        ("log.1".to_owned(), log()),
        ("log.11".to_owned(), stored("golden/storage/plain/log.11")),
        ("log.42".to_owned(), stored("tools/files/log.42")),
    ];
    check(
        "dump",
        &files,
        &["log.1", "-d log.11", "--dump --verbose log.42"]
            .map(|args| run(&format!("txn-log-toolkit {args}"))),
    );
}

#[test]
fn parts_of_a_multi_are_decoded() {
    let dump = |name: &str| {
        let log = format!("{}/tests/golden/storage/plain/{name}", env!("CARGO_MANIFEST_DIR"));
        let mut toolkit = std::process::Command::new(env!("CARGO_BIN_EXE_zabkeeper"));
        String::from_utf8(toolkit.args(["txn-log-toolkit", &log]).output().unwrap().stdout).unwrap()
    };
    for (name, parts) in [
        ("log.1", "/m1,1,ACL,false,4;setData:/a,multi,2;check:/m1,1;delete:/a/b\n"),
        ("log.11", "/m2,1,ACL,false,5;error:-110\n"),
    ] {
        let parts = parts.replace("ACL", "[31,s{'world,'anyone}\n]");
        assert!(dump(name).contains(&format!(" multi create:{parts}")), "{}", dump(name));
    }
}

#[test]
fn mistakes_are_answered_as_in_java() {
    let mut files = files(log());
    files.push(("snapshot.0".to_owned(), stored("golden/storage/plain/snapshot.0")));
    files.push(("log.2".to_owned(), Vec::new()));
    check(
        "log_usage",
        &files,
        &[
            run("txn-log-toolkit"),
            run("txn-log-toolkit -h log.1"),
            run("txn-log-toolkit -x log.1"),
            run("txn-log-toolkit -z"),
            run("txn-log-toolkit log.3"),
            run("txn-log-toolkit snapshot.0"),
            run("txn-log-toolkit log.2").fails(),
            run("txn-log-toolkit -c -z five log.1").fails(),
        ],
    );
}

#[test]
fn wrong_checksums_are_told_and_repaired() {
    check(
        "recover",
        &files(damaged_log()),
        &[
            run("txn-log-toolkit log.1"),
            run("txn-log-toolkit -r log.1").typing("what?\nyes No\n"),
            run("txn-log-toolkit -r log.1"),
            run("txn-log-toolkit log.1.fixed"),
            run("txn-log-toolkit -r log.1.fixed").typing("y"),
            run("txn-log-toolkit -ryv log.1.fixed.fixed"),
        ],
    );
}

#[test]
fn a_log_that_ends_within_a_record_is_printed_up_to_there() {
    let mut log = log();
    let last = *records(&log).last().unwrap();
    log.truncate(last + 40);
    check("torn", &files(log.clone()), &[run("txn-log-toolkit log.1")]);
    log.truncate(last);
    check("cut", &files(log.clone()), &[run("txn-log-toolkit log.1")]);
    // The end of the record before.
    log[last - 1] = b'C';
    check("partial", &files(log), &[run("txn-log-toolkit log.1")]);
}

#[test]
fn a_log_is_cut_after_a_transaction() {
    check(
        "chop",
        &files(log()),
        &[
            run("txn-log-toolkit -c -z 0x7 log.1"),
            run("txn-log-toolkit log.1.chopped7"),
            run("txn-log-toolkit --chop --zxid 010 log.1"),
        ],
    );
}
