//! `zabkeeper server --temporary`: a standalone server for the tests of other programs. Java's users
//! run one inside their JVM.
//!
//! It ends when its standard input closes, which also happens when its parent is killed. The signal
//! for the death of a parent would not do, because it follows the thread that started the process.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::os::unix::fs::PermissionsExt;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;
use serde_json::json;
use tempfile::TempDir;

use super::start_failure::StartFailure;
use crate::common::config::{ConfigError, Configuration, Machine, SystemProperties};
use crate::common::os::exit_code::ExitCode;
use crate::common::sync::stop_signal::StopSignal;
use crate::common::thread::{self, StoppableThread};
use crate::inspect::command_line::CommandLine;

const FLAG: &str = "--temporary";

/// With the short tick a test can let a session expire within a second.
const SETTINGS: &str = "\
clientPort=0
clientPortAddress=127.0.0.1
tickTime=100
maxSessionTimeout=600000
maxClientCnxns=0
";

/// Each counts unless the user sets it.
const PROPERTIES: [(&str, &str); 9] = [
    ("zookeeper.admin.serverAddress", "127.0.0.1"),
    ("zookeeper.admin.serverPort", "0"),
    ("zookeeper.4lw.commands.whitelist", "*"),
    ("zookeeper.extendedTypesEnabled", "true"),
    ("znode.container.checkIntervalMs", "100"),
    ("zookeeper.preAllocSize", "256"),
    ("zookeeper.forceSync", "no"),
    ("zookeeper.log.level", "WARN"),
    // It would warn of the open ACL of an empty tree.
    ("zookeeper.log.level.AdminServer", "ERROR"),
];

/// The directory of a temporary server, which is removed when this is dropped.
pub(super) struct Temporary {
    dir: TempDir,
    /// The standard output that the process began with.
    parent: File,
}

impl Temporary {
    /// If the line has the flag: creates the directory, adds the properties, and moves the log to
    /// standard error. Call it before the log is set up.
    pub(super) fn if_asked(line: &mut CommandLine) -> Result<Option<Temporary>, StartFailure> {
        if !line.arguments.iter().any(|argument| argument == FLAG) {
            return Ok(None);
        }
        if line.arguments.len() > 1 {
            let why = "chooses its own ports and directory, and takes only -Dname=value";
            return Err((ExitCode::InvalidInvocation, format!("{FLAG} {why}")));
        }
        line.arguments.clear();
        line.ignored.retain(|flag| flag != FLAG);
        Temporary::create(&mut line.system).map(Some).map_err(|error| {
            let text = format!("{FLAG}: {error}. TMPDIR chooses the place of its directory");
            (ExitCode::UnableToAccessDatadir, text)
        })
    }

    fn create(system: &mut SystemProperties) -> io::Result<Temporary> {
        let dir = tempfile::Builder::new()
            .prefix("zabkeeper-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir()?;
        let parent = File::from(io::stdout().as_fd().try_clone_to_owned()?);
        rustix::stdio::dup2_stdout(io::stderr())?;
        for (name, value) in PROPERTIES {
            if system.get(name).is_none() {
                system.set(name, value);
            }
        }
        Ok(Temporary { dir, parent })
    }

    pub(super) fn configuration(
        &self,
        system: &SystemProperties,
    ) -> Result<Configuration, ConfigError> {
        // The real name need not be text that a configuration file can hold.
        let text = format!("{SETTINGS}dataDir=/\n");
        let mut configuration = Configuration::from_file(text.as_bytes(), FLAG, system, &Machine)?;
        configuration.server.data_dir = self.dir.path().to_owned();
        configuration.server.data_log_dir = self.dir.path().to_owned();
        Ok(configuration)
    }

    /// Prints the line that tells the parent where the server is.
    pub(super) fn announce(&self, port: u16, admin: Option<SocketAddr>) -> io::Result<()> {
        let line = json!({
            "servers": format!("127.0.0.1:{port}"),
            "client_port": port,
            "admin_port": admin.map(|address| address.port()),
            "data_dir": self.dir.path().to_string_lossy(),
            "pid": std::process::id(),
        });
        (&self.parent).write_all(format!("{line}\n").as_bytes())
    }

    /// For a process that exits without dropping this.
    pub(super) fn remove_dir(&self) {
        let _ = fs::remove_dir_all(self.dir.path()); // Nobody is left to try again.
    }
}

/// Calls `on_closed` at the end of standard input, unless the result is dropped before.
pub(super) fn watch_input(
    on_closed: impl FnOnce() + Send + 'static,
) -> io::Result<StoppableThread> {
    let stop = StopSignal::default();
    let stopped = stop.descriptor()?;
    let watcher = thread::spawn("StdinWatcher", thread::STACK_BYTES, move || {
        let input = io::stdin();
        loop {
            let mut fds =
                [PollFd::new(&stopped, PollFlags::IN), PollFd::new(&input, PollFlags::IN)];
            let polled = poll(&mut fds, None);
            if !fds[0].revents().is_empty() {
                return;
            }
            match polled.and_then(|_| rustix::io::read(&input, &mut [0_u8; 4096])) {
                Ok(1..) | Err(Errno::INTR | Errno::AGAIN) => {}
                Ok(0) | Err(_) => return on_closed(),
            }
        }
    })?;
    Ok(StoppableThread::new(stop, watcher))
}
