//! The steps that use a member's files: `sh`, and the condition `logged`.

use std::fs::{self, File};
use std::io::{ErrorKind, Read, Seek};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::outcome::Late;
use super::servers::data_dirs;
use crate::ensemble::Node;
use crate::ensemble::process::Process;

const OUTPUT_BYTES_MAX: u64 = 64 << 10;
/// A log of Java's default size.
const LOG_BYTES_MAX: u64 = 64 << 20;
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Runs `script` in the server's directory, and returns its output. That has `..` in place of
/// `side_dir`, whose name differs between runs. Processes that the script leaves behind are killed.
pub(super) fn run(
    id: u16,
    server: &Node,
    side_dir: &Path,
    script: &str,
    timeout: Duration,
) -> Result<(ExitStatus, String)> {
    let [data_dir, data_log_dir] = data_dirs(&server.member)?;
    let mut output = tempfile::tempfile()?;
    let mut shell = Command::new("/bin/sh");
    // With -u, a misspelt variable does not turn `$DATADIR/*` into `/*`.
    shell.args(["-euc", script]).current_dir(&server.member.dir);
    shell.env("ID", id.to_string()).env("PORT", server.addr().port().to_string());
    shell
        .env("DATA_DIR", relative(&data_dir, server))
        .env("DATA_LOG_DIR", relative(&data_log_dir, server));
    shell.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output.try_clone()?);
    let mut process = Process::spawn_group(&mut shell, None).context("/bin/sh")?;
    let deadline = Instant::now() + timeout;
    let status = loop {
        let ended = process.ended();
        ensure!(
            output.metadata()?.len() <= OUTPUT_BYTES_MAX,
            "the command prints more than {OUTPUT_BYTES_MAX} bytes"
        );
        if let Some(status) = ended {
            break status;
        }
        ensure!(
            Instant::now() < deadline,
            Late(format!("the command has not ended within {} s", timeout.as_secs()))
        );
        std::thread::sleep(POLL_INTERVAL);
    };
    drop(process);
    let mut bytes = Vec::new();
    output.rewind()?;
    output.take(OUTPUT_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok((
        status,
        String::from_utf8_lossy(&bytes).trim_end().replace(&*side_dir.to_string_lossy(), ".."),
    ))
}

/// So a blank in the name of the temporary directory cannot split an unquoted variable.
fn relative<'a>(dir: &'a Path, server: &Node) -> &'a Path {
    match dir.strip_prefix(&server.member.dir) {
        Ok(inside) if inside.as_os_str().is_empty() => Path::new("."),
        Ok(inside) => inside,
        Err(_) => dir,
    }
}

/// Whether one of the server's transaction logs has this text.
pub(super) fn has_logged(server: &Node, text: &str) -> Result<bool> {
    let [_, dir] = data_dirs(&server.member)?;
    let entries = match fs::read_dir(dir.join("version-2")) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with("log.") && entry.path().is_file() {
            let mut bytes = Vec::new();
            File::open(entry.path())?.take(LOG_BYTES_MAX).read_to_end(&mut bytes)?;
            if String::from_utf8_lossy(&bytes).contains(text) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
