//! The release, built as the first stage of the Dockerfile builds it.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use crate::{output, source};

/// The largest binary without debug information that people should have to download.
const BINARY_BYTES_MAX: u64 = 26_000_000;

#[test]
#[ignore = "builds the release: scripts/test.sh --all"]
fn the_first_stage_of_the_image_builds_a_binary_within_its_budget() {
    let dockerfile = fs::read_to_string(source("packaging/docker/Dockerfile")).unwrap();
    let dockerfile = dockerfile.replace("\\\n", " ");
    let step = dockerfile.lines().find_map(|line| line.strip_prefix("RUN /source/")).unwrap();
    let root = TempDir::new().unwrap();
    let mut shell = Command::new("sh");
    shell.arg("-ec").arg(format!(r#""$0"/{}"#, step.replace(" /", " ./"))).arg(source("."));
    shell.env("CARGO_TARGET_DIR", Path::new(env!("CARGO_TARGET_TMPDIR")).parent().unwrap());
    // The build script of ring watches what cargo has set for this test. With those variables, a
    // release that is already built would be built again.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if ["CARGO_PKG_", "CARGO_MANIFEST_", "OUT_DIR"].iter().any(|it| text.starts_with(it)) {
            shell.env_remove(&name);
        }
    }
    output(shell.current_dir(root.path()));

    let binary = root.path().join("zabkeeper/bin/zabkeeper");
    assert!(output(Command::new(&binary).arg("version")).contains(env!("CARGO_PKG_VERSION")));
    let build = Command::new(&binary).arg("version").output().unwrap().stderr;
    assert_eq!(String::from_utf8_lossy(&build), "Build: dist (fully optimised)\n");
    let bytes = binary.metadata().unwrap().len();
    assert!(bytes <= BINARY_BYTES_MAX, "{bytes} bytes");
}
