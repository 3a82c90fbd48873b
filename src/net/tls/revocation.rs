//! Whether a certificate is revoked (`ssl.crl`, `ssl.ocsp`; the JDK's `RevocationChecker`).
//!
//! Each certificate of a path but the trusted one is checked. With `ocsp` its responder is asked
//! first; if that gives no status, or without `ocsp`, its CRL decides. As in Java a certificate whose
//! status cannot be had is refused. OpenSSL verifies both kinds of answers.
//!
//! Delta CRLs are not used, nor CRLs whose scope excludes the certificate or some reasons. The next
//! distribution point is tried instead. A CRL's dates may be off by 15 minutes.

use std::io;
use std::time::{Duration, Instant};

use openssl::error::ErrorStack;
use openssl::hash::MessageDigest;
use openssl::ocsp::{OcspCertId, OcspCertStatus, OcspFlag, OcspRequest};
use openssl::stack::Stack;
use openssl::x509::{X509, X509KeyUsage, X509Ref};

use super::crl::CLOCK_SKEW_SECS;
use super::library;
use super::refusal::{Refusal, reason};
use super::revocation_cache::{RevocationCache, RevocationSource, RevocationStatus, local_file};
use crate::config::TlsSettings;
use crate::logger::client_lines::Shown;
use crate::threads::sync::stop_signal::StopSignal;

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
    pub(super) fn start(settings: &TlsSettings, own: &[X509]) -> io::Result<RevocationChecker> {
        let (cache, asks_responders) =
            (RevocationCache::start(settings.http_proxy.clone())?, settings.ocsp);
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
        // All at once, or a silent responder of a CA would use up the time of those below it.
        if self.asks_responders && path.len() > 2 {
            let sources = path.windows(2).filter_map(|pair| ocsp_source(&pair[0], &pair[1]).ok());
            self.cache.prefetch(&sources.collect::<Vec<_>>());
        }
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
        let mut sources = crl_sources(certificate).map_err(unknown)?;
        if !is_anchor && issuer.key_usage().is_some_and(|to| !to.contains(X509KeyUsage::CRL_SIGN)) {
            return Err(unknown("the keyUsage of its issuer lacks cRLSign"));
        }
        let mut problems = Vec::new();
        while !sources.is_empty() {
            let (index, status) = match self.cache.get(&sources, deadline, end) {
                Ok(found) => found,
                Err(why) => {
                    problems.push(format!("its CRL cannot be had: {why}"));
                    break;
                }
            };
            let RevocationStatus::Crl(crl) = &*status else {
                unreachable!("the sources are those of a CRL")
            };
            // If this list does not cover the certificate, the one at another address may.
            let url = sources.remove(index).url;
            match crl.check(certificate, issuer) {
                Err(Refusal::RevocationUnknown(why)) => {
                    problems.push(format!("{}: {why}", Shown(&url)))
                }
                verdict => return verdict,
            }
        }
        Err(unknown(problems.join("; ")))
    }

    fn check_ocsp(
        &self,
        certificate: &X509,
        issuer: &X509,
        deadline: Instant,
        end: &StopSignal,
    ) -> Result<(), Refusal> {
        let status = self.cache.get(&[ocsp_source(certificate, issuer)?], deadline, end);
        let (_, status) = status.map_err(|why| unknown(format!("no answer of OCSP: {why}")))?;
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
        let found = answer.find_status(&*ocsp_id(certificate, issuer)?).ok_or_else(not_known)?;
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

fn ocsp_id(certificate: &X509, issuer: &X509) -> Result<OcspCertId, ErrorStack> {
    // SHA-1 only names the certificate here, and many responders know no other hash for that.
    OcspCertId::from_cert(MessageDigest::sha1(), certificate, issuer)
}

fn ocsp_source(certificate: &X509, issuer: &X509) -> Result<RevocationSource, Refusal> {
    let url = responder(certificate).map_err(unknown)?;
    let mut request = OcspRequest::new()?;
    request.add_id(ocsp_id(certificate, issuer)?)?;
    Ok(RevocationSource { url, request: Some(request.to_der()?) })
}

fn responder(certificate: &X509Ref) -> Result<String, String> {
    let urls = certificate.ocsp_responders().into_iter().flatten();
    let urls = urls.map(|url| String::from_utf8_lossy(url.as_ref()).into_owned());
    Ok(usable("OCSP responder", urls.collect(), is_http)?.swap_remove(0))
}

/// The places of the CRL that a certificate would be on.
fn crl_sources(certificate: &X509Ref) -> Result<Vec<RevocationSource>, String> {
    let points = certificate.crl_distribution_points();
    let names = points.iter().flatten().filter_map(|point| point.distpoint()?.fullname());
    let urls = names.flatten().filter_map(|name| name.uri().map(str::to_owned));
    let urls = Vec::from_iter(urls);
    // A file arrives first, and may be an older copy of a server's list.
    let is_file = |url: &str| local_file(url).is_some();
    let is_usable = if urls.iter().all(|url| is_file(url)) { is_file } else { is_http };
    let urls = usable("CRL", urls, is_usable)?;
    Ok(urls.into_iter().map(|url| RevocationSource { url, request: None }).collect())
}

fn is_http(url: &str) -> bool {
    url.get(..7).is_some_and(|scheme| scheme.eq_ignore_ascii_case("http://"))
}

/// At least one.
fn usable(
    what: &str,
    mut urls: Vec<String>,
    is_usable: fn(&str) -> bool,
) -> Result<Vec<String>, String> {
    match urls.first() {
        None => Err(format!("it names no {what}")),
        Some(url) if !urls.iter().any(|url| is_usable(url)) => {
            Err(format!("its {what} has no address with http://: {}", Shown(url)))
        }
        Some(_) => {
            urls.retain(|url| is_usable(url));
            Ok(urls)
        }
    }
}
