//! Who may reach the tree through the admin port (`Commands.handleAuthentication`,
//! `handleAuthorization`).
//!
//! The page, `snapshot`, `restore` and all other changes pass [`Authorizer::admit`], which asks for
//! what the ports for clients ask for. Java checks only the ACL of `/`, so its admin port gives all
//! data to callers that could not open a session.
//!
//! These commands override the ACLs of all other nodes, and `/` is open by default. So `world:anyone`
//! makes a caller an administrator only on loopback.

use std::net::SocketAddr;
use std::sync::Arc;

use super::process_view::ProcessView;
use crate::auth::{AclPolicy, AuthContext, AuthServer, client_ip_address};
use crate::common::config::{ClientAuth, ServerConfig};
use crate::http::Request;
use crate::jute::Buffer;
use crate::proto::{Acl, Code, Id, perms};
use crate::tls::context::TlsContext;
use crate::tls::distinguished_name::subject_name;

/// A refusal: the status and the text for the client.
pub(super) type Denied = (u16, &'static str);

const NOT_AUTHENTICATED: Denied = (401, "Not authenticated");

/// A refusal of a caller beyond loopback, with the fix.
macro_rules! beyond_loopback {
    ($why:literal) => {
        concat!(
            $why,
            ". Beyond loopback, world:anyone does not count. Log in as the super user of \
             DigestAuthenticationProvider.superDigest, which SIGHUP reloads on this server, or with \
             an id to which the ACL of / gives all permissions"
        )
    };
}

/// A proxy on this machine marks the callers whom it forwards with one of these.
const PROXY_HEADERS: [&str; 3] = ["forwarded", "x-forwarded-for", "x-real-ip"];

/// The schemes that authenticate a request. Java's others need the packets of a session.
const SCHEMES: [&str; 3] = ["digest", "ip", "x509"];

/// Identifies the callers of the admin server.
pub(super) struct Authorizer {
    process: Arc<ProcessView>,
    /// That of the admin server, which may have started later than the process.
    config: Arc<ServerConfig>,
    /// The trust of the ports for clients. The handshake of the admin port checks certificates
    /// against `ssl.quorum.trustStore`, whose CA may issue the same subjects to others.
    client_trust: Option<TlsContext>,
}

/// A caller that could open a session, and may see what a session with the same ids may read.
pub(super) struct Caller<'a> {
    policy: &'a AclPolicy,
    /// Its address, its certificate, and `header_ids`.
    ids: Vec<Id>,
    /// What the header `Authorization` proves.
    header_ids: Vec<Id>,
    is_on_loopback: bool,
}

/// The caller of a report that needs no login.
pub(super) enum Reader<'a> {
    /// It is on loopback, or administers `/`.
    Trusted,
    /// It may learn what a session with its ids could.
    Client(Caller<'a>),
    /// It could not open a session.
    Unknown,
}

impl Authorizer {
    /// Reads `ssl.trustStore`, if callers show certificates.
    pub(super) fn new(process: &Arc<ProcessView>, config: &Arc<ServerConfig>) -> Authorizer {
        let has_certificates = config.admin_tls.is_some() && config.admin.need_client_auth;
        let client_trust = has_certificates.then(|| load_client_trust(config)).flatten();
        Authorizer { process: Arc::clone(process), config: Arc::clone(config), client_trust }
    }

    /// Identifies a caller by its address, its certificate, and the header `Authorization`:
    /// `digest user:password`, `ip` or `x509`.
    ///
    /// Errors: the header proves nothing, or a port for clients would refuse the caller.
    pub(super) fn admit(&self, request: &Request<'_>) -> Result<Caller<'_>, Denied> {
        let has_certificate = self.has_trusted_certificate(request);
        let certificates = request.wire().peer_certificates();
        let subject = certificates.first().filter(|_| has_certificate).and_then(subject_name);
        let authenticate = |info| self.authenticate(request, subject.as_deref(), info);
        let header_ids = match request.header("authorization") {
            Some(info) => authenticate(info).ok_or(NOT_AUTHENTICATED)?,
            None => Vec::new(),
        };
        let mut ids = authenticate("ip").unwrap_or_default();
        if subject.is_some() {
            ids.extend(authenticate("x509").unwrap_or_default());
        }
        ids.extend_from_slice(&header_ids);
        self.check_requirements(&ids, has_certificate)?;
        let policy = self.process.acl_policy();
        Ok(Caller { policy, ids, header_ids, is_on_loopback: is_on_loopback(request) })
    }

    /// Checks that a caller is admitted, and that its header gives it all permissions on `/`.
    ///
    /// Between two roles the ACL from the end of the last role counts.
    pub(super) fn authorize(&self, request: &Request<'_>) -> Result<(), Denied> {
        let missing = if is_on_loopback(request) {
            "Auth info is missing for the command"
        } else {
            beyond_loopback!("Auth info is missing for the command")
        };
        request.header("authorization").ok_or((401, missing))?;
        let caller = self.admit(request)?;
        let acl = self.process.root_acl().ok_or((503, "The data is still loading"))?;
        if !self.has_all_permissions(&acl, &caller.header_ids) {
            return Err((403, "Not authorized"));
        }
        if !caller.administers_as(&caller.header_ids, &acl) {
            return Err((403, beyond_loopback!("Not authorized")));
        }
        Ok(())
    }

    /// Who gets a report that Java gives to everybody.
    pub(super) fn reader(&self, request: &Request<'_>) -> Reader<'_> {
        if is_on_loopback(request) {
            return Reader::Trusted;
        }
        let Ok(caller) = self.admit(request) else { return Reader::Unknown };
        let administers = self.process.root_acl().is_some_and(|acl| caller.administers(&acl));
        if administers { Reader::Trusted } else { Reader::Client(caller) }
    }

    /// Checks what a client needs for a session, whatever the ACLs say.
    fn check_requirements(&self, ids: &[Id], has_certificate: bool) -> Result<(), Denied> {
        // HTTP has no SASL, and the handshake may refuse the clients' CA. Without this exception
        // nobody could restore such a server.
        if ids.iter().any(|id| &*id.scheme == "super") {
            return Ok(());
        }
        if !has_certificate && clients_need_certificates(self.process.config()) {
            let why = "Clients of this server need a certificate that ssl.trustStore accepts. \
                       Without one only the super user is accepted here: the one of \
                       DigestAuthenticationProvider.superDigest, which SIGHUP reloads on this server";
            return Err((401, why));
        }
        if !self.process.auth_helper().admits(ids) {
            let why = "Clients of this server must authenticate (enforce.auth.schemes, \
                       sessionRequireClientSASLAuth). Without such an id only the super user is \
                       accepted here: not SASL's, but the one of \
                       DigestAuthenticationProvider.superDigest, which SIGHUP reloads on this server";
            return Err((401, why));
        }
        Ok(())
    }

    /// Checks each permission by itself, because different entries of the ACL may grant them.
    fn has_all_permissions(&self, acl: &[Acl], ids: &[Id]) -> bool {
        let all = [perms::READ, perms::WRITE, perms::CREATE, perms::DELETE, perms::ADMIN];
        all.into_iter().all(|perm| self.process.acl_policy().check_acl(acl, perm, ids).is_ok())
    }

    fn has_trusted_certificate(&self, request: &Request<'_>) -> bool {
        let Some(trust) = self.client_trust.as_ref().filter(|_| request.is_tls()) else {
            return false;
        };
        // Not a warning: a caller may use its certificate only for the handshake, beside a digest.
        let log =
            |error: &std::io::Error| log::debug!("{} gets no x509 id: {error}", request.remote());
        trust.check_client(request.wire()).inspect_err(log).is_ok()
    }

    /// The ids that `info` proves, at least one. `subject` is that of a trusted certificate.
    fn authenticate(
        &self,
        request: &Request<'_>,
        subject: Option<&str>,
        info: &str,
    ) -> Option<Vec<Id>> {
        let (scheme, auth) = split(info)?;
        if !SCHEMES.contains(&scheme) || (scheme == "x509" && subject.is_none()) {
            return None;
        }
        let provider = self.process.acl_policy().providers().provider(scheme)?;
        let remote = request.remote();
        if scheme == "ip" {
            let forwarded = request.last_header("x-forwarded-for");
            let uses_forwarded = self.config.admin.use_x_forwarded_for;
            return Some(vec![Id::new(
                "ip",
                &client_ip_address(&remote, forwarded, uses_forwarded),
            )]);
        }
        let mut ids = Vec::new();
        let mut context = AuthContext {
            remote,
            certificate_subject: subject,
            server: &NoTree,
            ids: &mut ids,
            must_close: false,
            has_too_many: false,
        };
        let code = provider.handle_authentication(&mut context, auth.map(str::as_bytes));
        let is_proven = code == Code::Ok && !context.has_too_many && !ids.is_empty();
        is_proven.then_some(ids)
    }
}

impl Caller<'_> {
    /// Whether a node with this ACL gives the caller one of the permissions `perm`.
    pub(super) fn may(&self, perm: i32, acl: &[Acl]) -> bool {
        self.policy.check_acl(acl, perm, &self.ids).is_ok()
    }

    /// Whether the caller administers a server with this ACL of `/`. Only then may it learn the names
    /// of users.
    pub(super) fn administers(&self, root_acl: &[Acl]) -> bool {
        self.administers_as(&self.ids, root_acl)
    }

    fn administers_as(&self, ids: &[Id], root_acl: &[Acl]) -> bool {
        if self.is_on_loopback {
            self.policy.check_acl(root_acl, perms::ADMIN, ids).is_ok()
        } else {
            self.policy.grants_by_name(root_acl, perms::ADMIN, ids)
        }
    }
}

/// Both ends count, because a pod's sidecar, such as Istio's, forwards other machines' connections from
/// a loopback address to the pod's own.
fn is_on_loopback(request: &Request<'_>) -> bool {
    let is_loopback = |address: SocketAddr| address.ip().to_canonical().is_loopback();
    is_loopback(request.remote())
        && request.wire().local_addr().is_ok_and(is_loopback)
        && PROXY_HEADERS.iter().all(|name| request.header(name).is_none())
}

/// Whether the only port for clients refuses those without a certificate.
fn clients_need_certificates(config: &ServerConfig) -> bool {
    config.listeners.client_port.is_none()
        && config.listeners.secure_client_port.is_some()
        && config.tls.client_auth == ClientAuth::Need
}

/// A failure does not stop the start, because a server without TLS for clients needs no `ssl.*`.
fn load_client_trust(config: &ServerConfig) -> Option<TlsContext> {
    const EFFECT: &str = "Certificates at the admin port give no x509 ids";
    if config.tls.trust_store_location.is_none() && config.tls.server_trust_store_location.is_none()
    {
        log::info!("{EFFECT}: ssl.trustStore.location is not set");
        return None;
    }
    TlsContext::load_for_client(&config.tls)
        .inspect_err(|error| log::warn!("{EFFECT}: {error}"))
        .ok()
}

/// One or two parts around a single blank. Compat: blanks at the end do not count.
fn split(info: &str) -> Option<(&str, Option<&str>)> {
    let parts: Vec<&str> = info.trim_end_matches(' ').split(' ').collect();
    match parts.as_slice() {
        [scheme] => Some((scheme, None)),
        [scheme, auth] => Some((scheme, Some(auth))),
        _ => None,
    }
}

/// None of the [`SCHEMES`] reads the tree.
struct NoTree;

impl AuthServer for NoTree {
    fn node_data(&self, _: &str) -> Buffer {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_are_split_at_single_blanks() {
        assert_eq!(split("digest a:b"), Some(("digest", Some("a:b"))));
        assert_eq!(split("ip"), Some(("ip", None)));
        assert_eq!(split("digest  a:b"), None);
        assert_eq!(split("digest a b"), None);
    }
}
