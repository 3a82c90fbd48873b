//! What operators' own scripts do around `zkServer.sh`: look for the process, edit the script, source it.

use std::fs;

use crate::Operator;
use crate::shells::run;

/// Stops the server whatever happens, and defines `start`.
const PRELUDE: &str = r#"
trap '"$SCRIPTS/zkServer.sh" stop' EXIT
start() { "$@" start; until "$SCRIPTS/zkServer.sh" status; do sleep 0.1; done; }
"#;

#[track_caller]
fn succeeds(operator: &Operator, lines: &str) -> String {
    let outcome = run(operator, &[], &format!("{PRELUDE}{lines}"), "");
    assert_eq!(outcome.code, 0, "{outcome:?}");
    outcome.stdout + &outcome.stderr
}

#[test]
fn the_server_is_found_by_javas_class_and_ends_with_its_configuration() {
    let lines = r#"start "$SCRIPTS/zkServer.sh"
        pid=$(cat data/zookeeper_server.pid)
        grep -qzxF org.apache.zookeeper.server.quorum.QuorumPeerMain /proc/$pid/cmdline
        [ "$(tr '\0' '\n' </proc/$pid/cmdline | tail -n 1)" -ef conf/zoo.cfg ]
        "$SCRIPTS/zkServer.sh" check-config --json || true"#;
    let said = succeeds(&Operator::real(), lines);
    assert!(said.contains(r#""javaProcess": null"#), "it is not taken for Java: {said}");
}

/// Tutorials put the line after the block with this text.
#[test]
fn flags_that_an_edit_adds_to_zoomain_count() {
    let operator = Operator::real();
    let script = fs::read_to_string(&operator.script).unwrap();
    let (before, after) = script.split_once("JMX disabled by user request").unwrap();
    let line = r#"ZOOMAIN="-Dzookeeper.4lw.commands.whitelist=* ${ZOOMAIN}""#;
    let after = after.replacen("\nfi\n", &format!("\nfi\n{line}\n"), 1);
    fs::write(operator.path("edited.sh"), format!("{before}JMX disabled by user request{after}"))
        .unwrap();
    let lines = r#"cp "$SCRIPTS/zkEnv.sh" .
        start bash edited.sh
        "$ZABKEEPER_BIN" four-letter-word "$SERVER" ruok | grep imok
        bash edited.sh check-config | grep '4lw.commands.whitelist  *\*'
        ZOOMAIN=-Da=b "$SCRIPTS/zkServer.sh" print-cmd 2>&1 | grep 'replaces ZOOMAIN'"#;
    succeeds(&operator, lines);
}

#[test]
fn a_script_that_sources_ours_goes_on_with_their_exit_codes() {
    let lines = r#"set +e -u
        for call in 'zkServer-initialize.sh --myid=1' 'zkServer-initialize.sh --myid=2' 'zkServer.sh version' \
          'zkServer.sh start' 'zkServer.sh stop' 'zkServer.sh status' 'zkCleanup.sh -n 3' \
          zk{TxnLogToolkit,SnapShotToolkit,SnapshotComparer,SnapshotRecursiveSummaryToolkit,Cluster}'.sh --help'; do
          set -- $call
          "$BASH" -uc '. "$SCRIPTS/$1" "${@:2}" >/dev/null 2>&1; echo -n "$?,"' caller "$@"
        done"#;
    let said = succeeds(&Operator::real(), lines);
    assert!(said.starts_with("0,1,0,0,0,1,0,0,0,0,0,0,"), "{said}");
}
