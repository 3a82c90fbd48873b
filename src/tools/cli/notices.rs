//! What the session tells the user by itself, and the thread that prints it (`MyWatcher`,
//! `EventThread`).

use std::io::{self, IsTerminal as _, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crossbeam_channel::{Sender, bounded};
use serde_json::json;

use super::report::Format;
use crate::common::thread;
use crate::output::visible;
use crate::proto::Zxid;

/// How many notices may wait for a slow terminal. Then the session waits too.
const NOTICES_MAX: usize = 10_000;
/// How long the shell waits for a terminal that does not take the notices.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Prints above the line that is being typed.
pub(super) type Printer = Box<dyn FnMut(String) + Send>;

/// A message of the session for the user.
#[derive(Debug)]
pub(super) enum Notice {
    Event(Event),
    /// Why there is no connection or no answer. For standard error.
    Problem(String),
    /// Print all earlier notices, then drop the sender.
    Flush(Sender<()>),
}

/// `WatchedEvent`, with Java's names.
#[derive(Debug)]
pub(super) struct Event {
    pub state: &'static str,
    pub kind: &'static str,
    /// `None` for an event about the session.
    pub path: Option<String>,
    pub zxid: Zxid,
    /// Every session has it: the first connection, and the end that the user asks for. Only Java's
    /// format shows it.
    pub is_routine: bool,
}

/// The shell's end of the thread.
pub(super) struct Notices {
    pub sender: Sender<Notice>,
    /// `printwatches`
    pub shows_events: Arc<AtomicBool>,
}

impl Notices {
    /// Starts the thread. It ends with the process, because a terminal may hold it up.
    pub(super) fn start(format: Format, terminal: Option<Printer>) -> io::Result<Notices> {
        let (sender, notices) = bounded(NOTICES_MAX);
        let shows_events = Arc::new(AtomicBool::new(true));
        let is_wanted = shows_events.clone();
        let mut streams = Streams { terminal };
        let thread = thread::spawn("main-EventThread", thread::STACK_BYTES, move || {
            for notice in notices {
                match notice {
                    Notice::Event(event) if is_wanted.load(Ordering::Relaxed) => {
                        streams.event(&event, format);
                    }
                    Notice::Event(_) => {}
                    Notice::Problem(line) => streams.stderr(&line),
                    Notice::Flush(printed) => drop(printed),
                }
            }
        })?;
        std::mem::forget(thread);
        Ok(Notices { sender, shows_events })
    }

    /// Waits until the notices so far are printed.
    pub(super) fn flush(&self) {
        let (printed, wait) = bounded::<()>(1);
        if self.sender.send_timeout(Notice::Flush(printed), FLUSH_TIMEOUT).is_ok() {
            let _ = wait.recv_timeout(FLUSH_TIMEOUT); // Its end is the answer.
        }
    }
}

struct Streams {
    terminal: Option<Printer>,
}

impl Streams {
    fn event(&mut self, event: &Event, format: Format) {
        let Event { state, kind, path, zxid, is_routine } = event;
        let line = || {
            let path = path.as_deref().unwrap_or("null");
            format!("WatchedEvent state:{state} type:{kind} path:{path} zxid: {}", zxid.0)
        };
        match format {
            Format::Java => self.stdout(format!("\nWATCHER::\n\n{}\n", line())),
            Format::Quiet | Format::Json if *is_routine => {}
            Format::Quiet => self.stderr(&line()),
            Format::Json => {
                let zxid = (*zxid != Zxid::NONE).then(|| format!("{:#x}", zxid.0));
                let value = json!({"event": kind, "state": state, "path": path, "zxid": zxid});
                self.stdout(format!("{value}\n"));
            }
        }
    }

    fn stdout(&mut self, text: String) {
        if let Some(print) = &mut self.terminal {
            return print(text);
        }
        let mut stdout = io::stdout().lock();
        // In one piece, so that it does not mix with the output of a command.
        let _ = stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()); // As `Output`.
    }

    fn stderr(&mut self, line: &str) {
        // It may quote a certificate.
        let text = format!("{}\n", visible(line));
        match &mut self.terminal {
            Some(print) if io::stderr().is_terminal() => print(text),
            // There is no other place to report an error.
            _ => drop(io::stderr().write_all(text.as_bytes())),
        }
    }
}
