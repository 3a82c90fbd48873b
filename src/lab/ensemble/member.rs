//! A server's directory, and the process that runs in it.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use rustix::process::Signal;

use super::process::{Activity, Process};

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(10);
const LOG_TAIL_LINES: usize = 8;
const LOG_TAIL_BYTES: u64 = 16 * 1024;

/// A running or stopped server. Dropping it kills the process, and so does the end of this process.
#[derive(Debug)]
pub struct Member {
    pub dir: PathBuf,
    /// Gets the output of each start.
    pub log_path: PathBuf,
    /// Whether signals also reach the children of the command, which may be a script that forks.
    pub is_group: bool,
    /// Whether `dir` is removed if this process is killed while the server runs.
    pub owns_dir: bool,
    process: Option<Process>,
}

impl Member {
    /// A stopped server. Creates no file.
    pub fn in_dir(dir: &Path) -> Member {
        let log_path = dir.join("server.log");
        Member { dir: dir.to_owned(), log_path, is_group: false, owns_dir: false, process: None }
    }

    pub fn conf_path(&self) -> PathBuf {
        self.dir.join("zoo.cfg")
    }

    /// Changes a line of `zoo.cfg`, from the next start on.
    pub fn set_conf(&self, key: &str, value: &str) -> io::Result<()> {
        let text = fs::read_to_string(self.conf_path())?;
        let others = text.lines().filter(|line| line.split('=').next() != Some(key));
        let others = String::from_iter(others.map(|line| format!("{line}\n")));
        fs::write(self.conf_path(), format!("{others}{key}={value}\n"))
    }

    /// Runs `command` in the directory, and does not wait for it.
    pub fn spawn(&mut self, command: &mut Command) -> io::Result<()> {
        self.redirect(command.current_dir(&self.dir))?;
        let spawn = if self.is_group { Process::spawn_group } else { Process::spawn };
        self.process = Some(spawn(command, self.owns_dir.then_some(&self.dir))?);
        Ok(())
    }

    /// Sends the output of `command` to the log, and returns that.
    pub(super) fn redirect(&self, command: &mut Command) -> io::Result<File> {
        let log = File::options().create(true).append(true).open(&self.log_path)?;
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log.try_clone()?);
        Ok(log)
    }

    /// The process id, until its end has been noticed.
    pub fn pid(&self) -> Option<u32> {
        self.process.as_ref().map(Process::id)
    }

    /// Whether the process lives, paused or not.
    pub fn is_running(&mut self) -> bool {
        self.process.is_some() && self.ended().is_none()
    }

    pub(super) fn activity(&self) -> Activity {
        self.process.as_ref().and_then(|it| it.activity().ok()).unwrap_or(Activity::Stopped)
    }

    /// The exit status, once, if the process has ended.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        let status = self.process.as_mut()?.ended()?;
        self.process = None;
        Some(status)
    }

    /// Sends a signal, if there is a process.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        self.process.as_ref().map_or(Ok(()), |process| process.signal(signal))
    }

    /// Sends SIGSTOP, and waits until every thread has stopped.
    pub fn pause(&self, limit: Duration) -> io::Result<()> {
        let Some(process) = &self.process else { return Ok(()) };
        process.signal(Signal::STOP)?;
        let deadline = Instant::now() + limit;
        while process.activity()? == Activity::Active {
            if Instant::now() > deadline {
                return Err(io::Error::other("the process goes on after SIGSTOP"));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Sends SIGTERM, and waits for the end. `None` if it did not run, or had to be killed.
    pub fn stop(&mut self, limit: Duration) -> Option<ExitStatus> {
        let _ = self.signal(Signal::TERM); // It may be gone.
        let status = self.await_end(limit);
        self.kill();
        status
    }

    /// `None` if there is no process, or it outlasts the limit.
    pub fn await_end(&mut self, limit: Duration) -> Option<ExitStatus> {
        let deadline = Instant::now() + limit;
        while self.process.is_some() && Instant::now() < deadline {
            if let Some(status) = self.ended() {
                return Some(status);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        None
    }

    /// Sends SIGKILL, and waits for the end.
    pub fn kill(&mut self) {
        self.process = None;
    }

    /// The server's output. It is empty before the first start.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log_path).unwrap_or_default()).into_owned()
    }

    /// The last lines of that output, for a message.
    pub fn log_tail(&self) -> String {
        let path = &self.log_path;
        let mut bytes = Vec::new();
        let read = File::open(path).and_then(|mut log| {
            log.seek(SeekFrom::Start(log.metadata()?.len().saturating_sub(LOG_TAIL_BYTES)))?;
            log.take(LOG_TAIL_BYTES).read_to_end(&mut bytes)
        });
        if let Err(error) = read {
            return format!("{}: {error}", path.display());
        }
        let text = String::from_utf8_lossy(&bytes);
        // The frames of Java's stack traces would push the message out.
        let lines = text.lines().rev().filter(|line| !line.starts_with('\t'));
        let mut lines: Vec<&str> = lines.take(LOG_TAIL_LINES).collect();
        lines.reverse();
        format!("the end of {}:\n{}", path.display(), lines.join("\n"))
    }
}

/// Creates the data directory of the member `id`, unless it is there, and names the member in it.
pub fn write_myid(data_dir: &Path, id: u16) -> io::Result<()> {
    fs::create_dir_all(data_dir)?;
    fs::write(data_dir.join("myid"), format!("{id}\n"))
}
