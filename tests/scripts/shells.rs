//! The scripts under the shells with which people call them, and without an init.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::skip::skip_unless_required;
use crate::{Operator, Outcome};

/// A server's life, through a link in another folder. `$1` is the shell.
const LIFE: &str = r#"
ln -sf "$SCRIPTS/zkServer.sh" link
"$1" link start
first=$(cat data/zookeeper_server.pid)
"$1" link restart
[ "$(cat data/zookeeper_server.pid)" != "$first" ]
until "$1" link status; do sleep 0.1; done
"$1" "$SCRIPTS/zkCli.sh" -server "$SERVER" ls /
"$1" link check-config | grep 'jute.maxbuffer *5000000'
"$1" link stop
! "$1" link status
"#;

/// Runs the rest of its arguments, and waits for that child alone.
const NO_INIT: &str = "exit(system(@ARGV) != 0)";

/// Runs `lines` with the operator's environment, after the words of `wrapper`.
pub fn run(operator: &Operator, wrapper: &[&str], lines: &str, shell: &str) -> Outcome {
    let settings = operator.command();
    let mut command = Command::new("timeout");
    command
        .args(["--signal=KILL", "200"])
        .args(wrapper)
        .args(["bash", "-ec", lines, "bash", shell]);
    command.envs(settings.get_envs().filter_map(|(name, value)| Some((name, value?))));
    command
        .env("SCRIPTS", operator.script.parent().unwrap())
        .env("SERVER", operator.port.addr().to_string());
    command.current_dir(operator.path("")).output().unwrap().into()
}

fn check_life(operator: &Operator, wrapper: &[&str], shell: &str) {
    fs::write(operator.path("conf/java.env"), "\u{feff}JVMFLAGS=-Djute.maxbuffer=5000000\r\n")
        .unwrap();
    let outcome = run(operator, wrapper, LIFE, shell);
    assert!(outcome.code == 0 && outcome.stdout.contains("[zookeeper]"), "{shell}: {outcome:?}");
}

/// An operator whose `bash` and `sh` are bash 4.4, as on RHEL 8.
fn with_old_bash() -> Option<Operator> {
    let bash = Path::new(env!("CARGO_TARGET_TMPDIR")).join("../bash-4.4/bin/bash");
    if !bash.exists() {
        skip_unless_required("OLD_BASH", "no bash 4.4: scripts/test.sh fetches it");
        return None;
    }
    let mut operator = Operator::real();
    let bin = operator.path("bin");
    fs::create_dir(&bin).unwrap();
    for name in ["bash", "sh"] {
        symlink(&bash, bin.join(name)).unwrap();
    }
    operator.set("PATH", format!("{}:{}", bin.display(), std::env::var("PATH").unwrap()));
    Some(operator)
}

#[test]
fn a_server_is_managed_with_bash_4_4_also_as_sh() {
    let Some(operator) = with_old_bash() else { return };
    check_life(&operator, &[], "bash");
    check_life(&operator, &[], "sh");
}

#[test]
fn a_server_is_managed_with_the_sh_of_this_machine() {
    check_life(&Operator::real(), &[], "/bin/sh");
}

#[test]
fn a_server_is_restarted_where_nobody_reaps_it() {
    let container = ["unshare", "-Urpf", "--mount-proc", "--kill-child", "perl", "-e", NO_INIT];
    let operator = Operator::real();
    if run(&operator, &container, "true", "").code != 0 {
        return skip_unless_required("NAMESPACES", "no namespaces for users and processes");
    }
    check_life(&operator, &container, "bash");
}

/// A stand-in for cargo reports one test for each program.
#[test]
fn the_quick_tests_run_with_bash_4_4_and_keep_their_exit_code() {
    let Some(mut operator) = with_old_bash() else { return };
    operator.set("CARGO_TARGET_DIR", operator.path("target"));
    for code in [0, 101] {
        let lines = format!(
            r#"cargo() {{
                 [ "$1" = test ] || {{ command cargo "$@"; return; }}
                 echo 'test result: ok. 1 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out; finished in 0.00s'
                 return {code}
               }}
               export -f cargo
               "$1" "$SCRIPTS/test.sh" --quick"#
        );
        let outcome = run(&operator, &[], &lines, "sh");
        assert_eq!(outcome.code, code, "{outcome:?}");
        let times = fs::read_to_string(operator.path("target/test-times.log")).unwrap();
        assert!(times.split(' ').next().unwrap().parse::<f64>().unwrap() > 1e9, "{times}");
    }
}

#[test]
fn no_shipped_script_goes_on_without_its_environment() {
    let operator = Operator::new();
    let files =
        fs::read_dir(operator.script.parent().unwrap()).unwrap().map(|it| it.unwrap().path());
    let needs_it = |file: &PathBuf| {
        fs::read_to_string(file).is_ok_and(|it| it.contains("\nZOOBINDIR=\"$(dirname"))
    };
    let scripts = Vec::from_iter(files.filter(needs_it));
    assert!(scripts.len() >= 10, "{scripts:?}");
    fs::write(operator.path("zkEnv.sh"), "fi\n").unwrap();
    for script in scripts {
        fs::copy(&script, operator.path("copy.sh")).unwrap();
        assert_eq!(run(&operator, &[], "bash copy.sh stop", "").code, 2, "{script:?}");
    }
}

#[test]
fn a_check_that_has_not_run_does_not_pass() {
    let operator = Operator::new();
    for line in ["--config=conf rehearse", "--config rehearse", "--json check-config", "rehearsal"]
    {
        operator.expect(&Vec::from_iter(line.split(' ')), 2, "");
    }
}

#[test]
fn a_binary_of_any_name_that_serves_this_configuration_is_stopped() {
    let operator = Operator::real();
    symlink(&operator.binary, operator.path("old-build")).unwrap();
    let lines = r#"./old-build server conf/zoo.cfg >log 2>&1 &
        trap 'kill $! 2>/dev/null || true' EXIT
        until "$SCRIPTS/zkServer.sh" status; do sleep 0.1; done
        echo $! >data/zookeeper_server.pid
        "$SCRIPTS/zkServer.sh" stop
        ! "$SCRIPTS/zkServer.sh" status"#;
    let outcome = run(&operator, &[], lines, "");
    assert_eq!(outcome.code, 0, "{outcome:?}");
}
