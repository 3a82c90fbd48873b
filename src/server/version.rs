//! The server's version. Tools parse it, so it is that of the ported release, with our own name in
//! place of Java's git revision.

use std::sync::OnceLock;

/// The release of Apache ZooKeeper that this server ports.
pub const ZOOKEEPER_VERSION: &str = "3.9.4";

/// The commit and its date. The binary passes them down, so that a commit rebuilds no library.
static BUILD: OnceLock<(&str, &str)> = OnceLock::new();

/// Sets the commit, as `-g0123456789ab` or empty, and its date. Only the first call counts.
pub fn set_build(commit_suffix: &'static str, built_on: &'static str) {
    BUILD.get_or_init(|| (commit_suffix, built_on));
}

/// `Version.getFullVersion`: `3.9.4-zabkeeper-0.2.0-g0123456789ab, built on …`. The commit is left
/// out if the build did not know it. Clients accept only letters, digits, `.` and `-` before the
/// comma.
pub fn full() -> String {
    // Tests run servers inside their own process, without the binary's `main`.
    let (commit, date) = BUILD.get().copied().unwrap_or(("", "1970-01-01 00:00 UTC"));
    format!("{ZOOKEEPER_VERSION}-zabkeeper-{}{commit}, built on {date}", env!("CARGO_PKG_VERSION"))
}
