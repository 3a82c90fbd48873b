//! Installs the archive, the Debian packages and the entry point of the container image in a fresh Debian, and
//! uses them there as the documentation says.
//!
//! `scripts/package.sh` packages the binary of the tests. The tests need root, for a root directory and mounts
//! of their own, and the Debian that `scripts/setup.sh` makes. Without these they are skipped, unless
//! `ZABKEEPER_REQUIRE_DEBIAN` is 1.
#![expect(clippy::unwrap_used, reason = "a test: failing is its work")]

mod archive;
mod bitnami;
#[path = "../support/certificates.rs"]
#[allow(dead_code, reason = "the tests of TLS use the rest")]
mod certificates;
mod container;
mod debian;
mod image;
mod operator;
#[path = "../support/skip.rs"]
mod skip;
mod tree;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;

/// The directory with the packages, made once for all tests.
static PACKAGES: LazyLock<PathBuf> = LazyLock::new(|| {
    let output = Path::new(env!("CARGO_TARGET_TMPDIR")).join("packages");
    let mut package = Command::new(source("scripts/package.sh"));
    package.args(["--quick", "--binary", env!("CARGO_BIN_EXE_zabkeeper"), "--output"]);
    let made = package.arg(&output).env("ZABKEEPER_NO_INSTALL", "1").stdin(Stdio::null()).output();
    let made = made.unwrap();
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    output
});

/// A file of the source tree.
fn source(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

/// The only package whose name has this beginning and end.
fn package(beginning: &str, end: &str) -> PathBuf {
    let names = std::fs::read_dir(&*PACKAGES).unwrap().map(|entry| entry.unwrap().path());
    let is_meant = |path: &PathBuf| {
        let name = path.file_name().unwrap().to_string_lossy();
        name.starts_with(beginning) && name.ends_with(end)
    };
    let found: Vec<PathBuf> = names.filter(is_meant).collect();
    assert_eq!(found.len(), 1, "{beginning}…{end}: {found:?}");
    found.into_iter().next().unwrap()
}

/// The output of a command that must succeed.
fn output(command: &mut Command) -> String {
    let output = command.stdin(Stdio::null()).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {}\n{text}\n{errors}", output.status);
    text
}
