//! Prints to standard output. A closed pipe (`| head`) is not an error.

use std::fmt::Display;
use std::io::Write;

/// Prints `text` unchanged.
pub(super) fn print(text: impl Display) {
    // A closed pipe ends the output, not the comparison, which still returns its exit code.
    let _ = write!(std::io::stdout(), "{text}");
}

/// Prints `text` and a newline.
pub(super) fn print_line(text: impl Display) {
    let _ = writeln!(std::io::stdout(), "{text}");
}
