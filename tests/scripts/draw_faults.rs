//! `scripts/draw-faults.sh`: the picture of a result of `compare faults`.

use std::fs;
use std::process::Command;

use tempfile::NamedTempFile;

use crate::Outcome;

fn draw(json: &str) -> Outcome {
    let file = NamedTempFile::new().unwrap();
    fs::write(&file, json).unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/draw-faults.sh");
    Outcome::from(Command::new(script).arg(file.path()).output().unwrap())
}

#[test]
fn a_cell_has_the_median_and_the_verdict() {
    if crate::skip::lacks(&["jq"]) {
        return;
    }
    let outcome = draw(
        r#"{"servers": {"left": "java <3>", "right": "zabkeeper 1"}, "cases": [{"case": "kill",
            "left": {"runs": [{"settled": true, "measures": {"write_gap_ms": 3000}},
                              {"settled": false, "measures": {"write_gap_ms": 1000}}]},
            "right": {"verdict": "not run", "runs": []}}]}"#,
    );
    for part in [">kill<", ">≥ 2.0 s<", ">not run<", "java &lt;3&gt;", "</svg>"] {
        assert!(outcome.code == 0 && outcome.stdout.contains(part), "{part}: {outcome:?}");
    }
}

#[test]
fn a_time_has_the_colour_of_its_own_verdict() {
    if crate::skip::lacks(&["jq"]) {
        return;
    }
    let outcome = draw(
        r#"{"servers": {"right": "zabkeeper 1"}, "cases": [{"case": "pause:leader:3s,voters=5",
            "right": {"verdict": "worse on purpose", "runs": [], "measures": {
                "write_gap_ms": {"verdict": "better"},
                "closed": {"verdict": "worse on purpose", "heading": "connections closed"}}}}]}"#,
    );
    for part in
        [">leader frozen for 3 s, 5 voters<", "#bfe6c8", ">better<", "purpose: connections closed<"]
    {
        assert!(outcome.stdout.contains(part), "{part}: {outcome:?}");
    }
    assert!(!outcome.stdout.contains("#fbe9b0"), "{outcome:?}");
}

#[test]
fn another_file_gives_no_picture() {
    if crate::skip::lacks(&["jq"]) {
        return;
    }
    for json in ["", "{}", "<html>"] {
        let outcome = draw(json);
        assert!(outcome.code == 1 && outcome.stdout.is_empty(), "{outcome:?}");
        assert!(outcome.stderr.contains("is no result"), "{outcome:?}");
    }
}
