//! Short runs of the scripts that measure. They check that there are figures, never how good these are.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use crate::Outcome;

const BINARY: &str = env!("CARGO_BIN_EXE_zabkeeper");

/// Runs a line of bash in which `$0` is the folder of the scripts.
fn run(dir: &TempDir, line: &str) -> String {
    let mut bash = Command::new("bash");
    bash.args(["-ec", line]).arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts"));
    bash.env("ZABKEEPER", BINARY).env("TMPDIR", dir.path()).current_dir(dir.path());
    let outcome = Outcome::from(bash.output().unwrap());
    assert_eq!(outcome.code, 0, "{outcome:?}");
    outcome.stdout
}

fn has_figures(line: &str, row: &str) {
    let dir = TempDir::with_prefix("zabkeeper-bench-").unwrap();
    let report = run(&dir, &format!(r#""$0"/{line}"#));
    let is_figure = |word: &str| word.replace(',', "").parse::<f64>().is_ok_and(|it| it > 0.0);
    let mut rows = report.lines().filter_map(|line| Some(line.split_once(row)?.1));
    assert!(rows.any(|rest| rest.split_whitespace().any(is_figure)), "no {row} in {report}");
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0, "files are left");
}

fn report_of(line: &str) -> serde_json::Value {
    serde_json::from_str(&run(&TempDir::new().unwrap(), &format!("{line} --json -"))).unwrap()
}

#[test]
fn a_warm_up_that_runs_out_of_time_is_reported() {
    if crate::skip::lacks(&["jq"]) {
        return;
    }
    let report =
        report_of(r#""$ZABKEEPER" bench echo --sessions 2 --warmup auto:0.1 --duration 0.1"#);
    assert_eq!(report["steady"], false, "{report}");
    let line = r#"echo | "$ZABKEEPER" bench steady --server-pid $$ || echo $?"#;
    assert_eq!(run(&TempDir::new().unwrap(), line), "warming\nnot steady\n1\n");
}

#[test]
#[ignore = "needs a network namespace: scripts/test.sh --all"]
fn a_write_in_a_zone_waits_for_the_network_and_the_disk() {
    let report = report_of(
        r#"unshare --map-root-user "$ZABKEEPER" bench zone --sync-us 30000 --round-trip-us 20000 \
        "$ZABKEEPER" bench echo --workload set --fdatasync --unwritten --sessions 1 --window 1 --count 5"#,
    );
    assert!(report["latency_us"]["p50"].as_f64().unwrap() >= 50_000.0, "{report}");
}

#[test]
#[ignore = "keeps the machine busy: scripts/test.sh --all"]
fn one_server_is_measured_beside_java() {
    has_figures("bench-vs-java.sh --quick --duration 1 --rows set8 --markdown -", "set8");
}

#[test]
#[ignore = "keeps the machine busy: scripts/test.sh --all"]
fn an_ensemble_is_measured_beside_java() {
    has_figures("bench-ensemble-vs-java.sh --quick --duration 1 --rows set1 --markdown -", "set1");
}

#[test]
#[ignore = "keeps the machine busy: scripts/test.sh --all"]
fn the_published_run_fills_its_page_and_is_resumed() {
    let line = r#""$0"/bench-publish.sh --quick --collector G1 --out out 2>&1"#;
    let dir = TempDir::with_prefix("zabkeeper-bench-").unwrap();
    run(&dir, line);
    let page = fs::read_to_string(dir.path().join("out/reference/benchmarks.md")).unwrap();
    let tables = |page: &str| page.matches("| measure | Java | zabkeeper |").count();
    let published = include_str!("../../docs/reference/benchmarks.md");
    assert_eq!(tables(&page), tables(published), "{page}");
    assert_eq!(page.matches("garbage collections in all; zabkeeper: ").count(), 2, "{page}");
    assert_eq!(run(&dir, line).matches("is measured already").count(), 5);
}

#[test]
#[ignore = "keeps the machine busy: scripts/test.sh --all"]
fn growth_is_measured() {
    has_figures("bench-growth.sh --quick --duration 1", "sessions");
}

#[test]
#[ignore = "keeps the machine busy: scripts/test.sh --all"]
fn pauses_are_measured() {
    has_figures("bench-pauses.sh --quick --collector Z --svg /dev/null", "three | Java with ZGC");
}

#[test]
#[ignore = "keeps the machine busy: scripts/test.sh --all"]
fn recovery_is_measured() {
    has_figures(
        "bench-recovery.sh --quick --only ours --rows removed-logs,large-writes",
        "removed-logs",
    );
}

#[test]
#[ignore = "keeps the machine busy: scripts/test.sh --all"]
fn the_tools_for_incidents_are_measured() {
    has_figures("bench-incidents.sh --quick --duration 1 --rows writes,du", "writes");
}

#[test]
#[ignore = "keeps the machine busy: scripts/test.sh --all"]
fn a_server_is_profiled() {
    has_figures("bench/profile.sh --duration 1 --rows set8", "SyncThread");
}

/// Two release builds take too long, so scripts stand in for the compiler. The servers and loads are real.
#[test]
#[ignore = "keeps the machine busy: scripts/test.sh --all"]
fn the_optimized_build_gets_the_profile_of_its_loads() {
    let dir = TempDir::with_prefix("zabkeeper-optimize-").unwrap();
    let tools = r#"#!/bin/bash
        case "${0##*/} $1" in
        "rustc --version") echo rustc 9.0 ;;
        "rustc -vV") echo host: here ;;
        "rustc --print") dirname "$0" ;;
        "llvm-profdata merge") touch "$3" ;;
        "cargo build")
            [[ $CARGO_ENCODED_RUSTFLAGS == *generate=* || -e ${CARGO_ENCODED_RUSTFLAGS##*use=} ]] &&
                mkdir -p "${!#}/here/dist" && ln -s "$ZABKEEPER" "${!#}/here/dist/zabkeeper" ;;
        *) exit 1 ;;
        esac"#;
    fs::write(dir.path().join("tools"), tools).unwrap();
    let line = r#"for tool in rustc cargo llvm-profdata; do install -D tools bin/$tool; done
        PATH="$PWD/bin:$PATH" CARGO_TARGET_DIR=target "$0"/dev/optimize.sh --output fast; ./fast version"#;
    assert!(run(&dir, line).contains("-zabkeeper-0"));
}

/// On a crowded machine, a short sample may end before its first answer.
#[test]
fn a_figure_of_zero_is_shown_without_a_ratio() {
    if crate::skip::lacks(&["jq"]) {
        return;
    }
    for kind in ["java", "ours", "shared"] {
        let line = format!(
            r#"jq -r -L "$0"/lib 'include "page"; include "chart";
                (.sections[].medians[].{kind} | values) = 0 | all_tables, chart
            ' "$0"/../docs/reference/benchmarks.json"#
        );
        let text = run(&TempDir::new().unwrap(), &line);
        assert!(text.contains("| 0 (") && text.contains("</svg>"), "{kind}: {text}");
    }
}

#[test]
fn the_page_and_the_chart_show_the_published_run() {
    if crate::skip::lacks(&["jq"]) {
        return;
    }
    let dir = TempDir::new().unwrap();
    run(&dir, r#""$0"/bench-publish.sh --render --out ."#);
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs");
    for file in ["reference/benchmarks.md", "images/benchmark.svg"] {
        let read = |folder: &Path| fs::read_to_string(folder.join(file)).unwrap();
        assert_eq!(read(&docs), read(dir.path()), "{file}: run scripts/bench-publish.sh --render");
    }
    let sections = run(&dir, r#"jq '.sections | length' "$0"/../docs/reference/benchmarks.json"#);
    assert_eq!(sections, "5\n", "the run is incomplete");
}
