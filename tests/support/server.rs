//! A server under test: zabkeeper or Java's, with its own directory and port. Wraps the servers of
//! `zabkeeper compare`, and turns errors into test failures.

use std::fmt;
use std::net::SocketAddr;
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::OnceLock;
use std::time::Duration;

use zabkeeper::client::ClientError;
use zabkeeper::compare::launch;
pub use zabkeeper::compare::launch::Setup;
use zabkeeper::compare::launch::{Implementation, LaunchError, Server};

use super::LONG_SESSION_MS;
use super::skip::{assert_optional, skip};

/// The kind of server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// Apache ZooKeeper, from `ZOOKEEPER_HOME`.
    Java,
    /// The binary of this package.
    Zabkeeper,
}

impl Target {
    /// The server to start.
    pub fn implementation(self) -> Implementation {
        match self {
            Target::Java => {
                let home = java_home().expect("there is a Java server");
                Implementation::java(Some(home)).expect("it was found before")
            }
            Target::Zabkeeper => Implementation::Zabkeeper {
                binary: std::env::var_os("ZABKEEPER_TEST_BINARY")
                    .unwrap_or(env!("CARGO_BIN_EXE_zabkeeper").into())
                    .into(),
            },
        }
    }

    /// A command that starts it.
    pub fn command(self, conf: &Path, properties: &[String]) -> Command {
        let mut setup = for_tests(&Setup::default());
        setup.properties.extend_from_slice(properties);
        self.implementation().command(conf, &setup.jvm, &setup.properties)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Target::Java => "java",
            Target::Zabkeeper => "zabkeeper",
        })
    }
}

/// The release that is ported. Others differ from it in answers and log lines.
pub const REFERENCE_VERSION: &str = "3.9.4";

/// The targets whose answers are compared, Java first. Without Java a test still compares zabkeeper
/// with the recorded answers, so it does not count as skipped.
pub fn targets() -> &'static [Target] {
    static TARGETS: OnceLock<Vec<Target>> = OnceLock::new();
    let targets = TARGETS.get_or_init(|| {
        let wanted = std::env::var("ZABKEEPER_TEST_TARGETS").unwrap_or("java,zabkeeper".into());
        let is_wanted = |name| wanted.split(',').any(|one| one == name);
        let mut targets = Vec::new();
        if is_wanted("java") && find_java().is_ok() {
            targets.push(Target::Java);
        }
        if is_wanted("zabkeeper") {
            targets.push(Target::Zabkeeper);
        }
        targets
    });
    if !targets.contains(&Target::Zabkeeper) {
        skip("ZABKEEPER_TEST_TARGETS leaves out zabkeeper");
    }
    targets
}

/// The server for a story that can exhaust Java's heap. Java runs it only as a control, with
/// `ZABKEEPER_TEST_TARGETS=java`.
pub fn target_under_limit() -> Target {
    if targets() == [Target::Java] { Target::Java } else { Target::Zabkeeper }
}

/// As [`targets`], for a comparison without recorded answers: with Java whenever it is there.
/// Without it, the calling test counts as skipped.
pub fn both_targets() -> &'static [Target] {
    if java_home().is_some() { &[Target::Java, Target::Zabkeeper] } else { &[Target::Zabkeeper] }
}

/// The unpacked release to compare with. If there is none, the calling test counts as skipped.
pub fn java_home() -> Option<&'static Path> {
    find_java().inspect_err(|why| skip(why)).ok()
}

/// The unpacked release to compare with, or why there is none: for tests that do as well without it.
pub fn find_java() -> Result<&'static Path, &'static str> {
    static HOME: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    let home = HOME.get_or_init(|| {
        let java = Implementation::java_from_environment().map_err(|why| {
            let why = format!("no Java server: {why}");
            assert_optional("JAVA", &why);
            why
        })?;
        let version = java.version().expect("the name of the server's jar has a version");
        let is_named = std::env::var("ZABKEEPER_TEST_TARGETS").is_ok_and(|it| it.contains("java"));
        if version != REFERENCE_VERSION && !is_named {
            return Err(format!("needs Java's server {REFERENCE_VERSION}, not {version}"));
        }
        let Implementation::Java(server) = java else { unreachable!("{java} is not Java") };
        Ok(server.home().expect("ZOOKEEPER_HOME names it").to_owned())
    });
    home.as_deref().map_err(String::as_str)
}

/// Several tests run at the same time. A JVM's counters lie in a mapped file, where a busy disk
/// stalls it, and Log4j's beans only slow its start.
const JVM: [&str; 3] = ["-Xmx256m", "-XX:-UsePerfData", "-Dlog4j2.disableJmx=true"];

/// `java` with ZooKeeper on its class path.
pub fn java_command(home: &Path) -> Command {
    let mut java = launch::java_command(home);
    java.args(JVM);
    java
}

fn for_tests(setup: &Setup) -> Setup {
    Setup { jvm: JVM.map(str::to_owned).to_vec(), ..setup.clone() }
}

/// A server, running or stopped, with its directory. Dropping it kills the process and removes the
/// directory; so does the end of the test process, even a violent one.
pub struct TestServer {
    target: Target,
    server: Server,
}

impl TestServer {
    /// Starts a server with a fresh data directory and waits until it serves. The tests' clients
    /// send no pings, so they get the session timeout that they ask for, unless `setup` limits it or
    /// has a tick of its own.
    pub fn start(target: Target, setup: &Setup) -> TestServer {
        let mut setup = for_tests(setup);
        if setup.tick_ms == 0 && !setup.conf.iter().any(|line| line.contains("SessionTimeout=")) {
            setup.conf.push(format!("maxSessionTimeout={LONG_SESSION_MS}"));
        }
        let server = Server::start(&target.implementation(), &setup);
        TestServer { target, server: server.unwrap_or_else(|error| panic!("{error}")) }
    }

    /// The kind of this server.
    pub fn target(&self) -> Target {
        self.target
    }

    /// `127.0.0.1:port`.
    pub fn connect_string(&self) -> String {
        self.addr().to_string()
    }

    /// Starts a stopped server again on the same data; waits until it serves.
    pub fn restart(&mut self) {
        self.server.restart().unwrap_or_else(|error| panic!("{error}"));
    }

    /// As [`Self::restart`], with the reason when the server does not come up.
    pub fn try_restart(&mut self) -> Result<(), String> {
        self.server.restart().map_err(|error| match error {
            LaunchError::Dead { why, .. } => why,
            other => other.to_string(),
        })
    }

    /// SIGTERM, then waits for the end.
    pub fn stop(&mut self) -> ExitStatus {
        let status = self.server.stop();
        status.unwrap_or_else(|| panic!("{} ignores SIGTERM\n{}", self.target, self.log_tail()))
    }

    /// The answer to a four-letter word.
    pub fn word(&self, word: &str) -> String {
        four_letter_word(self.addr(), word).unwrap_or_else(|e| panic!("{word}: {e}"))
    }
}

impl Deref for TestServer {
    type Target = Server;

    fn deref(&self) -> &Server {
        &self.server
    }
}

impl DerefMut for TestServer {
    fn deref_mut(&mut self) -> &mut Server {
        &mut self.server
    }
}

/// Sends a word and reads all of the answer.
pub fn four_letter_word(addr: SocketAddr, word: &str) -> Result<String, ClientError> {
    zabkeeper::client::four_letter_word(addr, word, Duration::from_secs(10))
}
