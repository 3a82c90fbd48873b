//! Scripts: the steps of several sessions, one a line.
//!
//! ```text
//! a open 20000
//! b open 20000
//! b getData "/t" watch
//! a create "/t/n" "data" (31 world:anyone) 0 &
//! a setData "/t/n" "more" 0
//! b take a
//! a ends
//! ```
//!
//! If a request ends in `&`, it is sent together with the session's next one. A [`Script`] is
//! parsed and printed without loss, so a shortened sequence is a file that can be replayed.

mod lexer;
mod parse;
mod print;
pub mod random;
mod request;
pub mod scenarios;
mod script_zxid;
pub mod shrink;
mod value;

use std::time::Duration;

pub use lexer::SyntaxError;
pub use parse::ScriptError;
pub use request::{Request, SetWatchesAt};
pub use script_zxid::ScriptZxid;
pub use value::{acl_text, data_text};

use crate::jute::Buffer;

/// Steps in order.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Script {
    pub steps: Vec<Step>,
}

/// A line: a session and its action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// The session or connection, by its name in the script.
    pub who: String,
    pub action: Action,
}

/// The action of a session in one step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// `open TIMEOUT [KEY=VALUE…]`: connects and asks for a new session.
    Open(Hello),
    /// `take WHO [TIMEOUT] [KEY=VALUE…]`: connects and asks for the session of another connection.
    Take {
        /// The owner of that session.
        from: String,
        /// The rest of the connect request.
        hello: Hello,
    },
    /// `[xid=N] [reply=N] REQUEST [&]`.
    Send(Call),
    /// `raw HEX|"TEXT"`: sends raw bytes. If there is no connection, opens one without a session.
    Raw(Vec<u8>),
    /// `receive`: waits for a frame or the end of the connection.
    Receive,
    /// `ends`: waits for the end of the connection, and shows everything before it.
    Ends,
    /// `event MS`: waits for an event, up to this time.
    Event(Duration),
    /// `cut`: closes the connection but not the session.
    Cut,
    /// `reset`: the same, with a reset.
    Reset,
    /// `half`: closes the sending direction, and continues to read.
    Half,
    /// `word "TEXT"`: sends a four-letter word on its own connection, and keeps the masked answer.
    Word(String),
    /// `wait MS`: does nothing for this time.
    Wait(Duration),
}

/// The fields of a connect request that a script can choose.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hello {
    /// The requested session timeout in ms.
    pub timeout_ms: i32,
    /// `protocol=N`.
    pub protocol: i32,
    /// `zxid=+N` relative to the script's first, or the absolute `zxid=N`.
    pub last_zxid: ScriptZxid,
    /// `session=HEX`: the session id, if it is not 0 or that of the taken session.
    pub session: Option<i64>,
    /// `passwd=…`.
    pub passwd: Passwd,
    /// `readOnly=none|true|false`: the last byte, which old clients omit.
    pub read_only: Option<bool>,
    /// `more=HEX`: further bytes in the request's frame.
    pub more: Vec<u8>,
}

/// The password of a connect request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Passwd {
    /// Sixteen zeros for a new session, or the session's own password.
    Right,
    /// `passwd=wrong`: the right one with its first bit flipped.
    Wrong,
    /// `passwd=null` or `passwd=hex:…`.
    Bytes(Buffer),
}

/// A request, and the way to send it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    pub request: Request,
    /// `xid=N` instead of the session's next.
    pub xid: Option<i32>,
    /// `reply=N`: the expected xid of the reply, if it differs.
    pub reply: Option<i32>,
    /// `&`: send it together with the session's next request.
    pub is_joined: bool,
}

impl Hello {
    /// A modern client that asks for `timeout_ms`.
    pub fn new(timeout_ms: i32) -> Hello {
        Hello {
            timeout_ms,
            protocol: 0,
            last_zxid: ScriptZxid::Absolute(0),
            session: None,
            passwd: Passwd::Right,
            read_only: Some(false),
            more: Vec::new(),
        }
    }
}

impl Call {
    /// A request that is sent alone, with the next xid.
    pub fn new(request: Request) -> Call {
        Call { request, xid: None, reply: None, is_joined: false }
    }
}

impl Step {
    /// Creates a step of `who`.
    pub fn new(who: &str, action: Action) -> Step {
        Step { who: who.to_owned(), action }
    }

    /// A request of `who` that is sent alone.
    pub fn send(who: &str, request: Request) -> Step {
        Step::new(who, Action::Send(Call::new(request)))
    }
}

impl Script {
    /// The number of steps that reach a server.
    #[cfg(any(test, feature = "testing"))]
    pub fn operations(&self) -> usize {
        self.steps.iter().filter(|step| !matches!(step.action, Action::Wait(_))).count()
    }
}

/// The default timeout of sessions.
pub const TIMEOUT_MS: i32 = 20_000;

#[cfg(test)]
mod tests;
