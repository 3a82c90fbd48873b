//! Keeps the simulator's mutants in step with the code that they change.

use std::collections::BTreeMap;
use std::fs;

use super::{report, root, walk};

/// Applies them as `tests/sim/mutants/run.py` does: all to one copy, in the order of their names.
#[test]
fn mutants_fit_the_tree() {
    let mut paths = Vec::new();
    walk(&root().join("tests/sim/mutants"), &mut paths);
    paths.retain(|path| path.extension().is_some_and(|ending| ending == "mutant"));
    assert!(!paths.is_empty());
    let (mut sources, mut findings) = (BTreeMap::new(), Vec::new());
    for path in paths {
        for edit in fs::read_to_string(&path).unwrap().split("\n@ ").skip(1) {
            let (file, lines) = edit.split_once('\n').unwrap();
            let [old, new] = ['-', '+'].map(|sign| {
                let marked = lines.lines().filter(|line| line.starts_with(sign));
                marked.map(|line| line.get(2..).unwrap_or("")).collect::<Vec<_>>().join("\n")
            });
            let read = || fs::read_to_string(root().join(file)).unwrap();
            let source = sources.entry(file.to_owned()).or_insert_with(read);
            match source.matches(&old).count() {
                1 => *source = source.replace(&old, &new),
                count => {
                    findings.push(format!("{}: {file} has {count} times\n{old}", path.display()));
                }
            }
        }
    }
    report("mutants do not fit", &findings);
}
