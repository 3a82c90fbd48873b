//! Files under wrong names, and copies beside the server's files.

use std::fs;

use super::alone::{ALL, check, gzip, sound, with};
use super::directory::{Directory, Writer, codes, diagnose};
use crate::doctor::finding::Severity;
use crate::persistence::StreamMode::Checked;

#[test]
fn copies_and_foreign_files_can_go() {
    check(with(|dir| dir.copy("log.6", "log.6.bak")), "log-copy", "set-aside", ALL);
    check(with(|dir| dir.put("snapshot.d.tmp", b"half")), "left-over", "set-aside", ALL);
    check(with(|dir| dir.put("log.b", b"Notes of an operator")), "foreign-log", "set-aside", ALL);
    let directory = with(|dir| fs::create_dir(dir.path("log.ff")).unwrap());
    check(directory, "foreign-log", "set-aside", ALL);
    let directory = with(|dir| fs::create_dir(dir.path("snapshot.ff")).unwrap());
    check(directory, "foreign-log", "set-aside", ALL);
    // This file may have been a log, and had the newest transactions.
    let unknown = with(|dir| dir.put("log.d", b"Notes of an operator"));
    check(unknown, "damaged-log", "restore", ALL);
    let dangling =
        with(|dir| std::os::unix::fs::symlink("/nowhere/log.d", dir.path("log.d")).unwrap());
    check(dangling, "unreadable-file", "restore", ALL);
}

/// The doctor must find these kinds, and leave everything to the operator.
#[track_caller]
fn check_unread(directory: Directory, kinds: &str) {
    let diagnosis = diagnose(&directory);
    assert!(diagnosis.severity() > Severity::Note);
    assert_eq!(codes(&diagnosis, 0).1, ["inspect-files"]);
    check(directory, kinds, "inspect-files", 0);
}

#[test]
fn data_under_a_name_that_no_server_reads_stop_all_repairs() {
    for name in ["log.", "log.-1", "log.xyz", "log.a~", "my.log", "snapshot.a.tmp", "../log.a"] {
        check_unread(with(|dir| dir.rename("log.a", name)), "unread-data");
    }
    check_unread(with(|dir| dir.rename("snapshot.9", "snapshot.old")), "unread-data");
    check_unread(with(|dir| dir.put("log.old.gz", gzip(&dir.read("log.a")))), "unread-data");
    check_unread(with(|dir| dir.put("log.a.gz", gzip(&dir.read("log.a")))), "log-copy");
    // Somebody has renamed it because a start refused it.
    let refused = with(|dir| dir.change("log.a", |log| log[0] = b'x'));
    refused.rename("log.a", "log.a-broken");
    check_unread(refused, "unread-data");
    // Without the old log the doctor would offer to give up all that follows the gap.
    let gap = with(|dir| dir.remove(&["snapshot.9"]));
    gap.rename("log.6", "log.old");
    check_unread(gap, "missing-transactions unread-data");
    // Either of the two may be the good one.
    for damaged in ["log.a", "log.a.bak"] {
        let copied = with(|dir| dir.copy("log.a", "log.a.bak"));
        copied.damage(damaged, 1);
        check_unread(
            copied,
            if damaged == "log.a" { "wrong-checksum log-copy" } else { "log-copy" },
        );
    }
}

#[test]
fn data_under_the_name_of_other_data_are_not_set_aside_as_broken() {
    // With the first two a server starts without the last three transactions.
    for (from, to) in [
        ("log.a", "log.3"),
        ("log.a", "snapshot.7"),
        ("log.6", "log.8"),
        ("snapshot.9", "snapshot.9.gz"),
    ] {
        check_unread(with(|dir| dir.rename(from, to)), "wrong-name");
    }
    check_unread(with(|dir| dir.change("snapshot.9", |file| *file = gzip(file))), "wrong-name");
    check_unread(with(|dir| dir.rename("snapshot.9", "log.d")), "damaged-log wrong-name");
}

#[test]
fn other_transactions_under_the_same_zxids_are_no_copy() {
    // Somebody has renamed a log. The server started without its transactions, and went on.
    for (name, kind) in [("log.3", "wrong-name"), ("log.a.old", "log-copy"), ("old", "unread-data")]
    {
        let directory = with(|dir| dir.rename("log.a", "aside"));
        let mut writer = Writer::new(&directory.data_dir(), Checked);
        writer.append_with(4, "later", 0);
        writer.files.close().unwrap();
        directory.rename("aside", name);
        check_unread(directory, kind);
    }
}

#[test]
fn data_in_another_folder_make_no_new_server() {
    for folder in ["version-2/version-2", "data/version-2", ""] {
        let directory = sound();
        let folder = directory.data_dir().join(folder);
        fs::create_dir_all(&folder).unwrap();
        for name in directory.backup.keys() {
            fs::rename(directory.path(name), folder.join(name)).unwrap();
        }
        assert_eq!(codes(&diagnose(&directory), 0).0, ["displaced-data"]);
        // A server has started without them.
        directory.put("snapshot.0", &directory.backup["snapshot.0"]);
        check_unread(directory, "displaced-data");
    }
}

#[test]
fn files_that_nobody_reads_or_misses_are_only_named() {
    for name in ["log.6~", "log.old", "copy"] {
        check(with(|dir| dir.copy("log.6", name)), "stray-file", "start", ALL);
    }
    for (name, content) in [("log.txt", "Notes"), ("log.", "")] {
        check(with(|dir| dir.put(name, content)), "stray-file", "start", ALL);
    }
    check(with(|dir| dir.put("notes", "Notes")), "", "start", ALL);
    check(with(|dir| dir.put("../zookeeper.log.1.gz", gzip(b"INFO"))), "", "start", ALL);
}
