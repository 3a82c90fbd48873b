//! A running shell, `zabkeeper cli`: typed into through a pipe, or on a terminal.

use std::io::{Read as _, Write as _};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Instant;

use super::{TIMEOUT, wait_until};

const BINARY: &str = env!("CARGO_BIN_EXE_zabkeeper");
const SESSION_TIMEOUT_MS: &str = "6000";

/// A shell, and what it has printed so far.
pub struct Shell {
    child: Child,
    output: Receiver<String>,
    /// Everything.
    pub seen: String,
    /// The end of what was waited for.
    at: usize,
}

impl Shell {
    /// Through pipes. `servers` is the argument of `-server`.
    pub fn start(servers: &str) -> Shell {
        let mut shell = Command::new(BINARY);
        shell.args(["cli", "-timeout", SESSION_TIMEOUT_MS, "-server", servers]);
        Shell::spawn(shell.stderr(Stdio::null()))
    }

    /// On a terminal of 24 lines with 80 columns, which util-linux's `script` makes. Connected at the
    /// first prompt.
    pub fn on_terminal(servers: &str) -> Shell {
        Shell::command_on_terminal(&format!(
            "cli -waitforconnection -timeout {SESSION_TIMEOUT_MS} -server {servers}"
        ))
    }

    /// Any command of the binary on such a terminal. `arguments` are for `sh`.
    pub fn command_on_terminal(arguments: &str) -> Shell {
        let shell = format!("stty rows 24 cols 80\nexec '{BINARY}' {arguments}");
        let mut terminal = Command::new("script");
        terminal.args(["--quiet", "--return", "--flush", "--command", &shell, "/dev/null"]);
        terminal.env("SHELL", "/bin/sh").env("TERM", "xterm").env_remove("NO_COLOR");
        Shell::spawn(&mut terminal)
    }

    fn spawn(command: &mut Command) -> Shell {
        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut child = child.unwrap_or_else(|error| panic!("{command:?}: {error}"));
        let mut stdout = child.stdout.take().unwrap();
        let (sender, output) = channel();
        std::thread::spawn(move || {
            let mut bytes = vec![0; 64 << 10];
            while let Ok(length @ 1..) = stdout.read(&mut bytes) {
                let text = String::from_utf8_lossy(&bytes[..length]).into_owned();
                if sender.send(text).is_err() {
                    break;
                }
            }
        });
        Shell { child, output, seen: String::new(), at: 0 }
    }

    /// Types this.
    pub fn enter(&mut self, keys: &(impl AsRef<[u8]> + ?Sized)) {
        self.child.stdin.as_mut().unwrap().write_all(keys.as_ref()).unwrap();
    }

    /// Waits until it has printed this text, after what was waited for before.
    pub fn wait_for(&mut self, text: &str) {
        let (mut from, deadline) = (self.at, Instant::now() + TIMEOUT);
        loop {
            if let Some(start) = self.seen[from..].find(text) {
                self.at = from + start + text.len();
                return;
            }
            // The next piece may bring the rest of it.
            let searched = self.seen.len().saturating_sub(text.len()).max(from);
            from = self.seen.floor_char_boundary(searched);
            match self.output.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
                Ok(piece) => self.seen.push_str(&piece),
                Err(_) => panic!("no {text:?} after {:?}", self.seen.split_at(self.at)),
            }
        }
    }

    /// Waits for its end. The exit code.
    pub fn wait(&mut self) -> Option<i32> {
        let status = wait_until(TIMEOUT, || self.child.try_wait().unwrap());
        status.unwrap_or_else(|| panic!("the shell goes on after {:?}", self.seen)).code()
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // It may have ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
