//! An answer, and its bytes.

use std::fmt::Write as _;
use std::io::{self, ErrorKind, Read};

use jiff::Timestamp;

use super::client_socket::{ClientSocket, TimeBudget};
use super::head::BadRequest;
use super::request::Request;

/// An answer.
pub struct Response {
    /// 200, 404, …
    pub status: u16,
    /// Beside the date and the length. Names and values must have no line ends.
    pub headers: Vec<(&'static str, String)>,
    pub content: Content,
}

/// The content of an answer.
pub enum Content {
    /// In memory.
    Bytes(Vec<u8>),
    /// Read while it is sent.
    Stream {
        /// The number of bytes that `source` has.
        length: u64,
        /// If it fails or ends early, the connection ends, so the client notices.
        source: Box<dyn Read + Send>,
    },
}

/// What an answer says about its connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Persistence {
    /// It ends after this answer.
    Close,
    /// It stays open. A client of HTTP/1.0 must be told, or it waits for the end (RFC 9112, C.2.2).
    KeepAlive,
    /// It stays open, which HTTP/1.1 implies.
    Implied,
}

impl Response {
    /// An answer with a text or other bytes. Without a type if that is empty.
    pub fn new(status: u16, content_type: &str, content: impl Into<Vec<u8>>) -> Response {
        let headers = match content_type {
            "" => Vec::new(),
            given => vec![("Content-Type", given.to_owned())],
        };
        Response { status, headers, content: Content::Bytes(content.into()) }
    }

    /// A page for people that says only the status.
    pub fn status_page(status: u16) -> Response {
        let title = format!("{status} {}", reason(status));
        let page =
            format!("<html><head><title>{title}</title></head><body>{title}</body></html>\n");
        Response::new(status, "text/html;charset=utf-8", page)
    }

    /// Tells a browser to use TLS for all pages of this host for a day, as Java does.
    pub fn demand_https(&mut self) {
        let value = "max-age=86400; includeSubDomains".to_owned();
        self.headers.push(("Strict-Transport-Security", value));
    }

    /// The answer to a client that breaks the rules.
    pub(super) fn bad_request(bad: BadRequest) -> Response {
        let BadRequest { status, reason } = bad;
        let page = format!("<h1>Bad Message {status}</h1><pre>reason: {reason}</pre>");
        Response::new(status, "text/html;charset=iso-8859-1", page)
    }

    /// The part that is in memory.
    pub(super) fn memory_bytes(&self) -> u64 {
        match &self.content {
            Content::Bytes(bytes) => bytes.len() as u64,
            Content::Stream { .. } => 0,
        }
    }

    fn length(&self) -> u64 {
        match &self.content {
            Content::Bytes(bytes) => bytes.len() as u64,
            Content::Stream { length, .. } => *length,
        }
    }

    fn head(&self, persistence: Persistence) -> String {
        let now = Timestamp::now().strftime("%a, %d %b %Y %H:%M:%S GMT");
        let mut head =
            format!("HTTP/1.1 {} {}\r\nDate: {now}\r\n", self.status, reason(self.status));
        for (name, value) in &self.headers {
            let _ = write!(head, "{name}: {value}\r\n"); // Memory only.
        }
        let connection = match persistence {
            Persistence::Close => "Connection: close\r\n",
            Persistence::KeepAlive => "Connection: keep-alive\r\n",
            Persistence::Implied => "",
        };
        let _ = write!(head, "Content-Length: {}\r\n{connection}\r\n", self.length());
        head
    }

    /// Sends the answer.
    pub(super) fn send(
        self,
        socket: &ClientSocket,
        is_head_only: bool,
        persistence: Persistence,
    ) -> io::Result<()> {
        let mut budget = socket.time_budget();
        let mut head = self.head(persistence).into_bytes();
        match self.content {
            _ if is_head_only => socket.write(&head, &mut budget),
            Content::Bytes(bytes) => {
                head.extend_from_slice(&bytes);
                socket.write(&head, &mut budget)
            }
            Content::Stream { length, source } => {
                socket.write(&head, &mut budget)?;
                copy(source.take(length), length, socket, &mut budget)
            }
        }
    }
}

#[expect(clippy::indexing_slicing, reason = "a read returns at most the length of its buffer")]
fn copy(
    mut source: impl Read,
    mut left: u64,
    socket: &ClientSocket,
    budget: &mut TimeBudget,
) -> io::Result<()> {
    let mut buffer = vec![0; 64 << 10];
    while left > 0 {
        let count = source.read(&mut buffer)?;
        if count == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        socket.write(&buffer[..count], budget)?;
        left = left.saturating_sub(count as u64);
    }
    Ok(())
}

/// The answer to a request whose method is not among `allowed`, as Jetty's servlets give it. `None`: it is
/// among them.
pub fn refuse_method(request: &Request<'_>, allowed: &[&str]) -> Option<Response> {
    match request.method() {
        method if allowed.contains(&method) => None,
        "OPTIONS" => {
            let names =
                allowed.iter().map(|method| if *method == "GET" { "GET, HEAD" } else { method });
            let mut response = Response::new(200, "", "");
            let all: Vec<&str> = names.chain(["TRACE", "OPTIONS"]).collect();
            response.headers.push(("Allow", all.join(", ")));
            Some(response)
        }
        "TRACE" => Some(Response::new(403, "", "")),
        "GET" | "POST" | "PUT" | "DELETE" => Some(Response::new(405, "", "")),
        _ => Some(Response::new(501, "", "")),
    }
}

fn reason(status: u16) -> &'static str {
    match status {
        200 => "OK",
        400 => "Bad Request",
        401 => "Unauthorized",
        403 => "Forbidden",
        404 => "Not Found",
        405 => "Method Not Allowed",
        409 => "Conflict",
        414 => "URI Too Long",
        429 => "Too Many Requests",
        431 => "Request Header Fields Too Large",
        500 => "Server Error",
        501 => "Not Implemented",
        503 => "Service Unavailable",
        505 => "HTTP Version Not Supported",
        _ => "Unknown",
    }
}
