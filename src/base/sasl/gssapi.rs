//! The mechanism GSSAPI (RFC 4752): authentication by Kerberos tickets, with the options of Java's
//! `Krb5LoginModule`. Ports the exchanges of the JDK's `GssKrb5Server` and `GssKrb5Client`.
//!
//! The system's MIT library does the cryptography. Its settings are those of `krb5.conf`.
//!
//! - The accepting side needs only its keytab, and reads it for each connection. Java's also
//!   gets a ticket for itself when it starts, and so needs the KDC then.
//! - The connecting side gets its tickets when it connects. The library renews them from the keytab
//!   when half of their time is over.

mod client;
mod exchange;
mod kdc_requests;
mod library;
mod options;
mod server;

use std::sync::Arc;

use self::client::Tickets;
pub(super) use self::library::default_realm;
use self::server::Keys;
use super::jaas::LoginModule;
use super::{ClientLogin, SaslError, ServerLogin};

/// The login of an accepting side: its principal (`service/host@REALM`) and its keytab.
///
/// Errors: the library is missing, or the keytab has no key of the principal.
pub fn server_login(module: &LoginModule) -> Result<Arc<dyn ServerLogin>, SaslError> {
    Ok(Arc::new(Keys::new(module)?))
}

/// The login of a connecting side, with a keytab or a ticket cache.
///
/// Errors: the library is missing, or the keytab has no key of the principal. Does not ask the
/// KDC yet.
pub fn client_login(module: &LoginModule) -> Result<Arc<dyn ClientLogin>, SaslError> {
    Ok(Arc::new(Tickets::new(module)?))
}
