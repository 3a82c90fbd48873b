//! `Finding`: a fact about a configuration that its operator should know.

/// The severity of a finding. The worst one decides the exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    /// The server does not start, a part of it does not work, or it lacks a protection of Java's.
    Error,
    /// It starts, but probably not as the operator wants it.
    Warning,
    /// Worth knowing.
    Note,
}

impl Severity {
    pub(super) const fn label(self) -> &'static str {
        match self {
            Severity::Error => "error",
            Severity::Warning => "warning",
            Severity::Note => "note",
        }
    }
}

/// A finding. Its text names the key, and holds no secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Finding {
    pub(super) severity: Severity,
    pub(super) text: String,
}

pub(super) fn error(text: impl ToString) -> Finding {
    Finding { severity: Severity::Error, text: text.to_string() }
}

pub(super) fn warning(text: impl ToString) -> Finding {
    Finding { severity: Severity::Warning, text: text.to_string() }
}

pub(super) fn note(text: impl ToString) -> Finding {
    Finding { severity: Severity::Note, text: text.to_string() }
}
