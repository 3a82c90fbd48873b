//! `scripts/setup.sh`: how it gets the jars of Java's metrics. A file takes the place of the network,
//! and a few words that of the jars.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use crate::Outcome;

/// Runs commands behind the functions of the script.
fn run(dir: &TempDir, commands: &str) -> Outcome {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/setup.sh");
    let output = Command::new("bash")
        .args(["-c", &format!("set -eu; . '{}'; {commands}", script.display())])
        .current_dir(dir.path())
        .env("ZOOKEEPER_HOME", "given")
        .env("ZOOKEEPER_RELEASES", format!("file://{}", dir.path().join("mirror").display()))
        .env_remove("ZABKEEPER_NO_INSTALL")
        .output()
        .unwrap();
    output.into()
}

#[test]
fn missing_jars_come_from_a_release_with_the_right_digest() {
    if Command::new("curl").arg("--version").output().is_err() {
        crate::skip::skip("there is no curl, and the script would install it");
        return;
    }
    let dir = TempDir::with_prefix("zabkeeper-setup-").unwrap();
    let jar = |folder: &str, name: &str| {
        fs::create_dir_all(dir.path().join(folder)).unwrap();
        fs::write(dir.path().join(folder).join(name), folder).unwrap();
    };
    jar("given/lib", "zookeeper-3.9.4.jar");
    jar("apache-zookeeper-3.9.4-bin/lib", "zookeeper-3.9.4.jar");
    jar("apache-zookeeper-3.9.4-bin/lib", "zookeeper-prometheus-metrics-3.9.4.jar");
    jar("apache-zookeeper-3.9.4-bin/lib", "simpleclient_common-0.9.0.jar");
    fs::create_dir_all(dir.path().join("target")).unwrap();
    let archive = "mirror/zookeeper-3.9.4/apache-zookeeper-3.9.4-bin.tar.gz";
    let pack =
        format!("mkdir -p $(dirname {archive}); tar -czf {archive} apache-zookeeper-3.9.4-bin");
    assert_eq!(run(&dir, &pack).code, 0);

    // It is not Apache's.
    let refused = run(&dir, "ensure_metrics_provider \"$PWD/target\"");
    assert!(refused.code != 0 && refused.stderr.contains("did NOT match"), "{refused:?}");
    assert_eq!(fs::read_dir(dir.path().join("target")).unwrap().count(), 0);

    let digest = format!("zookeeper_release_sha512=$(sha512sum {archive} | cut -d ' ' -f1)");
    // A relative ZOOKEEPER_HOME is linked to as well.
    let ensure = "ensure_zookeeper \"$PWD/target\"; ensure_metrics_provider \"$PWD/target\"
                  cat \"$ZOOKEEPER_HOME\"/lib/*.jar";
    let taken = run(&dir, &format!("{digest}; {ensure}"));
    let release = "apache-zookeeper-3.9.4-bin/lib";
    assert_eq!(taken.stdout, format!("{release}given/lib{release}"), "{taken:?}");
    assert_eq!(fs::read_dir(dir.path().join("given/lib")).unwrap().count(), 1);
    // What is there is not fetched again.
    fs::remove_dir_all(dir.path().join("mirror")).unwrap();
    let again = run(&dir, ensure);
    assert_eq!((again.code, again.stdout), (0, taken.stdout), "{}", again.stderr);
}
