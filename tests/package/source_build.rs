//! Building from the source: the package that `cargo install` chooses, other systems than Linux, and the commit
//! in the version line. Nothing here compiles the product.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use crate::{output, source};

/// Runs a script in a directory, with a git that has no user's settings and a target directory of its own.
fn sh(dir: &Path, script: &str) -> String {
    let mut shell = Command::new("sh");
    shell.args(["-ec", script]).current_dir(dir).env("SOURCE", source("."));
    shell.env("CARGO", env!("CARGO")).env("CARGO_TARGET_DIR", dir.join("target"));
    shell.env("GIT_CONFIG_GLOBAL", "/dev/null").env_remove("ZABKEEPER_BUILD_COMMIT");
    for role in ["AUTHOR", "COMMITTER"] {
        shell.env(format!("GIT_{role}_NAME"), "test").env(format!("GIT_{role}_EMAIL"), "test");
    }
    output(&mut shell).trim().to_owned()
}

#[test]
fn cargo_install_finds_one_package() {
    if crate::skip::lacks(&["git"]) {
        return;
    }
    let dir = TempDir::new().unwrap();
    // cargo refuses to replace a foreign binary as soon as it has chosen the package.
    let said = sh(
        dir.path(),
        r#"git init -q repository; mkdir -p home/bin; touch home/bin/zabkeeper
           git --git-dir=repository/.git --work-tree="$SOURCE" add --all
           git -C repository commit -q -m all
           ! CARGO_HOME="$PWD/home" "$CARGO" install --locked --git "file://$PWD/repository" 2>&1"#,
    );
    assert!(said.contains("binary `zabkeeper` already exists"), "{said}");
}

#[test]
fn other_systems_get_one_error() {
    let dir = TempDir::new().unwrap();
    for target in ["aarch64-apple-darwin", "x86_64-unknown-freebsd"] {
        let build = r#"! "$CARGO" build --locked --manifest-path "$SOURCE/Cargo.toml""#;
        let said = sh(dir.path(), &format!("{build} --color never --target {target} 2>&1"));
        let errors: Vec<&str> = said.lines().filter(|line| line.starts_with("error")).collect();
        // The second line is cargo's summary.
        assert!(errors.len() == 2 && errors[0].contains("runs on Linux only"), "{said}");
        assert_eq!(
            said.matches("Compiling").count(),
            said.matches("Compiling zabkeeper").count(),
            "{said}"
        );
    }
}

/// Our build script in a program that only prints the commit.
#[test]
fn the_version_names_the_commit_of_the_sources() {
    if crate::skip::lacks(&["git"]) {
        return;
    }
    let dir = TempDir::new().unwrap();
    let sh = |script: &str| sh(dir.path(), script);
    sh(r#"git init -q tree; cd tree; mkdir src packaging
          cp "$SOURCE/build.rs" "$SOURCE/.gitattributes" .; echo '$Format:%H %ct$' >packaging/commit"#);
    let manifest = "[package]\nname = 'shown'\nedition = '2024'\n[workspace]\n";
    fs::write(dir.path().join("tree/Cargo.toml"), manifest).unwrap();
    let program = r#"fn main() { print!("{}", env!("ZABKEEPER_COMMIT_SUFFIX")) }"#;
    fs::write(dir.path().join("tree/src/main.rs"), program).unwrap();
    sh(r#"cd tree; "$CARGO" generate-lockfile --offline; git add --all"#);
    let commit = || {
        let hash = sh("cd tree; git commit -q -a --allow-empty -m next; git rev-parse HEAD");
        format!("-g{}", &hash[..12])
    };
    let run = |folder: &str, flags: &str| sh(&format!(r#"cd {folder}; "$CARGO" run -q {flags}"#));

    let first = commit();
    assert_eq!(run("tree", ""), first);
    sh("git -C tree pack-refs --all");
    assert_eq!(run("tree", "--release"), first);
    let second = commit();
    assert_eq!(run("tree", "--release"), second);
    assert_eq!(run("tree", ""), first, "a commit alone builds nothing in development");
    sh("echo >>tree/src/main.rs");
    assert_eq!(run("tree", ""), format!("{second}-dirty"));
    assert_eq!(run("tree", "--release"), format!("{second}-dirty"));
    let third = commit();
    assert_eq!(run("tree", "--release"), third);

    // Inside another repository, which must not count.
    sh("cd tree; git archive --prefix=archive/ HEAD | tar -x -m");
    commit();
    assert_eq!(run("tree/archive", ""), third);
    sh("cp tree/packaging/commit tree/archive/packaging");
    assert_eq!(run("tree/archive", ""), "");

    let last = commit();
    let installed = sh(r#"mkdir broken; ln -s /bin/false broken/git
        unset CARGO_TARGET_DIR
        PATH="$PWD/broken:$PATH" CARGO_HOME="$PWD/home" "$CARGO" install -q --debug --git "file://$PWD/tree"
        home/bin/shown"#);
    assert_eq!(installed, last, "cargo needs no git");
}

#[test]
fn the_version_names_the_kind_of_build() {
    let dir = TempDir::new().unwrap();
    let script = r#"mkdir src; cp "$SOURCE/build.rs" .
        echo 'fn main() { println!(env!("ZABKEEPER_BUILD")) }' >src/main.rs
        printf '[package]\nname = "shown"\nedition = "2024"\n' >Cargo.toml
        printf '[workspace]\n[profile.dist]\ninherits = "release"\n' >>Cargo.toml
        for profile in release dist; do "$CARGO" run -q --profile $profile; done"#;
    assert_eq!(sh(dir.path(), script), "release (quick to compile)\ndist (fully optimised)");
}
