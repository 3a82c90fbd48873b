//! A list of changes and its summary, as lines or as one JSON object. The list is printed as it grows.

use std::io::{self, IsTerminal};

use serde_json::{Value, json};

use crate::ToolError;
use crate::output::Output;

pub(crate) struct Report<'a> {
    pub(crate) out: &'a mut Output,
    is_json: bool,
    /// Whether a line of progress may stand where the next change is printed.
    shares_terminal: bool,
    pub(super) changes: u64,
}

impl<'a> Report<'a> {
    pub(crate) fn new(out: &'a mut Output, is_json: bool) -> Report<'a> {
        let shares_terminal = io::stdout().is_terminal() && io::stderr().is_terminal();
        Report { out, is_json, shares_terminal, changes: 0 }
    }

    pub(crate) fn change(&mut self, change: &str, path: &str) {
        if self.is_json {
            let before = if self.changes == 0 { r#"{"changes":["# } else { "," };
            self.out.println(format_args!("{before}{}", json!({"change": change, "path": path})));
        } else {
            self.out.println(format_args!("{change} {path}"));
        }
        if self.shares_terminal {
            eprint!("\r\x1b[K");
            self.out.flush();
        }
        self.changes += 1;
    }

    /// Prints the summary: its text, or the fields of its object. JSON is complete after an error too.
    pub(crate) fn finish(
        self,
        summary: Result<(String, Value), ToolError>,
    ) -> Result<(), ToolError> {
        if self.is_json {
            let fields = match &summary {
                Ok((_, fields)) => fields.to_string(),
                Err(error) => json!({"error": error.to_string()}).to_string(),
            };
            let before = if self.changes == 0 { r#"{"changes":["# } else { "" };
            self.out.println(format_args!("{before}],{}", fields.trim_start_matches('{')));
        } else if let Ok((text, _)) = &summary
            && !text.is_empty()
        {
            self.out.println(format_args!("{text}"));
        }
        summary.map(drop)
    }
}
