//! The loop of the shell (`ZooKeeperMain`).
//!
//! Differences from Java: a mistake that ends Java with a stack trace, a wrong number for example, is
//! an error of that command only, with the same exit code; lines of blanks are skipped.

use std::io::{self, IsTerminal, Write as _};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crossbeam_channel::{Receiver, Sender, bounded};

use super::client_cnxn::{Notice, State, Target};
use super::client_config::{ClientConfig, settings};
use super::command_line::{MyCommandOptions, tokenize};
use super::commands::{COMMANDS, LOCAL_COMMANDS, usage};
use super::connect_string::ConnectString;
use super::console::{Console, Pipe, Printer, expanded};
use super::context::Context;
use super::ensemble;
use super::failure::Failure;
use super::terminal::Terminal;
use super::zoo_keeper::{Session, ZooKeeper};
use crate::common::text::java_number::{decode_int, parse_int};
use crate::common::text::krb5_conf;
use crate::common::thread;
use crate::tools::output::Output;

/// How many events may wait for a slow terminal. Then the session waits too.
const NOTICES_MAX: usize = 10_000;
/// How long the first prompt waits for a connection, to show that there is one.
const PROMPT_WAIT: Duration = Duration::from_millis(300);
/// How long the end of the shell waits for a terminal that does not take the last events.
const LAST_EVENTS_WAIT: Duration = Duration::from_secs(1);
/// The number of lines that `history` shows before its own.
const HISTORY_SHOWN: usize = 10;

/// The exit code of the process, as a number.
pub(super) struct Code(u8);

impl From<Code> for std::process::ExitCode {
    fn from(code: Code) -> Self {
        Self::from(code.0)
    }
}

/// Runs the shell until its end.
pub(super) fn run(args: &[String], version: &str) -> Code {
    let options = MyCommandOptions::parse(args);
    let settings = settings(options.client_configuration.as_deref());
    if let Ok(settings) = &settings
        && let Err(error) = krb5_conf::set_environment(settings)
    {
        eprintln!("java.security.krb5.conf has no effect: {error}");
    }
    let mut out = match Output::stdout() {
        Ok(out) => out,
        Err(error) => {
            eprintln!("standard output: {error}");
            return Code(1);
        }
    };
    if let Some(option) = &options.without_value {
        out.complain(&format!("Error: no argument found for option {option}"));
    }
    out.println(format_args!("Connecting to {}", options.server));
    out.flush();
    let is_typed =
        options.command.is_empty() && io::stdin().is_terminal() && io::stdout().is_terminal();
    let session = Session::default();
    let mut terminal = if is_typed { Terminal::open(&session) } else { None };
    let printer = terminal.as_mut().and_then(Terminal::printer);
    let config = settings.and_then(|settings| ClientConfig::read(&settings));
    let result = config
        .and_then(|config| Shell::start(options, version, config, session, printer, &mut out));
    let code = result.map(|mut shell| {
        if shell.options.command.is_empty() {
            match terminal {
                Some(mut terminal) => shell.talk(&mut terminal, &mut out),
                None => shell.talk(&mut Pipe::stdin(), &mut out),
            }
        } else {
            let tokens = shell.options.command.clone();
            shell.process(&tokens, &mut out);
        }
        shell.print_events();
        shell.exit_code
    });
    let code = code.unwrap_or_else(|failure: Failure| {
        out.complain(&failure.message);
        failure.exit_code
    });
    let _ = out.finish(); // As in Java, a full disk on standard output is not reported.
    Code(code)
}

struct Shell<'v> {
    options: MyCommandOptions,
    version: &'v str,
    config: ClientConfig,
    timeout_ms: i32,
    /// The servers of the session, as the user wrote them.
    host: String,
    session: Session,
    notices: Sender<Notice>,
    print_watches: Arc<AtomicBool>,
    /// The non-empty lines, by number.
    history: Vec<String>,
    exit_code: u8,
    is_over: bool,
}

impl<'v> Shell<'v> {
    /// Starts to connect.
    fn start(
        options: MyCommandOptions,
        version: &'v str,
        config: ClientConfig,
        session: Session,
        printer: Option<Printer>,
        out: &mut Output,
    ) -> Result<Shell<'v>, Failure> {
        if let Some(warning) = &config.warning {
            out.complain(warning);
        }
        let timeout = &options.timeout;
        let timeout_ms = parse_int(timeout).ok_or_else(|| Failure::number(timeout))?;
        let (notices, received) = bounded(NOTICES_MAX);
        let print_watches = Arc::new(AtomicBool::new(true));
        print_notices(received, print_watches.clone(), printer.unwrap_or_else(|| Box::new(print)))?;
        let mut shell = Shell {
            version,
            config,
            timeout_ms,
            host: String::new(),
            session,
            notices,
            print_watches,
            history: Vec::new(),
            exit_code: 0,
            is_over: false,
            options,
        };
        let server = shell.options.server.clone();
        shell.connect_to_zk(&server)?;
        Ok(shell)
    }

    /// Closes the present session and opens another one.
    fn connect_to_zk(&mut self, host: &str) -> Result<(), Failure> {
        let ConnectString { servers, chroot } = ConnectString::parse(host)?;
        let target = Target {
            servers,
            security: self.config.security.clone(),
            has_sasl: self.config.has_sasl,
            sets_watches_again: self.config.sets_watches_again,
            request_timeout: self.config.request_timeout,
            timeout_ms: self.timeout_ms,
            read_only: self.options.read_only,
            chroot,
        };
        if let Some(zk) = self.session.take().filter(|zk| zk.state().is_alive()) {
            zk.close();
        }
        let zk = ZooKeeper::connect(target, self.notices.clone());
        let zk = Rc::new(zk.map_err(|error| Failure::new(error.to_string()))?);
        host.clone_into(&mut self.host);
        self.session.replace(Some(zk.clone()));
        if self.options.wait_for_connection {
            let timeout = u64::try_from(self.timeout_ms).unwrap_or(0);
            zk.wait_for_connection(Duration::from_millis(timeout));
            if !zk.is_connected() {
                zk.close();
                self.print_events();
                return Err(ensemble::connection_loss());
            }
        }
        Ok(())
    }

    fn state(&self) -> State {
        self.session.borrow().as_ref().map_or(State::Closed, |zk| zk.state())
    }

    /// Reads lines and runs them until the end.
    fn talk(&mut self, console: &mut dyn Console, out: &mut Output) {
        out.println(format_args!("Welcome to ZooKeeper!"));
        // Compat: scripts that skip the first lines count this one.
        out.println(format_args!("JLine support is enabled"));
        if let Some(zk) = self.session.borrow().as_ref() {
            zk.wait_for_connection(PROMPT_WAIT);
        }
        let mut has_refused_line = false;
        while !self.is_over {
            let state = self.state().name();
            let prompt = format!("[zk: {}({state}) {}] ", self.host, self.history.len());
            let mut line = match console.read_line(&prompt, out) {
                Some(Ok(line)) => line,
                Some(Err(cause)) => {
                    out.complain(&format!("Not run: standard input: {cause}"));
                    has_refused_line = true;
                    continue;
                }
                None => break,
            };
            if let Some(expanded) = expanded(&line, self.history.last().map(String::as_str)) {
                out.println(format_args!("{expanded}"));
                line = expanded;
            }
            let tokens = tokenize(&line);
            if !tokens.is_empty() {
                self.history.push(line);
                self.process(&tokens, out);
                out.flush();
            }
        }
        if has_refused_line {
            self.exit_code = self.exit_code.max(1);
        }
    }

    /// Runs a command, reports its error, and keeps its exit code.
    fn process(&mut self, tokens: &[String], out: &mut Output) {
        // `quit` ends with the code of the command before it.
        let last = self.exit_code;
        self.exit_code = match self.process_zk_cmd(tokens, out) {
            Ok(()) if self.is_over => last,
            Ok(()) => 0,
            Err(failure) => {
                out.complain(&failure.message);
                failure.exit_code
            }
        };
    }

    fn process_zk_cmd(&mut self, tokens: &[String], out: &mut Output) -> Result<(), Failure> {
        // ZooKeeper 3.10 has `exit`. The usage stays that of 3.9.
        let name = tokens.first().map_or("", |name| if name == "exit" { "quit" } else { name });
        let command = COMMANDS.iter().find(|command| command.name == name);
        if command.is_none() && !LOCAL_COMMANDS.iter().any(|(local, _)| *local == name) {
            out.note(&usage());
            return Err(Failure::not_found(name));
        }
        match (name, tokens.get(1)) {
            ("quit", _) => {
                if let Some(zk) = self.session.take() {
                    zk.close();
                }
                self.is_over = true;
                return Ok(());
            }
            ("redo", Some(number)) => self.redo(number, out)?,
            ("history", _) => self.show_history(out),
            ("printwatches", None) => {
                let state = if self.print_watches.load(Ordering::Relaxed) { "on" } else { "off" };
                out.println(format_args!("printwatches is {state}"));
            }
            ("printwatches", Some(token)) => {
                // Events from before this command are still subject to the old choice.
                self.print_events();
                self.print_watches.store(token == "on", Ordering::Relaxed);
            }
            ("connect", host) => {
                let host = host.unwrap_or(&self.host).clone();
                self.connect_to_zk(&host)?;
            }
            _ => {}
        }
        let zk = self.session.borrow().clone().filter(|zk| zk.state().is_alive());
        let Some(zk) = zk else {
            if !self.is_over {
                out.println(format_args!("Not connected"));
            }
            return Ok(());
        };
        match command {
            Some(command) => {
                command.execute(tokens, &mut Context { zk: &zk, out, version: self.version })
            }
            None => Ok(()),
        }
    }

    /// The number of the running line; 0 for a command of the command line.
    fn command_count(&self) -> usize {
        self.history.len().saturating_sub(1)
    }

    fn redo(&mut self, number: &str, out: &mut Output) -> Result<(), Failure> {
        let index = decode_int(number).ok_or_else(|| Failure::number(number))?;
        let index = usize::try_from(index).ok().filter(|index| *index < self.command_count());
        let line = index.and_then(|index| self.history.get(index)).cloned();
        let line = line.ok_or_else(|| Failure::new("Command index out of range"))?;
        let tokens = tokenize(&line);
        if tokens.first().is_some_and(|name| name == "redo") {
            return Err(Failure::new("No redoing redos"));
        }
        if let Some(last) = self.history.last_mut() {
            *last = line;
        }
        self.process(&tokens, out);
        Ok(())
    }

    fn show_history(&self, out: &mut Output) {
        let count = self.command_count();
        for number in count.saturating_sub(HISTORY_SHOWN)..=count {
            let line = self.history.get(number).map_or("null", String::as_str);
            out.println(format_args!("{number} - {line}"));
        }
    }

    /// Waits until the events so far are printed.
    fn print_events(&self) {
        let (printed, wait) = bounded::<()>(1);
        if self.notices.send_timeout(Notice::Flush(printed), LAST_EVENTS_WAIT).is_ok() {
            let _ = wait.recv_timeout(LAST_EVENTS_WAIT); // Its end is the answer.
        }
    }
}

/// Starts the thread that prints events. It ends with the process, because a terminal may hold it up.
fn print_notices(
    notices: Receiver<Notice>,
    is_wanted: Arc<AtomicBool>,
    mut print: Printer,
) -> Result<(), Failure> {
    let thread = thread::spawn("main-EventThread", thread::STACK_BYTES, move || {
        for notice in notices {
            match notice {
                Notice::Event(event) if is_wanted.load(Ordering::Relaxed) => {
                    print(format!("\nWATCHER::\n\n{event}\n"));
                }
                Notice::Event(_) => {}
                Notice::Flush(printed) => drop(printed),
            }
        }
    });
    std::mem::forget(thread.map_err(|error| Failure::new(error.to_string()))?);
    Ok(())
}

fn print(event: String) {
    let mut stdout = io::stdout().lock();
    // In one piece, so that it does not mix with the output of a command.
    let _ = stdout.write_all(event.as_bytes()).and_then(|()| stdout.flush()); // As `Output`.
}
