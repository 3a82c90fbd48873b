//! Helpers for the integration tests: servers to start (zabkeeper and Java's), a client that writes
//! the protocol byte by byte, and transcripts for comparing the two servers.
//!
//! Environment:
//!
//! | variable | meaning |
//! | --- | --- |
//! | `ZOOKEEPER_HOME` | an unpacked Apache ZooKeeper 3.9.4 (`lib/*.jar`); without it and `java`, tests that need Java are skipped, and the others compare with its recorded answers |
//! | `ZABKEEPER_SKIP_LOG` | the file in which skipped tests are noted: see [`skip`] |
//! | `ZABKEEPER_REQUIRE_JAVA=1` | fail instead of skipping when there is no Java server |
//! | `ZABKEEPER_REQUIRE_PROMETHEUS=1` | fail instead of skipping when the Java server lacks the jars of `PrometheusMetricsProvider` |
//! | `ZABKEEPER_REQUIRE_JMX_EXPORTER=1` | fail when the jars of jmx_exporter are missing, instead of using only its recorded pages |
//! | `ZABKEEPER_REQUIRE_INTEROP=1` | fail instead of skipping when kazoo or the KDC is missing |
//! | `ZABKEEPER_REQUIRE_RELEASES=1` | fail instead of skipping when another release of either server is missing |
//! | `ZABKEEPER_REQUIRE_KAFKA=1` | fail instead of skipping when the jars of Kafka are missing |
//! | `ZABKEEPER_REQUIRE_BROWSER=1` | fail instead of skipping when Chromium is missing |
//! | `ZABKEEPER_REQUIRE_NAMESPACES=1` | fail instead of skipping where the machine gives its users no mount and network namespaces, or has no `strace` |
//! | `ZABKEEPER_JAVA_ARCHIVE` | an archive of the classes of Java's server, for faster starts |
//! | `ZABKEEPER_TEST_TARGETS` | `java`, `zabkeeper` or both, separated by a comma (both); if it names `java`, a server of any release is used |
//! | `ZABKEEPER_TEST_BINARY` | test this build instead of the one that cargo has just made: to see what a change brought |
//! | `ZABKEEPER_SCREENSHOTS=1` | make the pictures of the documents |
//! | `ZABKEEPER_BLESS=1` | write the transcripts of the Java server to `expected/` |
#![allow(dead_code, reason = "each test binary uses a part of this")]

pub mod beans;
pub mod both;
pub mod browser;
pub mod certificates;
pub mod counter;
pub mod executable;
pub mod guide;
pub mod help;
pub mod http;
pub mod kerberos;
pub mod memory_group;
pub mod metrics_page;
pub mod outcome;
pub mod peer;
pub mod pipelines;
pub mod quorum_auth;
pub mod server;
pub mod shell;
pub mod skip;
pub mod slow_link;
pub mod small_disk;
pub mod tracer;
mod wait;
pub mod wire;

use std::time::Duration;

pub use wait::wait_until;

/// Longest wait for anything a healthy server does at once.
pub const TIMEOUT: Duration = Duration::from_secs(20);

/// The tests' client sends no pings, so its session has to outlast any test.
pub const LONG_SESSION_MS: i32 = 600_000;

/// The path of the calling test, which is the name of its thread.
pub fn current_test() -> String {
    std::thread::current().name().expect("a test's own thread calls this").to_owned()
}
