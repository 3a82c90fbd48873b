//! The accepting side.

use std::ffi::CString;
use std::mem;
use std::sync::Arc;

use super::exchange::{LAYER_BYTES, NO_LAYER, TOKEN_BYTES_MAX};
use super::key_version::without_key_version;
use super::library::{Accepted, Context, Credential, Gssapi, Usage};
use super::options::{self, is_on};
use super::replay_cache::ReplayCache;
use crate::sasl::jaas::LoginModule;
use crate::sasl::{Authorized, SaslError, SaslServer, ServerLogin, ServerStep};

/// The server's offer: no security layer, because TLS is there for that. The other bytes are the
/// length that Java names.
const OFFER: [u8; LAYER_BYTES] = [NO_LAYER, 1, 0, 0];

/// The login: a principal and its keytab.
#[derive(Debug, Clone)]
pub(super) struct Keys {
    gssapi: Gssapi,
    /// `service/host`, with or without a realm.
    principal: Arc<str>,
    keytab: Arc<CString>,
}

impl Keys {
    pub(super) fn new(module: &LoginModule) -> Result<Keys, SaslError> {
        if !is_on(module, "useKeyTab") {
            return Err(SaslError::login("Krb5LoginModule: a server needs useKeyTab=true"));
        }
        let Some(principal) = options::principal(module) else {
            return Err(SaslError::login("Krb5LoginModule: the option principal is missing"));
        };
        if !principal.contains('/') {
            return Err(SaslError::login(format!(
                "Krb5LoginModule: the principal {principal} has no host. A server's is \
                 service/host@REALM"
            )));
        }
        let gssapi = Gssapi::load()?;
        let keytab = Arc::new(options::keytab(gssapi, module, principal)?);
        let keys = Keys { gssapi, principal: principal.into(), keytab };
        keys.read()?;
        Ok(keys)
    }

    /// The credential for one connection. Connections share none, since the library locks it while
    /// it checks a token.
    fn read(&self) -> Result<Credential, SaslError> {
        let name = self.gssapi.principal(&self.principal)?;
        let mut store = vec![(c"keytab", self.keytab.as_c_str())];
        store.extend(ReplayCache::get().name().map(|cache| (c"rcache", cache)));
        self.gssapi.credential(Some(&name), Usage::Accept, &store)
    }

    /// Checks a client's first token with the key that it names, or else with the newest one.
    fn accept(&self, token: &[u8]) -> Result<Accepted, SaslError> {
        let keys = self.read()?;
        Context::accept(&keys, token).or_else(|error| {
            // Any other fault would only come again, or as a replay.
            let names_version = error.to_string().contains("kvno");
            let Some(token) = without_key_version(token).filter(|_| names_version) else {
                return Err(error);
            };
            Context::accept(&keys, &token)
                .map_err(|next| SaslError::refused(format!("{error}; with the newest key: {next}")))
        })
    }
}

impl ServerLogin for Keys {
    fn server(&self) -> Result<Box<dyn SaslServer>, SaslError> {
        Ok(Box::new(GssapiServer { state: State::Begin(self.clone()) }))
    }
}

/// The exchange with one client: at most three tokens.
struct GssapiServer {
    state: State,
}

/// The token that comes next.
enum State {
    /// The client's ticket.
    Begin(Keys),
    /// An empty one: the client has our proof, and now wants the offer.
    Proved(Context, String),
    /// The answer to the offer.
    Offered(Context, String),
    /// None: the exchange has succeeded or failed.
    Over,
}

impl SaslServer for GssapiServer {
    fn evaluate(&mut self, token: &[u8]) -> Result<ServerStep, SaslError> {
        if token.len() > TOKEN_BYTES_MAX {
            self.state = State::Over;
            return Err(SaslError::protocol("GSSAPI: the token is too long"));
        }
        let (next, step) = match mem::replace(&mut self.state, State::Over) {
            State::Begin(keys) => {
                let Accepted { mut context, peer, reply } = keys.accept(token)?;
                let principal = checked(peer.text()?)?;
                if reply.is_empty() {
                    let step = reply_with(context.wrap(&OFFER)?);
                    (State::Offered(context, principal), step)
                } else {
                    (State::Proved(context, principal), reply_with(reply))
                }
            }
            State::Proved(mut context, principal) => {
                if !token.is_empty() {
                    return Err(SaslError::protocol("GSSAPI: expected an empty token"));
                }
                let step = reply_with(context.wrap(&OFFER)?);
                (State::Offered(context, principal), step)
            }
            State::Offered(mut context, principal) => {
                let authorization_id = answered(&context.unwrap(token)?, &principal)?;
                let authorized = Authorized { authentication_id: principal, authorization_id };
                (State::Over, ServerStep { reply: None, authorized: Some(authorized) })
            }
            State::Over => return Err(SaslError::protocol("GSSAPI: the exchange is over")),
        };
        self.state = next;
        Ok(step)
    }
}

fn reply_with(token: Vec<u8>) -> ServerStep {
    ServerStep { reply: Some(token), authorized: None }
}

/// A principal whose text can be taken apart.
///
/// A part with a slash in it could pass for two parts, and so for the host of a server. Java does
/// not notice that. The library writes a backslash before such a slash.
fn checked(principal: String) -> Result<String, SaslError> {
    if principal.contains('\\') {
        return Err(SaslError::refused(format!(
            "GSSAPI: the principal {principal} has a special character inside a part"
        )));
    }
    Ok(principal)
}

/// The name in the client's answer to the offer, or the principal if there is none.
fn answered(answer: &[u8], principal: &str) -> Result<String, SaslError> {
    let Some((&[layer, ..], name)) = answer.split_first_chunk::<LAYER_BYTES>() else {
        return Err(SaslError::protocol("GSSAPI: the answer to the offer is too short"));
    };
    if layer & NO_LAYER == 0 {
        return Err(SaslError::protocol("GSSAPI: the client wants a security layer"));
    }
    match str::from_utf8(name) {
        Ok("") => Ok(principal.to_owned()),
        Ok(name) => Ok(name.to_owned()),
        Err(_) => Err(SaslError::protocol("GSSAPI: the authorization id is not UTF-8")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_answer_to_the_offer_names_whom_the_client_wants_to_be() {
        let check = |answer: &[u8], expected: Option<&str>| {
            let name = answered(answer, "bob@R").ok();
            assert_eq!(name.as_deref(), expected, "{answer:?}");
        };
        check(b"\x01\0\0\0", Some("bob@R"));
        check(b"\x01\xff\xff\xffal@R", Some("al@R"));
        check(b"\x07\0\0\0al", Some("al"));
        check(b"\x06\0\0\0al", None);
        check(b"\x01\0\0", None);
        check(b"", None);
        check(b"\x01\0\0\0\xff", None);
    }

    #[test]
    fn a_slash_inside_a_part_is_no_host() {
        assert!(checked("zookeeper/host@R".into()).is_ok());
        assert!(checked(r"zookeeper\/host@R".into()).is_err());
    }
}
