//! The options of TLS. The port for clients and the ports between servers have the same ones, under
//! the names `ssl.*` and `ssl.quorum.*` (Java: `X509Util`, `ClientX509Util`, `QuorumX509Util`).

use std::path::PathBuf;

use super::config_option::{ConfigOption, Status};
use super::error::ConfigError;
use super::host_environment::Machine;
use super::http_proxy::HttpProxy;
use super::secret::Password;
use super::settings::{Checked, Reader, Row, Setting, given_or, options};
use super::shown_value::ShownValue;
use super::system_properties::SystemProperties;

/// The ports that the options are for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TlsSide {
    /// The port for clients: `ssl.*`.
    Client,
    /// Elections, and between a leader and its learners: `ssl.quorum.*`.
    Quorum,
}

impl TlsSide {
    fn pick<T>(self, client: T, quorum: T) -> T {
        match self {
            TlsSide::Client => client,
            TlsSide::Quorum => quorum,
        }
    }

    /// The start of its keys in `zoo.cfg`.
    #[must_use]
    pub fn prefix(self) -> &'static str {
        self.pick("ssl.", "ssl.quorum.")
    }
}

/// Whether the side that accepts a connection asks for a certificate (`X509Util.ClientAuth`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientAuth {
    /// It does not ask.
    None,
    /// It asks, and accepts connections without one. A bad certificate is refused.
    Want,
    /// It refuses connections without one.
    Need,
}

impl Setting for ClientAuth {
    const KIND: &'static str = "text";

    /// Compat: an empty value means need. Java notices a wrong one at the first connection.
    fn read(reader: &mut Reader<'_>, property: &str, default: Self) -> Checked<Self> {
        let text = reader.system.get(property).unwrap_or_default();
        match text.to_ascii_lowercase().as_str() {
            "" => Ok(default),
            "none" => Ok(ClientAuth::None),
            "want" => Ok(ClientAuth::Want),
            "need" => Ok(ClientAuth::Need),
            _ => Err(ConfigError::config(format!("{property}={text}: not none, want or need"))),
        }
    }
}

impl ShownValue for ClientAuth {
    fn shown(&self) -> Option<String> {
        let text = match self {
            ClientAuth::None => "none",
            ClientAuth::Want => "want",
            ClientAuth::Need => "need",
        };
        Some(text.to_owned())
    }
}

/// Declares [`TlsSettings`], one row per option, like `options!`. A key is what follows the prefix
/// of the side. An option without an effect on the port for clients says why.
macro_rules! tls_options {
    ($(
        $(#[doc = $meaning:literal])+
        $field:ident: $type:ty = $default:expr => $key:literal, shown $shown:literal
            $(, without effect for clients: $why:literal)?;
    )+) => {
        /// The options of one side.
        #[derive(Debug, Clone, PartialEq)]
        pub struct TlsSettings {
            /// The ports that they are for.
            pub side: TlsSide,
            /// `fips-mode`, one option for both sides.
            pub fips_mode: bool,
            /// The proxy for CRLs and OCSP, if one of them is on.
            pub http_proxy: Option<HttpProxy>,
            /// A file in PEM with the private key, if the key store has only certificates.
            pub key_file: Option<PathBuf>,
            $($(#[doc = $meaning])+ pub $field: $type,)+
        }

        impl TlsSettings {
            /// The options that system properties have for a client, as in Java
            /// (`ClientX509Util`). Errors: a value is malformed.
            pub fn of_client(system: &SystemProperties) -> Result<TlsSettings, ConfigError> {
                let notes = &mut Vec::new(); // They concern times that only a server has.
                let mut reader = Reader { system, environment: &Machine, notes };
                TlsSettings::read(&mut reader, TlsSide::Client)
            }

            /// The defaults of a side.
            #[must_use]
            pub fn new(side: TlsSide) -> TlsSettings {
                let (http_proxy, key_file) = (None, None);
                TlsSettings { side, fips_mode: true, http_proxy, key_file, $($field: $default,)+ }
            }

            /// The options with their values.
            pub(super) fn rows(&self) -> Vec<Row> {
                let side = self.side;
                vec![$((
                    ConfigOption {
                        key: side.pick(concat!("ssl.", $key), concat!("ssl.quorum.", $key)),
                        property: Some(side.pick(
                            concat!("zookeeper.ssl.", $key),
                            concat!("zookeeper.ssl.quorum.", $key),
                        )),
                        kind: <$type as Setting>::KIND,
                        default: $shown.to_owned(),
                        scope: side.pick("both", "ensemble"),
                        status: side.pick(
                            given_or!([$(Status::NoEffect($why))?] Status::InEffect),
                            Status::InEffect,
                        ),
                        meaning: concat!($($meaning),+).trim_start(),
                    },
                    self.$field.shown(),
                ),)+]
            }

            /// Reads the options of a side.
            pub(super) fn read(
                reader: &mut Reader<'_>,
                side: TlsSide,
            ) -> Result<TlsSettings, ConfigError> {
                let mut values = TlsSettings::new(side);
                values.fips_mode = reader.system.boolean("zookeeper.fips-mode", true);
                $(
                    let property = side.pick(
                        concat!("zookeeper.ssl.", $key),
                        concat!("zookeeper.ssl.quorum.", $key),
                    );
                    values.$field = Setting::read(reader, property, values.$field.clone())?;
                )+
                values.check_timeout(reader);
                if values.crl || values.ocsp {
                    values.http_proxy = HttpProxy::read(reader.system, |text| reader.warn(text));
                }
                Ok(values)
            }
        }
    };
}

tls_options! {
    /// TLSv1.3 or TLSv1.2 alone, unless enabledProtocols is set. Between servers TLSv1.3 also
    /// allows TLSv1.2, as in Java
    protocol: Option<String> = None => "protocol", shown "TLSv1.3 and TLSv1.2";
    /// comma list of the accepted versions, TLSv1.3 and TLSv1.2
    enabled_protocols: Option<String> = None => "enabledProtocols", shown "= protocol";
    /// comma list of suites by Java's names. Those with CBC or without forward secrecy are dropped;
    /// one must remain
    ciphersuites: Option<String> = None => "ciphersuites",
        shown "all of TLS 1.3, and ECDHE with GCM or ChaCha20 of TLS 1.2";
    /// the file with the server's key and certificates
    key_store_location: Option<PathBuf> = None => "keyStore.location", shown "empty";
    /// the password of that file and of its key
    key_store_password: Option<Password> = None => "keyStore.password", shown "empty";
    /// a file with this password, which wins over the value
    key_store_password_path: Option<PathBuf> = None => "keyStore.passwordPath", shown "empty";
    /// JKS, PEM or PKCS12
    key_store_type: Option<String> = None => "keyStore.type",
        shown "by extension (.jks .pem .p12)";
    /// the file with the trusted certificates
    trust_store_location: Option<PathBuf> = None => "trustStore.location", shown "empty";
    /// the password of that file
    trust_store_password: Option<Password> = None => "trustStore.password", shown "empty";
    /// a file with this password, which wins over the value
    trust_store_password_path: Option<PathBuf> = None => "trustStore.passwordPath", shown "empty";
    /// JKS, PEM or PKCS12
    trust_store_type: Option<String> = None => "trustStore.type",
        shown "by extension (.jks .pem .p12)";
    /// replaces keyStore on the side that connects, as in Java 3.10
    client_key_store_location: Option<PathBuf> = None => "client.keyStore.location", shown "empty";
    /// the password of that file
    client_key_store_password: Option<Password> = None => "client.keyStore.password", shown "empty";
    /// a file with this password, which wins over the value
    client_key_store_password_path: Option<PathBuf> = None => "client.keyStore.passwordPath",
        shown "empty";
    /// JKS, PEM or PKCS12
    client_key_store_type: Option<String> = None => "client.keyStore.type",
        shown "by extension (.jks .pem .p12)";
    /// replaces trustStore on the side that accepts, as in Java 3.10
    server_trust_store_location: Option<PathBuf> = None => "server.trustStore.location", shown "empty";
    /// the password of that file
    server_trust_store_password: Option<Password> = None => "server.trustStore.password", shown "empty";
    /// a file with this password, which wins over the value
    server_trust_store_password_path: Option<PathBuf> = None => "server.trustStore.passwordPath",
        shown "empty";
    /// JKS, PEM or PKCS12
    server_trust_store_type: Option<String> = None => "server.trustStore.type",
        shown "by extension (.jks .pem .p12)";
    /// check the peer's host name
    hostname_verification: bool = true => "hostnameVerification", shown "true";
    /// the accepting side checks the host name as well
    client_hostname_verification: Option<bool> = None => "clientHostnameVerification",
        shown "client: false, quorum: true (and hostnameVerification)";
    /// accept a certificate for the reverse DNS name of the peer's address, which whoever controls
    /// that zone can choose
    allow_reverse_dns_lookup: Option<bool> = None => "allowReverseDnsLookup",
        shown "client: false, quorum: true";
    /// refuse certificates that their CRL lists, or whose CRL cannot be fetched
    crl: bool = false => "crl", shown "false";
    /// as crl, but ask the certificate's OCSP responder first
    ocsp: bool = false => "ocsp", shown "false";
    /// none, want or need: whether the accepting side asks for a certificate
    client_auth: ClientAuth = ClientAuth::Need => "clientAuth", shown "need";
    /// how long a port for TLS between servers waits for the first 5 bytes of a connection, ms
    handshake_detection_timeout_ms: i32 = 5000 => "handshakeDetectionTimeoutMillis", shown "5000",
        without effect for clients: "a client has 10 s for its first bytes and the handshake; \
                                     Java ignores the option too";
    /// not supported: with TLS in use, setting it ends the start
    context_supplier_class: Option<String> = None => "context.supplier.class", shown "unset";
}

options! {
    /// The options of TLS for clients that the servers among themselves do not have.
    pub struct ClientTlsSettings for "both" {
        /// the plain port for clients takes TLS as well
        port_unification: bool = false => "client.portUnification";
        /// concurrent TLS handshakes; further connections are closed at once
        outstanding_handshake_limit: i32 = -1 => "netty.server.outstandingHandshake.limit",
            note "(off)";
        /// close connections to `secureClientPort` before their handshake while no server is running
        early_drop: bool = false => "netty.server.earlyDropSecureConnectionHandshakes";
        /// the authentication scheme that checks client certificates
        auth_provider: String = "x509".to_owned() => "ssl.authProvider";
        /// true: as in Java, four-letter-word does not check a server's host name. It restricts no
        /// algorithm
        fips_mode: bool = true => "fips-mode";
    }
}

impl TlsSettings {
    /// The stores, and the files with their passwords.
    pub fn files(&self) -> impl Iterator<Item = &PathBuf> {
        let files = [
            &self.key_store_location,
            &self.key_store_password_path,
            &self.trust_store_location,
            &self.trust_store_password_path,
            &self.client_key_store_location,
            &self.client_key_store_password_path,
            &self.server_trust_store_location,
            &self.server_trust_store_password_path,
        ];
        files.into_iter().flatten().filter(|path| !path.as_os_str().is_empty())
    }

    /// Whether the accepting side checks host names.
    #[must_use]
    pub fn verifies_client_names(&self) -> bool {
        let default = self.side.pick(false, true);
        self.hostname_verification && self.client_hostname_verification.unwrap_or(default)
    }

    /// Whether a certificate may be for the name that reverse DNS returns for an address. These are
    /// the defaults of Java 3.9.5. Java 3.9.4 always asks, and between servers an ensemble may need
    /// it: the side that accepts knows only an address, and certificates often have only names.
    #[must_use]
    pub fn looks_up_names(&self) -> bool {
        self.allow_reverse_dns_lookup.unwrap_or(self.side.pick(false, true))
    }

    /// Compat: a time below 1 is the default, with a warning.
    fn check_timeout(&mut self, reader: &mut Reader<'_>) {
        if self.handshake_detection_timeout_ms < 1 {
            let key = format!("{}handshakeDetectionTimeoutMillis", self.side.prefix());
            let text = format!("{key}={}: 5000 instead", self.handshake_detection_timeout_ms);
            reader.warn(text);
            self.handshake_detection_timeout_ms = 5000;
        }
    }
}
