//! The contexts of new TLS connections of one side: the current key and trusted certificates, and
//! the rules of the options (Java: `X509Util`, `SSLContextAndOptions`, `ClientX509Util`).
//!
//! Java reads the files when the first connection comes, or for each one, and refuses connections if
//! they are wrong. Here a wrong option or file ends the start, and a later one changes nothing.
//! Sessions are never resumed, so that a change of the files concerns every new connection.

use std::fs;
use std::io;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use log::{info, warn};
use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::kx_group::{SECP256R1, X25519};
use rustls::pki_types::{ServerName, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::server::danger::ClientCertVerifier as _;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{
    ClientConfig, ClientConnection, ConfigBuilder, ServerConfig, ServerConnection, WantsVerifier,
};

use super::cipher_suites::Offer;
use super::key_store::{KeyStore, load_key_store, load_trust_store};
use super::revocation::CrlCache;
use super::tls_error::TlsError;
use super::trust_manager::TrustManager;
use super::verifiers::{PeerHost, PeerVerifier};
use crate::common::config::{ClientAuth, TlsSettings, TlsSide};
use crate::common::sync::{Mutex, Rank};
use crate::common::wire::{EndSignal, Wire};

/// The interval of checking the files for changes.
const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// The TLS of the port for clients, or of the ports between servers.
#[derive(Debug)]
pub struct TlsContext {
    settings: TlsSettings,
    /// False if it only connects.
    accepts: bool,
    /// Replaced as a whole, so that a key never meets the certificates of another.
    current: ArcSwap<Identity>,
    /// The lists of revoked certificates, if they are checked.
    lists: Option<Arc<CrlCache>>,
    /// The state of the files at the last check.
    seen: Mutex<Vec<FileState>>,
    seen_at: Mutex<Instant>,
}

impl TlsContext {
    /// Reads the files that the options name.
    ///
    /// Errors: an option or a file cannot be used, or a necessary one is missing.
    pub fn load(settings: &TlsSettings) -> Result<TlsContext, TlsError> {
        TlsContext::load_for(settings, true)
    }

    /// The same for a client that never accepts a connection. It needs a key store only for servers
    /// that ask for a certificate.
    pub fn load_for_client(settings: &TlsSettings) -> Result<TlsContext, TlsError> {
        TlsContext::load_for(settings, false)
    }

    fn load_for(settings: &TlsSettings, accepts: bool) -> Result<TlsContext, TlsError> {
        refuse_unsupported(settings)?;
        let seen = file_states(settings);
        let offer = Offer::new(settings)?;
        offer.warnings.iter().for_each(|warning| warn!("{warning}"));
        let identity = Identity::load(settings, &offer, accepts)?;
        let lists = if settings.crl { Some(Arc::new(start_cache(settings)?)) } else { None };
        Ok(TlsContext {
            settings: settings.clone(),
            accepts,
            current: ArcSwap::from_pointee(identity),
            lists,
            seen: Mutex::new(Rank::Leaf, seen),
            seen_at: Mutex::new(Rank::Leaf, Instant::now()),
        })
    }

    /// Does the handshake of an accepted connection, which must not have been read from. Blocks.
    ///
    /// Errors: see [`Wire::start_tls`]; the text says why a certificate was refused.
    pub fn accept(&self, wire: &Wire, deadline: Instant) -> io::Result<()> {
        self.look_for_changes();
        let address = wire.peer_addr()?.ip().to_canonical();
        let host = self.verifies_clients().then(|| self.peer_host(address, None));
        let identity = self.current.load_full();
        let verifier = self.verifier(&identity, self.settings.client_auth, host, wire.end_signal());
        let config = identity.server_config(Arc::clone(&verifier))?;
        let session = ServerConnection::new(config.into()).map_err(io::Error::other)?;
        wire.start_tls(session.into(), deadline).map_err(|error| verifier.explain(error))
    }

    /// Checks the certificates that a client has shown in the handshake of another context, as
    /// [`TlsContext::accept`] would have. Blocks as long as that check does.
    ///
    /// Errors: there are none, or the text says why they are refused.
    pub fn check_client(&self, wire: &Wire) -> io::Result<()> {
        self.look_for_changes();
        let chain = wire.peer_certificates();
        let (own, issuers) = chain.split_first().ok_or(io::Error::other("no certificate"))?;
        let address = wire.peer_addr()?.ip().to_canonical();
        let host = self.verifies_clients().then(|| self.peer_host(address, None));
        let identity = self.current.load_full();
        let verifier = self.verifier(&identity, ClientAuth::Need, host, wire.end_signal());
        let checked = verifier.verify_client_cert(own, issuers, UnixTime::now());
        checked.map(drop).map_err(|error| verifier.explain(io::Error::other(error)))
    }

    /// Does the handshake of a connection that this side has made to `host`, a name or an address as
    /// the configuration has it. Blocks.
    ///
    /// Errors: as [`TlsContext::accept`]. With TLS 1.3 this side learns only from its first read
    /// that the other one has refused its certificate.
    pub fn connect(&self, wire: &Wire, host: &str, deadline: Instant) -> io::Result<()> {
        let (session, verifier) = self.begin(wire.peer_addr()?.ip(), host, wire.end_signal())?;
        wire.start_tls(session.into(), deadline).map_err(|error| verifier.explain(error))
    }

    /// A session that has not begun, with a server at `address`, for a caller that drives many
    /// without waiting. `host` is as for [`TlsContext::connect`].
    pub fn client_session(&self, address: IpAddr, host: &str) -> io::Result<ClientConnection> {
        Ok(self.begin(address, host, EndSignal::default())?.0)
    }

    fn begin(
        &self,
        address: IpAddr,
        host: &str,
        end: EndSignal,
    ) -> io::Result<(ClientConnection, Arc<PeerVerifier>)> {
        self.look_for_changes();
        let address = address.to_canonical();
        let is_name = host.trim_matches(['[', ']']).parse::<IpAddr>().is_err();
        let name = is_name.then(|| host.to_owned());
        let host = self.verifies_servers().then(|| self.peer_host(address, name));
        let identity = self.current.load_full();
        let verifier = self.verifier(&identity, ClientAuth::None, host, end);
        let config = identity.client_config(Arc::clone(&verifier));
        let session = ClientConnection::new(config.into(), ServerName::from(address));
        Ok((session.map_err(io::Error::other)?, verifier))
    }

    /// New connections notice changed files after [`LOOK_AGAIN`].
    fn look_for_changes(&self) {
        {
            let mut seen_at = self.seen_at.lock();
            if seen_at.elapsed() < LOOK_AGAIN {
                return;
            }
            *seen_at = Instant::now();
        }
        self.reload_if_changed();
    }

    /// Reads the files again if one of them, or of their passwords, has changed. New connections
    /// then get the new ones. If they cannot be used, everything stays as it is, and the log says
    /// so once.
    pub fn reload_if_changed(&self) {
        let states = file_states(&self.settings);
        {
            let mut seen = self.seen.lock();
            if *seen == states {
                return;
            }
            *seen = states;
        }
        let prefix = self.settings.side.prefix();
        let load = |offer| Identity::load(&self.settings, &offer, self.accepts);
        match Offer::new(&self.settings).and_then(load) {
            Ok(identity) => {
                self.current.store(Arc::new(identity));
                info!("Loaded the changed files of {prefix}keyStore and {prefix}trustStore");
            }
            Err(error) => warn!("Changed files are not used, the old ones stay: {error}"),
        }
    }

    fn verifier(
        &self,
        identity: &Identity,
        client_auth: ClientAuth,
        host: Option<PeerHost>,
        end: EndSignal,
    ) -> Arc<PeerVerifier> {
        let trust = Arc::clone(&identity.trust);
        Arc::new(PeerVerifier::new(trust, self.lists.clone(), client_auth, host, end))
    }

    fn peer_host(&self, address: IpAddr, name: Option<String>) -> PeerHost {
        PeerHost { address, name, looks_up_name: self.settings.looks_up_names() }
    }

    /// Java refuses all clients of a port that should check their hosts while `fips-mode` is on, and
    /// compares them with `localhost` while it is off. Here their real hosts are checked.
    fn verifies_clients(&self) -> bool {
        self.checks_hosts() && self.settings.verifies_client_names()
    }

    fn verifies_servers(&self) -> bool {
        self.checks_hosts() && self.settings.hostname_verification
    }

    /// Compat: with `fips-mode` servers do not check each other's hosts.
    fn checks_hosts(&self) -> bool {
        self.settings.side == TlsSide::Client || !self.settings.fips_mode
    }
}

/// Refuses options whose effect would be missing.
fn refuse_unsupported(settings: &TlsSettings) -> Result<(), TlsError> {
    if let Some(class) = &settings.context_supplier_class {
        let why = "this server runs no Java classes; set keyStore.location and trustStore.location";
        return Err(TlsError::of_value(settings, "context.supplier.class", class, why));
    }
    if settings.ocsp {
        let why = "not supported; set crl=true to refuse revoked certificates by published lists";
        return Err(TlsError::of_value(settings, "ocsp", true, why));
    }
    Ok(())
}

fn start_cache(settings: &TlsSettings) -> Result<CrlCache, TlsError> {
    let cache = CrlCache::start();
    let cache = cache.map_err(|error| TlsError::of_value(settings, "crl", true, error))?;
    cache.prepare(&load_key_store(settings)?.map(|store| store.chain).unwrap_or_default());
    Ok(cache)
}

/// The content of the files, ready for connections.
struct Identity {
    server: ConfigBuilder<ServerConfig, WantsVerifier>,
    client: ConfigBuilder<ClientConfig, WantsVerifier>,
    /// A client may lack it.
    key: Option<Arc<SingleCertAndKey>>,
    trust: Arc<TrustManager>,
}

impl Identity {
    fn load(settings: &TlsSettings, offer: &Offer, accepts: bool) -> Result<Identity, TlsError> {
        let provider = Arc::new(provider(offer));
        let prefix = settings.side.prefix();
        let store = load_key_store(settings)?;
        if accepts && store.is_none() {
            return Err(TlsError(format!(
                "{prefix}keyStore.location is not set; TLS needs a key and its certificate"
            )));
        }
        let usable = |store: KeyStore| match provider.key_provider.load_private_key(store.key) {
            Ok(key) => Ok(Arc::new(CertifiedKey::new(store.chain, key).into())),
            Err(error) => Err(TlsError(format!(
                "{prefix}keyStore.location: its private key cannot be used ({error}); it must be RSA \
                 with 2048 to 8192 bits, ECDSA with P-256 or P-384, or Ed25519"
            ))),
        };
        let key = store.map(usable).transpose()?;
        let trusted = load_trust_store(settings)?;
        // Between servers both sides need it.
        let needs_trust =
            settings.client_auth != ClientAuth::None || settings.side == TlsSide::Quorum;
        if needs_trust && trusted.is_none() {
            return Err(TlsError(format!(
                "{prefix}trustStore.location is not set; certificates of others are checked with it \
                 (clients show none with {prefix}clientAuth=none)"
            )));
        }
        let unusable = |error: rustls::Error| TlsError(format!("{prefix}ciphersuites: {error}"));
        Ok(Identity {
            server: ServerConfig::builder_with_provider(Arc::clone(&provider))
                .with_protocol_versions(&offer.versions)
                .map_err(unusable)?,
            client: ClientConfig::builder_with_provider(Arc::clone(&provider))
                .with_protocol_versions(&offer.versions)
                .map_err(unusable)?,
            key,
            trust: Arc::new(TrustManager::new(
                trusted.unwrap_or_default(),
                provider.signature_verification_algorithms,
            )),
        })
    }

    fn server_config(&self, verifier: Arc<PeerVerifier>) -> io::Result<ServerConfig> {
        let key = self.key.clone().ok_or_else(|| io::Error::other("a client cannot accept"))?;
        let builder = self.server.clone().with_client_cert_verifier(verifier);
        let mut config = builder.with_cert_resolver(key);
        config.ignore_client_order = true; // As in Java.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(config)
    }

    fn client_config(&self, verifier: Arc<PeerVerifier>) -> ClientConfig {
        let builder = self.client.clone().dangerous().with_custom_certificate_verifier(verifier);
        let mut config = match &self.key {
            Some(key) => builder.with_client_cert_resolver(Arc::clone(key) as _),
            None => builder.with_no_client_auth(),
        };
        config.resumption = Resumption::disabled();
        config.enable_sni = false; // Java sends none between servers.
        config
    }
}

impl std::fmt::Debug for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Identity").finish_non_exhaustive()
    }
}

/// The cryptography. Everything that depends on the crate behind it is here and in `cipher_suites`.
fn provider(offer: &Offer) -> CryptoProvider {
    #[expect(deprecated, reason = "it lacks algorithms against quantum computers, as Java 17 does")]
    let defaults = rustls::crypto::ring::default_provider();
    CryptoProvider {
        cipher_suites: offer.suites.clone(),
        // Not secp384r1: a server of `rustls` prefers it to the group for which Java and OpenSSL
        // have sent a key, which costs a round trip and much time.
        kx_groups: vec![X25519, SECP256R1],
        ..defaults
    }
}

/// These facts about a file change when it is written or replaced, also by a swapped symbolic link
/// to its folder. `None`: there is no such file.
type FileState = Option<(u64, u64, u64, i64, i64, i64, i64)>;

fn file_states(settings: &TlsSettings) -> Vec<FileState> {
    let files: [&Option<PathBuf>; 4] = [
        &settings.key_store_location,
        &settings.key_store_password_path,
        &settings.trust_store_location,
        &settings.trust_store_password_path,
    ];
    let state = |path: &PathBuf| {
        let file = fs::metadata(path).ok()?;
        let (modified, changed) =
            ((file.mtime(), file.mtime_nsec()), (file.ctime(), file.ctime_nsec()));
        Some((file.dev(), file.ino(), file.size(), modified.0, modified.1, changed.0, changed.1))
    };
    files.into_iter().flatten().map(state).collect()
}

#[cfg(test)]
mod tests;
