//! What the scripts of a source tree build, install and say. Stand-ins replace the compiler.

use std::fs;
use std::process::Command;

use tempfile::TempDir;

use crate::Outcome;

/// Notes each call. `cargo build` leaves a binary that runs the product.
const STAND_IN: &str = r#"#!/bin/sh
echo "${0##*/} $1" >>"$HOME/calls"
case "${0##*/} $1" in
"rustc --version") echo "rustc ${RUST_VERSION:-99.0}" ;;
"cargo build") install -D "$0" "target/$3/zabkeeper" ;;
"cargo test") echo "$@" >>"$HOME/tests"; printf %s "$SKIPPED" >>"$ZABKEEPER_SKIP_LOG"
              case "$*" in *"--test ${FAILING:-none}"*) exit 101 ;; esac ;;
zabkeeper*) exec "$PRODUCT" "$@" ;;
java*) echo "$@" >>"$HOME/calls" ;;
*) exit 1 ;;
esac
"#;

const SET_UP: &str = r#"
    cp -a "$0"/{scripts,conf,docs,packaging,Cargo.*,LICENSE,NOTICE,*.md} .
    install -D /dev/null src/main.rs
    install -D "$0/tests/quick.txt" tests/quick.txt
    for name in cargo rustc rustup apt-get sudo curl java mvn python3; do install -D ~/stand-in ~/bin/$name; done"#;

/// A source tree in the home directory of a new user.
struct Tree(TempDir);

impl Tree {
    fn new() -> Tree {
        let tree = Tree(TempDir::with_prefix("zabkeeper tree ").unwrap());
        fs::create_dir_all(tree.0.path().join("code/source")).unwrap();
        fs::write(tree.0.path().join("stand-in"), STAND_IN).unwrap();
        tree.shell(SET_UP, 0);
        tree
    }

    /// Runs commands that must end with this code. Returns both streams.
    #[track_caller]
    fn shell(&self, commands: &str, code: i32) -> String {
        let home = self.0.path();
        let path = format!("{}/bin:/usr/bin:/bin", home.display());
        let mut bash = Command::new("bash");
        bash.args(["-ec", commands, env!("CARGO_MANIFEST_DIR")])
            .current_dir(home.join("code/source"));
        bash.env_clear().env("HOME", home).env("TMPDIR", home).env("PATH", path);
        bash.env("PRODUCT", env!("CARGO_BIN_EXE_zabkeeper")).env("OPENSSL_DIR", "unused");
        let outcome = Outcome::from(bash.output().unwrap());
        assert_eq!(outcome.code, code, "{commands}: {outcome:?}");
        outcome.stdout + &outcome.stderr
    }

    fn calls(&self) -> String {
        self.shell("touch ~/calls; cat ~/calls", 0)
    }
}

#[test]
fn a_binary_that_is_older_than_the_sources_gets_a_warning() {
    let tree = Tree::new();
    let warning = "the sources are newer than";
    let scripts = "scripts/zkServer.sh version; scripts/zkCluster.sh --help
                   ! scripts/compare-with-java.sh --zookeeper nowhere";
    tree.shell("cargo build --profile release", 0);
    assert!(!tree.shell(scripts, 0).contains(warning));
    tree.shell("touch -d 2001-01-01 target/release/zabkeeper", 0);
    assert_eq!(tree.shell(scripts, 0).matches(warning).count(), 3);
    let named = format!("export ZABKEEPER=target/release/zabkeeper; {scripts}");
    assert!(!tree.shell(&named, 0).contains(warning));
    assert_eq!(tree.calls().matches("cargo build").count(), 1);
}

#[test]
fn a_script_that_was_given_a_binary_installs_no_rust() {
    let tree = Tree::new();
    let package = r#"RUST_VERSION=1.0 scripts/package.sh --quick --binary "$PRODUCT""#;
    assert!(tree.shell(package, 0).contains("left out: the licences of the crates"));
    tree.shell(&format!("CI=true {package}"), 1);
    tree.shell("RUST_VERSION=1.0 ZABKEEPER=/bin/false scripts/zkCluster.sh --help", 1);
    let calls = tree.calls();
    assert!(calls.lines().all(|call| call == "rustc --version"), "{calls}");
}

#[test]
fn all_commands_find_the_zookeeper_that_one_flag_has_installed() {
    for install in ["scripts/zkCluster.sh --install", "! scripts/compare-with-java.sh --install"] {
        let tree = Tree::new();
        let maven = r#"echo 'install -D /dev/null new/lib/zookeeper-3.9.4.jar' >~/bin/mvn
                       chmod +x ~/bin/mvn; export ZABKEEPER="$PRODUCT""#;
        tree.shell(&format!("{maven}; {install}; rm -r target"), 0);
        for command in [
            "scripts/zkCluster.sh start -n 1 --java 1",
            "scripts/compare-with-java.sh",
            r#""$PRODUCT" compare --scenario nodes"#,
            r#""$PRODUCT" compare operators"#,
        ] {
            // They fail because the stand-in for the JVM ends at once.
            let said =
                tree.shell(&format!(r#"rm -f ~/calls; ! ZABKEEPER="$PRODUCT" {command}"#), 0);
            assert!(
                tree.calls().contains("/.cache/zabkeeper/zookeeper/lib/*"),
                "{command}: {said}"
            );
        }
    }
}

#[test]
fn only_the_jars_of_a_release_in_use_are_installed() {
    let tree = Tree::new();
    let files = "for file in lib/zookeeper-3.9.4.jar conf/jaas.conf data/myid; do
                     install -D /dev/null ../apache-zookeeper-3.9.4-bin/$file
                 done";
    tree.shell(files, 0);
    tree.shell("scripts/zkCluster.sh --install", 0);
    let installed = || tree.shell("find ~/.cache -type f -printf %f", 0);
    assert_eq!(installed(), "zookeeper-3.9.4.jar");
    tree.shell("find ~/.cache -type f -delete; scripts/zkCluster.sh --install", 0);
    assert_eq!(installed(), "zookeeper-3.9.4.jar");
    let wrong = tree.shell("ZOOKEEPER_HOME=nowhere scripts/zkCluster.sh --install", 1);
    assert!(wrong.contains("nowhere has no lib/zookeeper-*.jar"), "{wrong}");

    // As in a package.
    assert!(
        tree.shell("rm Cargo.toml; scripts/zkCluster.sh --install", 2).contains("ZOOKEEPER_HOME")
    );
    tree.shell("ZOOKEEPER_HOME=../apache-zookeeper-3.9.4-bin scripts/zkCluster.sh --install", 0);
}

#[test]
fn the_quick_tests_and_the_rest_divide_the_suite() {
    let tree = Tree::new();
    let files = r#"printf '[[test]]\nname = "%s"\n' a b c d >Cargo.toml
                   printf '# Comment\n\na only x\n  y\nb except z\nc\n' >tests/quick.txt"#;
    tree.shell(files, 0);
    let runs = || tree.shell("sed '/--no-run/d; s/.*fail-fast //' ~/tests; rm ~/tests", 0);
    assert!(
        tree.shell("scripts/test.sh --quick", 0).contains("To run them: scripts/test.sh --rest")
    );
    assert_eq!(runs(), "--test a -- x y\n--test b -- --skip=z\n--test c\n");
    assert!(!tree.calls().contains("apt-get") && !tree.calls().contains("sudo"));
    tree.shell("scripts/test.sh --rest", 0);
    assert_eq!(runs(), "--lib --test=d\n--test a -- --skip=x --skip=y\n--test b -- z\n");

    tree.shell("FAILING=a scripts/test.sh --quick", 101);
    assert!(runs().contains("--test c"), "one failure does not end the run");
    assert!(tree.shell("CI=true SKIPPED=a scripts/test.sh --quick", 1).contains("tests/quick.txt"));
}

#[test]
fn a_tool_is_announced_first_and_left_out_if_it_cannot_be_had_except_in_ci() {
    let tree = Tree::new();
    let said = tree.shell("scripts/test.sh --setup-only", 0);
    let (list, rest) = said.split_once("\nzabkeeper setup: ").unwrap();
    assert!(list.contains("will install") && list.contains("a Kerberos KDC"), "{said}");
    assert!(rest.contains("going on without some tests with kazoo, Kerberos"), "{said}");
    for strict in ["CI=true scripts/test.sh", "scripts/test.sh --no-install"] {
        assert!(tree.shell(strict, 1).contains("does not go on without"), "{strict}");
    }
}
