//! A private key with its certificates, and the check that they belong together.

use std::sync::Arc;

use openssl::pkey::{PKey, Private};
use openssl::x509::X509;
use rustls::pki_types::CertificateDer;
use rustls::sign::CertifiedKey;

use super::signatures::{KeyKind, signing_key};
use super::store_problem::StoreProblem;
use super::validity::{Validity, validity};

/// A private key of a file, with the certificates of its owner.
#[derive(Debug, Clone)]
pub struct KeyEntry {
    pub(super) certified: Arc<CertifiedKey>,
    pub(super) kind: KeyKind,
    /// That of the first certificate.
    pub(super) validity: Validity,
}

impl KeyEntry {
    /// Checks that TLS can use the key, and that it belongs to the first certificate. Java finds out
    /// neither before the first connection.
    pub(super) fn new(
        key: PKey<Private>,
        chain: Vec<CertificateDer<'static>>,
    ) -> Result<KeyEntry, StoreProblem> {
        let own = chain.first().ok_or(StoreProblem::CertificateMissing)?;
        let validity = validity(own).ok_or(StoreProblem::Damaged("no X.509 certificate"))?;
        let kind = KeyKind::of(&key).map_err(StoreProblem::Unusable)?;
        let is_own = |der: &CertificateDer<'_>| {
            X509::from_der(der)
                .and_then(|one| one.public_key())
                .is_ok_and(|one| one.public_eq(&key))
        };
        let mismatch = match chain.iter().position(is_own) {
            Some(0) => {
                let certified = Arc::new(CertifiedKey::new(chain, signing_key(key, kind)));
                return Ok(KeyEntry { certified, kind, validity });
            }
            Some(index) => format!("certificate number {}, which must be the first", index + 1),
            None => "none of its certificates".to_owned(),
        };
        Err(StoreProblem::Unusable(format!("its private key belongs to {mismatch}")))
    }

    /// The owner's certificate, then that of its issuer, and so on. Never empty.
    #[must_use]
    pub fn chain(&self) -> &[CertificateDer<'static>] {
        &self.certified.cert
    }
}
