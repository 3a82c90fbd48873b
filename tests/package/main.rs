//! Installs the archive, the Debian packages and the entry point of the container image in a fresh Debian, and
//! uses them there as the documentation says. Also tests the other ways to get the product: a build from the
//! source, and the library.
//!
//! `scripts/package.sh` packages the binary of the tests. The tests need root, for a root directory and mounts
//! of their own, and the Debian that `scripts/lib/setup.sh` makes. Without these they are skipped, unless
//! `ZABKEEPER_REQUIRE_DEBIAN` is 1.

mod archive;
mod bitnami;
#[path = "../support/certificates.rs"]
#[allow(dead_code, reason = "the tests of TLS use the rest")]
mod certificates;
mod confluent;
mod container;
mod debian;
#[path = "../support/executable.rs"]
mod executable;
#[path = "../support/guide.rs"]
#[expect(dead_code, reason = "the commands run in a tree")]
mod guide;
mod image;
mod interface;
mod library;
mod migration;
mod operator;
mod release_build;
#[path = "../support/skip.rs"]
mod skip;
mod source_build;
mod tree;
#[path = "../support/wait.rs"]
mod wait;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;

/// The directory with the packages, made once for all tests.
static PACKAGES: LazyLock<PathBuf> = LazyLock::new(|| {
    let output = Path::new(env!("CARGO_TARGET_TMPDIR")).join("packages");
    let _ = fs::remove_dir_all(&output); // Packages of an earlier version, if there are any.
    let mut package = Command::new(source("scripts/package.sh"));
    let binary = std::env::var_os("ZABKEEPER_TEST_BINARY");
    let binary = binary.unwrap_or(env!("CARGO_BIN_EXE_zabkeeper").into());
    package.args(["--quick", "--binary"]).arg(binary).arg("--output");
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
    let names = fs::read_dir(&*PACKAGES).unwrap().map(|entry| entry.unwrap().path());
    let is_meant = |path: &PathBuf| {
        let name = path.file_name().unwrap().to_string_lossy();
        name.starts_with(beginning) && name.ends_with(end)
    };
    let found: Vec<PathBuf> = names.filter(is_meant).collect();
    assert_eq!(found.len(), 1, "{beginning}…{end}: {found:?}");
    found.into_iter().next().unwrap()
}

/// Checks an installed manual: it has all files, links lead somewhere, and commands name installed scripts.
/// `docs` is its folder for the files of `docs/`.
fn check_manual(home: &Path, docs: &str) {
    let files = |folder: &Path| {
        let names = output(Command::new("find").args([".", "-type", "f"]).current_dir(folder));
        names.lines().map(PathBuf::from).collect::<Vec<_>>()
    };
    for file in files(&source("docs")) {
        assert!(file.ends_with("README.md") || home.join(docs).join(&file).exists(), "{file:?}");
    }
    let read = |page: PathBuf| fs::read_to_string(page).unwrap();
    assert!(read(home.join(docs).join("index.md")).starts_with("# The zabkeeper manual\n"));
    assert!(read(home.join("README.md")).starts_with("# zabkeeper\n"));
    for page in ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "CHANGELOG.md"] {
        assert!(home.join(page).exists(), "{page}");
    }
    let mut links = 0;
    for page in files(home).iter().filter(|file| file.extension().is_some_and(|end| end == "md")) {
        let text = fs::read_to_string(home.join(page)).unwrap();
        for after in text.split("](").skip(1) {
            let target = after.split([')', '#']).next().unwrap();
            if !target.is_empty() && !target.contains(':') {
                let path = home.join(page).with_file_name(target);
                assert!(path.exists(), "{page:?}: dead link to {target}");
                links += 1;
            }
        }
        for (at, _) in text.match_indices("scripts/zk") {
            // Other projects have such paths too.
            assert!(text[..at].ends_with('/'), "{page:?} names a script of the source tree");
        }
    }
    assert!(links > 20, "{links}");
}

/// A script for `sh` that starts a local cluster in `dir`, asks it, and removes it.
fn cluster_script(script: &str, dir: &str) -> String {
    format!(
        "trap '{script} clean --dir {dir}' EXIT
         {script} start -n 3 --dir {dir} >&2
         {script} status --dir {dir}
         trap - EXIT; {script} clean --dir {dir} >&2; test ! -e {dir}"
    )
}

/// The output of a command that must succeed.
fn output(command: &mut Command) -> String {
    let output = command.stdin(Stdio::null()).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {}\n{text}\n{errors}", output.status);
    text
}
