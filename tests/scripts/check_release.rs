//! `scripts/dev/check-release.sh`, in a small repository whose other scripts and product are stand-ins.

use std::fs;
use std::process::Command;

use tempfile::TempDir;

use crate::Outcome;

/// Notes its call, and then runs the hook of its name, if a test has written one. As `test.sh` it
/// passes the tests that the real sources have.
const STAND_IN: &str = r#"#!/bin/bash
set -e
name=${0##*/}
[[ $name =~ ^(zabkeeper|dpkg-deb)$ ]] || echo "$name" >>"$HOME/calls"
[ ! -e "$HOME/$name.hook" ] || . "$HOME/$name.hook"
case "$name $1" in
"zabkeeper version") echo "3.9.4-zabkeeper-1.0.0-g$(git rev-parse --short=12 HEAD)$suffix, built" ;;
"dpkg-deb --extract") install -D "$HOME/stand-in" "$3/usr/bin/zabkeeper" ;;
"test.sh --")
    grep -rhA 1 '#\[ignore' "$SOURCE/tests/$3" | sed -n "s/^ *fn \(.*\)().*/test \1 ... ${result:-ok}/p" >target/test.log
    printf %s "$skipped" >target/skipped.tsv ;;
"package.sh --output")
    install -D "$0" target/bin/zabkeeper
    install -D /dev/null "$2/zookeeper_1.deb"
    tar -czf "$2/zabkeeper-1.tar.gz" target/bin ;;
esac
"#;

const SET_UP: &str = r#"
    git config --global user.name test; git config --global user.email test@example.org
    git init --quiet .
    install -D {"$SOURCE"/,}scripts/dev/check-release.sh
    for file in ../bin/dpkg-deb .ci/run scripts/{package,simulate,test,test-java-releases,test-kubernetes}.sh; do
        install -D ../stand-in $file
    done
    install -D "$SOURCE/scripts/lib/progress.sh" scripts/lib/setup.sh
    printf '%s() { :; }\n' ensure_{lintian,debian_trees} >scripts/lib/setup-tests.sh
    touch scripts/lib/setup-{releases,containers}.sh
    echo 'version = "1.0.0"' >Cargo.toml
    echo target >.gitignore
    git add .; git commit --quiet -m first"#;

struct Project(TempDir);

impl Project {
    /// `None` without git.
    fn new() -> Option<Project> {
        if crate::skip::lacks(&["git"]) {
            return None;
        }
        let project = Project(TempDir::new().unwrap());
        fs::create_dir(project.0.path().join("my source")).unwrap();
        fs::write(project.0.path().join("stand-in"), STAND_IN).unwrap();
        project.shell(SET_UP, 0);
        Some(project)
    }

    /// Returns both streams, with single blanks between all words.
    #[track_caller]
    fn shell(&self, line: &str, code: i32) -> String {
        let home = self.0.path();
        let path = format!("{}/bin:{}", home.display(), std::env::var("PATH").unwrap());
        let mut bash = Command::new("bash");
        bash.args(["-ec", line]).current_dir(home.join("my source"));
        bash.env_clear().env("HOME", home).env("PATH", path);
        bash.env("SOURCE", env!("CARGO_MANIFEST_DIR"));
        let outcome = Outcome::from(bash.output().unwrap());
        assert_eq!(outcome.code, code, "{line}: {outcome:?}");
        Vec::from_iter((outcome.stdout + &outcome.stderr).split_whitespace()).join(" ")
    }

    #[track_caller]
    fn check(&self, arguments: &str, code: i32, parts: &[&str]) {
        let text = self.shell(&format!("scripts/dev/check-release.sh {arguments}"), code);
        assert!(parts.iter().all(|part| text.contains(part)), "{parts:?}: {text}");
    }

    fn hook(&self, name: &str, commands: &str) {
        fs::write(self.0.path().join(format!("{name}.hook")), commands).unwrap();
    }

    /// The stand-ins that have run since the last call.
    fn calls(&self) -> String {
        self.shell("touch ~/calls; cat ~/calls; rm ~/calls", 0)
    }
}

/// It also fails if the script names a test that no longer exists.
#[test]
fn one_run_has_all_steps_and_reports_each_that_has_failed() {
    let Some(project) = Project::new() else { return };
    let all = "run package.sh test.sh test-kubernetes.sh test.sh test-java-releases.sh test.sh \
               simulate.sh";
    project.hook("test-kubernetes.sh", "[[ $ZABKEEPER == */debian/* ]]");
    project.hook("test-java-releases.sh", "[[ $ZABKEEPER_TEST_BINARY == */archive/* ]]");
    project.check("", 0, &["PASSED ci ", "PASSED seeds "]);
    assert_eq!(project.calls(), all);

    project.hook("run", "echo 'failed: storage torn'; exit 101");
    project.hook("test-kubernetes.sh", "echo 'no podman'; exit 2");
    let parts = ["FAILED ci", "failed: storage torn", "FAILED images", "no podman", "PASSED seeds"];
    project.check("", 1, &parts);
    assert_eq!(project.calls(), all);
}

#[test]
fn a_test_that_has_not_run_fails_its_step() {
    let Some(project) = Project::new() else { return };
    project.check("packages", 0, &[]);
    project.hook("test.sh", "result=ignored");
    project.check("java files", 1, &["FAILED java", "FAILED files", "has no ignored test"]);
    project.hook("test.sh", r"skipped=$'package\tx\tno Debian'");
    project.check("debian", 1, &["tests were skipped: no Debian"]);
}

#[test]
fn the_packages_must_be_of_this_commit_and_work_outside_the_checkout() {
    let Some(project) = Project::new() else { return };
    project.check("images", 1, &["run the step packages"]);
    project.hook("zabkeeper", "[[ $1 == version || $PWD != $HOME/* ]]");
    project.check("packages", 0, &[]);
    for command in ["cluster start", "cluster cli", "compare story"] {
        project.hook("zabkeeper", &format!("[[ $* != '{command} '* ]]"));
        project.check("packages", 1, &["FAILED packages"]);
    }
    project.hook("zabkeeper", "suffix=-dirty");
    project.check("packages debian", 1, &["FAILED packages", "no clean build", "FAILED debian"]);
}

#[test]
fn each_version_has_its_own_seeds() {
    let Some(project) = Project::new() else { return };
    project.hook("simulate.sh", "echo $4 >>~/seeds");
    project.check("seeds", 0, &[]);
    project.shell("sed -i s/1.0.0/1.0.1/ Cargo.toml; git commit -am next", 0);
    project.check("seeds", 0, &[]);
    assert_eq!(project.shell("cat ~/seeds", 0), "200000000 200010000");
}

#[test]
fn nothing_prebuilt_or_uncommitted_is_checked() {
    let Some(project) = Project::new() else { return };
    project.hook("run", r#"[ -z "$ZABKEEPER$ZABKEEPER_BIN$ZABKEEPER_COMMITS$CARGO_TARGET_DIR" ]"#);
    let variables = "export ZABKEEPER{,_BIN,_COMMITS}=other CARGO_TARGET_DIR=other";
    project.shell(&format!("{variables}; scripts/dev/check-release.sh ci"), 0);
    project.check("ci lint", 2, &["unknown step: lint"]);
    project.shell("touch new.rs", 0);
    project.check("ci", 2, &["what git status lists"]);
    assert_eq!(project.calls(), "run");
}
