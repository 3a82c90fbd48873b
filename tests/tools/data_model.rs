//! Runs the commands of the page on the data model, and compares their output with its comments.

use std::fs;

use crate::readme::run;
use crate::support::guide::commands;
use crate::support::server::java_home;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/start/data-model.md");
const STEPS: [&str; 7] = ["start", "znodes", "kinds", "stat", "sessions", "watches", "acls"];

fn check(cluster_options: &str) {
    let page = fs::read_to_string(PAGE).unwrap();
    assert_eq!(page.matches("```sh").count(), STEPS.len() + 1, "each block is run");
    let lines = STEPS.map(|name| commands(&page, name)).concat();
    let lines = lines.replace("cluster start", &format!("cluster start {cluster_options}"));
    // `set -e` ignores a command with `!`.
    let script = lines.replace('\n', "\n[ $? = 0 ]; echo '=== next'\n");
    let text = run(&format!("trap '{}' EXIT\n{script}", commands(&page, "clean")));
    let mut checked = 0;
    for (line, output) in lines.lines().zip(text.split("=== next")) {
        if let Some((_, expected)) = line.split_once("#> ") {
            assert!(output.contains(expected), "{line}\n{output}");
            checked += 1;
        }
    }
    assert_eq!(checked, page.matches(" #> ").count());
}

#[test]
fn the_commands_print_what_the_page_says() {
    check("");
}

#[test]
fn the_page_holds_for_java_too() {
    if java_home().is_some() {
        check("--java 1 --nodes 1");
    }
}
