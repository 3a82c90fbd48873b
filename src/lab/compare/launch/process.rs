//! Child processes that end with this one.

use std::io;
use std::path::Path;
use std::process::{Child, Command, ExitStatus};

use rustix::process::{Pid, Signal, kill_process};

use crate::common::os::watchdog::Watchdog;

/// A child process. It is killed when this is dropped, and when this process ends, even by a kill.
#[derive(Debug)]
pub struct Process {
    child: Child,
    /// Kills the child if this process is killed.
    watchdog: Watchdog,
}

impl Process {
    /// Starts `command`. If this process is killed, the directory `leaves` is removed too.
    pub fn spawn(command: &mut Command, leaves: Option<&Path>) -> io::Result<Process> {
        let mut child = command.spawn()?;
        let mut shell = Watchdog::command(r#"kill -9 "$1"; rm -rf "$2""#);
        shell.arg(child.id().to_string()).arg(leaves.unwrap_or(Path::new("")));
        match Watchdog::start(&mut shell) {
            Ok(watchdog) => Ok(Process { child, watchdog }),
            Err(error) => {
                let _ = child.kill(); // It may have ended by itself.
                let _ = child.wait(); // Likewise.
                Err(error)
            }
        }
    }

    /// The process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// The exit status; `None` while it runs, or if the system does not answer.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Sends a signal.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill(); // It may have ended by itself.
        self.watchdog.cancel();
        let _ = self.child.wait(); // Likewise.
    }
}
