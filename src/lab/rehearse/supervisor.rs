//! Runs the rehearsal in a process group of its own, and then removes its processes and files. So no
//! step has to watch for signals.

use std::ffi::OsString;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use anyhow::Context;
use rustix::process::{self, Pid, Signal, WaitOptions};
use signal_hook::consts::{SIGCHLD, SIGINT, SIGQUIT, SIGTERM};
use signal_hook::iterator::Signals;

use super::args::RehearseArgs;

/// Waits for the end of this process, which closes the pipe, in case a signal kills it.
const WATCHDOG: &str = r#"read -r _; kill -9 -"$1"; rm -rf "$2"; sleep 1; rm -rf "$2""#;

/// `words` are the arguments as they were given. Returns the exit code.
pub(super) fn run(args: &RehearseArgs, words: &[OsString]) -> anyhow::Result<u8> {
    // SIGHUP is left to the watchdog, so that `nohup` works.
    let mut signals = Signals::new([SIGCHLD, SIGINT, SIGQUIT, SIGTERM])?;
    // The servers become our children when theirs is killed, so that we can wait for them.
    process::set_child_subreaper(Some(process::getpid()))?;
    let parent = std::path::absolute(args.work_dir.clone().unwrap_or_else(std::env::temp_dir))?;
    let dir = tempfile::Builder::new()
        .prefix("zabkeeper-rehearsal-")
        .permissions(Permissions::from_mode(0o700))
        .tempdir_in(parent)
        .context("no directory for the copies (--work-dir)")?;
    let mut worker = Command::new(std::env::current_exe()?);
    worker.args(["rehearse", "--inside"]).arg(dir.path()).args(words);
    let mut worker = worker.stdin(Stdio::null()).process_group(0).spawn()?;
    let mut watchdog = Command::new("/bin/sh");
    watchdog.args(["-c", WATCHDOG, "watchdog", &worker.id().to_string()]).arg(dir.path());
    watchdog.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    let watchdog = watchdog.process_group(0).spawn();

    let code = signals.forever().find_map(|signal| match signal {
        SIGCHLD => worker.try_wait().ok()?.map(|status| status.code()),
        _ => Some(Some(128 + signal)),
    });
    let group = Pid::from_child(&worker);
    let _ = process::kill_process_group(group, Signal::KILL); // Usually it is empty.
    while process::waitpgid(group, WaitOptions::empty()).is_ok() {}
    if let Ok(mut watchdog) = watchdog {
        watchdog.kill()?;
        watchdog.wait()?;
    }
    dir.close().context("cannot remove the copies")?;
    Ok(u8::try_from(
        code.flatten().context("the rehearsal was killed, perhaps for lack of memory")?,
    )?)
}
