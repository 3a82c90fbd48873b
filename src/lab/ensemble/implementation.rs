//! The program that a member runs, and its command line.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, anyhow};

use super::detached::own_binary;
use super::java::JavaServer;

/// For a fast start. No comparison runs for so long that a better compiler would pay.
pub(crate) const JVM_OPTIONS: &str =
    "-Xmx512m -Xshare:auto -XX:+UseSerialGC -XX:TieredStopAtLevel=1";

/// Further options of the JVM for members that start often. The first two keep the JVM's files out of
/// /tmp. The others save time at its start.
pub(crate) const QUICK_START: [&str; 5] = [
    "-XX:-UsePerfData",
    "-Djava.io.tmpdir=.",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
    "-Dlog4j2.disableJmx=true",
];

/// The archive of the server's classes that `scripts/test.sh` makes.
pub(crate) fn archive_flag() -> Option<String> {
    let archive = std::env::var("ZABKEEPER_JAVA_ARCHIVE").ok()?;
    Some(format!("-XX:SharedArchiveFile={archive}"))
}

/// The kind of server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Implementation {
    /// Apache ZooKeeper.
    Java(JavaServer),
    /// The binary of this package.
    Zabkeeper { binary: PathBuf },
}

impl fmt::Display for Implementation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Implementation::Java(_) => "java",
            Implementation::Zabkeeper { .. } => "zabkeeper",
        })
    }
}

impl Implementation {
    /// Java's release in `ZOOKEEPER_HOME`.
    #[cfg(any(test, feature = "testing"))]
    pub fn java_from_environment() -> Result<Implementation> {
        let home = std::env::var_os("ZOOKEEPER_HOME")
            .ok_or_else(|| anyhow!("ZOOKEEPER_HOME is not set"))?;
        Implementation::java(Some(Path::new(&home)))
    }

    /// Java's release in `home`, or else the one that `zabkeeper cluster` would find.
    pub fn java(home: Option<&Path>) -> Result<Implementation> {
        let found = JavaServer::find(home.map(Path::to_string_lossy).as_deref());
        // The option that names a release differs between the commands.
        let missing = |error| anyhow!(format!("{error:#}").replace("--java IDS=", "java:"));
        found.map(Implementation::Java).map_err(missing)
    }

    /// The release: Java's from the name of the server's jar, zabkeeper's from its binary.
    pub fn version(&self) -> Option<String> {
        match self {
            Implementation::Java(java) => java.release().map(|release| release.to_string()),
            Implementation::Zabkeeper { binary } => {
                let output = Command::new(binary).arg("version").output().ok()?;
                Some(release_of(str::from_utf8(&output.stdout).ok()?.split_once("version ")?.1))
            }
        }
    }

    /// This program's own binary.
    pub fn this_binary() -> Result<Implementation> {
        Ok(Implementation::Zabkeeper { binary: own_binary()? })
    }

    /// The command that starts a server with this configuration file. `jvm` has options for Java's
    /// server, and `properties` are `key=value`.
    pub fn command(&self, conf: &Path, jvm: &[String], properties: &[String]) -> Command {
        let defines = properties.iter().map(|property| format!("-D{property}"));
        match self {
            Implementation::Java(java) => {
                let flags = archive_flag().into_iter().chain(jvm.to_vec()).chain(defines);
                java.command_with(JVM_OPTIONS, conf, &Vec::from_iter(flags))
            }
            Implementation::Zabkeeper { binary } => {
                let mut zabkeeper = Command::new(binary);
                zabkeeper.arg("server").arg(conf).args(defines);
                zabkeeper
            }
        }
    }
}

/// The release in a version line: zabkeeper's own with its commit, or else Java's.
pub(crate) fn release_of(line: &str) -> String {
    let (text, end) = match line.split_once("-zabkeeper-") {
        Some((_, own)) => (own, ','),
        None => (line, '-'),
    };
    text.chars().take_while(|c| ![',', end].contains(c)).collect()
}
