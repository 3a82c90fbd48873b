//! Compares the tools that read snapshots, and the one that removes them, with Java's.

use crate::session::{Files, check, java, run, stored, zabkeeper};
use crate::support::server::{Setup, Target, TestServer, targets};

fn files() -> Files {
    let mut files: Files = ["plain/snapshot.0", "plain/snapshot.f", "gz/snapshot.12.gz"]
        .iter()
        .map(|name| {
            let (_, last) = name.split_once('/').unwrap();
            (last.to_owned(), stored(&format!("golden/storage/{name}")))
        })
        .collect();
    let snappy = stored("golden/storage/snappy/snapshot.13.snappy");
    files.push(("snapshot.13.snappy".to_owned(), snappy));
    files.push(("snapshot.272.gz".to_owned(), stored("tools/files/snapshot.272.gz")));
    files
}

#[test]
fn snapshots_of_every_release_and_compression_are_printed() {
    check(
        "formatter",
        &files(),
        &[
            run("snapshot-formatter snapshot.f"),
            run("snapshot-formatter -d snapshot.12.gz"),
            run("snapshot-formatter -json snapshot.13.snappy"),
            run("snapshot-formatter -json snapshot.272.gz"),
        ],
    );
}

#[test]
fn mistakes_are_answered_as_in_java() {
    let mut files = files();
    files.push(("log.1".to_owned(), stored("golden/storage/plain/log.1")));
    files.push(("dir/file".to_owned(), Vec::new()));
    files.push(("snapshot.1".to_owned(), stored("golden/storage/plain/snapshot.f")[..500].into()));
    check(
        "snapshot_usage",
        &files,
        &[
            run("snapshot-formatter"),
            run("snapshot-formatter snapshot.f -d"),
            run("snapshot-formatter -d -json snapshot.f"),
            run("snapshot-formatter snapshot.a"),
            run("snapshot-formatter dir"),
            run("snapshot-formatter log.1").fails(),
            run("snapshot-formatter snapshot.1").fails(),
            run("snapshot-recursive-summary snapshot.f /"),
            run("snapshot-recursive-summary snapshot.f / all"),
            run("snapshot-recursive-summary snapshot.f /missing 0").fails(),
            run("snapshot-comparer -l snapshot.0"),
            run("snapshot-comparer -l snapshot.0 -r snapshot.f -b many -n 0").fails(),
        ],
    );
}

#[test]
fn subtrees_are_summed_up() {
    check(
        "summary",
        &files(),
        &[
            run("snapshot-recursive-summary snapshot.f / 0"),
            run("snapshot-recursive-summary snapshot.272.gz / 1"),
            run("snapshot-recursive-summary snapshot.272.gz / -1"),
            run("snapshot-recursive-summary snapshot.f '' 0"),
            run("snapshot-recursive-summary snapshot.f /a 0"),
            run("snapshot-recursive-summary snapshot.f /a/c 0"),
        ],
    );
}

#[test]
fn two_snapshots_are_compared() {
    check(
        "comparer",
        &files(),
        &[
            run("snapshot-comparer -l snapshot.0 -r snapshot.f -b 0 -n 0"),
            run("snapshot-comparer -l snapshot.f -r snapshot.13.snappy -b 1 -n 1 -d"),
            run("snapshot-comparer -l snapshot.f -r snapshot.12.gz -b 0 -n 5 -i")
                .typing("\n/a\n/nothing\n7\nx\n2\n\n\n"),
            run("snapshot-comparer -l snapshot.f -r snapshot.12.gz -b 0 -n 5 -i")
                .typing("\n")
                .fails(),
        ],
    );
}

#[test]
fn what_newer_snapshots_make_superfluous_is_removed() {
    let snapshot = stored("golden/storage/plain/snapshot.f");
    let log = stored("golden/storage/plain/log.1");
    let mut files: Files = Vec::new();
    for zxid in [1, 4, 6, 8, 9] {
        files.push((format!("snaps/version-2/snapshot.{zxid}"), snapshot.clone()));
    }
    files.push(("logs/version-2/log.1".to_owned(), log.clone()));
    let lines = [
        run("purge-txn-log"),
        run("purge-txn-log logs -n 2"),
        run("purge-txn-log logs -n some"),
        run("purge-txn-log logs snaps -m 3"),
        run("purge-txn-log nowhere -n 3"),
        run("purge-txn-log logs snaps -n 5"),
    ];
    check("purge_usage", &files, &lines);
    for zxid in [2, 3, 5, 7] {
        files.push((format!("logs/version-2/log.{zxid}"), log.clone()));
    }
    check("purge", &files, &[run("purge-txn-log logs snaps -n 3")]);
}

#[test]
fn the_client_for_four_letter_words_prints_answers_as_java_does() {
    let server = TestServer::start(
        Target::Zabkeeper,
        &Setup::new(&["4lw.commands.whitelist=ruok,conf"], &[]),
    );
    for (word, part) in [("ruok", "imok\n"), ("conf", "tickTime=500\n"), ("stat", "whitelist.\n")] {
        let line = run(&format!("four-letter-word 127.0.0.1 {} {word}", server.addr().port()));
        let ours = zabkeeper(server.dir(), &line);
        assert!(String::from_utf8_lossy(&ours.stdout).contains(part), "{word}: {ours:?}");
        assert_eq!(ours.status.code(), Some(i32::from(word == "stat")), "{word}: {ours:?}");
        if targets().contains(&Target::Java) {
            let theirs = java(server.dir(), &line);
            assert_eq!((ours.stdout, Some(0)), (theirs.stdout, theirs.status.code()), "{word}");
        }
    }
}
