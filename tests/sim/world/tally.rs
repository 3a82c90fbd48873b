//! How often each rule was checked, and how often an exception took its place.

use std::collections::BTreeMap;
use std::sync::Mutex;

/// The prefixes of a rule's two counts in a report.
pub const CHECKED: &str = "checked: ";
pub const SKIPPED: &str = "skipped: ";

/// Never contended, because one thread runs at a time.
static COUNTS: Mutex<BTreeMap<(&str, &str), u64>> = Mutex::new(BTreeMap::new());

pub fn checked(rule: &'static str) {
    *COUNTS.lock().unwrap().entry((rule, CHECKED)).or_default() += 1;
}

pub fn skipped(rule: &'static str) {
    *COUNTS.lock().unwrap().entry((rule, SKIPPED)).or_default() += 1;
}

pub fn counts() -> Vec<(String, u64)> {
    let counts = COUNTS.lock().unwrap();
    counts.iter().map(|((rule, prefix), count)| (format!("{prefix}{rule}"), *count)).collect()
}

/// The rules that apply only after certain lines in the servers' logs. Another wording would switch them off.
pub const PROMISES: [&str; 11] = [
    "ephemeral-goes",
    "kept-connection-writes",
    "lock-margin",
    "no-early-expiry",
    "no-false-loss",
    "no-late-write",
    "no-needless-election",
    "replaced-leader-is-silent",
    "silent-session-expires",
    "told-before-expiry",
    "writes-survive-lost-disks",
];
