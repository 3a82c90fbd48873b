//! Runs a command at an admin server, ours or Java's.

use std::time::{Duration, Instant};

use serde_json::Value;

use super::connect_failure;
use crate::client::{ClientError, Security};
use crate::common::net::http_exchange::{HttpError, HttpRequest};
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
        let target = format!("{}/{command}", self.command_url);
        let headers = Vec::from_iter(authorization.map(|value| ("Authorization", value)));
        let (host, body) = (server.to_string(), authorization.map(|_| &[][..]));
        let request = HttpRequest { target: &target, host: &host, headers: &headers, body };
        let has_tls = self.security.has_tls();
        let cause = |error| connect_failure::cause(&error, has_tls);
        let endpoint = connect_failure::resolve(&server.host, server.port).map_err(cause)?;
        let wire = endpoint.with(&self.security).connect(self.connect_timeout);
        let wire = wire.map_err(ClientError::Io).map_err(cause)?;
        match request.send(&wire, Instant::now() + timeout, ANSWER_BYTES_MAX) {
            Ok(response) => Ok(Answer::new(response.status, &response.body)),
            Err(HttpError::Io(error)) => Err(cause(ClientError::Io(error))),
            Err(HttpError::NoHttp) => {
                let hint = if has_tls { "" } else { ", and does it need --secure" };
                Err(format!("no HTTP answer: is this the admin port{hint}?"))
            }
            Err(error) => Err(error.to_string()),
        }
    }
}

impl Answer {
    fn new(status: u16, body: &[u8]) -> Answer {
        Answer { status, json: serde_json::from_slice(body).unwrap_or(Value::Null) }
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
        let whole = "{\"leader_id\": 2, \"error\": \"No\"}";
        let answer = Answer::new(409, whole.as_bytes());
        assert_eq!((answer.status, answer.error().as_str()), (409, "No"));
        assert_eq!(answer.get("leader_id"), Some(&Value::from(2)));
        let cut = Answer::new(409, whole.trim_end_matches('}').as_bytes());
        assert_eq!(cut.get("leader_id"), None);
    }
}
