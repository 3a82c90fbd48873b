//! Each invariant of `ARCHITECTURE.md` names its guards, and those exist.

use std::fs;

use regex::Regex;

use super::{Source, report, root, rust_files};

/// A guard is a test, or else a rule or a test of the simulator, which has them as strings.
fn exists(guard: &str, sources: &[Source]) -> bool {
    let test = Regex::new(&format!(r"#\[test\]\s+(#\[cfg_attr.*\s+)?fn {guard}\(")).unwrap();
    let literal = format!("\"{guard}\"");
    sources.iter().any(|source| match source.path.starts_with("tests/sim/") {
        true => source.without_comments.contains(&literal),
        false => source.code.contains(guard) && test.is_match(&source.code),
    })
}

fn unguarded(invariants: &[&str], sources: &[Source]) -> Vec<String> {
    let start = Regex::new(r"[Gg]uarded\s+by").unwrap();
    let mut findings = Vec::new();
    for invariant in invariants {
        let names = start.splitn(invariant, 2).nth(1).unwrap_or_default();
        let guards = Vec::from_iter(names.split('`').skip(1).step_by(2));
        if guards.is_empty() {
            findings.push(invariant.split("**").nth(1).unwrap().to_owned());
        }
        findings.extend(guards.into_iter().filter(|it| !exists(it, sources)).map(str::to_owned));
    }
    findings
}

#[test]
fn each_invariant_names_guards_that_exist() {
    let page = fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    let section = page.split("\n## ").find(|it| it.starts_with("Invariants\n")).unwrap();
    let invariants = Vec::from_iter(section.split("\n\n").filter(|it| it.starts_with("**")));
    assert!(invariants.len() > 10, "the invariants were not found");
    let sources = Vec::from_iter(rust_files("src").into_iter().chain(rust_files("tests")));
    report(
        "invariants without a guard, and guards that are gone",
        &unguarded(&invariants, &sources),
    );
}

#[test]
fn a_missing_or_ignored_guard_is_found() {
    let tests = "#[test]\nfn runs() {}\nfn helps() {}\n#[test]\n#[ignore]\nfn rests() {}";
    let sources = [
        Source::new("tests/a.rs".to_owned(), tests.to_owned()),
        Source::new("tests/sim/a.rs".to_owned(), "fail(\"a-rule\") // \"gone\"".to_owned()),
    ];
    let invariants = [
        "**A.** `Text`. Guarded by `runs`, `a-rule`, `helps`, `rests` and `gone`.",
        "**B.** `runs`.",
    ];
    assert_eq!(unguarded(&invariants, &sources), ["helps", "rests", "gone", "B."]);
}
