//! Lines typed at a terminal: with editing, a history for the session, and completion of commands and
//! paths (`JLineZNodeCompleter`). The history has no file, because lines may hold passwords.

use std::io::ErrorKind;

use rustyline::completion::Completer;
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::history::MemHistory;
use rustyline::validate::Validator;
use rustyline::{CompletionType, Config, Context, Editor, ExternalPrinter, Helper};

use super::commands;
use super::console::{Console, Printer};
use super::subtree::sorted;
use super::zoo_keeper::Session;
use crate::common::text::text_file::Cause;
use crate::tools::output::{Output, is_colored};

/// A terminal.
pub(super) struct Terminal {
    editor: Editor<Completion, MemHistory>,
}

impl Terminal {
    /// `None` if this terminal cannot be used.
    pub(super) fn open(session: &Session) -> Option<Terminal> {
        let config =
            Config::builder().auto_add_history(true).completion_type(CompletionType::List).build();
        let history = MemHistory::with_config(&config);
        let mut editor = Editor::with_history(config, history).ok()?;
        editor.set_helper(Some(Completion { session: session.clone() }));
        Some(Terminal { editor })
    }

    /// Prints events above the line that is being typed.
    pub(super) fn printer(&mut self) -> Option<Printer> {
        let mut printer = self.editor.create_external_printer().ok()?;
        Some(Box::new(move |event| {
            let _ = printer.print(event); // The terminal may be gone.
        }))
    }
}

impl Console for Terminal {
    fn read_line(&mut self, prompt: &str, out: &mut Output) -> Option<Result<String, Cause>> {
        out.flush();
        let shown = match is_colored() {
            true => format!("\x1b[1;34m{prompt}\x1b[0m"),
            false => prompt.to_owned(),
        };
        loop {
            match self.editor.readline(&(prompt, shown.as_str())) {
                Ok(line) => return Some(Ok(line)),
                // Ctrl-C drops the line.
                Err(ReadlineError::Interrupted) => {}
                // So does a pasted byte that is not UTF-8.
                Err(ReadlineError::Io(error)) if error.kind() == ErrorKind::InvalidData => {}
                Err(_) => return None,
            }
        }
    }
}

/// Completes the last token: a path if it begins with a slash, else a command.
struct Completion {
    session: Session,
}

impl Completer for Completion {
    type Candidate = String;

    fn complete(
        &self,
        line: &str,
        cursor: usize,
        _: &Context<'_>,
    ) -> rustyline::Result<(usize, Vec<String>)> {
        let before = line.get(..cursor).unwrap_or_default();
        let list = |path: &str| self.children(path).unwrap_or_default();
        Ok(candidates(before, list))
    }
}

impl Completion {
    /// The names below a node, unless there is no connection that could answer now.
    fn children(&self, path: &str) -> Option<Vec<String>> {
        let zk = self.session.borrow().clone()?;
        if !zk.is_connected() {
            return None;
        }
        Some(zk.children(path, false).ok()?.0)
    }
}

/// The start of the completed part, and the tokens that may stand there. `list` returns the
/// children of a node.
fn candidates(before: &str, list: impl Fn(&str) -> Vec<String>) -> (usize, Vec<String>) {
    let start = before.rfind(' ').map_or(0, |blank| blank + 1);
    let token = before.get(start..).unwrap_or_default();
    let (start, names) = match token.rsplit_once('/') {
        Some((above, name)) if token.starts_with('/') => {
            let above = if above.is_empty() { "/" } else { above };
            (before.len() - name.len(), sorted(list(above)))
        }
        _ => (start, commands::all().iter().map(|(name, _)| (*name).to_owned()).collect()),
    };
    let typed = before.get(start..).unwrap_or_default();
    (start, names.into_iter().filter(|name| name.starts_with(typed)).collect())
}

impl Hinter for Completion {
    type Hint = String;
}

impl Highlighter for Completion {}
impl Validator for Completion {}
impl Helper for Completion {}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(before: &str, want: (usize, &[&str])) {
        let list = |path: &str| match path {
            "/" => vec!["zookeeper".to_owned(), "app".to_owned()],
            "/app" => vec!["b".to_owned(), "a".to_owned()],
            _ => Vec::new(),
        };
        let (start, names) = candidates(before, list);
        assert_eq!(
            (start, names.iter().map(String::as_str).collect::<Vec<_>>()),
            (want.0, want.1.to_vec()),
            "{before}"
        );
    }

    #[test]
    fn paths_and_commands_are_completed() {
        check("del", (0, &["delete", "deleteall", "delquota"]));
        check("ls /", (4, &["app", "zookeeper"]));
        check("ls /z", (4, &["zookeeper"]));
        check("ls /app/", (8, &["a", "b"]));
        check("get -s /none/x", (13, &[]));
        check("ls ver", (3, &["version"]));
    }
}
