//! Zxids in requests, which may depend on the server.

/// A zxid in a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScriptZxid {
    /// `N`: the number itself.
    Absolute(i64),
    /// `+N`: relative to the script's first zxid.
    Relative(i64),
}
