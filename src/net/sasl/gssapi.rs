//! The mechanism GSSAPI (RFC 4752): authentication by Kerberos tickets, with the options of Java's
//! `Krb5LoginModule`. Ports the exchanges of the JDK's `GssKrb5Server` and `GssKrb5Client`.
//!
//! The system's MIT library does the cryptography. Its settings are those of `krb5.conf`. Where its
//! defaults differ from the JDK's, both are tried.
//!
//! - The accepting side needs only its keytab, and reads it for each connection. Java's also
//!   gets a ticket for itself when it starts, and so needs the KDC then.
//! - The connecting side gets its tickets when it connects. The library renews them from the keytab
//!   when half of their time is over.

mod client;
mod exchange;
mod kdc_requests;
mod key_version;
mod library;
mod options;
mod replay_cache;
mod server;

use std::sync::Arc;

use self::client::Tickets;
use self::library::Krb5Conf;
use self::replay_cache::ReplayCache;
use self::server::Keys;
use super::jaas::LoginModule;
use super::{ClientLogin, SaslError, ServerLogin};

/// The class of the modules that choose this mechanism.
pub(super) const MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule";

/// The login of an accepting side: the principal (`service/host@REALM`) and the keytab of the first
/// module of a section that works.
///
/// Errors: the library is missing, or no keytab has a key of its principal.
pub fn server_login(section: &[LoginModule]) -> Result<Arc<dyn ServerLogin>, SaslError> {
    let mut errors = Vec::new();
    for module in modules(section) {
        match Keys::new(module) {
            Ok(keys) => return Ok(Arc::new(keys)),
            Err(error) => errors.push(error.to_string()),
        }
    }
    Err(SaslError::login(errors.join("; ")))
}

/// The login of a connecting side, with the ticket caches and keytabs of a section.
///
/// Errors: the library is missing, or there is neither a ticket cache nor a keytab with a key of
/// its principal. Does not ask the KDC yet.
pub fn client_login(section: &[LoginModule]) -> Result<Arc<dyn ClientLogin>, SaslError> {
    Ok(Arc::new(Tickets::new(modules(section))?))
}

/// What an operator should know about an accepting side, besides the errors of [`server_login`].
#[must_use]
pub fn server_warnings(section: &[LoginModule]) -> Vec<String> {
    let warning = modules(section).next().and_then(|_| ReplayCache::get().warning.clone());
    warning.into_iter().collect()
}

/// What an operator should know about a connecting side, besides the errors of [`client_login`].
#[must_use]
pub fn client_warnings(section: &[LoginModule]) -> Vec<String> {
    let tickets = modules(section).next().and_then(|_| Tickets::new(modules(section)).ok());
    tickets.iter().flat_map(Tickets::warnings).collect()
}

/// The realm of this machine. Errors: why there is none.
pub(super) fn default_realm() -> Result<String, String> {
    Krb5Conf::read()?.default_realm().ok_or_else(|| "no krb5.conf has a default_realm".to_owned())
}

fn modules(section: &[LoginModule]) -> impl Iterator<Item = &LoginModule> {
    section.iter().filter(|module| module.class == MODULE)
}
