//! The rules of the JDK for a path that OpenSSL lacks. They only refuse, so that this server accepts
//! no chain that a Java member would not.

use std::net::IpAddr;

use openssl::asn1::Asn1Object;
use openssl::nid::Nid;
use openssl::x509::{X509, X509Ref};

use super::der::{DerReader, Element, OBJECT_IDENTIFIER, SEQUENCE, context};
use super::distinguished_name::common_name;
use super::host_names::{ADDRESS, DNS};
use super::library::object_id;
use super::peer_certificate::{PeerCertificate, elements};
use super::refusal::Refusal;
use super::signatures::KeyKind;

pub(super) const NAME_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 30];
const POLICIES: &[u8] = &[0x55, 0x1d, 32];
/// The extensions 2.5.29.n that may be critical: key usage, alternative names, basic and name
/// constraints, policies, their mappings and constraints, extended usage, inhibitAnyPolicy.
const UNDERSTOOD: [u8; 9] = [15, 17, 19, 30, 32, 33, 36, 37, 54];

pub(super) const URI: u8 = 0x86;
const HASHES: [Nid; 3] = [Nid::SHA256, Nid::SHA384, Nid::SHA512];

/// Checks a path from the other side's certificate to the trust anchor.
#[expect(clippy::indexing_slicing, reason = "there are fields for each certificate of the path")]
pub(super) fn check(path: &[X509]) -> Result<(), Refusal> {
    let encoded = path.iter().map(|one| one.to_der()).collect::<Result<Vec<_>, _>>()?;
    let fields: Option<Vec<_>> = encoded.iter().map(|der| PeerCertificate::read(der)).collect();
    let fields = fields.ok_or(Refusal::Malformed)?;
    let anchor = path.len() - 1;
    for (depth, certificate) in path.iter().enumerate() {
        let checked = check_key(certificate).and_then(|()| match depth < anchor {
            true => check_signature(&encoded[depth], &[])
                .and_then(|()| check_extensions(&fields[depth]))
                .and_then(|()| check_common_name(&fields[depth], &fields[depth + 1..], depth)),
            false => Ok(()),
        });
        checked.map_err(|why| Refusal::Unfit(why).at(depth, certificate))?;
    }
    Ok(())
}

/// Errors: why the certificate's key is not accepted.
pub(super) fn check_key(certificate: &X509Ref) -> Result<(), String> {
    let key = certificate.public_key().map_err(|_| "its key is of an unknown kind")?;
    KeyKind::of(&key).map(drop)
}

/// Errors: why the signature of a certificate, a CRL or an answer of OCSP is not accepted. `weak`
/// are further hashes that will do, except with PSS.
pub(super) fn check_signature(signed: &[u8], weak: &[Nid]) -> Result<(), String> {
    let nid = |algorithm: &mut DerReader<'_>| {
        Some(Asn1Object::from_str(&object_id(algorithm.next()?.whole)?).ok()?.nid())
    };
    let fields = DerReader::new(signed).inside(SEQUENCE);
    let fields = fields.and_then(|mut all| all.next().and_then(|_| all.inside(SEQUENCE)));
    let mut fields = fields.ok_or("its signature cannot be read")?;
    let algorithm = nid(&mut fields).unwrap_or(Nid::UNDEF);
    let is_accepted = match algorithm.as_raw() {
        openssl_sys::NID_ED25519 | openssl_sys::NID_ED448 => true,
        // The hash is the first parameter, and SHA-1 if that is missing.
        openssl_sys::NID_rsassaPss => fields
            .inside(SEQUENCE)
            .and_then(|mut all| nid(&mut all.inside(context(0))?.inside(SEQUENCE)?))
            .is_some_and(|hash| HASHES.contains(&hash)),
        _ => algorithm
            .signature_algorithms()
            .is_some_and(|parts| HASHES.contains(&parts.digest) || weak.contains(&parts.digest)),
    };
    let name = algorithm.long_name().unwrap_or("an unknown algorithm");
    let accepted = "RSA (also PSS) and ECDSA with SHA-256, SHA-384 or SHA-512, and EdDSA";
    is_accepted
        .then_some(())
        .ok_or_else(|| format!("it is signed with {name}; accepted are {accepted}"))
}

fn check_extensions(certificate: &PeerCertificate<'_>) -> Result<(), String> {
    let mut has_critical_names = false;
    let mut seen = std::collections::BTreeSet::new();
    for extension in &certificate.extensions {
        let name = || object_id(extension.id.whole).unwrap_or_default();
        if !seen.insert(extension.id.content) {
            return Err(format!("it has the extension {} twice", name()));
        }
        match extension.id.content {
            _ if !extension.is_critical => {}
            POLICIES if has_qualifiers(extension.value) => {
                return Err("its certificatePolicies are critical and have qualifiers".to_owned());
            }
            [0x55, 0x1d, number] if UNDERSTOOD.contains(number) => {
                has_critical_names |= *number == 17
            }
            _ => return Err(format!("it has an unknown extension that is critical: {}", name())),
        }
    }
    let mut names = certificate.alternative_names().into_iter().flatten();
    if has_critical_names && names.any(|name| name.tag == URI && !has_scheme(name.content)) {
        return Err("its critical subjectAltName has a URI without a scheme".to_owned());
    }
    if certificate.subject.content.is_empty() && !has_critical_names {
        return Err("it has neither a subject nor a critical subjectAltName".to_owned());
    }
    Ok(())
}

fn has_scheme(uri: &[u8]) -> bool {
    let end = uri.iter().find(|byte| !byte.is_ascii_alphanumeric() && !b"+-.".contains(byte));
    uri.first().is_some_and(u8::is_ascii_alphabetic) && end == Some(&b':')
}

fn has_qualifiers(policies: &[u8]) -> bool {
    let policies = DerReader::new(policies).content(SEQUENCE).and_then(elements);
    policies.into_iter().flatten().any(|policy| {
        let mut fields = DerReader::new(policy.content);
        fields.content(OBJECT_IDENTIFIER).is_some() && !fields.is_empty()
    })
}

/// A common name stands in for a missing host name or address, so name constraints hold for it.
/// Java ignores those of the trusted certificate, the last of `issuers`, and lets in `CN=alice`.
/// OpenSSL 3.0 applies them to a host name with a dot at depth 0. This does so with any OpenSSL.
fn check_common_name(
    certificate: &PeerCertificate<'_>,
    issuers: &[PeerCertificate<'_>],
    depth: usize,
) -> Result<(), String> {
    let Some(name) = common_name(certificate.subject) else { return Ok(()) };
    let is_label = |label: &str| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '*';
        !label.is_empty() && !label.starts_with('-') && label.chars().all(is_allowed)
    };
    let (tag, bytes) = match name.parse() {
        Ok(IpAddr::V4(address)) => (ADDRESS, address.octets().to_vec()),
        Ok(IpAddr::V6(address)) => (ADDRESS, address.octets().to_vec()),
        Err(_) if name.split('.').all(is_label) => (DNS, name.to_ascii_lowercase().into_bytes()),
        Err(_) => return Ok(()),
    };
    if certificate.alternative_names().into_iter().flatten().any(|other| other.tag == tag) {
        return Ok(());
    }
    let allows = |issuer| is_permitted(issuer, tag, |base| covers(base, &bytes));
    let is_host = name.split('.').all(|label| !label.contains('*') && !label.ends_with('-'));
    let anchor_counts = depth == 0 && tag == DNS && name.contains('.') && is_host;
    match issuers.iter().rev().skip(usize::from(!anchor_counts)).all(allows) {
        true => Ok(()),
        false => Err("the nameConstraints of a CA forbid its common name as a host".to_owned()),
    }
}

/// Whether the name constraints of `issuer` allow a name with this tag. `covers` says whether a
/// subtree contains the name.
pub(super) fn is_permitted(
    issuer: &PeerCertificate<'_>,
    tag: u8,
    covers: impl Fn(Element<'_>) -> bool,
) -> bool {
    let [permitted, excluded] = subtrees(issuer, tag);
    !excluded.into_iter().any(&covers)
        && (permitted.is_empty() || permitted.into_iter().any(&covers))
}

/// The permitted and the excluded names with this tag.
pub(super) fn subtrees<'a>(issuer: &PeerCertificate<'a>, tag: u8) -> [Vec<Element<'a>>; 2] {
    let constraints = issuer.extension(NAME_CONSTRAINTS);
    let mut lists = constraints.and_then(|value| DerReader::new(value).inside(SEQUENCE));
    [0, 1].map(|number| {
        let subtrees = lists.as_mut().and_then(|lists| elements(lists.content(context(number))?));
        let bases = subtrees.into_iter().flatten();
        let bases = bases.filter_map(|subtree| DerReader::new(subtree.content).next());
        bases.filter(|base| base.tag == tag).collect()
    })
}

/// Whether a domain, or an address with its mask, contains the host.
fn covers(base: Element<'_>, host: &[u8]) -> bool {
    if base.tag == DNS {
        let domain = base.content.to_ascii_lowercase();
        return host.strip_suffix(domain.as_slice()).is_some_and(|rest| {
            rest.is_empty() || rest.ends_with(b".") || matches!(domain.first(), None | Some(b'.'))
        });
    }
    let (network, mask) = base.content.split_at(base.content.len() / 2);
    let mut bytes = host.iter().zip(network).zip(mask);
    network.len() == host.len() && bytes.all(|((host, network), mask)| (host ^ network) & mask == 0)
}
