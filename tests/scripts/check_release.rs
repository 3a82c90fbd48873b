//! `scripts/dev/check-release.sh`, in a small repository whose other scripts, compiler and product are stand-ins.

use std::fs;
use std::process::Command;

use tempfile::TempDir;

use crate::Outcome;

/// Notes its call, and then runs the hook of its name, if a test has written one.
const STAND_IN: &str = r#"#!/bin/bash
set -e
name=${0##*/}
[[ $1 =~ ^(version|cluster)$ || $2 == story || $name == dpkg-deb ]] || echo "$name" >>"$HOME/calls"
[ ! -e "$HOME/$name.hook" ] || . "$HOME/$name.hook"
case "$name $1" in
"zabkeeper version") echo "3.9.4-zabkeeper-1.0.0-g$(git rev-parse --short=12 HEAD)$suffix, built" ;;
"zabkeeper compare") [ "$2" = story ] || { echo "{\"cases\": [$cases]}" >"$4" && [ -z "$cases" ]; } ;;
"cargo install") install -D "$0" "${!#}/bin/zabkeeper" ;;
"dpkg-deb --extract") install -D "$0" "$3/usr/bin/zabkeeper" ;;
"package.sh --output")
    install -D "$0" target/bin/zabkeeper
    install -D /dev/null "$2/zookeeper.deb"
    tar -czf "$2/zabkeeper-1.tar.gz" target ;;
esac
"#;

const SET_UP: &str = r#"
    git config --global user.name test; git config --global user.email test@example.org
    git init --quiet .
    install -D "$0/scripts/dev/check-release.sh" scripts/dev/check-release.sh
    install -D ../stand-in ../bin/cargo
    install ../stand-in ../bin/dpkg-deb
    for name in dev/{check,{simulate,compare}-mutants,test-hosts} package simulate test test-{java-releases,kubernetes,applications,arm64}; do
        install ../stand-in scripts/$name.sh
    done
    install -D "$0/scripts/lib/progress.sh" scripts/lib/progress.sh
    for file in $(sed -n 's/^  *\. //p' scripts/dev/check-release.sh); do
        install -D "$0/$file" "$file"
        printf '%s() { :; }\n' ensure_{java,zookeeper,compiler,rust} apt_install >"$file"
    done
    echo 'version = "1.0.0"' >Cargo.toml
    git add .; git commit --quiet -m first"#;

struct Project(TempDir);

impl Project {
    fn new() -> Project {
        let project = Project(TempDir::new().unwrap());
        fs::create_dir(project.0.path().join("my source")).unwrap();
        fs::write(project.0.path().join("stand-in"), STAND_IN).unwrap();
        project.shell(SET_UP, 0);
        project
    }

    /// Returns both streams, with single blanks between all words.
    #[track_caller]
    fn shell(&self, line: &str, code: i32) -> String {
        let home = self.0.path();
        let path = format!("{}/bin:{}", home.display(), std::env::var("PATH").unwrap());
        let mut bash = Command::new("bash");
        bash.args(["-ec", line, env!("CARGO_MANIFEST_DIR")]).current_dir(home.join("my source"));
        bash.env_clear().env("HOME", home).env("PATH", path);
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

#[test]
fn a_second_run_repeats_only_what_has_not_passed_with_these_inputs() {
    if crate::skip::lacks(&["git", "jq"]) {
        return;
    }
    let project = Project::new();
    let usual = "check.sh package.sh test.sh test.sh test.sh test.sh test-java-releases.sh \
                 test-kubernetes.sh test-hosts.sh zabkeeper zabkeeper simulate.sh cargo \
                 simulate-mutants.sh compare-mutants.sh cargo cargo cargo";
    project.hook("test-kubernetes.sh", "[[ $ZABKEEPER == */debian/* ]]");
    project.hook("test-hosts.sh", "[[ $ZABKEEPER == */unpacked/bin/* ]]");
    project.hook("test.sh", "[ $3 != --lib ] || { echo 'failed: storage torn'; exit 101; }");
    project.check("", 1, &["FAILED tests", "failed: storage torn", "PASSED install"]);
    assert_eq!(project.calls(), usual);

    project.hook("test.sh", "");
    project.check("--list", 0, &["FAILED tests"]);
    project.check("", 0, &["PASSED tests", "NOT RUN arm64"]);
    assert_eq!(project.calls(), "test.sh");
    project.check("--all", 0, &["PASSED arm64"]);
    assert_eq!(project.calls(), "test-applications.sh test-kubernetes.sh test-arm64.sh");

    project.shell(
        "mkdir docs; touch docs/README.md README.md; git add docs *.md; git commit -m text",
        0,
    );
    project.check("--all", 0, &["PASSED arm64", "with the same inputs"]);
    assert_eq!(project.calls(), "package.sh test.sh");

    for (file, steps) in [
        ("tests/sim/judge.rs", "simulate.sh cargo simulate-mutants.sh compare-mutants.sh"),
        ("tests/applications/Kafka.java", "test-applications.sh"),
        ("scripts/test-arm64.sh", "test-arm64.sh"),
    ] {
        project.shell(&format!("mkdir -p $(dirname {file}); echo >>{file}; git add {file}"), 0);
        project.shell("git commit -m test", 0);
        project.check("--all", 0, &[]);
        assert_eq!(project.calls(), format!("check.sh package.sh test.sh {steps}"));
    }

    project.shell("touch build.rs; git add build.rs; git commit -m code", 0);
    project.check("", 0, &[]);
    assert_eq!(project.calls(), usual);
}

#[test]
fn other_steps_run_side_by_side_in_another_clone() {
    if crate::skip::lacks(&["git", "jq"]) {
        return;
    }
    let project = Project::new();
    let others = r#"rm ~/check.sh.hook; cd ~/"my source"
        scripts/dev/check-release.sh seeds 2>&1 | grep 'another check runs'
        scripts/dev/check-release.sh --clone b seeds
        scripts/dev/check-release.sh --clone b >~/second 2>&1 &
        for _ in {1..600}; do ! grep waiting ~/second || break; sleep 0.1; done
        grep 'waiting for another clone, which holds the step checks' ~/second"#;
    project.hook("check.sh", others);
    project.check("checks", 0, &["PASSED checks", "PASSED seeds"]);
    project.shell("flock target/check-release/clone-b.lock grep 'PASSED  *checks' ~/second", 0);
    assert_eq!(project.calls().matches("check.sh").count(), 1);
    project.check("--clone ../b checks", 2, &["--clone needs a name"]);
}

#[test]
fn each_version_has_its_own_seeds() {
    if crate::skip::lacks(&["git", "jq"]) {
        return;
    }
    let project = Project::new();
    project.hook("simulate.sh", "echo $4 >~/seed");
    let first_seed = |options: &str| {
        project.check(&format!("seeds {options}"), 0, &[]);
        project.shell("cat ~/seed", 0)
    };
    let first = first_seed("");
    assert_eq!(first_seed("--first-seed 7"), "7");
    project.shell("echo >>Cargo.toml; git commit -am fix", 0);
    assert_eq!(first_seed(""), first);
    project.shell("sed -i s/1/2/ Cargo.toml; git commit -am next", 0);
    assert_ne!(first_seed(""), first);
}

#[test]
fn nothing_prebuilt_or_uncommitted_is_checked() {
    if crate::skip::lacks(&["git", "jq"]) {
        return;
    }
    let project = Project::new();
    let variables = r#"[ -z "$ZABKEEPER$ZABKEEPER_BIN$ZABKEEPER_COMMITS$CARGO_TARGET_DIR" ]"#;
    project.hook("check.sh", &format!("{variables}; mkdir target"));
    project.shell(
        "echo 'exit 1' >scripts/dev/check.sh
         export ZABKEEPER{,_BIN,_COMMITS}=other CARGO_TARGET_DIR=target
         for commit in second third; do
             git commit --quiet --allow-empty -m $commit; scripts/dev/check-release.sh checks
         done",
        0,
    );
    project.shell("touch target/check-release/clone/left-over", 0);
    project.hook("check.sh", "[[ -d target && ! -e left-over && Cargo.toml -ot ~/check.sh.hook ]]");
    project.shell("git commit --quiet --allow-empty -m fourth", 0);
    project.check("--keep-dependencies checks", 0, &["were kept"]);

    project.hook("zabkeeper", "suffix=-dirty");
    let parts = ["FAILED packages", "no clean build", "COULD NOT RUN images", "FAILED install"];
    project.check("packages images install", 1, &parts);
}

#[test]
fn the_archive_and_the_installed_binary_must_run_a_cluster_and_a_story_outside_the_checkout() {
    if crate::skip::lacks(&["git", "jq"]) {
        return;
    }
    let project = Project::new();
    project.hook("zabkeeper", "[[ $1 == version || $PWD != $HOME/* ]]");
    project.check("packages install", 0, &[]);
    for command in ["cluster start", "cluster cli", "compare story"] {
        project.hook("zabkeeper", &format!("[[ $* != '{command} '* ]]"));
        project.check("packages install", 1, &["FAILED packages", "FAILED install"]);
    }
}

#[test]
fn what_could_not_run_is_neither_a_success_nor_a_failure() {
    if crate::skip::lacks(&["git", "jq"]) {
        return;
    }
    let project = Project::new();
    for line in ["zabkeeper setup: left out: Kafka", "skipped: no Kafka", "== Kafka, left out"] {
        project.hook("test.sh", &format!("echo '{line}'"));
        project.check("tests", 3, &["PASSED IN PART tests"]);
    }
    project.hook("test.sh", "echo 'skipped: not on this platform: no IPv6'");
    project.check("tests", 0, &["PASSED tests", "no IPv6"]);
    project.check("seeds --seeds 4999", 3, &["PASSED IN PART seeds", "all seeds but 4999"]);
    project.hook("test-kubernetes.sh", "echo 'test-kubernetes.sh: no podman' >&2; exit 2");
    project.check("packages images", 3, &["COULD NOT RUN images", "no podman"]);
    project.hook("test-kubernetes.sh", "echo 'COPY: no such file' >&2; exit 2");
    project.check("images", 1, &["FAILED images", "COPY: no such file"]);

    for (sides, code, part) in [
        (r#""left": {"error": "no TUN"}"#, 3, "could not run: kill: no TUN"),
        (r#""right": {"error": "no leader"}"#, 1, "failed: kill, right: no leader"),
        (r#""left": {"error": "no JVM"}, "right": {"verdict": "worse"}"#, 1, "failed: kill, right"),
        (r#""mixed": {"verdict": "worse"}"#, 1, "failed: kill, mixed: worse"),
    ] {
        project.hook("zabkeeper", &format!(r#"cases='{{"case": "kill", {sides}}}'"#));
        project.check("faults", code, &[part]);
        project.check("java-failover", code, &[part]);
    }
    project.hook("zabkeeper", "[[ $* == *'--set failover=java' ]]");
    project.check("faults java-failover", 1, &["FAILED faults", "PASSED java-failover"]);
}

#[test]
fn wrong_arguments_and_a_changed_clone_are_refused() {
    if crate::skip::lacks(&["git", "jq"]) {
        return;
    }
    let project = Project::new();
    project.check("checks lint", 2, &["unknown step or option: lint"]);
    project.check("--commit v9", 2, &["has no commit v9"]);
    project.check("--dir", 2, &["--dir needs a value"]);
    project.check("--dir scripts", 2, &["has other files"]);
    assert_eq!(project.calls(), "");
    project.hook("check.sh", "echo >>scripts/test.sh");
    project.check("checks", 0, &[]);
    project.check("tests", 2, &["has changes"]);
}
