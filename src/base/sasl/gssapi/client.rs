//! The connecting side.

use std::ffi::CString;
use std::fmt;
use std::mem;
use std::sync::Arc;

use super::exchange::{LAYER_BYTES, NO_LAYER, TOKEN_BYTES_MAX};
use super::kdc_requests::KdcRequests;
use super::library::{Context, Credential, Gssapi, Usage};
use super::options::{file, is_on, store};
use crate::sasl::jaas::LoginModule;
use crate::sasl::{ClientLogin, SaslClient, SaslError};

/// The login: the places where tickets come from.
#[derive(Debug, Clone)]
pub(super) struct Tickets {
    gssapi: Gssapi,
    /// `None`: the one that the ticket cache belongs to.
    principal: Option<Arc<str>>,
    /// In the order in which they are tried.
    sources: Arc<[TicketSource]>,
    kdc_requests: KdcRequests,
}

/// A place with tickets, or with the means to get some.
#[derive(Debug)]
enum TicketSource {
    /// A file that somebody else renews. `None`: the default of `krb5.conf`.
    Cache(Option<CString>),
    /// A keytab, and the name of a cache in memory. Logins with the same name share it.
    Keytab { file: Option<CString>, cache: CString },
}

impl fmt::Display for TicketSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, file) = match self {
            TicketSource::Cache(file) => ("ticket cache", file),
            TicketSource::Keytab { file, .. } => ("keytab", file),
        };
        match file {
            Some(file) => write!(f, "{kind} {}", file.to_string_lossy()),
            None => write!(f, "default {kind}"),
        }
    }
}

impl Tickets {
    pub(super) fn new(module: &LoginModule) -> Result<Tickets, SaslError> {
        let gssapi = Gssapi::load()?;
        let principal: Option<Arc<str>> = module.option("principal").map(Arc::from);
        let mut sources = Vec::new();
        if is_on(module, "useTicketCache") {
            sources.push(TicketSource::Cache(file(module, "ticketCache")?));
        }
        if is_on(module, "useKeyTab") {
            let Some(principal) = &principal else {
                return Err(SaslError::login("Krb5LoginModule: the option principal is missing"));
            };
            let file = file(module, "keyTab")?;
            // A server's credential has the same content, and needs no KDC: a wrong file or name is
            // found at the start.
            let name = gssapi.principal(principal)?;
            gssapi.credential(Some(&name), Usage::Accept, &store(c"keytab", file.as_ref()))?;
            let cache = CString::new(format!("MEMORY:zabkeeper:{principal}"));
            let cache = cache.map_err(|_| SaslError::login("Krb5LoginModule: principal"))?;
            sources.push(TicketSource::Keytab { file, cache });
        }
        if sources.is_empty() {
            return Err(SaslError::login(
                "Krb5LoginModule: needs useKeyTab=true or useTicketCache=true",
            ));
        }
        let kdc_requests = KdcRequests::default();
        Ok(Tickets { gssapi, principal, sources: sources.into(), kdc_requests })
    }

    /// The credential for one connection. May ask the KDC.
    fn get(&self) -> Result<Credential, SaslError> {
        let name = match &self.principal {
            Some(principal) => Some(self.gssapi.principal(principal)?),
            None => None,
        };
        let mut failure = None;
        for source in &*self.sources {
            let store = match source {
                TicketSource::Cache(file) => store(c"ccache", file.as_ref()),
                TicketSource::Keytab { file, cache } => {
                    let mut store = store(c"client_keytab", file.as_ref());
                    store.push((c"ccache", cache));
                    store
                }
            };
            match self.gssapi.credential(name.as_ref(), Usage::Initiate, &store) {
                Ok(credential) => return Ok(credential),
                Err(error) => failure = Some(format!("{error} ({source})")),
            }
        }
        Err(SaslError::login(failure.unwrap_or_default()))
    }

    /// The first token for a service, and the own name. May ask the KDC.
    fn begin(&self, service: &str) -> Result<(Context, String, Vec<u8>), SaslError> {
        let credential = self.get()?;
        let own = credential.principal()?.text()?;
        let service = self.gssapi.principal(&with_realm(service, &own))?;
        let (context, token) = Context::initiate(&credential, &service)?;
        Ok((context, own, token))
    }
}

impl ClientLogin for Tickets {
    fn client(&self, service: &str) -> Result<Box<dyn SaslClient>, SaslError> {
        let state = State::Begin(self.clone(), service.to_owned());
        Ok(Box::new(GssapiClient { state }))
    }
}

/// The exchange with one server. It does not ask for the server's proof, like Java's, since the
/// server shows with its offer that it could read the ticket.
struct GssapiClient {
    state: State,
}

enum State {
    /// Nothing is sent yet. With the name of the service.
    Begin(Tickets, String),
    /// The ticket is sent, and the offer comes next. With the own name.
    Sent(Context, String),
    Complete,
    Failed,
}

impl SaslClient for GssapiClient {
    /// The first call may ask the KDC, and waits for it for a few seconds.
    fn evaluate(&mut self, challenge: &[u8]) -> Result<Option<Vec<u8>>, SaslError> {
        if challenge.len() > TOKEN_BYTES_MAX {
            self.state = State::Failed;
            return Err(SaslError::protocol("GSSAPI: the server's token is too long"));
        }
        let (next, token) = match mem::replace(&mut self.state, State::Failed) {
            State::Begin(tickets, service) => {
                let kdc_requests = tickets.kdc_requests.clone();
                let (context, own, token) = kdc_requests.ask(move || tickets.begin(&service))?;
                (State::Sent(context, own), token)
            }
            State::Sent(mut context, own) => {
                let offer = context.unwrap(challenge)?;
                let token = context.wrap(&answer(&offer, &own)?)?;
                (State::Complete, token)
            }
            State::Complete | State::Failed => {
                return Err(SaslError::protocol("GSSAPI: the exchange is over"));
            }
        };
        self.state = next;
        Ok(Some(token))
    }

    fn is_complete(&self) -> bool {
        matches!(self.state, State::Complete)
    }
}

/// The service's principal. Its realm is the client's, unless the name has one.
fn with_realm(service: &str, own: &str) -> String {
    match own.rsplit_once('@') {
        Some((_, realm)) if !service.contains('@') => format!("{service}@{realm}"),
        _ => service.to_owned(),
    }
}

/// The answer to the server's offer: it declines a security layer, and names the client.
fn answer(offer: &[u8], own: &str) -> Result<Vec<u8>, SaslError> {
    if offer.len() != LAYER_BYTES {
        return Err(SaslError::protocol("GSSAPI: the server's offer is malformed"));
    }
    if offer.first().is_none_or(|layers| layers & NO_LAYER == 0) {
        return Err(SaslError::protocol("GSSAPI: the server insists on a security layer"));
    }
    let mut answer = vec![NO_LAYER, 0, 0, 0];
    answer.extend_from_slice(own.as_bytes());
    Ok(answer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_without_a_realm_is_in_the_clients() {
        let check = |service, expected| assert_eq!(with_realm(service, "al/h@R"), expected);
        check("zookeeper/host", "zookeeper/host@R");
        check("zookeeper/host@OTHER", "zookeeper/host@OTHER");
    }

    #[test]
    fn only_an_offer_without_a_layer_is_taken() {
        let check = |offer: &[u8], expected: Option<&[u8]>| {
            assert_eq!(answer(offer, "al@R").ok().as_deref(), expected, "{offer:?}");
        };
        check(b"\x01\x01\0\0", Some(b"\x01\0\0\0al@R"));
        check(b"\x07\0\x10\0", Some(b"\x01\0\0\0al@R"));
        check(b"\x06\0\x10\0", None);
        check(b"\x01\0\0", None);
        check(b"\x01\0\0\0\0", None);
        check(b"", None);
    }
}
