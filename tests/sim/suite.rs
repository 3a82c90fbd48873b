//! The tests that `cargo test` runs, printed as its own harness would.

use crate::runner::Sweep;

const SEEDS: u64 = 200;
const SEEDS_VARIABLE: &str = "ZABKEEPER_SIM_SEEDS";

type Test = (&'static str, fn() -> bool);

const TESTS: &[Test] =
    &[("seeds_are_clean", seeds_are_clean), ("a_seed_gives_one_trace", a_seed_gives_one_trace)];

/// Arguments select tests by parts of their names, as in other test programs.
pub fn run(args: &[String]) -> bool {
    let (mut parts, mut skipped, mut rest) = (Vec::new(), Vec::new(), args.iter());
    while let Some(arg) = rest.next() {
        match arg.as_str() {
            "--skip" => skipped.extend(rest.next().map(String::as_str)),
            "--ignored" => skipped.push(""),
            "--test-threads" | "--format" | "--color" => _ = rest.next(),
            option if option.starts_with('-') => {}
            part => parts.push(part),
        }
    }
    let has_any = |name: &str, parts: &[&str]| parts.iter().any(|part| name.contains(part));
    let is_chosen = |name| (parts.is_empty() || has_any(name, &parts)) && !has_any(name, &skipped);
    let (mut passed, mut failed) = (0, 0);
    for (name, test) in TESTS.iter().filter(|(name, _)| is_chosen(name)) {
        if args.iter().any(|arg| arg == "--list") {
            println!("{name}: test");
        } else if test() {
            passed += 1;
            println!("test {name} ... ok");
        } else {
            failed += 1;
            println!("test {name} ... FAILED");
        }
    }
    let verdict = if failed == 0 { "ok" } else { "FAILED" };
    println!("\ntest result: {verdict}. {passed} passed; {failed} failed; 0 ignored");
    failed == 0
}

fn seeds_are_clean() -> bool {
    let seeds =
        std::env::var(SEEDS_VARIABLE).map_or(SEEDS, |text| text.parse().expect(SEEDS_VARIABLE));
    let summary = Sweep::new(1..seeds + 1).run();
    print!("{summary}");
    // A run in which nothing happens proves nothing.
    let counts = summary.counts();
    let is_missing = |name: &&&str| counts.get(**name).is_none_or(|count| *count == 0);
    let expected = [
        "acknowledged writes",
        "syncs",
        "watch events",
        "moves of sessions",
        "faults: power failure",
        "hand-overs",
        "roles that began with held connections",
        "checks of progress",
        "checked quorum packets",
        "checked states of disks",
        "checks at rest",
        "faults: emptied disk",
        "faults at a step of the protocol",
        "abandoned writes",
        // These rules depend on the servers' log lines.
        "checked: no-early-expiry",
        "checked: silent-session-expires",
        "checked: ephemeral-goes",
        "checked: told-before-expiry",
        "checked: no-needless-election",
        "comparisons with failover=java",
    ];
    let missing: Vec<_> = expected.iter().filter(is_missing).collect();
    if !missing.is_empty() {
        println!("there were no {missing:?}");
    }
    missing.is_empty() && summary.is_clean()
}

/// Each replay is a new process, so that its addresses differ.
fn a_seed_gives_one_trace() -> bool {
    let replay = |seed: u64| {
        let mut program = std::process::Command::new(std::env::current_exe().unwrap());
        let output = program.args(["simulate", "--replay", &seed.to_string()]).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        // The last line has the real time.
        let (trace, _) = text.trim_end().rsplit_once('\n').unwrap();
        assert!(trace.contains("\ndigest "), "{trace}");
        trace.to_owned()
    };
    let [first, second] = [(); 2].map(|()| [1, 2, 3].map(replay));
    for (one, other) in first.iter().zip(&second) {
        if let Some(lines) = one.lines().zip(other.lines()).find(|(one, other)| one != other) {
            println!("the first difference: {lines:#?}");
        }
    }
    first == second && first[0] != first[1]
}
