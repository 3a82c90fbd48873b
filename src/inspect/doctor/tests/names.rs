//! Files under wrong names, and copies beside the server's files.

use std::fs;

use super::alone::{ALL, carry_out, check, gzip, in_record, sound, with};
use super::directory::{Directory, Writer, codes, diagnose, records};
use crate::persistence::StreamMode::Checked;

#[test]
fn copies_and_foreign_files_can_go() {
    check(with(|dir| dir.copy("log.6", "log.6.bak")), "log-copy", "set-aside", ALL);
    check(with(|dir| dir.copy("log.6", "log.7")), "log-copy", "set-aside", ALL);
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

#[test]
fn a_copy_that_cannot_be_read_may_have_more() {
    let packed = |dir: &Directory| dir.put("log.a.gz", gzip(&dir.read("log.a")));
    check(with(packed), "log-copy", "compare-logs", ALL);
    let damaged = |dir: &Directory| {
        dir.copy("log.6", "log.6.bak");
        dir.change("log.6.bak", in_record(1, |log, offset| log[offset + 60] ^= 4));
    };
    check(with(damaged), "log-copy", "compare-logs", ALL);
}

#[test]
fn files_that_no_server_reads_get_their_names_back_if_they_are_missed() {
    for name in ["log.", "log.-1", "log.xyz", "log.10000000000000000", "log.a~", "my.log", "a.tmp"]
    {
        check(with(|dir| dir.rename("log.a", name)), "wrong-name", "rename", ALL);
    }
    let packed = |dir: &Directory| {
        dir.change("log.a", |log| *log = gzip(log));
        dir.rename("log.a", "log.old.gz");
    };
    let diagnosis = diagnose(&[&with(packed)]);
    assert_eq!(codes(&diagnosis, 0), (vec!["packed-log"], vec!["unpack"]));
    // A start needs both, and without the older one it has a gap.
    let two = |dir: &Directory| {
        dir.remove(&["snapshot.9"]);
        dir.rename("log.6", "log.old");
        dir.rename("log.a", "log.new");
    };
    check(with(two), "wrong-name", "rename", ALL);
    let older = |dir: &Directory| {
        dir.remove(&["snapshot.9"]);
        dir.rename("log.6", "log.old");
    };
    check(with(older), "missing-transactions wrong-name", "rename", ALL);
    let snapshot = |name: &'static str| {
        with(move |dir| {
            dir.remove(&["snapshot.0", "snapshot.5", "log.1", "log.6"]);
            dir.rename("snapshot.9", name);
        })
    };
    check(snapshot("snapshot.old"), "no-snapshot wrong-name", "rename", ALL);
    check(snapshot("snapshot.9.gz"), "no-snapshot wrong-name", "rename", ALL);
    // The only good copy of a damaged log.
    let copied = |name: &'static str| {
        with(move |dir| {
            dir.copy("log.a", name);
            dir.change("log.a", in_record(1, |log, offset| log[offset + 60] ^= 4));
        })
    };
    check(copied("log.a~"), "wrong-checksum wrong-name", "rename", ALL);
    check(copied("log.a.bak"), "wrong-checksum wrong-name", "rename", ALL);
}

#[test]
fn a_copy_with_the_same_damage_and_right_checksums_is_no_repair() {
    for name in ["log.a.bak", "log.a.fixed", "log.old"] {
        let directory = with(|dir| {
            dir.change("log.a", in_record(1, |log, offset| log[offset + 12 + 60] ^= 4));
            dir.copy("log.a", name);
            dir.change(name, |log| {
                let offsets = records(log);
                let sum = simd_adler32::adler32(&&log[offsets[1] + 12..offsets[2] - 1]);
                log[offsets[1]..offsets[1] + 8].copy_from_slice(&i64::from(sum).to_be_bytes());
            });
        });
        let (kinds, repairs) = codes(&diagnose(&[&directory]), 0);
        assert_eq!((kinds[0], repairs), ("wrong-checksum", vec!["restore"]), "{name}");
    }
}

#[test]
fn a_log_and_a_snapshot_with_exchanged_names_are_both_found() {
    let exchanged = with(|dir| {
        let (snapshot, log) = (dir.read("snapshot.5"), dir.read("log.a"));
        dir.put("snapshot.5", log);
        dir.put("log.a", snapshot);
    });
    for repair in ["restore", "rename"] {
        let diagnosis = diagnose(&[&exchanged]);
        assert_eq!(codes(&diagnosis, 0).1, [repair]);
        assert!(carry_out(&diagnosis, &exchanged));
    }
    assert_eq!(exchanged.start().unwrap(), exchanged.state(ALL));
}

#[test]
fn logs_with_exchanged_names_get_their_own() {
    let exchange = |dir: &Directory, one: &str, other: &str| {
        dir.rename(one, "between");
        dir.rename(other, one);
        dir.rename("between", other);
    };
    check(with(|dir| exchange(dir, "log.6", "log.a")), "wrong-name", "exchange", ALL);
    let gap = |dir: &Directory| {
        dir.remove(&["snapshot.5", "snapshot.9"]);
        exchange(dir, "log.1", "log.6");
    };
    check(with(gap), "wrong-name", "exchange", ALL);
}

#[test]
fn data_beside_their_place_are_put_there() {
    let nest = |dir: &Directory, folder: &str| {
        let (data, place) = (dir.data_dir(), dir.path(""));
        fs::rename(&place, data.join("away")).unwrap();
        fs::create_dir_all(data.join(folder)).unwrap();
        fs::rename(data.join("away"), data.join(folder).join("version-2")).unwrap();
    };
    let spread = |dir: &Directory, _: &str| {
        for entry in fs::read_dir(dir.path("")).unwrap() {
            let entry = entry.unwrap();
            fs::rename(entry.path(), dir.data_dir().join(entry.file_name())).unwrap();
        }
        fs::remove_dir(dir.path("")).unwrap();
    };
    type Displace = dyn Fn(&Directory, &str);
    let ways: [(&Displace, &str); 3] = [(&nest, "version-2"), (&nest, "data"), (&spread, "")];
    for (displace, folder) in ways {
        let displaced = with(|dir| displace(dir, folder));
        check(displaced, "displaced-data", "move-data", ALL);
        // A server has started without them.
        let started = with(|dir| {
            displace(dir, folder);
            fs::create_dir_all(dir.path("")).unwrap();
            dir.put("snapshot.0", &dir.backup["snapshot.0"]);
        });
        check(started, "displaced-data", "move-data", ALL);
    }
}

#[test]
fn files_that_nobody_reads_or_misses_are_only_named() {
    for name in ["log.6~", "log.old", "copy"] {
        check(with(|dir| dir.copy("log.6", name)), "stray-file", "start", ALL);
        check(with(|dir| dir.copy("snapshot.9", name)), "stray-file", "start", ALL);
    }
    for (name, content) in
        [("log.txt", &b"Notes"[..]), ("log.", b""), ("snapshot.tar.gz", b"\x1f\x8b")]
    {
        check(with(|dir| dir.put(name, content)), "stray-file", "start", ALL);
    }
    check(with(|dir| dir.put("notes", "Notes")), "", "start", ALL);
}

#[test]
fn a_renamed_log_gets_its_name_back() {
    check(with(|dir| dir.rename("log.6", "log.8")), "wrong-name", "rename", ALL);
    // A server reads an older log in its place, and serves without the last three transactions.
    check(with(|dir| dir.rename("log.a", "log.3")), "wrong-name", "rename", ALL);
    let unread = with(|dir| {
        dir.remove(&["snapshot.9"]);
        dir.rename("log.6", "log.c");
    });
    check(unread, "wrong-name", "rename", ALL);
}

#[test]
fn a_log_never_takes_the_place_of_another_one() {
    // Somebody has renamed a log. The server started without its transactions, and went on.
    for (name, count) in [("log.3", 2), ("log.3", 4), ("log.a.old", 2), ("log.old", 2)] {
        let mut directory = sound();
        let whole = directory.path("aside");
        fs::rename(directory.path("log.a"), &whole).unwrap();
        let mut writer = Writer::new(&directory.data_dir(), Checked);
        writer.append_with(count, "later", 0);
        writer.files.close().unwrap();
        directory.digests.extend(writer.digests);
        fs::rename(whole, directory.path(name)).unwrap();
        check(directory, "log-copy", "compare-logs", ALL - 3 + count as i64);
    }
}
