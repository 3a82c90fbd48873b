//! Runs the commands with which the tour shows a start, and checks its log lines and the table of threads.

use crate::readme::run;
use crate::support::guide::commands;

const TOUR: &str = include_str!("../../docs/internals/tour.md");
const THREADS: &str = include_str!("../../docs/internals/threads.md");

/// The text from a heading to the next one.
fn section(page: &'static str, heading: &str) -> &'static str {
    page.split("\n## ").find(|section| section.starts_with(heading)).expect(heading)
}

/// Each step quotes a line of the log. The main thread writes its lines in the order of the steps.
fn check_steps(steps: &[&str], step_count: usize, log: &str) {
    assert_eq!(steps.len(), step_count);
    let lines = Vec::from_iter(log.lines());
    let mut last_of_main = 0;
    for quoted in steps {
        let Some(at) = lines.iter().position(|line| line.contains(quoted)) else {
            panic!("no line has {quoted:?}:\n{log}")
        };
        if lines[at].contains("[main:") {
            assert!(at >= last_of_main, "{quoted:?} comes too early:\n{log}");
            last_of_main = at;
        }
    }
    assert!(last_of_main > 0, "no line is from the main thread:\n{log}");
}

/// The name of a thread without its number, id or address.
fn kind(name: &str) -> &str {
    name.split(['"', '-', ':', '[', '(']).next().unwrap()
}

/// The table lists each running thread, and each listed thread runs, unless it is in parentheses.
fn check_threads(dump: &str) {
    let names = dump.lines().filter_map(|line| line.strip_prefix('"'));
    let running = Vec::from_iter(names.map(kind));
    let mut listed = Vec::new();
    for cell in section(THREADS, "Threads").lines().filter_map(|row| row.split('|').nth(1)) {
        for name in cell.split('`').skip(1).step_by(2) {
            let is_temporary = cell.contains(&format!("(`{name}`)"));
            assert!(is_temporary || running.contains(&kind(name)), "{name} does not run:\n{dump}");
            listed.push(kind(name));
        }
    }
    assert!(listed.len() > 20, "the table was not found");
    for name in running {
        // A thread that is just starting has only the kernel's name, which is cut after 15 bytes.
        let is_listed = listed.iter().any(|listed| listed.starts_with(name));
        assert!(is_listed, "the table lacks {name}:\n{dump}");
    }
}

#[test]
fn a_member_logs_each_step_and_has_the_listed_threads() {
    assert_eq!(THREADS.matches("```sh").count(), 1, "each block is run");
    // The tour begins with the variable `tour` and the function `cluster`.
    let definitions = String::from_iter(commands(TOUR, "start").split_inclusive('\n').take(2));
    let member = definitions + &commands(TOUR, "member");
    let threads = commands(THREADS, "threads");
    // A leader starts this thread last, when it already serves.
    let await_threads = format!(
        "until grep -q '^.LeaderHeartbeat' \"$tour\"/?/log; do\n{threads}sleep 0.1; done\n"
    );
    let clean = commands(TOUR, "clean");
    // Lines are written in the background. The dump comes after those of the start.
    let log = "cat \"$tour/1/log\"";
    let next = "echo '=== next'";
    let text =
        run(&format!("trap '{clean}' EXIT\n{member}{await_threads}{next}\n{threads}{next}\n{log}"));
    let [_, dump, log] = Vec::from_iter(text.split("=== next"))[..] else { panic!("{text}") };
    let rows = section(TOUR, "The start of a member").lines().filter(|it| it.starts_with("| `"));
    check_steps(&Vec::from_iter(rows.filter_map(|row| row.rsplit('`').nth(1))), 14, log);
    check_threads(dump);
}

#[test]
fn a_standalone_server_logs_each_step() {
    let log = run(&commands(TOUR, "standalone"));
    let (_, text) = section(TOUR, "The start of a standalone").split_once("it logs").unwrap();
    let (sentence, _) = text.split_once(". ").unwrap();
    check_steps(&Vec::from_iter(sentence.split('`').skip(1).step_by(2)), 4, &log);
}
