//! Asks for a confirmation before a tool changes something.

use std::io::{self, IsTerminal, Write};

/// Asks a person. Errors, as text: there is no terminal, or the answer was no.
pub(super) fn confirm() -> Result<(), String> {
    let refused = |why: &str| Err(format!("{why}; nothing was changed"));
    if !io::stdin().is_terminal() {
        return refused("Without a terminal this needs --yes");
    }
    let mut out = io::stdout().lock();
    let asked = out.write_all(b"\nType 'yes' to go on: ").and_then(|()| out.flush());
    let mut answer = String::new();
    match asked.and_then(|()| io::stdin().read_line(&mut answer)) {
        Err(error) => refused(&error.to_string()),
        Ok(_) if answer.trim() == "yes" => Ok(()),
        Ok(_) => refused("Not confirmed"),
    }
}
