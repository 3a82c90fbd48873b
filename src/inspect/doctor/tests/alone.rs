//! One server at a time.

use std::fs;
use std::io::Read;
use std::path::Path;

use super::directory::{
    Directory, HEADER_BYTES, Writer, codes, diagnose, files_of, in_record, records,
};
use crate::config_check::TakenPort;
use crate::doctor::examine::examine;
use crate::doctor::finding::Severity;
use crate::doctor::others::Others;
use crate::doctor::repair::Repair;
use crate::doctor::server::Server;
use crate::doctor::server_directories::{Role, ServerDirectories};
use crate::doctor::{Diagnosis, set_aside};
use crate::persistence::StreamMode::{Checked, Gzip, Snappy};
use crate::persistence::{Sessions, SnapshotSource, TreeSnapshot};
use crate::tree::DataTree;
use crate::user_process::User;

/// The last transaction of `Directory::standalone`.
pub(super) const ALL: i64 = 12;
/// The last transaction of `Directory::member`.
const ALL_OF_MEMBER: i64 = (2 << 32) + 4;

/// The doctor must find `kinds` (separated by blanks) in this directory and propose `repair` first,
/// and must foresee the start. If one server can carry the repair out, it then has the tree that it had
/// after transaction `whole`.
#[track_caller]
pub(super) fn check(directory: Directory, kinds: &str, repair: &str, whole: i64) {
    let diagnosis = diagnose(&directory);
    let (found, repairs) = codes(&diagnosis, 0);
    let kinds: Vec<&str> = kinds.split_whitespace().collect();
    let findings = &diagnosis.servers[0].1.findings;
    assert_eq!((found, repairs[0]), (kinds, repair), "{findings:#?}");

    let trial = &diagnosis.servers[0].0.trial;
    let foreseen = match (&trial.restored, &trial.epochs) {
        (Err(error), _) => Err(error.to_string()),
        (_, Some(Err(error))) => Err(error.to_string()),
        (Ok(restored), _) => Ok((trial.reached, restored.digest)),
    };
    let root = directory.data_dir().parent().unwrap().to_owned();
    let mut files = files_of(trial.disk.as_ref(), &root);
    let copy = copy_of(&root);
    let happened = directory.start();
    assert_eq!(foreseen, happened);
    let mut real = directory.files();
    for files in [&mut files, &mut real] {
        files.retain(|path, _| !path.to_string_lossy().contains("Epoch"));
    }
    assert!(files == real, "foreseen: {:?}, real: {:?}", files.keys(), real.keys());

    put_back(&copy, &root);
    if carry_out(&diagnosis, &directory) {
        assert_eq!(directory.start().unwrap(), directory.state(whole), "after the repair");
        let (found, repairs) = codes(&diagnose(&directory), 0);
        assert!(["start", "start-last"].contains(&repairs[0]), "{found:?} {repairs:?}");
    }
}

fn copy_of(root: &Path) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    run("cp", &["-a", &format!("{}/.", root.display()), &copy.path().display().to_string()]);
    copy
}

fn put_back(copy: &tempfile::TempDir, root: &Path) {
    for entry in fs::read_dir(root).unwrap() {
        run("rm", &["-r", &entry.unwrap().path().display().to_string()]);
    }
    run("cp", &["-a", &format!("{}/.", copy.path().display()), &root.display().to_string()]);
}

fn run(program: &str, args: &[&str]) {
    assert!(std::process::Command::new(program).args(args).status().unwrap().success());
}

/// Runs the commands in a text as an operator does. `zabkeeper` fixes a log by taking one that the test
/// has prepared.
#[track_caller]
pub(super) fn follow(text: &str) {
    let commands: Vec<&str> = text.split('`').skip(1).step_by(2).collect();
    assert!(!commands.is_empty(), "{text}");
    for command in commands {
        let script =
            format!("set -e; zabkeeper() {{ mv \"$4.prepared\" \"$4.fixed\"; }}; {command}");
        run("sh", &["-c", &script]);
    }
}

/// Carries out a repair, if the server's files are enough for it.
pub(super) fn carry_out(diagnosis: &Diagnosis, directory: &Directory) -> bool {
    let (server, verdict) = &diagnosis.servers[0];
    for repair in &verdict.repairs {
        let text = repair.advice(&server.place).text();
        match repair {
            Repair::Start | Repair::Nothing | Repair::StartLast => {}
            Repair::SetAside(_) => {
                let files = set_aside::plan(server, std::slice::from_ref(repair), false);
                set_aside::move_files(&files).unwrap();
            }
            Repair::FixChecksums(path, _) => {
                let mut log = fs::read(path).unwrap();
                for record in records(&log).windows(2) {
                    let sum = simd_adler32::adler32(&&log[record[0] + 12..record[1] - 1]);
                    log[record[0]..record[0] + 8].copy_from_slice(&i64::from(sum).to_be_bytes());
                }
                fs::write(format!("{}.prepared", path.display()), log).unwrap();
                follow(&text);
            }
            Repair::ReplayLogs(broken) => {
                broken.iter().for_each(|path| fs::remove_file(path).unwrap());
                // The server writes a snapshot when it has started.
                Writer::new_trusting(&directory.data_dir()).save_and_roll();
            }
            Repair::Unpack(path) => {
                let mut log = Vec::new();
                flate2::read::GzDecoder::new(&fs::read(path).unwrap()[..])
                    .read_to_end(&mut log)
                    .unwrap();
                fs::remove_file(path).unwrap();
                fs::write(path.with_extension("a"), log).unwrap();
            }
            Repair::Restore(Some(_)) | Repair::CutCopy(_) => follow(&text),
            Repair::Restore(None) if !directory.backup.is_empty() => {
                let dirs = server.place.version_dirs();
                dirs.iter().for_each(|dir| fs::rename(dir, dir.with_extension("away")).unwrap());
                put_from_backup(directory, &server.place, |_| true);
            }
            // The disk is mounted, or the logs are found.
            Repair::FindData | Repair::FindLogs if !directory.backup.is_empty() => {
                put_from_backup(directory, &server.place, |name| name.starts_with("log."));
            }
            Repair::CorrectDirectories => {
                let (from, to) = (server.place.snap_dir(), server.place.log_dir());
                assert!(text.contains(&format!("log.* into {}", to.display())), "{text}");
                fs::create_dir_all(&to).unwrap();
                run("sh", &["-c", &format!("mv {}/log.* {}", from.display(), to.display())]);
            }
            Repair::CorrectEpoch => {
                for name in ["currentEpoch", "acceptedEpoch"] {
                    if directory.read(name).iter().any(|byte| !byte.is_ascii_digit())
                        || directory.read(name).is_empty()
                    {
                        directory.remove(&[name]);
                    }
                }
            }
            Repair::WriteMyId => fs::write(directory.data_dir().join("myid"), "1").unwrap(),
            // These need other members, or something that is not in the directory.
            _ => return false,
        }
    }
    true
}

/// Puts these files into the directories where they belong.
fn put_from_backup(
    directory: &Directory,
    place: &ServerDirectories,
    is_wanted: impl Fn(&str) -> bool,
) {
    for (name, bytes) in directory.backup.iter().filter(|(name, _)| is_wanted(name)) {
        let is_log = name.starts_with("log.");
        let dir = if is_log { place.log_dir() } else { place.snap_dir() };
        fs::create_dir_all(&dir).unwrap();
        fs::write(dir.join(name), bytes).unwrap();
    }
}

pub(super) fn sound() -> Directory {
    Directory::standalone(Checked)
}

pub(super) fn with(change: impl FnOnce(&Directory)) -> Directory {
    let directory = sound();
    change(&directory);
    directory
}

/// With a change of one file.
fn with_file(name: &str, change: impl FnOnce(&mut Vec<u8>)) -> Directory {
    with(|directory| directory.change(name, change))
}

fn cut(bytes: &mut Vec<u8>) {
    bytes.truncate(bytes.len() * 2 / 3);
}

#[allow(clippy::ptr_arg, reason = "a change may also cut or lengthen a file")]
fn flip_in_the_middle(bytes: &mut Vec<u8>) {
    let middle = bytes.len() / 2;
    bytes[middle] ^= 4;
}

pub(super) fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut packed = Vec::new();
    flate2::read::GzEncoder::new(bytes, flate2::Compression::fast())
        .read_to_end(&mut packed)
        .unwrap();
    packed
}

#[test]
fn sound_directories_need_nothing() {
    check(sound(), "", "start", ALL);
    check(Directory::standalone(Gzip), "", "start", ALL);
    check(Directory::empty(Role::Standalone), "no-data", "start", 0);
}

#[test]
fn a_snapshot_without_its_log_is_doubtful() {
    let snapshot_only = || {
        let written = Directory::written(Role::Standalone, |writer| {
            writer.append(ALL as usize);
            writer.save_and_roll();
        });
        written.remove(&["log.1"]);
        written
    };
    check(snapshot_only(), "no-log", "find-logs", ALL);
    assert_eq!(diagnose(&snapshot_only()).severity(), Severity::Doubt);
    // Some logs are there, but none as new as the snapshot.
    check(with(|dir| dir.remove(&["log.6", "log.a"])), "no-log", "find-logs", ALL);
    let empty_log = |dir: &Directory| {
        dir.remove(&["log.1", "log.6", "log.a"]);
        dir.put("log.a", b"");
    };
    check(with(empty_log), "no-log torn-end", "find-logs", ALL);

    let old = ["log.100000001", "log.200000001"];
    check(member(|dir| dir.remove(&old)), "no-log", "find-logs", ALL_OF_MEMBER);
    // The leader has sent a snapshot, and the logs were set aside.
    let replaced = member(|dir| {
        dir.remove(&old);
        fs::create_dir(dir.path("replaced")).unwrap();
        dir.put("replaced/snapshot.0", b"");
    });
    assert_eq!(codes(&diagnose(&replaced), 0), (vec![], vec!["start"]));
}

#[test]
fn an_interrupted_restore_is_named() {
    let unfinished = |dir: &Directory| dir.put("restoring", b"");
    check(with(unfinished), "unfinished-restore", "restore-again", 0);
    let begun = with(|dir| {
        dir.files().into_keys().for_each(|path| fs::remove_file(path).unwrap());
        unfinished(dir);
    });
    check(begun, "unfinished-restore", "restore-again", 0);
}

#[test]
fn without_memory_for_the_tree_the_files_are_read_all_the_same() {
    for directory in [sound(), member(|_| {}), Directory::empty(Role::Standalone)] {
        let full = diagnose(&directory);
        let place =
            ServerDirectories { why_no_tree: Some("no memory".to_owned()), ..directory.place() };
        let skimmed = Diagnosis::make(vec![place]);
        let facts = |diagnosis: &Diagnosis| {
            let trial = &diagnosis.servers[0].0.trial;
            let restored = trial.restored.as_ref().unwrap();
            let txns = restored.report.txns_loaded;
            (trial.reached, trial.snapshot, trial.changes.clone(), txns, restored.has_data)
        };
        assert_eq!(facts(&full), facts(&skimmed));
        assert_eq!(skimmed.severity(), Severity::Note);
    }
    let broken = with_file("snapshot.9", flip_in_the_middle);
    let place = ServerDirectories { why_no_tree: Some("no memory".to_owned()), ..broken.place() };
    let (kinds, repairs) = codes(&Diagnosis::make(vec![place]), 0);
    assert_eq!((kinds, repairs), (vec!["tree-not-built", "broken-snapshot"], vec!["set-aside"]));
}

#[test]
fn a_port_that_another_process_has_stops_a_start() {
    let directory = sound();
    let repairs = |user_process, is_free_soon| {
        let text = "clientPort=2181: process 7 (java) has this port".to_owned();
        let taken_ports = vec![TakenPort { text, is_free_soon }];
        let mut server = Server::read(ServerDirectories { taken_ports, ..directory.place() });
        server.contents.user_process = user_process;
        examine(&server, &Others::None, Vec::new(), false).repairs
    };
    assert_eq!(repairs(None, false), [Repair::FreePort]);
    assert_eq!(repairs(None, true), [Repair::Start]);
    // The server itself runs.
    assert_eq!(repairs(Some(User::Certain(7)), false), [Repair::Nothing]);
    assert_eq!(repairs(Some(User::Possible(7)), false), [Repair::Nothing]);
}

#[test]
fn remains_of_a_crash_were_never_acknowledged() {
    let torn = |bytes: &mut Vec<u8>| {
        let last = records(bytes)[2];
        bytes.truncate(last + 40);
    };
    check(with_file("log.a", torn), "torn-end", "start", ALL - 1);
    let torn_in_padding = |bytes: &mut Vec<u8>| {
        torn(bytes);
        bytes.resize(9000, 0);
    };
    check(with_file("log.a", torn_in_padding), "torn-end", "start", ALL - 1);
    for bytes in [9, HEADER_BYTES, HEADER_BYTES + 3, HEADER_BYTES + 12] {
        check(with_file("log.a", |log| log.truncate(bytes)), "torn-end", "start", ALL - 3);
    }
    for content in [&b""[..], b"ZK", &[0; 5000]] {
        check(with(|dir| dir.put("log.d", content)), "torn-end", "start", ALL);
    }
    check(with(|dir| dir.put("tmp-snapshot.0.snapshot.c", b"half")), "torn-end", "start", ALL);
}

#[test]
fn older_snapshots_stand_in_for_broken_ones() {
    check(with_file("snapshot.9", cut), "broken-snapshot", "set-aside", ALL);
    check(with_file("snapshot.9", flip_in_the_middle), "broken-snapshot", "set-aside", ALL);
    check(with_file("snapshot.9", Vec::clear), "broken-snapshot", "set-aside", ALL);
    // A start does not read this one.
    check(with_file("snapshot.5", flip_in_the_middle), "broken-snapshot", "set-aside", ALL);
    for (mode, name) in [(Gzip, "snapshot.9.gz"), (Snappy, "snapshot.9.snappy")] {
        let directory = Directory::standalone(mode);
        directory.change(name, cut);
        check(directory, "broken-snapshot", "set-aside", ALL);
    }
    // The server was killed during its first start.
    let new = Directory::written(Role::Standalone, |_| {});
    new.change("snapshot.0", cut);
    check(new, "no-data", "start", 0);
}

#[test]
fn logs_from_the_first_transaction_on_replace_all_snapshots() {
    let snapshots = ["snapshot.0", "snapshot.5", "snapshot.9"];
    let broken =
        |dir: &Directory| snapshots.iter().for_each(|name| dir.change(name, flip_in_the_middle));
    check(with(|dir| dir.remove(&snapshots)), "no-snapshot", "replay-logs", ALL);
    check(with(broken), "no-readable-snapshot", "replay-logs", ALL);
    // The first transactions are gone.
    let purged = |dir: &Directory| dir.remove(&["log.1"]);
    let removed = with(|dir| {
        dir.remove(&snapshots);
        purged(dir);
    });
    check(removed, "no-snapshot", "restore", ALL);
    let damaged = with(|dir| {
        broken(dir);
        purged(dir);
    });
    check(damaged, "no-readable-snapshot", "restore", ALL);
}

#[test]
fn the_name_of_an_unreadable_snapshot_proves_a_loss() {
    check(with(|dir| dir.put("snapshot.f", b"cut")), "lost-end", "restore", ALL);
}

#[test]
fn damaged_logs_come_from_a_backup_or_are_cut() {
    let payload = 12 + 45;
    let flipped = |at, bits| with(|dir| dir.flip("log.a", 1, at, bits));
    // The damaged one is the last but one.
    let left = ALL - 2;
    check(flipped(payload, 4), "wrong-checksum", "restore", left);
    check(flipped(7, 1), "wrong-checksum", "restore", left);
    check(flipped(8, 0x40), "damaged-log", "restore", left);
    check(flipped(0, 0x40), "damaged-log", "restore", left);
    let last_byte = in_record(2, |log, offset| log[offset - 1] = b'x');
    check(with_file("log.a", last_byte), "damaged-log", "restore", left);
    let lost_block = in_record(1, |log, offset| log[offset..offset + 100].fill(0));
    check(with_file("log.a", lost_block), "damaged-log", "restore", left);
    // Later logs and snapshots have to go, too.
    let early = |dir: &Directory| {
        dir.remove(&["snapshot.9"]);
        dir.flip("log.6", 1, payload, 4);
    };
    check(with(early), "wrong-checksum", "restore", 6);
    check(with_file("log.a", |log| log[0] = b'x'), "damaged-log", "restore", ALL - 3);
    let lost_header = |log: &mut Vec<u8>| log[..HEADER_BYTES].fill(0);
    check(with_file("log.a", lost_header), "damaged-log", "restore", ALL - 3);
}

#[test]
fn a_snapshot_with_parts_of_what_is_cut_off_goes_with_it() {
    let fuzzy = Directory::written(Role::Standalone, |writer| {
        writer.append(5);
        FuzzySnapshot { writer, is_done: false }.save();
    });
    fuzzy.damage("log.1", 6);
    check(fuzzy, "wrong-checksum", "restore", 6);
}

#[test]
fn a_snapshot_makes_up_for_damaged_records() {
    let written = Directory::written(Role::Standalone, |writer| {
        writer.append(8);
        writer.save();
        writer.append(4);
    });
    written.damage("log.1", 3);
    written.damage("log.1", 7);
    check(written, "wrong-checksum", "fix-checksums", ALL);
    // A start begins after this log.
    check(with(|dir| dir.damage("log.1", 1)), "old-damage", "set-aside", ALL);
}

/// Damages a record of a log.
type Damage = (&'static str, usize);

#[test]
fn a_cut_keeps_a_newer_snapshot_and_what_is_whole_after_it() {
    // The snapshot of 8 is in the middle of log.1, which ends with 10.
    let check = |records: &[Damage], at: usize, bit: u8, left: i64, logs: &[&str]| {
        let damaged = Directory::written(Role::Standalone, |writer| {
            writer.append(8);
            writer.save();
            writer.append(2);
            writer.files.roll_log().unwrap();
            writer.append(3);
        });
        for (log, record) in records {
            damaged.flip(log, *record, at, bit);
        }
        let diagnosis = diagnose(&damaged);
        assert_eq!(codes(&diagnosis, 0).1, ["restore"], "{records:?}");
        assert!(carry_out(&diagnosis, &damaged));
        // With an older log or snapshot the history would have a gap.
        let names = fs::read_dir(damaged.path("")).unwrap();
        let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut names: Vec<String> = names.filter(|name| !name.starts_with("set-aside")).collect();
        names.sort();
        assert_eq!(names, [logs, &["snapshot.8"]].concat(), "{records:?}");
        assert_eq!(damaged.start().unwrap(), damaged.state(left), "{records:?}");
        if !logs.is_empty() {
            assert_eq!(codes(&diagnose(&damaged), 0), (vec![], vec!["start"]), "{records:?}");
        }
    };
    let lengths = |records: &[Damage], left, logs: &[&str]| check(records, 8, 0x40, left, logs);
    let checksums = |records: &[Damage], left, logs: &[&str]| check(records, 60, 4, left, logs);
    lengths(&[("log.1", 2)], 13, &["log.9", "log.b"]);
    lengths(&[("log.1", 0)], 13, &["log.9", "log.b"]);
    // The next damage ends the history.
    checksums(&[("log.1", 3), ("log.1", 9)], 9, &["log.9"]);
    checksums(&[("log.1", 3), ("log.1", 8)], 8, &[]);
    lengths(&[("log.1", 3), ("log.b", 1)], 11, &["log.9", "log.b"]);
    lengths(&[("log.1", 3), ("log.b", 0)], 10, &["log.9"]);
}

#[test]
fn a_copy_of_a_running_server_can_be_cut() {
    let mut before = Vec::new();
    let copy = Directory::written(Role::Standalone, |writer| {
        writer.append(4);
        before = fs::read(writer.files.data_log_dir().join("log.1")).unwrap();
        writer.append(4);
    });
    copy.change("log.1", |log| {
        let end = records(&before)[4] + 28;
        log[..end].copy_from_slice(&before[..end]);
    });
    check(copy, "copied-while-running", "cut-copy", 4);
}

#[test]
fn packed_logs_are_needed() {
    check(with_file("log.a", |log| *log = gzip(log)), "packed-log", "unpack", ALL);
    let renamed = with(|dir| {
        dir.change("log.a", |log| *log = gzip(log));
        dir.rename("log.a", "log.a.gz");
    });
    check(renamed, "packed-log", "unpack", ALL);
}

#[test]
fn missing_logs_come_from_a_backup_or_end_the_history() {
    let missing = with(|dir| dir.remove(&["log.6", "snapshot.9"]));
    check(missing, "missing-transactions", "restore", 5);
    let short = with(|dir| {
        dir.remove(&["snapshot.9"]);
        dir.change("log.6", in_record(3, |log, offset| log.truncate(offset)));
    });
    check(short, "missing-transactions", "restore", 8);
    let within_a_log = with(|dir| {
        dir.remove(&["snapshot.9"]);
        dir.change("log.6", |log| {
            let offsets = records(log);
            log.drain(offsets[1]..offsets[2]);
        });
    });
    check(within_a_log, "missing-transactions", "restore", 6);
}

#[test]
fn a_server_alone_does_not_start_with_a_wrong_number_either() {
    for text in ["", "abc", "99999999999999999999", "\0\0"] {
        let numbered = with(|dir| fs::write(dir.data_dir().join("myid"), text).unwrap());
        check(numbered, "no-myid", "write-myid", ALL);
    }
    for text in ["1", "-1", "7\n"] {
        check(with(|dir| fs::write(dir.data_dir().join("myid"), text).unwrap()), "", "start", ALL);
    }
}

#[test]
fn an_older_snapshot_stands_in_for_one_with_a_wrong_tree() {
    let wrong = with_file("snapshot.9", |snapshot| {
        let at = snapshot.windows(2).position(|bytes| bytes == b"xx").unwrap();
        snapshot[at] = b'y';
        // Somebody has sealed it again.
        for end in 16..snapshot.len() - 13 {
            if snapshot[end + 8..end + 13] == [0, 0, 0, 1, b'/'] && snapshot[end..end + 4] == [0; 4]
            {
                let sum = simd_adler32::adler32(&&snapshot[..end]);
                snapshot[end..end + 8].copy_from_slice(&i64::from(sum).to_be_bytes());
            }
        }
    });
    check(wrong, "broken-snapshot", "set-aside", ALL);
}

#[test]
fn directories_are_in_their_places() {
    let elsewhere = |directory: &mut Directory| {
        let dir = directory.data_dir().with_file_name("log");
        directory.log_dir = Some(dir.clone());
        dir
    };
    let mut mixed = sound();
    elsewhere(&mut mixed);
    check(mixed, "mixed-directories", "correct-directories", ALL);
    let mut unmounted = with(|dir| dir.remove(&["log.1", "log.6", "log.a"]));
    elsewhere(&mut unmounted);
    check(unmounted, "missing-directory", "find-data", ALL);
    // The first snapshot has nothing, so this looks like a new server.
    let files = ["log.1", "log.6", "log.a", "snapshot.5", "snapshot.9"];
    let mut young = with(|dir| dir.remove(&files));
    elsewhere(&mut young);
    check(young, "missing-directory", "find-data", ALL);
    let missing = Directory::empty(Role::Standalone);
    fs::remove_dir(missing.data_dir()).unwrap();
    check(missing, "missing-directory", "find-data", 0);
    let file = Directory::empty(Role::Standalone);
    fs::write(file.data_dir().join("version-2"), b"").unwrap();
    check(file, "unreadable-file", "restore", 0);
}

#[test]
fn files_of_another_user_get_their_rights_back() {
    let directory = sound();
    let (data, log) = (directory.data_dir(), directory.path("log.a"));
    // Only root can give files away, and can read all of them.
    let is_root = std::os::unix::fs::chown(&data, Some(1234), Some(1234)).is_ok();
    fs::set_permissions(&log, std::os::unix::fs::PermissionsExt::from_mode(0o000)).unwrap();
    let ask = || Diagnosis::make(vec![directory.place()]);
    let (diagnosis, place) = (ask(), directory.place());
    let (kinds, repairs) = codes(&diagnosis, 0);
    assert!(kinds.contains(&"no-access") && repairs[0] == "give-access", "{is_root} {kinds:?}");
    follow(&diagnosis.servers[0].1.repairs[0].advice(&place).text());
    assert_eq!(codes(&ask(), 0), (vec![], vec!["start"]));
}

#[test]
fn a_full_disk_is_noticed() {
    let mut server = Server::read(sound().place());
    let mut check = |free, pre_alloc_size_kb, is_full: bool| {
        server.contents.free_bytes = Some(free);
        server.place.config.storage.pre_alloc_size_kb = pre_alloc_size_kb;
        let verdict = examine(&server, &Others::None, Vec::new(), false);
        let is_found = verdict.repairs.contains(&Repair::FreeSpace);
        assert_eq!(is_found, is_full, "{free} {pre_alloc_size_kb} {verdict:?}");
    };
    check(100, 4, true);
    check(10_000, 4, false);
    // The server takes less ahead than this option says.
    check(100 << 20, i64::MAX / 1024, false);
    check(10 << 20, i64::MAX / 1024, true);
}

#[test]
fn wrong_trees_are_noticed() {
    let mut wrong = Directory::written(Role::Standalone, |writer| {
        writer.append(5);
        writer.append_with(1, "node", 1);
    });
    wrong.backup.clear(); // It is as wrong.
    check(wrong, "wrong-tree", "restore", 0);
    // The snapshot was written while transactions were applied, and the log has lost those.
    let partial = Directory::written(Role::Standalone, |writer| {
        writer.append(5);
        writer.files.roll_log().unwrap();
        FuzzySnapshot { writer, is_done: false }.save();
    });
    partial.remove(&["log.6"]);
    check(partial, "incomplete-tree", "restore", 8);
}

/// A snapshot during which transactions are applied.
pub(super) struct FuzzySnapshot<'a> {
    pub(super) writer: &'a mut Writer,
    pub(super) is_done: bool,
}

impl FuzzySnapshot<'_> {
    pub(super) fn save(mut self) {
        let zxid = self.writer.tree.last_processed_zxid();
        let dir = self.writer.files.snap_dir().to_owned();
        let files = crate::persistence::FileSnap::new(
            std::sync::Arc::new(crate::persistence::real_disk::RealDisk),
            dir,
            Checked,
        );
        files.serialize(zxid, &Sessions::new(), &mut self).unwrap();
    }
}

impl SnapshotSource for FuzzySnapshot<'_> {
    fn next_chunk(&mut self, out: &mut Vec<u8>) -> std::io::Result<bool> {
        let tree = &self.writer.tree;
        let is_last = TreeSnapshot::begin(|act: &mut dyn FnMut(&DataTree)| act(tree), true)?
            .next_chunk(out)?;
        assert!(is_last && !std::mem::replace(&mut self.is_done, true));
        self.writer.append(3);
        Ok(true)
    }

    fn trailer(&mut self) -> crate::persistence::SnapshotTrailer {
        let tree = &self.writer.tree;
        TreeSnapshot::begin(|act: &mut dyn FnMut(&DataTree)| act(tree), true).unwrap().trailer()
    }
}

fn member(change: impl FnOnce(&mut Directory)) -> Directory {
    let mut directory = Directory::member(1);
    change(&mut directory);
    directory
}

#[test]
fn the_leader_sends_a_member_everything() {
    check(member(|_| {}), "", "start", ALL_OF_MEMBER);
    check(member(|dir| dir.damage("log.200000001", 1)), "wrong-checksum", "resync", 0);
    // Zxids do not show a hole between two epochs, but the digests do.
    check(member(|dir| dir.remove(&["log.100000001"])), "missing-transactions", "resync", 0);
    // The end of an epoch is lost. Only the digests show it.
    let hidden = |log: &mut Vec<u8>| {
        let end = records(log)[5];
        log.truncate(end - 20);
    };
    check(member(|dir| dir.change("log.100000001", hidden)), "missing-transactions", "resync", 0);
    check(member(|dir| dir.put("snapshot.20000000f", b"")), "lost-end", "resync", 0);
    let emptied = member(|dir| {
        let mut names = dir.files().into_keys().collect::<Vec<_>>();
        names.retain(|path| path.to_string_lossy().contains("version-2"));
        names.retain(|path| !path.ends_with("currentEpoch") && !path.ends_with("acceptedEpoch"));
        names.iter().for_each(|path| fs::remove_file(path).unwrap());
    });
    check(emptied, "vanished-data", "resync", 0);
}

#[test]
fn epochs_are_raised_or_corrected() {
    let epoch = |name: &'static str, text: &'static str| member(move |dir| dir.put(name, text));
    check(epoch("currentEpoch", "1"), "stale-epoch", "start", ALL_OF_MEMBER);
    check(epoch("acceptedEpoch", "1"), "stale-epoch", "start", ALL_OF_MEMBER);
    check(epoch("currentEpoch", "two"), "unreadable-epoch", "correct-epoch", ALL_OF_MEMBER);
    check(epoch("acceptedEpoch", ""), "unreadable-epoch", "correct-epoch", ALL_OF_MEMBER);
    check(epoch("currentEpoch.tmp", "9"), "", "start", ALL_OF_MEMBER);
    for name in ["currentEpoch", "acceptedEpoch"] {
        let last = diagnose(&epoch(name, "2147483647"));
        assert_eq!(codes(&last, 0), (vec!["unreadable-epoch"], vec!["correct-epoch"]));
    }
}

#[test]
fn an_epoch_that_cannot_be_read_for_lack_of_access_is_kept() {
    let mut server = Server::read(Directory::member(1).place());
    // Root can read every file.
    server.trial.epochs = Some(Err(std::io::ErrorKind::PermissionDenied.into()));
    let verdict = examine(&server, &Others::Unknown, Vec::new(), false);
    assert!(verdict.repairs.contains(&Repair::GiveAccess(server.place.version_dirs())));
    assert!(!verdict.repairs.contains(&Repair::CorrectEpoch), "{verdict:?}");
}

#[test]
fn a_first_snapshot_alone_may_mean_a_forgotten_log_directory() {
    let has_hint = |directory: Directory| {
        let findings = &diagnose(&directory).servers[0].1.findings;
        findings.iter().any(|finding| finding.text.contains("DATADIR:DATALOGDIR"))
    };
    assert!(has_hint(Directory::member_with(1, 1, |_| {})));
    assert!(!has_hint(Directory::empty(Role::Standalone)));
}

#[test]
fn later_epochs_without_a_transaction_prove_a_loss() {
    check(Directory::member_with(1, 3, |_| {}), "vanished-data", "resync", 0);
    // The first leader of a new ensemble, before the first client.
    check(Directory::member_with(1, 1, |_| {}), "no-data", "start-last", 0);
}

#[test]
fn a_member_needs_the_names_of_its_folders() {
    for name in ["replaced", "replacing"] {
        check(member(|dir| dir.put(name, "")), "foreign-log", "set-aside", ALL_OF_MEMBER);
    }
    check(with(|dir| dir.put("replaced", "")), "", "start", ALL);
}

#[test]
fn a_member_needs_its_number() {
    let my_id = |dir: &Directory| dir.data_dir().join("myid");
    let without = member(|dir| fs::remove_file(my_id(dir)).unwrap());
    let place = ServerDirectories { is_role_guessed: false, ..without.place() };
    let (kinds, repairs) = codes(&Diagnosis::make(vec![place]), 0);
    assert_eq!((kinds, repairs), (vec!["no-myid"], vec!["write-myid"]));
    // Without a configuration this may be a copy.
    check(without, "without-myid", "start", ALL_OF_MEMBER);
    let wrong = member(|dir| fs::write(my_id(dir), "one").unwrap());
    check(wrong, "no-myid", "write-myid", ALL_OF_MEMBER);
    let new = Directory::empty(Role::Voter);
    fs::write(my_id(&new), "1").unwrap();
    check(new, "no-data", "start-last", 0);
}

#[test]
fn a_snapshot_from_the_leader_takes_its_place_at_the_start() {
    let unfinished = member(|dir| {
        let other = Directory::written(Role::Standalone, |writer| {
            writer.lead(3);
            writer.append(2);
            writer.save();
        });
        let name = "snapshot.300000002";
        let mut plan = vec![format!("{name} {}", other.read(name).len())];
        plan.extend(["currentEpoch 2".to_owned(), "acceptedEpoch 2".to_owned()]);
        for path in dir.files().into_keys() {
            let name = path.file_name().unwrap().to_str().unwrap();
            if name.starts_with("log.") || name.starts_with("snapshot.") {
                plan.push(format!("{name} {}", fs::metadata(&path).unwrap().len()));
            }
        }
        fs::create_dir(dir.path("replacing")).unwrap();
        dir.put("replacing/plan", plan.join("\n"));
        dir.put(&format!("replacing/{name}"), other.read(name));
        dir.digests = other.digests;
    });
    check(unfinished, "unfinished-replacement stale-epoch", "start", (3 << 32) + 2);
}

#[test]
fn the_end_mark_shows_the_loss_of_the_newest_log() {
    let dir = Directory::standalone(crate::persistence::StreamMode::Checked);
    dir.put("syncedTo.a", b"");
    assert_eq!(codes(&diagnose(&dir), 0), (vec![], vec!["start"]));
    dir.remove(&["log.a"]);
    assert_eq!(codes(&diagnose(&dir), 0), (vec!["no-log"], vec!["find-logs"]));
}
