//! The Java client: scenarios in `java/ClientScenarios.java`, and one-shots of `zkCli`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

use zabkeeper::compare::launch::class_path;

use crate::support::server::{java_command, java_home, targets};
use crate::{LOGIN, SHARED, run, skip};

/// The directory of the compiled scenarios.
fn classes(home: &Path) -> Option<&'static Path> {
    static CLASSES: OnceLock<Option<PathBuf>> = OnceLock::new();
    let classes = CLASSES
        .get_or_init(|| {
            let classes = Path::new(env!("CARGO_TARGET_TMPDIR")).join("interop-classes");
            std::fs::create_dir_all(&classes).unwrap();
            let source = Path::new(env!("CARGO_MANIFEST_DIR"))
                .join("tests/interop/java/ClientScenarios.java");
            if Command::new("javac").arg("-version").output().is_err() {
                return None;
            }
            let mut javac = Command::new("javac");
            javac.arg("-cp").arg(class_path(home)).arg("-d").arg(&classes).arg(source);
            let (done, output) = run(&mut javac, Duration::from_secs(120));
            assert!(done, "javac: {output}");
            Some(classes)
        })
        .as_deref();
    if classes.is_none() {
        skip("the Java client's scenarios", "there is no javac");
    }
    classes
}

#[test]
fn scenarios_of_the_java_client() {
    let scenarios = [
        "asyncPipeline",
        "watches",
        "persistentWatches",
        "multi",
        "reconnectSetsWatchesAgain",
        "modes",
        "syncAndWhoAmI",
        "expiredSession",
        "readOnlyCapable",
    ];
    run_scenarios(&scenarios, &[]);
}

#[test]
fn java_client_authenticates_by_sasl() {
    // Java's clients use DIGEST-MD5 only without this mode.
    run_scenarios(&["saslDigest"], &[&format!("-D{LOGIN}"), "-Dzookeeper.fips-mode=false"]);
}

fn run_scenarios(scenarios: &[&str], flags: &[&str]) {
    let Some(client) = JavaClient::find() else { return };
    for &target in targets() {
        eprintln!("with {target}:");
        client.run_scenarios(&SHARED.server(target).connect_string(), scenarios, flags);
    }
}

/// The Java client with its scenarios.
pub struct JavaClient {
    home: &'static Path,
    classes: &'static Path,
}

impl JavaClient {
    /// `None`, with the reason, if there is no Java, or another one.
    pub fn find() -> Option<JavaClient> {
        let home = java_home()?;
        Some(JavaClient { home, classes: classes(home)? })
    }

    /// Runs scenarios with the server at this address. `flags` are for the JVM.
    pub fn run_scenarios(&self, address: &str, scenarios: &[&str], flags: &[&str]) {
        let mut java = java_command(self.home);
        java.arg("-cp").arg(format!("{}:{}", class_path(self.home), self.classes.display()));
        java.args(flags).args(["-Dzk.log.level=error", "ClientScenarios", address]).args(scenarios);
        let (_, output) = run(&mut java, Duration::from_secs(150));
        for scenario in scenarios {
            assert!(output.contains(&format!("{scenario}: ok")), "{scenario}\n{output}");
        }
    }
}

/// The lines that a zkCli one-shot prints, without its greeting and log.
pub fn zk_cli(home: &Path, connect_string: &str, command: &[&str]) -> Vec<String> {
    let mut java = java_command(home);
    java.arg("-Dzk.log.level=off").arg("org.apache.zookeeper.ZooKeeperMain");
    java.args(["-server", connect_string]).args(command);
    let (_, output) = run(&mut java, Duration::from_secs(60));
    output
        .lines()
        .filter(|line| {
            !line.is_empty()
                && !line.starts_with("Connecting to ")
                && !line.starts_with("WATCHER::")
                && !line.starts_with("WatchedEvent ")
                && !line.contains(" [main:")
                && !line.contains("SLF4J")
        })
        .map(|line| {
            // Mask the values that differ between two servers: zxids, times, sessions.
            match line.split_once(" = ") {
                Some((key, value)) if value.starts_with("0x") && value != "0x0" => {
                    format!("{key} = 0x#")
                }
                Some((key, _)) if key.ends_with("time") => format!("{key} = #"),
                _ => line.to_owned(),
            }
        })
        .collect()
}

#[test]
#[ignore = "a long story: scripts/test.sh --all"]
fn zk_cli_prints_the_same() {
    let Some(home) = java_home() else { return };
    let commands: &[&[&str]] = &[
        &["create", "/cli", "data"],
        &["create", "-s", "/cli/seq-", "x"],
        &["get", "-s", "/cli"],
        &["set", "-s", "/cli", "more"],
        &["stat", "/cli"],
        &["ls", "-R", "/cli"],
        &["getAcl", "/cli"],
        &["setquota", "-N", "5", "/cli"],
        &["listquota", "/cli"],
        &["getAllChildrenNumber", "/cli"],
        &["delete", "/cli"],
        &["deleteall", "/cli"],
        &["get", "/cli"],
    ];
    let mut expected: Option<Vec<Vec<String>>> = None;
    for &target in targets() {
        let connect_string = SHARED.server(target).connect_string();
        let seen: Vec<Vec<String>> =
            commands.iter().map(|command| zk_cli(home, &connect_string, command)).collect();
        assert!(seen[2].iter().any(|line| line == "data"), "{target}: {seen:?}");
        assert!(seen[0].iter().any(|line| line.contains("Created /cli")), "{target}: {seen:?}");
        match &expected {
            None => expected = Some(seen),
            Some(expected) => {
                for ((command, expected), seen) in commands.iter().zip(expected).zip(&seen) {
                    assert_eq!(seen, expected, "{target}: {command:?}");
                }
            }
        }
    }
}
