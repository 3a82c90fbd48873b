//! SASL as Java's servers implement it: the login configuration (JAAS), the mechanisms DIGEST-MD5
//! and GSSAPI, and Kerberos names. Nothing here knows packets: the callers carry the tokens.
//!
//! A login ([`ServerLogin`], [`ClientLogin`]) is made once, at the start. Each connection gets its
//! own exchange from it: a [`SaslServer`] on the side that accepts, a [`SaslClient`] on the other.

use std::fmt;

use thiserror::Error;

mod client_authentication;
pub mod digest_md5;
pub mod gssapi;
pub mod jaas;
pub mod java_regex;
pub mod kerberos_name;
pub mod login;

pub use client_authentication::ClientAuthentication;

/// The accepting side of one exchange.
pub trait SaslServer: Send {
    /// Takes the other side's next token. The first one may be empty.
    ///
    /// Errors end the exchange: each later call fails too. So does a call after the end.
    fn evaluate(&mut self, token: &[u8]) -> Result<ServerStep, SaslError>;
}

/// The answer to a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerStep {
    /// The token for the other side; `None` is Java's null.
    pub reply: Option<Vec<u8>>,
    /// The name that the other side has proved, at the end of the exchange. The caller must still
    /// decide about its permissions.
    pub authorized: Option<Authorized>,
}

/// The names at the end of an exchange.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Authorized {
    /// The name that was proved: a user, or a Kerberos principal with its realm.
    pub authentication_id: String,
    /// The name that the other side wants to act as. It proves nothing. If the other side sent
    /// none, it is the first one.
    pub authorization_id: String,
}

/// The connecting side of one exchange.
pub trait SaslClient: Send {
    /// Takes the other side's token and returns the next one to send. The first call gets an empty
    /// token and returns the first one to send, which is empty if the other side has to begin.
    /// `None`: there is nothing to send.
    fn evaluate(&mut self, challenge: &[u8]) -> Result<Option<Vec<u8>>, SaslError>;

    /// Whether this side is satisfied. The other side may still refuse.
    fn is_complete(&self) -> bool;
}

/// The credentials of an accepting side. All connections share them.
pub trait ServerLogin: fmt::Debug + Send + Sync {
    /// Begins the exchange of a new connection.
    fn server(&self) -> Result<Box<dyn SaslServer>, SaslError>;
}

/// The credentials of a connecting side. All connections share them.
pub trait ClientLogin: fmt::Debug + Send + Sync {
    /// Begins an exchange with the service of this Kerberos name: `service/host`, perhaps with
    /// `@REALM`. DIGEST-MD5 has no use for it.
    fn client(&self, service: &str) -> Result<Box<dyn SaslClient>, SaslError>;
}

/// The reason why an exchange or a login failed. The texts are for the log and contain no secret.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SaslError {
    /// The other side's token is malformed, or comes at the wrong moment.
    #[error("{0}")]
    Protocol(String),
    /// The other side has not proved its identity, or lacks the permission that it asks for.
    #[error("{0}")]
    Refused(String),
    /// This side lacks something: a module that is not supported, a keytab that cannot be read.
    #[error("{0}")]
    Login(String),
}

impl SaslError {
    pub(crate) fn protocol(text: impl Into<String>) -> SaslError {
        SaslError::Protocol(text.into())
    }

    pub(crate) fn refused(text: impl Into<String>) -> SaslError {
        SaslError::Refused(text.into())
    }

    pub(crate) fn login(text: impl Into<String>) -> SaslError {
        SaslError::Login(text.into())
    }
}
