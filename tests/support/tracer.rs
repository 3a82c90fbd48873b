//! The kernel answers some system calls of a running process wrongly, or kills the process at one.
//! The tracer (`strace`) ends with the process, or when it is dropped.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, ChildStderr, Command, Stdio};
use std::sync::OnceLock;
use std::time::Duration;

use super::small_disk::is_allowed;

/// Whether a process was killed, and waits for its tracer or its parent.
pub fn is_dead(pid: u32) -> bool {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    stat.rsplit(')').next().is_some_and(|rest| rest.trim_start().starts_with('Z'))
}

/// A tracer of one process.
pub struct Tracer {
    process: Child,
    /// Open as long as it runs: it tells of new threads.
    _messages: BufReader<ChildStderr>,
}

impl Tracer {
    /// Whether the machine allows it. If not, the calling test counts as skipped.
    pub fn is_possible() -> bool {
        static PROBE: OnceLock<Result<(), String>> = OnceLock::new();
        let probe = PROBE.get_or_init(|| {
            let mut child = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
            let tried = Tracer::attach(child.id(), &["-e", "inject=fdatasync:error=EIO"]);
            child.kill().unwrap();
            child.wait().unwrap();
            tried.map(drop)
        });
        is_allowed("no system calls that fail", probe)
    }

    /// From now on the process gets I/O errors from these system calls.
    pub fn fail(pid: u32, calls: &str) -> Tracer {
        let inject = format!("inject={calls}:error=EIO");
        Tracer::attach(pid, &["-e", &inject]).unwrap_or_else(|why| panic!("{why}"))
    }

    /// From now on the process meets this fault, in the syntax of strace's `-e inject=`.
    pub fn inject(pid: u32, fault: &str) -> Tracer {
        Tracer::attach(pid, &["-e", &format!("inject={fault}")])
            .unwrap_or_else(|why| panic!("{why}"))
    }

    /// From now on each of these system calls begins later.
    pub fn delay(pid: u32, calls: &str, delay: Duration) -> Tracer {
        let inject = format!("inject={calls}:delay_enter={}", delay.as_micros());
        Tracer::attach(pid, &["-e", &inject]).unwrap_or_else(|why| panic!("{why}"))
    }

    /// Keeps the process from syncing this file, or the temporary one that replaces it.
    pub fn hold_sync(pid: u32, path: &Path) -> Tracer {
        let (path, hold) = (path.to_str().unwrap(), "inject=fsync,fdatasync:delay_enter=600000000");
        let options = ["-P", path, "-P", &format!("{path}.tmp"), "-e", hold];
        Tracer::attach(pid, &options).unwrap_or_else(|why| panic!("{why}"))
    }

    /// Kills the process before its first call of one of these on `path`. A file that is renamed
    /// counts by its old name.
    pub fn kill_at(pid: u32, calls: &str, path: &Path) -> Tracer {
        let inject = format!("inject={calls}:signal=KILL:when=1");
        let path = path.to_str().unwrap();
        Tracer::attach(pid, &["-P", path, "-e", &inject]).unwrap_or_else(|why| panic!("{why}"))
    }

    /// Keeps the process from syncing `log`, so that it appends nothing more after what it is
    /// syncing. Kills it before it syncs `directory`, which follows the renaming of a file there. It
    /// does not end before the tracer is dropped, because one of its threads is held.
    pub fn hold_log_and_kill(pid: u32, log: &Path, directory: &Path) -> Tracer {
        let [log, directory] = [log, directory].map(|path| path.to_str().unwrap());
        let hold = "inject=fdatasync:delay_enter=600000000"; // In microseconds.
        let options = ["-P", log, "-P", directory, "-e", hold, "-e", "inject=fsync:signal=KILL"];
        Tracer::attach(pid, &options).unwrap_or_else(|why| panic!("{why}"))
    }

    fn attach(pid: u32, options: &[&str]) -> Result<Tracer, String> {
        let mut process = Command::new("strace")
            .args(["-f", "-o", "/dev/null"])
            .args(options)
            .args(["-p", &pid.to_string()])
            .stderr(Stdio::piped())
            .spawn()
            .map_err(|error| format!("strace: {error}"))?;
        let mut messages = BufReader::new(process.stderr.take().unwrap());
        let mut answer = String::new();
        let _ = messages.read_line(&mut answer);
        let tracer = Tracer { process, _messages: messages };
        if answer.contains("attached") { Ok(tracer) } else { Err(answer) }
    }
}

impl Drop for Tracer {
    fn drop(&mut self) {
        let _ = self.process.kill(); // It may have ended by itself.
        let _ = self.process.wait();
    }
}
