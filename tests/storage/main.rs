//! Logs and snapshots: tests crashes, and reads Java's files here and ours in Java.
//! `ZOOKEEPER_HOME` names a directory with `lib/*.jar` of Apache ZooKeeper. Without it, or without
//! `java`, the tests that need Java are skipped with a message. So are those with a full disk if
//! users of the machine may not create mount namespaces.

mod crash;
mod damage;
mod golden;
mod java;
mod model;
mod real_disk;
#[path = "../support/mod.rs"]
mod support;
mod system_calls;

/// A temporary directory in `target`, because `TMPDIR` may be a tmpfs.
fn dir_on_disk() -> tempfile::TempDir {
    tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap()
}
