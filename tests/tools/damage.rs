//! Cases in which the tools can do more than Java's: damage at which Java gives up, malicious
//! files, and closed pipes.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Output, Stdio};

use crate::logs::{damaged_log, log, records};
use crate::session::{directory, run, stored, zabkeeper};

/// The bytes in front of a payload, and of a transaction's header up to its type.
const RECORD_HEAD_BYTES: usize = 12;
const TYPE_AT: usize = 28;

#[derive(Debug)]
struct ToolOutput {
    code: i32,
    stdout: String,
    stderr: String,
}

fn tool(dir: &Path, line: &str) -> ToolOutput {
    told(zabkeeper(dir, &run(line)))
}

fn told(output: Output) -> ToolOutput {
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    let code = output.status.code().expect("no signal");
    ToolOutput { code, stdout: text(&output.stdout), stderr: text(&output.stderr) }
}

fn names(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).unwrap();
    let mut names: Vec<String> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

#[test]
fn verify_names_the_damage_and_the_command_that_repairs_it() {
    let mut unreadable = log();
    let offset = records(&unreadable)[5];
    unreadable[offset + RECORD_HEAD_BYTES + TYPE_AT] = 0x70;
    let mut long = log();
    long[offset + 8] = 0x70;
    let mut torn = log();
    torn.truncate(records(&torn)[15] + 40);
    let files = [
        ("torn", torn),
        ("sound", log()),
        ("wrong", damaged_log()),
        ("unreadable", unreadable),
        ("long", long),
    ];
    let dir = directory(&files.map(|(name, bytes)| (name.to_owned(), bytes)).into());
    let check = |name: &str, code, parts: &[&str]| {
        let told = tool(dir.path(), &format!("txn-log-toolkit --verify {name}"));
        assert_eq!((told.code, &*told.stderr), (code, ""), "{told:?}");
        for part in parts {
            assert!(told.stdout.contains(part), "{part}: {told:?}");
        }
    };
    check("sound", 0, &["sound: 16 txns, zxid 0x1 to 0x10, no damage"]);
    check(
        "wrong",
        1,
        &["zxid 0x2: wrong checksum", "zxid 0x4: wrong", "zkTxnLogToolkit.sh -r wrong"],
    );
    check("unreadable", 1, &["unreadable: ", "zkTxnLogToolkit.sh -c -z 0x5 unreadable"]);
    check("long", 1, &["Unreasonable length", "zkTxnLogToolkit.sh -c -z 0x5 long"]);
    check("torn", 0, &["torn: 15 txns, zxid 0x1 to 0xf, then, from offset "]);
}

#[test]
fn no_advice_takes_a_zxid_from_a_damaged_record() {
    let mut damaged = log();
    let offsets = records(&damaged);
    damaged[offsets[4] + 25] ^= 1;
    damaged[offsets[5] + 8] = 0x70;
    let dir = directory(&vec![("log.1".to_owned(), damaged)]);
    let verified = tool(dir.path(), "txn-log-toolkit --verify log.1");
    assert!(verified.stdout.contains("after zxid 0x4: wrong checksum. It claims"), "{verified:?}");
    let repaired = tool(dir.path(), "txn-log-toolkit -r -y log.1");
    for text in [verified.stdout, repaired.stderr] {
        assert!(text.contains("-c -z 0x4 log.1"), "{text}");
    }
    tool(dir.path(), "txn-log-toolkit -c -z 0x4 log.1");
    assert_eq!(tool(dir.path(), "txn-log-toolkit --verify log.1.chopped4").code, 0);
}

#[test]
fn a_log_can_be_cut_in_front_of_its_damage() {
    let sound = log();
    let offset = records(&sound)[5];
    // In the checksum, in the length, in the type.
    for at in [offset + 7, offset + 8, offset + RECORD_HEAD_BYTES + TYPE_AT] {
        let mut damaged = sound.clone();
        damaged[at] ^= 0x70;
        let dir = directory(&vec![("log.1".to_owned(), damaged.clone())]);
        let told = tool(dir.path(), "txn-log-toolkit -c -z 5 log.1");
        assert!(told.stdout.contains("Chopping at 5 new log has 5 records"), "{told:?}");
        assert_eq!(fs::read(dir.path().join("log.1.chopped5")).unwrap(), sound[..offset]);
        assert_eq!(fs::read(dir.path().join("log.1")).unwrap(), damaged);
    }
}

#[test]
fn only_finished_copies_have_a_name() {
    let mut partial = damaged_log();
    let end = records(&partial)[7] - 1;
    partial[end] = 0;
    let dir = directory(&vec![("log.1".to_owned(), damaged_log()), ("log.2".to_owned(), partial)]);
    let aborted = told(zabkeeper(dir.path(), &run("txn-log-toolkit -r log.1").typing("yes abort")));
    assert_eq!((aborted.code, &*aborted.stderr), (0, "Recovery aborted.\n"));
    let unanswered = told(zabkeeper(dir.path(), &run("txn-log-toolkit -r log.1").typing("yes")));
    assert!(unanswered.code == 1 && unanswered.stderr.contains("-y"), "{unanswered:?}");
    let lost = tool(dir.path(), "txn-log-toolkit -r -y log.2");
    assert!(lost.code == 1 && lost.stderr.contains("-c -z 0x1 log.2"), "{lost:?}");
    let absent = tool(dir.path(), "txn-log-toolkit -c -z 99 log.1");
    assert!(absent.stdout.contains("Got exception: "), "{absent:?}");
    assert_eq!(names(dir.path()), ["log.1", "log.2"]);
}

#[test]
fn transactions_that_cannot_be_decoded_do_not_end_a_repair() {
    let mut damaged = damaged_log();
    let offset = records(&damaged)[5];
    damaged[offset + RECORD_HEAD_BYTES + TYPE_AT] = 0x70;
    let dir = directory(&vec![("log.1".to_owned(), damaged)]);
    let told = tool(dir.path(), "txn-log-toolkit -r -y log.1");
    assert!(told.stdout.contains("written with 2 fixed CRC error(s)"), "{told:?}");
    assert!(told.code == 1 && told.stderr.contains("-c -z 0x5 log.1.fixed"), "{told:?}");
    let told = tool(dir.path(), "txn-log-toolkit -c -z 0x5 log.1.fixed");
    assert!(told.stdout.contains("Chopping at 5 new log has 5 records"), "{told:?}");
    assert_eq!(tool(dir.path(), "txn-log-toolkit --verify log.1.fixed.chopped5").code, 0);
}

/// A wrong transaction with the right checksum. Java's tool copies it too, and ends with 0.
#[test]
fn a_copy_is_not_called_repaired_if_no_server_can_read_it() {
    let mut damaged = log();
    let (start, end) = (records(&damaged)[5], records(&damaged)[6]);
    damaged[start + RECORD_HEAD_BYTES + TYPE_AT] = 0x70;
    let sum = simd_adler32::adler32(&&damaged[start + RECORD_HEAD_BYTES..end - 1]);
    damaged[start..start + 8].copy_from_slice(&i64::from(sum).to_be_bytes());
    let dir = directory(&vec![("log.1".to_owned(), damaged)]);
    let told = tool(dir.path(), "txn-log-toolkit -r -y log.1");
    assert!(told.code == 1 && told.stdout.contains("with 0 fixed CRC error(s)"), "{told:?}");
    for part in ["no server can read", "-c -z 0x5 log.1.fixed"] {
        assert!(told.stderr.contains(part), "{part}: {told:?}");
    }
}

/// A lost sector reads as the end of the log.
#[test]
fn a_repair_tells_of_transactions_that_it_cannot_reach() {
    let mut damaged = damaged_log();
    let offset = records(&damaged)[5];
    damaged[offset..offset + 64].fill(0);
    let dir = directory(&vec![("log.1".to_owned(), damaged)]);
    let told = tool(dir.path(), "txn-log-toolkit -r -y log.1");
    assert!(told.stdout.contains("EOF reached after 5 txns."), "{told:?}");
    assert!(told.stderr.contains("undamaged transaction is 0x5. There is more data"), "{told:?}");
}

/// Bytes all over a log and a snapshot turned, each tool: an answer, never a crash. The process has
/// little memory, so that lengths are not believed.
#[test]
fn damaged_files_cost_neither_a_crash_nor_memory() {
    let log = log();
    let log = log[..log.iter().rposition(|byte| *byte != 0).unwrap() + 1].to_vec();
    let snapshot = stored("golden/storage/plain/snapshot.f");
    let dir = directory(&Vec::new());
    let check = |line: &str, file: &str, sound: &[u8], step: usize| {
        for at in (0..sound.len()).step_by(step) {
            let mut damaged = sound.to_vec();
            damaged[at] ^= 0x7f;
            fs::write(dir.path().join(file), damaged).unwrap();
            let output = Command::new("sh")
                .args(["-c", "ulimit -v 2000000; exec \"$0\" \"$@\""])
                .arg(env!("CARGO_BIN_EXE_zabkeeper"))
                .args(line.split(' '))
                .arg(dir.path().join(file))
                .stdin(Stdio::null())
                .output();
            let told = told(output.unwrap());
            assert!([0, 1, 2].contains(&told.code), "{at}: {told:?}");
            assert!(!told.stderr.contains("panicked"), "{at}: {told:?}");
        }
    };
    check("txn-log-toolkit", "log.1", &log, 37);
    check("txn-log-toolkit --verify", "log.1", &log, 41);
    check("snapshot-formatter", "snapshot.1", &snapshot, 31);
}

#[test]
fn a_log_is_read_from_a_pipe_as_from_a_file() {
    let dir = directory(&vec![("log.1".to_owned(), damaged_log())]);
    let dump = |line: &str| {
        let mut shell = Command::new("sh");
        shell.args(["-c", line, env!("CARGO_BIN_EXE_zabkeeper")]).current_dir(dir.path());
        told(shell.output().unwrap())
    };
    let piped = dump("cat log.1 | \"$0\" txn-log-toolkit /dev/stdin");
    assert!(piped.code == 0 && piped.stdout.ends_with("after 16 txns.\n"), "{piped:?}");
    assert_eq!(piped.stdout, dump("\"$0\" txn-log-toolkit log.1").stdout);
}

#[test]
fn a_reader_that_has_seen_enough_ends_a_dump_quietly() {
    // Longer than all buffers between the two.
    let log = log();
    let records = records(&log);
    let (head, record) = (&log[..records[0]], &log[records[3]..records[4]]);
    let mut long = head.to_vec();
    for _ in 0..20_000 {
        long.extend_from_slice(record);
    }
    let dir = directory(&vec![("log.1".to_owned(), long)]);
    let mut child = Command::new(env!("CARGO_BIN_EXE_zabkeeper"))
        .args(["txn-log-toolkit", "log.1"])
        .current_dir(dir.path())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut first = String::new();
    BufReader::new(child.stdout.take().unwrap()).read_line(&mut first).unwrap();
    assert!(first.starts_with("ZooKeeper Transactional Log File"), "{first}");
    let ended = told(child.wait_with_output().unwrap());
    assert_eq!((ended.code, &*ended.stderr), (0, ""));
}

#[test]
fn a_snapshot_with_a_wrong_checksum_is_shown_and_told() {
    let mut snapshot = stored("golden/storage/plain/snapshot.f");
    let at = snapshot.windows(3).position(|bytes| bytes == b"new").unwrap();
    snapshot[at] = b'N';
    let dir = directory(&vec![("snapshot.f".to_owned(), snapshot)]);
    let told = tool(dir.path(), "snapshot-formatter -d snapshot.f");
    assert!(told.code == 1 && told.stdout.ends_with("Last zxid: 0xf\n"), "{told:?}");
    assert!(told.stderr.contains("snapshot.f: CRC corruption"), "{told:?}");
}

#[test]
fn a_tool_that_has_not_done_its_work_fails() {
    let mut snapshot = stored("golden/storage/plain/snapshot.f");
    let at = snapshot.windows(3).position(|bytes| bytes == b"new").unwrap();
    snapshot[at] = b'N';
    let files = [("log.1", log()), ("log.2", damaged_log()), ("snapshot.f", snapshot)];
    let dir = directory(&files.map(|(name, bytes)| (name.to_owned(), bytes)).into());
    let before = names(dir.path());
    for (line, part) in [
        ("txn-log-toolkit -c -z 0x99 log.1", "Failed to chop"),
        ("txn-log-toolkit -c -z 9 log.2", "CRC"),
        ("txn-log-toolkit -c log.1", "needs -z"),
        ("txn-log-toolkit -c -z 3 log.1 log.2", "log.2 would be ignored"),
        ("txn-log-toolkit -ry log.1 log.2", "log.2 would be ignored"),
        ("txn-log-toolkit --verify log.1 log.2", "log.2"),
        ("snapshot-formatter snapshot.f", "CRC corruption"),
        ("snapshot-recursive-summary snapshot.f / 1", "CRC corruption"),
        ("snapshot-comparer -l snapshot.f -r snapshot.f -b 0 -n 0", "CRC corruption"),
    ] {
        let told = tool(dir.path(), line);
        let is_named = told.stdout.contains(part) || told.stderr.contains(part);
        assert!(told.code == 1 && is_named, "{line}: {told:?}");
    }
    assert_eq!(names(dir.path()), before);
}
