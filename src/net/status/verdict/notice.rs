//! A member's sentence about its own part in elections, and how `srvr` tells that with its timings.

const FIELD: &str = "Notice: ";

/// The line for `srvr`.
#[must_use]
pub fn notice_line(text: &str) -> String {
    format!("{FIELD}{text}\n")
}

/// Reads it from an answer to `srvr`. It goes to a terminal.
pub(super) fn parse(answer: &str) -> Option<String> {
    let text = answer.lines().find_map(|line| line.strip_prefix(FIELD))?;
    Some(text.replace(char::is_control, " "))
}
