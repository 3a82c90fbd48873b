//! The server's version. Tools parse it, so it is that of the ported release, with our own name in
//! place of Java's git revision.

/// The release of Apache ZooKeeper that this server ports.
pub const ZOOKEEPER_VERSION: &str = "3.9.4";

/// `Version.getFullVersion`: `3.9.4-zabkeeper-0.2.0-g0123456789ab, built on …`. The commit is left
/// out if the build did not know it. Clients accept only letters, digits, `.` and `-` before the
/// comma.
pub fn full() -> String {
    format!(
        "{ZOOKEEPER_VERSION}-zabkeeper-{}{}, built on {}",
        env!("CARGO_PKG_VERSION"),
        env!("ZABKEEPER_COMMIT_SUFFIX"),
        env!("ZABKEEPER_BUILT_ON")
    )
}
