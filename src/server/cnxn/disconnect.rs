//! The reasons why connections end (`DisconnectReason`), with the texts of `NIOServerCnxn`.

use std::fmt;
use std::io::{self, ErrorKind};

use crate::jute::JuteError;

/// The reason why a connection ends (`DisconnectReason`, and the messages of `NIOServerCnxn`).
#[derive(Debug)]
pub enum Disconnect {
    /// Either side closed it.
    EndOfStream,
    /// The client did not open a session in time.
    Sessionless,
    /// The length of a frame is negative or exceeds `jute.maxbuffer`.
    Length(i32, i32),
    /// The length of the first frame is negative, or too long for a connect request.
    ConnectLength(i32),
    /// The connect request or a header cannot be decoded.
    Malformed(JuteError),
    /// The request would exceed `largeRequestMaxBytes`.
    LargeRequest,
    /// The server is starting or stopping.
    NotRunning,
    /// The TLS handshake failed.
    Handshake(io::Error),
    /// Too many TLS handshakes are in progress.
    HandshakeLimit,
    /// The authentication provider refused the client's certificate.
    Certificate,
    /// No provider has this scheme, which should check certificates.
    NoProvider(String),
    /// The connection throttle refused it.
    Throttled,
    /// The client has seen a later state than this server, or asks for something that the server
    /// lacks.
    Refused(String),
    /// Read nothing more, send the unsent bytes, and close.
    AfterFlush,
    /// A four-letter word was answered.
    Probe,
    /// The socket failed.
    Io(io::Error),
}

impl Disconnect {
    /// Reading has failed.
    pub fn of_read(error: io::Error) -> Disconnect {
        match error.kind() {
            ErrorKind::ConnectionReset | ErrorKind::UnexpectedEof => Disconnect::EndOfStream,
            _ => Disconnect::Io(error),
        }
    }
}

impl From<JuteError> for Disconnect {
    fn from(error: JuteError) -> Self {
        Disconnect::Malformed(error)
    }
}

impl fmt::Display for Disconnect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Disconnect::EndOfStream => f.write_str(
                "Unable to read additional data from client, it probably closed the socket",
            ),
            Disconnect::Sessionless => f.write_str("no session was established in time"),
            Disconnect::Length(length, max) => write!(
                f,
                "Len error. A message with advertised length of {length} is either a malformed \
                 message or too large to process (length is greater than jute.maxbuffer={max}){}",
                foreign_protocol(*length).unwrap_or_default()
            ),
            Disconnect::ConnectLength(length) => write!(
                f,
                "Len error. The first message has an advertised length of {length}: it is not a connect request{}",
                foreign_protocol(*length).unwrap_or_default()
            ),
            Disconnect::Malformed(error) => write!(f, "malformed packet: {error}"),
            Disconnect::LargeRequest => f.write_str("Rejecting large request"),
            Disconnect::NotRunning => f.write_str("ZooKeeperServer not running"),
            Disconnect::Handshake(error) => write!(f, "Unsuccessful handshake: {error}"),
            Disconnect::HandshakeLimit => f.write_str("too many TLS handshakes are in progress"),
            Disconnect::Certificate => {
                f.write_str("Authentication failed: the certificate was refused")
            }
            Disconnect::NoProvider(scheme) => write!(
                f,
                "X509 Auth provider not found: {scheme}. No authProvider.<n> has the scheme of \
                 ssl.authProvider"
            ),
            Disconnect::Throttled => f.write_str("connection throttle"),
            Disconnect::Refused(message) => f.write_str(message),
            Disconnect::AfterFlush => f.write_str("closed by the server"),
            Disconnect::Probe => f.write_str("responded to info probe"),
            Disconnect::Io(error) => write!(f, "{error}"),
        }
    }
}

/// Names the protocol that the first four bytes belong to, for the log.
fn foreign_protocol(length: i32) -> Option<&'static str> {
    let head = length.to_be_bytes();
    match &head {
        b"GET " | b"POST" | b"HEAD" | b"PUT " | b"OPTI" | b"DELE" | b"CONN" | b"PATC" | b"PRI " => {
            Some(": this looks like HTTP")
        }
        [0x16, 0x03, ..] => Some(": this looks like TLS"),
        b"SSH-" => Some(": this looks like SSH"),
        _ => None,
    }
}
