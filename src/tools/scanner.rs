//! Reads the user's answers: the two methods of `java.util.Scanner` that the tools use.

use std::io::{self, BufRead};

/// Reads from standard input; tests use other readers.
pub(super) struct Scanner<R> {
    input: R,
    /// The rest of the last line.
    line: String,
}

impl<R: BufRead> Scanner<R> {
    /// Reads nothing yet.
    pub(super) fn new(input: R) -> Scanner<R> {
        Scanner { input, line: String::new() }
    }

    /// The next token, which may be in the rest of the last line (`next`); `None` at the end of the
    /// input.
    pub(super) fn next_token(&mut self) -> io::Result<Option<String>> {
        loop {
            let rest = self.line.trim_start();
            if !rest.is_empty() {
                let (token, rest) =
                    rest.split_at(rest.find(char::is_whitespace).unwrap_or(rest.len()));
                let token = token.to_owned();
                self.line = rest.to_owned();
                return Ok(Some(token));
            }
            match self.next_line()? {
                Some(line) => self.line = line,
                None => return Ok(None),
            }
        }
    }

    /// The next line, without its end (`nextLine`); `None` at the end of the input.
    pub(super) fn next_line(&mut self) -> io::Result<Option<String>> {
        let mut line = Vec::new();
        if self.input.read_until(b'\n', &mut line)? == 0 {
            return Ok(None);
        }
        let line = String::from_utf8_lossy(&line);
        let line = line.strip_suffix('\n').unwrap_or(&line);
        Ok(Some(line.strip_suffix('\r').unwrap_or(line).to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn several_answers_may_stand_on_a_line() {
        let mut scanner = Scanner::new(&b"\n yes no\r\n\nAbort"[..]);
        for want in [Some("yes"), Some("no"), Some("Abort"), None] {
            assert_eq!(scanner.next_token().unwrap().as_deref(), want);
        }
    }

    #[test]
    fn lines_have_no_end() {
        let mut scanner = Scanner::new(&b"\n/a b\r\nlast"[..]);
        for want in [Some(""), Some("/a b"), Some("last"), None] {
            assert_eq!(scanner.next_line().unwrap().as_deref(), want);
        }
    }
}
