//! Finds Apache ZooKeeper's server on this machine, and says what that release can do.

use std::env;
use std::fmt;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, anyhow, ensure};

use super::quoting::java_tool_options;

const MAIN_CLASS: &str = "org.apache.zookeeper.server.quorum.QuorumPeerMain";
const DEBIAN_JARS: &str = "/usr/share/java";
const DEBIAN_ENVIRONMENT: &str = "/etc/zookeeper/conf/environment";

/// A way to start Java's server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JavaServer {
    /// The program that `ZK_JAVA` names. Nothing is known of its release.
    Script(PathBuf),
    Jars(Jars),
}

/// A release, and the JVM for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Jars {
    java: PathBuf,
    /// `None` for Debian's package.
    home: Option<PathBuf>,
    class_path: String,
    options: Vec<String>,
    /// The names of the jar files.
    names: Vec<String>,
}

/// A version of Apache ZooKeeper.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Release(pub u16, pub u16, pub u16);

impl Release {
    /// Reads the start of a text such as `3.9.4.jar` or `3.5.4-beta`.
    pub(crate) fn parse(text: &str) -> Option<Release> {
        let mut numbers = text.split(['.', '-', ',']).map(|number| number.parse().ok());
        Some(Release(numbers.next()??, numbers.next()??, numbers.next()??))
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.0, self.1, self.2)
    }
}

impl JavaServer {
    /// The release in `home`, or else the one that the environment names, or else an installed one.
    pub(crate) fn find(home: Option<&str>) -> Result<JavaServer> {
        if let (None, Some(script)) = (home, variable("ZK_JAVA")) {
            let found = find_program(&script).map(JavaServer::Script);
            return found.with_context(|| format!("ZK_JAVA: cannot run {script}"));
        }
        let named = home.map(str::to_owned).or_else(|| variable("ZOOKEEPER_HOME"));
        let jars = match named.or_else(installed_home) {
            Some(home) => Jars::unpacked(&home),
            None if Path::new(DEBIAN_JARS).join("zookeeper.jar").is_file() => Jars::of_debian(),
            None => Err(anyhow!(
                "no Java ZooKeeper: name an unpacked release with --java IDS=HOME or \
                 ZOOKEEPER_HOME, set ZK_JAVA, or install Debian's libzookeeper-java. In the source \
                 tree, scripts/zkCluster.sh --install fetches one",
            )),
        };
        jars.map(JavaServer::Jars)
    }

    /// These jars on this JVM.
    pub(crate) fn of_jars(java: PathBuf, jars: &[PathBuf]) -> JavaServer {
        let class_path = Vec::from_iter(jars.iter().map(|jar| jar.to_string_lossy())).join(":");
        // Debian's links have no version in their names.
        let real = jars.iter().flat_map(fs::canonicalize);
        let names = real.filter_map(|jar| Some(jar.file_name()?.to_str()?.to_owned())).collect();
        JavaServer::Jars(Jars { java, home: None, class_path, options: Vec::new(), names })
    }

    /// The directory of an unpacked release.
    pub fn home(&self) -> Option<&Path> {
        let JavaServer::Jars(jars) = self else { return None };
        jars.home.as_deref()
    }

    /// Whether it is known to load a jar whose name begins like this.
    pub(crate) fn has_jar(&self, prefix: &str) -> bool {
        let JavaServer::Jars(jars) = self else { return false };
        let is_loaded = jars.class_path.contains('*') || jars.class_path.contains(prefix);
        is_loaded && jars.names.iter().any(|name| name.starts_with(prefix))
    }

    pub(crate) fn release(&self) -> Option<Release> {
        let JavaServer::Jars(jars) = self else { return None };
        jars.names.iter().find_map(|name| Release::parse(name.strip_prefix("zookeeper-")?))
    }

    /// What this release lacks for an ensemble with TLS or SASL.
    pub(crate) fn lack(&self, has_tls: bool, has_sasl: bool) -> Option<String> {
        let JavaServer::Jars(jars) = self else { return None };
        let older_than = |first| self.release().filter(|release| *release < first);
        if let Some(release) = older_than(Release(3, 5, 5)).filter(|_| has_tls) {
            return Some(format!("ZooKeeper {release} has no TLS; --tls needs 3.5.5 or later"));
        }
        if let Some(release) = older_than(Release(3, 6, 0)).filter(|_| has_sasl) {
            return Some(format!("ZooKeeper {release} cannot require SASL; --sasl needs 3.6"));
        }
        let has_netty = jars.names.iter().any(|name| name.starts_with("netty"));
        (has_tls && !has_netty).then(|| "--tls needs Netty among Java's jars".to_owned())
    }

    /// Whether the JVM knows `jdk.net.hosts.file`, which came with Java 9. Starts a JVM.
    pub(crate) fn reads_hosts_file(&self) -> Result<bool> {
        let JavaServer::Jars(Jars { java, .. }) = self else { return Ok(true) };
        let output = Command::new(java).arg("-version").stdin(Stdio::null()).output();
        let output = output.with_context(|| java.display().to_string())?;
        Ok(!String::from_utf8_lossy(&output.stderr).contains("version \"1."))
    }

    /// The command that runs a server with the file `conf` and these further flags.
    pub(crate) fn command(&self, conf: &Path, flags: &[String]) -> Command {
        let options = variable("JAVA_OPTS").unwrap_or_else(|| "-Xmx512m".to_owned());
        let options = format!("{options} {}", variable("SERVER_JVMFLAGS").unwrap_or_default());
        self.command_with(&options, conf, flags)
    }

    /// The same with these options of the JVM in place of the environment's.
    pub(super) fn command_with(&self, options: &str, conf: &Path, flags: &[String]) -> Command {
        match self {
            JavaServer::Script(script) => {
                let mut command = Command::new(script);
                command.arg("server").arg(conf).env("JAVA_OPTS", options.trim());
                if !flags.is_empty() {
                    command.env("JAVA_TOOL_OPTIONS", java_tool_options(flags));
                }
                command
            }
            JavaServer::Jars(jars) => {
                let mut command = Command::new(&jars.java);
                // Java digests paths in the encoding of the locale, zabkeeper always in UTF-8.
                command.arg("-Dfile.encoding=UTF-8").args(options.split_whitespace());
                command.args(&jars.options).args(flags);
                command.args(["-cp", &jars.class_path, MAIN_CLASS]).arg(conf);
                command
            }
        }
    }
}

impl Jars {
    /// 3.4 has its own jar beside `lib`, later releases have it inside.
    fn unpacked(home: &str) -> Result<Jars> {
        let names = [jar_names(&format!("{home}/lib")), jar_names(home)].concat();
        ensure!(
            names.iter().any(|name| name.contains("zookeeper")),
            "no jars of ZooKeeper in {home}/lib"
        );
        // The server may run in another directory.
        let path = std::path::absolute(home).with_context(|| home.to_owned())?;
        let home = path.display();
        let logging = format!("{home}/log4j2.properties");
        let logging = Path::new(&logging).is_file().then_some(&logging);
        let options =
            Vec::from_iter(logging.map(|file| format!("-Dlog4j2.configurationFile={file}")));
        // An archive of classes fits only a path that begins with its jars.
        let class_path = format!("{home}/lib/*:{home}/conf:{home}/*");
        Ok(Jars { java: find_java()?, home: Some(path), class_path, options, names })
    }

    fn of_debian() -> Result<Jars> {
        let script = format!(". {DEBIAN_ENVIRONMENT} && printf %s \"$CLASSPATH\"");
        let output = Command::new("sh").args(["-c", &script]).stdin(Stdio::null()).output();
        let class_path = output.ok().and_then(|output| String::from_utf8(output.stdout).ok());
        let class_path = class_path.filter(|class_path| class_path.contains("zookeeper.jar"));
        // SLF4J takes the first of Debian's many bindings, and most of them would log nothing.
        let all = || format!("{DEBIAN_JARS}/slf4j-simple.jar:{DEBIAN_JARS}/*");
        let class_path = class_path.unwrap_or_else(all);
        let names = jar_names(DEBIAN_JARS);
        Ok(Jars { java: find_java()?, home: None, class_path, options: Vec::new(), names })
    }
}

/// The release that the scripts' option `--install` has fetched.
fn installed_home() -> Option<String> {
    let cache = variable("XDG_CACHE_HOME").or_else(|| Some(variable("HOME")? + "/.cache"))?;
    Some(cache + "/zabkeeper/zookeeper")
        .filter(|home| !jar_names(&format!("{home}/lib")).is_empty())
}

/// A variable of the environment that is not empty.
pub(crate) fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// The executable file that a shell would run for this name.
pub(crate) fn find_program(name: &str) -> Option<PathBuf> {
    let is_executable = |path: &PathBuf| {
        fs::metadata(path)
            .is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
    };
    if name.contains('/') {
        return std::path::absolute(name).ok().filter(is_executable);
    }
    env::split_paths(&env::var_os("PATH")?).map(|folder| folder.join(name)).find(is_executable)
}

fn find_java() -> Result<PathBuf> {
    let name = variable("JAVA_HOME").map_or("java".to_owned(), |home| format!("{home}/bin/java"));
    find_program(&name)
        .with_context(|| format!("cannot run {name}: install Java, or set JAVA_HOME"))
}

fn jar_names(folder: &str) -> Vec<String> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    names.filter(|name| name.ends_with(".jar")).collect()
}
