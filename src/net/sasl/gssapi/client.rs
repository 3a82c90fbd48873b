//! The connecting side.

use std::ffi::CString;
use std::fmt;
use std::mem;
use std::sync::Arc;

use super::exchange::{LAYER_BYTES, NO_LAYER, TOKEN_BYTES_MAX};
use super::kdc_requests::KdcRequests;
use super::library::{Context, Credential, Gssapi, Krb5Conf, Usage};
use super::options::{self, check_keytab, is_on};
use crate::sasl::jaas::LoginModule;
use crate::sasl::{ClientLogin, SaslClient, SaslError};

/// The login: the places where tickets come from.
#[derive(Debug, Clone)]
pub(super) struct Tickets {
    gssapi: Gssapi,
    /// In the order in which they are tried. Invariant: not empty.
    sources: Arc<[TicketSource]>,
    /// The reasons why keytabs were of no use at the start.
    keytab_errors: Arc<[String]>,
    kdc_requests: KdcRequests,
}

/// A place with tickets, or with the means to get some.
#[derive(Debug)]
enum TicketSource {
    /// A file that somebody else renews. Without a file it is the library's default; without a
    /// principal the tickets may be anybody's.
    Cache { file: Option<CString>, principal: Option<String> },
    /// A keytab, and the name of a cache in memory. Logins with the same name share it.
    Keytab { file: CString, principal: String, cache: CString },
}

impl fmt::Display for TicketSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TicketSource::Cache { file: None, .. } => f.write_str("default ticket cache"),
            TicketSource::Cache { file: Some(file), .. } => {
                write!(f, "ticket cache {}", file.to_string_lossy())
            }
            TicketSource::Keytab { file, .. } => write!(f, "keytab {}", file.to_string_lossy()),
        }
    }
}

impl TicketSource {
    fn keytab(gssapi: Gssapi, module: &LoginModule) -> Result<TicketSource, SaslError> {
        // The JDK asks for the name, and ZooKeeper answers with the default.
        let user = module.property("user.name").filter(|_| !is_on(module, "doNotPrompt"));
        let Some(principal) = options::principal(module).or(user) else {
            return Err(SaslError::login("Krb5LoginModule: the option principal is missing"));
        };
        let file = options::keytab(gssapi, module, principal)?;
        let cache = CString::new(format!("MEMORY:zabkeeper:{principal}"));
        let cache = cache.map_err(|_| SaslError::login("Krb5LoginModule: principal"))?;
        Ok(TicketSource::Keytab { file, principal: principal.to_owned(), cache })
    }

    /// Whether it can be used now. Does not ask the KDC.
    fn check(&self, gssapi: Gssapi) -> Result<(), String> {
        let checked = match self {
            TicketSource::Cache { .. } => self.credential(gssapi).map(drop),
            TicketSource::Keytab { file, principal, .. } => check_keytab(gssapi, file, principal),
        };
        checked.map_err(|error| format!("{error} ({self})"))
    }

    /// The credential for one connection, and its principal. With a keytab it may ask the KDC.
    fn credential(&self, gssapi: Gssapi) -> Result<(Credential, String), SaslError> {
        let (principal, store) = match self {
            TicketSource::Cache { file, principal } => {
                let store = file.iter().map(|file| (c"ccache", file.as_c_str()));
                (principal.as_ref(), store.collect())
            }
            TicketSource::Keytab { file, principal, cache } => {
                (Some(principal), vec![(c"client_keytab", &**file), (c"ccache", &**cache)])
            }
        };
        let name = principal.map(|principal| gssapi.principal(principal)).transpose()?;
        let credential = gssapi.credential(name.as_ref(), Usage::Initiate, &store)?;
        // Only this call fails if the tickets have expired.
        let own = credential.principal()?.text()?;
        Ok((credential, own))
    }

    /// The first token for a service, and the own name. May ask the KDC.
    fn begin(&self, gssapi: Gssapi, service: &str) -> Result<Begun, SaslError> {
        let (credential, own) = self.credential(gssapi)?;
        let initiate = |name: &str| Context::initiate(&credential, &gssapi.principal(name)?);
        let first = with_realm(service, &own);
        let (context, token) = initiate(&first).or_else(|error| {
            let second = Krb5Conf::read().ok().and_then(|conf| {
                by_host(service, |domain| conf.get("domain_realm", domain), conf.default_realm())
            });
            let Some(second) = second.filter(|second| *second != first) else { return Err(error) };
            initiate(&second).map_err(|next| SaslError::login(format!("{error}; {next}")))
        })?;
        Ok((context, own, token))
    }
}

/// The context, the own name and the first token.
type Begun = (Context, String, Vec<u8>);

impl Tickets {
    pub(super) fn new<'a>(
        modules: impl Iterator<Item = &'a LoginModule>,
    ) -> Result<Tickets, SaslError> {
        let gssapi = Gssapi::load()?;
        let (mut sources, mut keytab_errors, mut may_work) = (Vec::new(), Vec::new(), false);
        for module in modules {
            if is_on(module, "useTicketCache") {
                for file in options::ticket_caches(module)? {
                    let principal = options::principal(module).map(str::to_owned);
                    sources.push(TicketSource::Cache { file, principal });
                }
                // Tickets may come later. While there are some, the JDK does not need the keytab.
                may_work = true;
            }
            if is_on(module, "useKeyTab") {
                let source =
                    TicketSource::keytab(gssapi, module).map_err(|error| error.to_string());
                let checked = source.and_then(|source| {
                    let checked = source.check(gssapi);
                    sources.push(source);
                    checked
                });
                may_work |= checked.is_ok();
                keytab_errors.extend(checked.err());
            }
        }
        if !may_work {
            return Err(SaslError::login(match keytab_errors.as_slice() {
                [] => "Krb5LoginModule: needs useKeyTab=true or useTicketCache=true".to_owned(),
                errors => errors.join("; "),
            }));
        }
        let (sources, keytab_errors) = (sources.into(), keytab_errors.into());
        Ok(Tickets { gssapi, sources, keytab_errors, kdc_requests: KdcRequests::default() })
    }

    /// What the operator of a server should know about this login. Does not ask the KDC.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings = self.keytab_errors.to_vec();
        let is_keytab = |source: &&TicketSource| matches!(source, TicketSource::Keytab { .. });
        if self.sources.iter().filter(is_keytab).any(|source| source.check(self.gssapi).is_ok()) {
            return warnings;
        }
        let caches = self.sources.iter().filter(|source| !is_keytab(source));
        let errors: Option<Vec<String>> = caches.map(|one| one.check(self.gssapi).err()).collect();
        warnings.push(match errors {
            Some(errors) => format!("there is no valid ticket: {}", errors.join("; ")),
            None => "the tickets come only from a ticket cache. Unlike Java, this server does not \
                     renew them, so something else must"
                .to_owned(),
        });
        warnings
    }

    /// Begins with the first source with which all steps succeed. May ask the KDC.
    fn begin(&self, service: &str) -> Result<Begun, SaslError> {
        let mut failures = Vec::new();
        for source in &*self.sources {
            match source.begin(self.gssapi, service) {
                Ok(begun) => return Ok(begun),
                Err(error) => failures.push(format!("{error} ({source})")),
            }
        }
        Err(SaslError::login(failures.join("; ")))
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

/// The service's principal as the JDK makes it (`PrincipalName.mapHostToRealm`): the host is in lower
/// case, and the realm is that of the host or of its nearest domain, else the default.
fn by_host(
    service: &str,
    realm_of: impl Fn(&str) -> Option<String>,
    default_realm: Option<String>,
) -> Option<String> {
    let (name, host) = service.split('@').next()?.split_once('/')?;
    let host = host.to_lowercase();
    let domains = host.match_indices('.').flat_map(|(at, _)| [&host[at..], &host[at + 1..]]);
    let realm = [host.as_str()].into_iter().chain(domains).find_map(realm_of).or(default_realm)?;
    Some(format!("{name}/{host}@{realm}"))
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
    fn the_jdk_finds_the_realm_by_the_host() {
        let realm_of = |name: &str| {
            let realms = [("a.x.org", "A"), (".x.org", "X"), ("org", "O")];
            realms.iter().find(|(one, _)| *one == name).map(|(_, realm)| (*realm).to_owned())
        };
        let check = |service, expected| {
            assert_eq!(by_host(service, realm_of, Some("D".into())).as_deref(), expected);
        };
        check("zk/A.x.org", Some("zk/a.x.org@A"));
        check("zk/b.x.org@R", Some("zk/b.x.org@X"));
        check("zk/y.org", Some("zk/y.org@O"));
        check("zk/b", Some("zk/b@D"));
        check("zk", None);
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
