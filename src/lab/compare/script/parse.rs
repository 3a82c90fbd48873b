//! Parses a script.

use std::str::FromStr;
use std::time::Duration;

use super::lexer::{SyntaxError, Token, Tokens, number};
use super::value::{Value, data, hex, script_zxid};
use super::{Action, Call, Hello, Passwd, Request, Script, Step, TIMEOUT_MS};
use crate::jute::Buffer;

/// An invalid line.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {why}")]
pub struct ScriptError {
    /// The number of the line, from 1.
    pub line: usize,
    /// The expected input.
    pub why: String,
}

impl FromStr for Script {
    type Err = ScriptError;

    /// One step a line. Skips blank lines, and those that begin with `#`.
    fn from_str(text: &str) -> Result<Script, ScriptError> {
        let mut steps = Vec::new();
        for (n, line) in text.lines().enumerate() {
            let line = line.trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            steps.push(line.parse().map_err(|SyntaxError(why)| ScriptError { line: n + 1, why })?);
        }
        Ok(Script { steps })
    }
}

impl FromStr for Step {
    type Err = SyntaxError;

    fn from_str(line: &str) -> Result<Step, SyntaxError> {
        let mut rest = Tokens::of(line)?;
        let who = rest.bare()?;
        let action = action(&mut rest)?;
        match rest.next() {
            None => Ok(Step { who, action }),
            Some(token) => Err(SyntaxError(format!("more than a step: {token}"))),
        }
    }
}

fn action(rest: &mut Tokens) -> Result<Action, SyntaxError> {
    let verb = match rest.peek() {
        Some(Token::Bare(token)) => token.clone(),
        _ => return Err(rest.expected("a verb")),
    };
    rest.next();
    Ok(match &*verb {
        "open" => Action::Open(hello(rest)?),
        "take" => Action::Take { from: rest.bare()?, hello: hello(rest)? },
        "raw" => Action::Raw(Buffer::parse(rest)?.unwrap_or_default().to_vec()),
        "receive" => Action::Receive,
        "ends" => Action::Ends,
        "event" => Action::Event(millis(rest)?),
        "cut" => Action::Cut,
        "reset" => Action::Reset,
        "half" => Action::Half,
        "word" => Action::Word(rest.text()?),
        "wait" => Action::Wait(millis(rest)?),
        _ => {
            rest.back();
            Action::Send(call(rest)?)
        }
    })
}

fn millis(rest: &mut Tokens) -> Result<Duration, SyntaxError> {
    Ok(Duration::from_millis(rest.number()?))
}

fn hello(rest: &mut Tokens) -> Result<Hello, SyntaxError> {
    let mut hello = Hello::new(TIMEOUT_MS);
    if rest.peek().is_some() && !matches!(rest.peek(), Some(Token::Bare(w)) if w.contains('=')) {
        hello.timeout_ms = rest.number()?;
    }
    while let Some((key, value)) = rest.option() {
        match &*key {
            "protocol" => hello.protocol = number(&value)?,
            "zxid" => hello.last_zxid = script_zxid(&value)?,
            "session" => {
                let digits = value.strip_prefix("0x").unwrap_or(&value);
                let id = u64::from_str_radix(digits, 16)
                    .map_err(|_| SyntaxError(format!("no session id: {value}")))?;
                hello.session = Some(id.cast_signed());
            }
            "passwd" if value == "wrong" => hello.passwd = Passwd::Wrong,
            "passwd" => hello.passwd = Passwd::Bytes(data(&value)?),
            "readOnly" => {
                hello.read_only = match &*value {
                    "none" => None,
                    "true" => Some(true),
                    "false" => Some(false),
                    _ => return Err(SyntaxError(format!("readOnly={value}"))),
                }
            }
            "more" => hello.more = hex(&value)?,
            _ => return Err(SyntaxError(format!("unknown field {key}"))),
        }
    }
    Ok(hello)
}

fn call(rest: &mut Tokens) -> Result<Call, SyntaxError> {
    let (mut xid, mut reply) = (None, None);
    while let Some((key, value)) = rest.option() {
        match &*key {
            "xid" => xid = Some(number(&value)?),
            "reply" => reply = Some(number(&value)?),
            _ => return Err(SyntaxError(format!("unknown option {key}"))),
        }
    }
    let request = Request::parse(rest)?;
    let is_joined = rest.is_mark('&');
    Ok(Call { request, xid, reply, is_joined })
}
