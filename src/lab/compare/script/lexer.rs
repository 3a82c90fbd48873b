//! Splits a line of a script into tokens.

use std::fmt;
use std::str::FromStr;

/// The error in a line.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SyntaxError(pub String);

/// A token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Token {
    /// Text without blanks and marks.
    Bare(String),
    /// A text in double quotes, unescaped.
    Text(String),
    /// One of `( ) [ ] ; , & *`.
    Mark(char),
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Token::Bare(word) => f.write_str(word),
            Token::Text(text) => write!(f, "{text:?}"),
            Token::Mark(mark) => write!(f, "{mark}"),
        }
    }
}

const MARKS: &str = "()[];,&*";

fn tokens(line: &str) -> Result<Vec<Token>, SyntaxError> {
    let mut tokens = Vec::new();
    let mut chars = line.chars().peekable();
    while let Some(first) = chars.next() {
        if first.is_whitespace() {
            continue;
        }
        if first == '"' {
            tokens.push(Token::Text(text(&mut chars)?));
        } else if MARKS.contains(first) {
            tokens.push(Token::Mark(first));
        } else {
            let mut token = String::from(first);
            while let Some(&next) = chars.peek() {
                if next.is_whitespace() || next == '"' || MARKS.contains(next) {
                    break;
                }
                token.push(next);
                chars.next();
            }
            tokens.push(Token::Bare(token));
        }
    }
    Ok(tokens)
}

/// Reads the rest of a quoted text, with the escapes that `{:?}` writes.
fn text(chars: &mut impl Iterator<Item = char>) -> Result<String, SyntaxError> {
    let mut text = String::new();
    loop {
        match chars.next().ok_or(SyntaxError("a text without end".into()))? {
            '"' => return Ok(text),
            '\\' => {
                text.push(match chars.next().ok_or(SyntaxError("a text without end".into()))? {
                    'n' => '\n',
                    'r' => '\r',
                    't' => '\t',
                    '0' => '\0',
                    'u' => {
                        let digits: String = chars.take_while(|c| *c != '}').collect();
                        u32::from_str_radix(digits.trim_start_matches('{'), 16)
                            .ok()
                            .and_then(char::from_u32)
                            .ok_or_else(|| SyntaxError(format!("no character: \\u{digits}}}")))?
                    }
                    other => other,
                })
            }
            other => text.push(other),
        }
    }
}

/// The tokens of a line, taken one after the other.
pub(super) struct Tokens {
    tokens: Vec<Token>,
    at: usize,
}

impl Tokens {
    /// Splits `line`.
    pub(super) fn of(line: &str) -> Result<Tokens, SyntaxError> {
        Ok(Tokens { tokens: tokens(line)?, at: 0 })
    }

    pub(super) fn peek(&self) -> Option<&Token> {
        self.tokens.get(self.at)
    }

    pub(super) fn next(&mut self) -> Option<Token> {
        let token = self.peek().cloned();
        self.at += 1;
        token
    }

    /// Puts the last token back.
    pub(super) fn back(&mut self) {
        self.at -= 1;
    }

    /// Takes the token if it is there.
    fn is(&mut self, token: &Token) -> bool {
        let found = self.peek() == Some(token);
        self.at += usize::from(found);
        found
    }

    /// Takes the mark if it is there.
    pub(super) fn is_mark(&mut self, mark: char) -> bool {
        self.is(&Token::Mark(mark))
    }

    /// Takes the keyword if it is there.
    pub(super) fn is_keyword(&mut self, token: &str) -> bool {
        self.is(&Token::Bare(token.to_owned()))
    }

    pub(super) fn mark(&mut self, mark: char) -> Result<(), SyntaxError> {
        if self.is_mark(mark) { Ok(()) } else { Err(self.expected(&format!("`{mark}`"))) }
    }

    /// The error for a next token that is not `what`.
    pub(super) fn expected(&self, what: &str) -> SyntaxError {
        match self.peek() {
            None => SyntaxError(format!("{what} is missing")),
            Some(token) => SyntaxError(format!("expected {what} in place of {token}")),
        }
    }

    pub(super) fn bare(&mut self) -> Result<String, SyntaxError> {
        let Some(Token::Bare(token)) = self.peek().cloned() else {
            return Err(self.expected("a name or number"));
        };
        self.at += 1;
        Ok(token)
    }

    pub(super) fn text(&mut self) -> Result<String, SyntaxError> {
        let Some(Token::Text(text)) = self.peek().cloned() else {
            return Err(self.expected("a quoted text"));
        };
        self.at += 1;
        Ok(text)
    }

    /// `KEY=VALUE`, if it is there.
    pub(super) fn option(&mut self) -> Option<(String, String)> {
        let Some(Token::Bare(token)) = self.peek() else { return None };
        let (key, value) = token.split_once('=')?;
        let pair = (key.to_owned(), value.to_owned());
        self.at += 1;
        Some(pair)
    }

    pub(super) fn number<T: FromStr>(&mut self) -> Result<T, SyntaxError> {
        number(&self.bare()?)
    }
}

pub(super) fn number<T: FromStr>(token: &str) -> Result<T, SyntaxError> {
    token.parse().map_err(|_| SyntaxError(format!("no number: {token}")))
}
