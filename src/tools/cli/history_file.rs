//! The file of `--history`: one typed line on each line. Java's shell has none.
//!
//! Passwords stand in `addauth`, in ACLs, in data, and in mistyped commands. So a line is kept only
//! if it is a known command with at most one argument. The file is only appended to: several shells
//! may share it, and a wrong name destroys nothing.

use std::fs::{File, OpenOptions, Permissions};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};

use super::command_line::{is_blank, tokenize};
use super::commands::{COMMANDS, LOCAL_COMMANDS};

const MODE: u32 = 0o600;
/// How much of the end of the file is read.
const READ_BYTES_MAX: u64 = 256 << 10;

/// The open file.
pub(super) struct HistoryFile(File);

impl HistoryFile {
    /// Opens or creates the file, for its owner alone. Returns its last lines as well.
    pub(super) fn open(path: &str) -> io::Result<(HistoryFile, Vec<String>)> {
        let mut file =
            OpenOptions::new().read(true).append(true).create(true).mode(MODE).open(path)?;
        let metadata = file.metadata()?;
        if !metadata.is_file() {
            return Err(io::Error::other("not a regular file"));
        }
        file.set_permissions(Permissions::from_mode(MODE))?;
        let start = metadata.len().saturating_sub(READ_BYTES_MAX);
        file.seek(SeekFrom::Start(start))?;
        let mut bytes = Vec::new();
        (&file).take(READ_BYTES_MAX).read_to_end(&mut bytes)?;
        if bytes.last().is_some_and(|last| *last != b'\n') {
            file.write_all(b"\n")?;
        }
        let text = String::from_utf8_lossy(&bytes);
        // The first line may be cut.
        let lines = text.lines().skip(usize::from(start > 0));
        let lines = lines.filter(|line| !line.contains(char::is_control)).map(str::to_owned);
        Ok((HistoryFile(file), lines.collect()))
    }

    /// Appends the line, unless it may have a secret.
    pub(super) fn add(&mut self, line: &str) -> io::Result<()> {
        if !is_harmless(line) {
            return Ok(());
        }
        self.0.write_all(format!("{line}\n").as_bytes())
    }
}

fn is_harmless(line: &str) -> bool {
    // As in bash, a blank at the start keeps a line out.
    if line.starts_with(is_blank) || line.contains(char::is_control) {
        return false;
    }
    let tokens = tokenize(line);
    let Some((name, arguments)) = tokens.split_first() else { return false };
    match COMMANDS.iter().find(|command| command.name == name) {
        Some(command) => {
            name != "addauth" && command.parse(&tokens).is_ok_and(|line| line.args.len() <= 2)
        }
        None => arguments.len() <= 1 && LOCAL_COMMANDS.iter().any(|(local, _)| local == name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lines_without_a_place_for_a_password_are_kept() {
        for line in
            ["ls -R /", "get -s \"/a b\"", "create -p /a/b", "delete -v 1 /a", "connect h:1"]
        {
            assert!(is_harmless(line), "{line}");
        }
        for line in [
            "addauth digest u:secret",
            "addauth digest:u:secret",
            "'addauth' digest u:secret",
            "adauth digest u:secret",
            "# addauth digest u:secret",
            "ls /\naddauth digest u:secret",
            "ls / addauth digest u:secret",
            "setAcl /a auth:u:secret:cdrwa",
            "setAcl auth:u:secret:cdrwa",
            "create /a secret",
            "set /a secret",
            "set /a -secret",
            "secret",
            " get /secret",
            "",
        ] {
            assert!(!is_harmless(line), "{line}");
        }
    }
}
