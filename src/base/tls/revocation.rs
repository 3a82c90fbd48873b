//! Whether a certificate is revoked (`ssl.crl`, `ssl.ocsp`; the JDK's `RevocationChecker`).
//!
//! Each certificate of a path but the trusted one is checked. With `ocsp` its responder is asked
//! first; if that gives no status, or without `ocsp`, its CRL decides. As in Java a certificate whose
//! status cannot be had is refused. OpenSSL verifies both kinds of answers.

use std::io;
use std::time::{Duration, Instant};

use openssl::error::ErrorStack;
use openssl::hash::MessageDigest;
use openssl::ocsp::{OcspCertId, OcspCertStatus, OcspFlag, OcspRequest};
use openssl::stack::Stack;
use openssl::x509::{X509, X509KeyUsage, X509Ref};

use super::library;
use super::refusal::{Refusal, reason};
use super::revocation_cache::{
    CLOCK_SKEW_SECS, RevocationCache, RevocationSource, RevocationStatus,
};
use super::trust_manager::validate;
use crate::common::log::client_lines::Shown;
use crate::common::sync::stop_signal::StopSignal;

/// A handshake waits no longer for all answers together.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// The part of that time after which a silent responder gives way to the CRL.
const OCSP_WAIT_MAX: Duration = Duration::from_secs(3);

/// The checks of one side.
#[derive(Debug)]
pub(super) struct RevocationChecker {
    cache: RevocationCache,
    asks_responders: bool,
}

impl RevocationChecker {
    /// Starts the threads. Without OCSP they begin with the CRLs of the server's `own` certificates:
    /// those of others are mostly the same, so the first handshake need not wait, and the log says
    /// early if one cannot be had.
    pub(super) fn start(asks_responders: bool, own: &[X509]) -> io::Result<RevocationChecker> {
        let cache = RevocationCache::start()?;
        let sources =
            own.iter().filter(|_| !asks_responders).filter_map(|one| crl_sources(one).ok());
        sources.for_each(|sources| cache.prefetch(&sources));
        Ok(RevocationChecker { cache, asks_responders })
    }

    /// Checks a path that is otherwise valid, so that only a trusted CA decides which servers are
    /// asked. Blocks for at most five seconds, while the connection lasts.
    #[expect(clippy::indexing_slicing, reason = "windows of two")]
    pub(super) fn check(&self, path: &[X509], end: &StopSignal) -> Result<(), Refusal> {
        let start = Instant::now();
        for (depth, pair) in path.windows(2).enumerate().rev() {
            let (certificate, issuer) = (&pair[0], &pair[1]);
            let by_crl = || {
                let is_anchor = depth + 2 == path.len();
                self.check_crl(certificate, issuer, is_anchor, start + WAIT_MAX, end)
            };
            let by_ocsp = || self.check_ocsp(certificate, issuer, start + OCSP_WAIT_MAX, end);
            let verdict = match self.asks_responders.then(by_ocsp) {
                None => by_crl(),
                Some(Err(Refusal::RevocationUnknown(first))) => {
                    by_crl().map_err(|other| match other {
                        Refusal::RevocationUnknown(second) => unknown(format!("{first}; {second}")),
                        other => other,
                    })
                }
                Some(verdict) => verdict,
            };
            verdict.map_err(|refusal| refusal.at(depth, certificate))?;
        }
        Ok(())
    }

    fn check_crl(
        &self,
        certificate: &X509,
        issuer: &X509,
        is_anchor: bool,
        deadline: Instant,
        end: &StopSignal,
    ) -> Result<(), Refusal> {
        let sources = crl_sources(certificate).map_err(unknown)?;
        if !is_anchor && issuer.key_usage().is_some_and(|to| !to.contains(X509KeyUsage::CRL_SIGN)) {
            return Err(unknown("the keyUsage of its issuer lacks cRLSign"));
        }
        let status = self.cache.get(&sources, deadline, end);
        let status = status.map_err(|why| unknown(format!("its CRL cannot be had: {why}")))?;
        let RevocationStatus::Crl(crl) = &*status else {
            unreachable!("the sources are those of a CRL")
        };
        validate(certificate, &[], issuer, Some(crl)).map(drop)
    }

    fn check_ocsp(
        &self,
        certificate: &X509,
        issuer: &X509,
        deadline: Instant,
        end: &StopSignal,
    ) -> Result<(), Refusal> {
        // SHA-1 only names the certificate here, and many responders know no other hash for that.
        let id = || OcspCertId::from_cert(MessageDigest::sha1(), certificate, issuer);
        let mut request = OcspRequest::new()?;
        request.add_id(id()?)?;
        let url = responder(certificate).map_err(unknown)?;
        let status = self.cache.get(
            &[RevocationSource { url, request: Some(request.to_der()?) }],
            deadline,
            end,
        );
        let status = status.map_err(|why| unknown(format!("no answer of OCSP: {why}")))?;
        let RevocationStatus::Ocsp(answer) = &*status else {
            unreachable!("the source is a responder")
        };
        let invalid = |errors: ErrorStack| {
            unknown(format!("the answer of its OCSP responder is invalid: {}", reason(&errors)))
        };
        // The issuer has signed it, or a responder that the issuer has certified for OCSP.
        let mut signers = Stack::new()?;
        signers.push(issuer.clone())?;
        let flags = OcspFlag::TRUST_OTHER | OcspFlag::NO_EXPLICIT;
        answer.verify(&signers, &*library::store(issuer, None)?, flags).map_err(invalid)?;
        let not_known = || unknown("its OCSP responder does not know it");
        let found = answer.find_status(&*id()?).ok_or_else(not_known)?;
        let age_max = found.next_update().is_none().then_some(CLOCK_SKEW_SECS);
        found.check_validity(CLOCK_SKEW_SECS, age_max).map_err(invalid)?;
        match found.status {
            OcspCertStatus::GOOD => Ok(()),
            OcspCertStatus::REVOKED => Err(Refusal::Revoked),
            _ => Err(not_known()),
        }
    }
}

/// Errors: why the status of this certificate can never be had.
pub(super) fn check_sources(certificate: &X509Ref, asks_responders: bool) -> Result<(), Refusal> {
    if asks_responders && responder(certificate).is_ok() {
        return Ok(());
    }
    crl_sources(certificate).map(drop).map_err(unknown)
}

fn unknown(why: impl Into<String>) -> Refusal {
    Refusal::RevocationUnknown(why.into())
}

fn responder(certificate: &X509Ref) -> Result<String, String> {
    let urls = certificate.ocsp_responders().into_iter().flatten();
    let urls = urls.map(|url| String::from_utf8_lossy(url.as_ref()).into_owned());
    Ok(over_http("OCSP responder", urls.collect())?.swap_remove(0))
}

/// The places of the CRL that a certificate would be on. Each has the same one.
fn crl_sources(certificate: &X509Ref) -> Result<Vec<RevocationSource>, String> {
    let points = certificate.crl_distribution_points();
    let names = points.iter().flatten().filter_map(|point| point.distpoint()?.fullname());
    let urls = names.flatten().filter_map(|name| name.uri().map(str::to_owned));
    let urls = over_http("CRL", urls.collect())?;
    Ok(urls.into_iter().map(|url| RevocationSource { url, request: None }).collect())
}

/// At least one.
fn over_http(what: &str, urls: Vec<String>) -> Result<Vec<String>, String> {
    let is_http = |url: &String| url.get(..7).is_some_and(|s| s.eq_ignore_ascii_case("http://"));
    match urls.first() {
        None => Err(format!("it names no {what}")),
        Some(_) if urls.iter().any(is_http) => Ok(urls.into_iter().filter(is_http).collect()),
        Some(url) => Err(format!("its {what} has no address with http://: {}", Shown(url))),
    }
}
