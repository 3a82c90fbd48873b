//! Every script works from any directory, through links, with blanks in paths, in an environment with
//! `set -u`, and as another user; and says what is missing.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tempfile::TempDir;

use crate::Outcome;
use crate::executable::write_script;

/// `nobody`.
const ANOTHER_USER: u32 = 65534;

/// An installation with a dummy in the place of the product, which prints its arguments.
struct Installation {
    home: TempDir,
}

impl Installation {
    fn new() -> Installation {
        let home = TempDir::with_prefix("zabkeeper anywhere ").unwrap();
        let bin = home.path().join("my server/scripts");
        let conf = home.path().join("my server/conf");
        for folder in [&bin, &conf, &home.path().join("links"), &home.path().join("my data")] {
            fs::create_dir_all(folder).unwrap();
        }
        for script in scripts() {
            let text = fs::read_to_string(&script).unwrap();
            write_script(&bin.join(script.file_name().unwrap()), &text);
        }
        for folder in ["lib", "dev", "bench"] {
            let original = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts").join(folder);
            symlink(original, bin.join(folder)).unwrap();
        }
        let product = bin.join("zabkeeper");
        fs::write(&product, "#!/bin/sh\nfor word; do printf '%s\\n' \"$word\"; done\n").unwrap();
        let config = format!("dataDir={}\nclientPort=1\n", home.path().join("my data").display());
        fs::write(conf.join("zoo.cfg"), config).unwrap();
        // Users of such files know variables that may not be set.
        fs::write(conf.join("java.env"), "JVMFLAGS=\"-Da=1 $NOT_SET\"\n").unwrap();
        fs::set_permissions(&product, fs::Permissions::from_mode(0o755)).unwrap();
        fs::set_permissions(home.path(), fs::Permissions::from_mode(0o755)).unwrap();
        fs::set_permissions(home.path().join("my data"), fs::Permissions::from_mode(0o777))
            .unwrap();
        Installation { home }
    }

    /// Runs a script through a link to a relative link, from another directory.
    fn run(&self, name: &str, arguments: &[&str], user: Option<u32>) -> Outcome {
        let links = self.home.path().join("links");
        if !links.join("second").exists() {
            symlink("../my server/scripts", links.join("second")).unwrap();
        }
        let first = links.join(Path::new(name).file_name().unwrap());
        if !first.exists() {
            symlink(format!("second/{name}"), &first).unwrap();
        }
        let mut command = Command::new(&first);
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
        // Every bash that reads this variable runs as after `set -u`.
        command.env("SHELLOPTS", "nounset").current_dir("/").stdin(Stdio::null()).args(arguments);
        if let Some(user) = user {
            command.uid(user).gid(user);
        }
        command.output().unwrap().into()
    }
}

fn scripts() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts");
    let files = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    files.filter(|path| path.extension().is_some_and(|extension| extension == "sh")).collect()
}

/// The scripts for operators that call the product, with arguments, and what the product then gets.
const OPERATORS: [(&str, &[&str], &str); 12] = [
    ("soak.sh", &["--dir", "a b"], "soak\n--dir\na b\n"),
    ("zkCluster.sh", &["start", "--dir", "a b"], "cluster\nstart\n--dir\na b\n"),
    ("zkCli.sh", &["ls", "/"], "cli\nls\n/\n"),
    ("zkTxnLogToolkit.sh", &["a b"], "txn-log-toolkit\na b\n"),
    ("zkSnapShotToolkit.sh", &["a b"], "snapshot-formatter\na b\n"),
    ("zkSnapshotComparer.sh", &["-l", "a"], "snapshot-comparer\n-l\na\n"),
    ("zkSnapshotRecursiveSummaryToolkit.sh", &["a"], "snapshot-recursive-summary\na\n"),
    ("zkCleanup.sh", &["-n", "3"], "purge-txn-log\nDATA\nDATA\n-n\n3\n"),
    (
        "zkServer-initialize.sh",
        &["--myid=7", "--force"],
        "Force enabled, data/txnlog directories will be re-initialized\nUsing myid of 7\n",
    ),
    ("zkServer.sh", &["version"], "version\n"),
    ("zkServer.sh", &["check-config"], "check-config\nCONF\n-Dzookeeper.log.dir=LOGS\n"),
    (
        "zkServer.sh",
        &["stop"],
        "Stopping zookeeper ... no zookeeper to stop (could not find file DATA/zookeeper_server.pid)\n",
    ),
];

#[test]
fn scripts_for_operators_work_from_anywhere() {
    let installation = Installation::new();
    let home = installation.home.path().display().to_string();
    let is_root = rustix::process::geteuid().is_root();
    let users = if is_root { vec![None, Some(ANOTHER_USER)] } else { vec![None] };
    // The first user makes the directory of the logs.
    let logs = installation.home.path().join("my server/logs");
    fs::create_dir(&logs).unwrap();
    fs::set_permissions(&logs, fs::Permissions::from_mode(0o777)).unwrap();
    for user in users {
        for (name, arguments, expected) in OPERATORS {
            let outcome = installation.run(name, arguments, user);
            let expected = expected
                .replace("DATA", &format!("{home}/my data"))
                .replace("CONF", &format!("{home}/my server/conf/zoo.cfg"))
                .replace("LOGS", &format!("{home}/my server/logs"));
            assert_eq!((outcome.code, &*outcome.stdout), (0, &*expected), "{name}: {outcome:?}");
            assert!(!outcome.stderr.contains("unbound"), "{name}: {outcome:?}");
        }
    }
}

#[test]
fn scripts_for_developers_print_their_usage_from_anywhere() {
    let installation = Installation::new();
    let wrong = "--no-such-option";
    for (name, part) in [
        ("dev/check.sh", "Usage: "),
        ("test.sh", "The tests with one command"),
        ("simulate.sh", "usage: scripts/simulate.sh"),
        ("dev/simulate-coverage.sh", "scripts/dev/simulate-coverage.sh [SEEDS]"),
        ("compare-with-java.sh", "Usage: "),
        ("bench/profile.sh", "Usage: "),
        ("dev/optimize.sh", "Usage: "),
        ("bench-vs-java.sh", "Usage: "),
        ("dev/compare-mutants.sh", "compare-mutants.sh [--left SIDE]"),
        ("package.sh", "scripts/package.sh [--binary FILE]"),
    ] {
        let outcome = installation.run(name, &[wrong], None);
        assert!(outcome.code != 0, "{name}: {outcome:?}");
        let text = outcome.stdout.clone() + &outcome.stderr;
        assert!(text.contains(part) && !text.contains("No such file"), "{name}: {outcome:?}");
    }
}

#[test]
fn a_server_of_another_user_is_neither_started_twice_nor_taken_for_ended() {
    if !rustix::process::geteuid().is_root() {
        crate::skip::skip("needs root, to have a process of another user");
        return;
    }
    let installation = Installation::new();
    let mut server = Command::new("sh");
    server.arg0("java").args(["-s", "org.apache.zookeeper.server.quorum.QuorumPeerMain"]);
    let mut server = server.stdin(std::process::Stdio::piped()).spawn().unwrap();
    let pid_file = installation.home.path().join("my data/zookeeper_server.pid");
    fs::write(&pid_file, server.id().to_string()).unwrap();
    let logs = installation.home.path().join("my server/logs");
    fs::create_dir(&logs).unwrap();
    fs::set_permissions(&logs, fs::Permissions::from_mode(0o777)).unwrap();
    let outcome = installation.run("zkServer.sh", &["start"], Some(ANOTHER_USER));
    let running = format!("Starting zookeeper ... already running as process {}.\n", server.id());
    assert_eq!((outcome.code, &*outcome.stdout), (1, &*running), "{outcome:?}");
    let outcome = installation.run("zkServer.sh", &["stop"], Some(ANOTHER_USER));
    let failed = "Stopping zookeeper ... FAILED TO STOP\n";
    assert_eq!((&*outcome.stdout, pid_file.exists()), (failed, true), "{outcome:?}");
    assert!(outcome.stderr.contains("Operation not permitted"), "{outcome:?}");
    server.kill().unwrap();
    server.wait().unwrap();
}
