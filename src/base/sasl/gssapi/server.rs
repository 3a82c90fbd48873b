//! The accepting side.

use std::ffi::CString;
use std::mem;
use std::sync::Arc;

use super::exchange::{LAYER_BYTES, NO_LAYER, TOKEN_BYTES_MAX};
use super::library::{Accepted, Context, Credential, Gssapi, Usage};
use super::options::{file, is_on, store};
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
    /// `None`: the default of `krb5.conf`.
    keytab: Option<Arc<CString>>,
}

impl Keys {
    pub(super) fn new(module: &LoginModule) -> Result<Keys, SaslError> {
        if !is_on(module, "useKeyTab") {
            return Err(SaslError::login("Krb5LoginModule: a server needs useKeyTab=true"));
        }
        let Some(principal) = module.option("principal") else {
            return Err(SaslError::login("Krb5LoginModule: the option principal is missing"));
        };
        if !principal.contains('/') {
            return Err(SaslError::login(format!(
                "Krb5LoginModule: the principal {principal} has no host. A server's is \
                 service/host@REALM"
            )));
        }
        let keytab = file(module, "keyTab")?.map(Arc::new);
        let keys = Keys { gssapi: Gssapi::load()?, principal: principal.into(), keytab };
        keys.read()?;
        Ok(keys)
    }

    /// The credential for one connection. Connections share none, since the library locks it while
    /// it checks a token.
    fn read(&self) -> Result<Credential, SaslError> {
        let name = self.gssapi.principal(&self.principal)?;
        let store = store(c"keytab", self.keytab.as_deref());
        self.gssapi.credential(Some(&name), Usage::Accept, &store)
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
                let Accepted { mut context, peer, reply } = Context::accept(&keys.read()?, token)?;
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
