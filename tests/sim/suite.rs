//! The tests that `cargo test` runs, printed as its own harness would.

use crate::runner::Sweep;

/// Enough for every kind of fault to occur.
const SEEDS: u64 = 200;
const SEEDS_VARIABLE: &str = "ZABKEEPER_SIM_SEEDS";

type Test = (&'static str, fn() -> bool);

const TESTS: &[Test] =
    &[("seeds_are_clean", seeds_are_clean), ("a_seed_gives_one_trace", a_seed_gives_one_trace)];

/// Arguments select tests by parts of their names.
pub fn run(args: &[String]) -> bool {
    let is_name = |arg: &&String| !arg.starts_with('-') && arg.parse::<u32>().is_err();
    let parts: Vec<_> = args.iter().filter(is_name).collect();
    let is_chosen = |name: &str| parts.is_empty() || parts.iter().any(|part| name.contains(*part));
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
    let expected = ["acknowledged writes", "watch events", "leaderships", "checks of progress"];
    let missing: Vec<_> = expected.iter().filter(is_missing).collect();
    if !missing.is_empty() {
        println!("there were no {missing:?}");
    }
    missing.is_empty() && summary.failures().next().is_none()
}

fn a_seed_gives_one_trace() -> bool {
    let [first, second] = [1, 2].map(|jobs| Sweep { jobs, ..Sweep::new(1..4) }.run().reports);
    let is_same = first == second && first[0].digest != first[1].digest;
    if !is_same {
        println!("{first:?}\n{second:?}");
    }
    is_same
}
