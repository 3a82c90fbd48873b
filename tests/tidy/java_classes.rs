//! Keeps the index of Java's classes and the tour of the start in step with the source.

use std::fs;

use regex::Regex;

use super::{report, root};

fn page(name: &str) -> String {
    fs::read_to_string(root().join("docs/internals").join(name)).unwrap()
}

/// The two cells of each row: Java's names, and our files.
fn rows(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.lines().filter(|line| line.starts_with("| `")).map(|row| row.split_once(" | ").unwrap())
}

#[test]
fn the_index_has_each_class_under_its_package() {
    let index = page("java-classes.md");
    let lines = include_str!("java_classes.txt").lines();
    let classes = Vec::from_iter(lines.filter(|line| !line.starts_with('#')));
    assert!(classes.len() > 200, "only {} classes", classes.len());
    let mut findings = Vec::new();
    for class in classes {
        let (package, name) = class.rsplit_once('.').unwrap();
        let heading = format!("`{package}`\n");
        let section = index.split("\n## ").find(|section| section.starts_with(&heading));
        if !rows(section.expect(package)).any(|(names, _)| names.contains(&format!("`{name}`"))) {
            findings.push(class.to_owned());
        }
    }
    report("classes that docs/internals/java-classes.md lacks", &findings);
}

#[test]
fn each_row_of_the_index_has_a_file_or_a_reason() {
    let index = page("java-classes.md");
    assert!(rows(&index).count() > 150, "the tables were not found");
    let mut findings = Vec::new();
    for (names, here) in rows(&index) {
        if !here.contains("](../../src/") && !here.starts_with("None: ") {
            findings.push(names.to_owned());
        }
    }
    report("rows with neither a file nor a reason", &findings);
}

/// The text of a link into the source is the file's path, or a function of that file in backticks.
#[test]
fn linked_files_exist_and_have_the_named_functions() {
    let link = Regex::new(r"\[([^\]]+)\]\(\.\./\.\./src/([^)]+)\)").unwrap();
    let mut findings = Vec::new();
    for name in ["java-classes.md", "start.md"] {
        let text = page(name);
        assert!(link.find_iter(&text).count() > 40, "{name}: the links were not found");
        for found in link.captures_iter(&text) {
            let (whole, [label, path]) = found.extract();
            let source = fs::read_to_string(root().join("src").join(path));
            if !source.is_ok_and(|source| label == path || defines(&source, label)) {
                findings.push(format!("{name}: {whole}"));
            }
        }
    }
    report("files or functions that do not exist", &findings);
}

fn defines(source: &str, label: &str) -> bool {
    let label = label.trim_matches('`');
    let pattern = match label.split_once("::") {
        Some((owner, function)) => format!(r"(?s)impl {owner} .*fn {function}[(<]"),
        None => format!("fn {label}[(<]"),
    };
    Regex::new(&pattern).unwrap().is_match(source)
}
