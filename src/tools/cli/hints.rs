//! Next steps after two one-shot commands that keep Java's meaning, but seldom do what was meant.

use std::io::{self, IsTerminal};

/// Only a terminal gets a hint, because scripts expect Java's standard error.
pub(super) fn after_one_shot(tokens: &[String]) -> Option<&'static str> {
    if !io::stderr().is_terminal() {
        return None;
    }
    let (name, arguments) = tokens.split_first()?;
    let from_path = arguments.iter().skip_while(|token| !token.starts_with('/'));
    let has_no_value = from_path.count() == 1;
    match name.as_str() {
        "addWatch" => Some("The watch ends with this command. `zabkeeper watch PATH` keeps one."),
        "create" | "set" if has_no_value && !io::stdin().is_terminal() => {
            Some("Standard input was not read. `zabkeeper put PATH` takes a value from there.")
        }
        _ => None,
    }
}
