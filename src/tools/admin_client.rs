//! Runs a command at an admin server, ours or Java's.

use std::io::{self, Read, Write};
use std::time::{Duration, Instant};

use serde_json::Value;

use super::connect_failure;
use crate::client::{ClientError, Security};
use crate::common::net::net_utils::HostPort;

/// The commands that the tools use have short answers.
const ANSWER_BYTES_MAX: u64 = 1 << 20;

/// What is the same for all members.
pub(super) struct AdminClient {
    pub(super) security: Security,
    /// `admin.commandURL`, without a slash at its end.
    pub(super) command_url: String,
    /// The time for a connection.
    pub(super) connect_timeout: Duration,
}

/// The answer to a command.
#[derive(Debug, PartialEq)]
pub(super) struct Answer {
    pub(super) status: u16,
    /// Null if the content is no JSON.
    json: Value,
}

impl AdminClient {
    /// Sends `command`, which may have a query: as GET, or with an `authorization` as POST.
    ///
    /// Errors: a text with the reason why there is no answer after `timeout`.
    pub(super) fn run(
        &self,
        server: &HostPort,
        command: &str,
        authorization: Option<&str>,
        timeout: Duration,
    ) -> Result<Answer, String> {
        let (method, headers) = match authorization {
            Some(value) => ("POST", format!("Authorization: {value}\r\nContent-Length: 0\r\n")),
            None => ("GET", String::new()),
        };
        // With version 1.0 the server neither sends chunks nor waits for another request.
        let url = &self.command_url;
        let head = format!("{method} {url}/{command} HTTP/1.0\r\nHost: {server}\r\n{headers}\r\n");
        let has_tls = self.security.has_tls();
        let bytes = self.exchange(server, &head, timeout);
        let bytes = bytes.map_err(|error| connect_failure::cause(&error, has_tls))?;
        let hint = if has_tls { "" } else { ", and does it need --secure" };
        Answer::parse(&bytes)
            .ok_or_else(|| format!("no HTTP answer: is this the admin port{hint}?"))
    }

    fn exchange(
        &self,
        server: &HostPort,
        head: &str,
        timeout: Duration,
    ) -> Result<Vec<u8>, ClientError> {
        let endpoint = connect_failure::resolve(&server.host, server.port)?.with(&self.security);
        let wire = endpoint.connect(self.connect_timeout).map_err(ClientError::Io)?;
        wire.set_write_timeout(Some(timeout)).map_err(ClientError::Io)?;
        (&wire).write_all(head.as_bytes()).map_err(ClientError::Io)?;
        let mut bytes = Vec::new();
        let mut answer = wire.until(Instant::now() + timeout).take(ANSWER_BYTES_MAX);
        match answer.read_to_end(&mut bytes) {
            Ok(_) => Ok(bytes),
            // An abrupt end does no harm, because JSON that is cut short does not parse.
            Err(error) => match error.kind() {
                io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => Ok(bytes),
                _ => Err(ClientError::Io(error)),
            },
        }
    }
}

impl Answer {
    fn parse(bytes: &[u8]) -> Option<Answer> {
        let mut headers = [httparse::EMPTY_HEADER; 100];
        let mut head = httparse::Response::new(&mut headers);
        let httparse::Status::Complete(length) = head.parse(bytes).ok()? else { return None };
        let json = serde_json::from_slice(bytes.get(length..)?).unwrap_or(Value::Null);
        Some(Answer { status: head.code?, json })
    }

    /// A field of the answer.
    pub(super) fn get(&self, name: &str) -> Option<&Value> {
        self.json.get(name)
    }

    /// The server's reason for a failure, or else the status.
    pub(super) fn error(&self) -> String {
        match (self.get("error").and_then(Value::as_str), self.status) {
            (Some(text), _) => text.to_owned(),
            (None, 404) => "status 404: see --command-url".to_owned(),
            (None, status) => format!("status {status}, without the answer of an admin command"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_answer_has_fields() {
        let whole = "HTTP/1.1 409 Conflict\r\nA: b\r\n\r\n{\"leader_id\": 2, \"error\": \"No\"}";
        let answer = Answer::parse(whole.as_bytes()).unwrap();
        assert_eq!((answer.status, answer.error().as_str()), (409, "No"));
        assert_eq!(answer.get("leader_id"), Some(&Value::from(2)));
        let cut = Answer::parse(whole.trim_end_matches('}').as_bytes()).unwrap();
        assert_eq!(cut.get("leader_id"), None);
        for text in ["", "HTTP/1.1 200 OK\r\n", "SSH-2.0\r\n\r\n"] {
            assert_eq!(Answer::parse(text.as_bytes()), None, "{text}");
        }
    }
}
