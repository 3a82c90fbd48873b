//! Key and trust stores of Java's own format, JKS (Java: `sun.security.provider.JavaKeyStore` and
//! `KeyProtector`), which OpenSSL does not read.
//!
//! | bytes | content |
//! | --- | --- |
//! | 4, 4, 4 | `FEEDFEED`; version 1 or 2; number of entries |
//! | 4 | of an entry: 1 a private key, 2 a trusted certificate |
//! | 2 + n, 8 | its alias, the time of its creation |
//! | 4 + n, 4 | of a key: an `EncryptedPrivateKeyInfo`, the number of certificates that follow |
//! | 2 + n, 4 + n | of a certificate: its type (version 2 only), DER |
//! | 20 | SHA-1 of the password, `Mighty Aphrodite` and everything before |
//!
//! Numbers are big endian, and passwords UTF-16.

use openssl::pkey::PKey;
use rustls::pki_types::CertificateDer;
use sha1::{Digest, Sha1};

use super::der::{DerReader, OBJECT_IDENTIFIER, OCTET_STRING, SEQUENCE};
use super::key_entry::KeyEntry;
use super::peer_certificate::PeerCertificate;
use super::store_problem::StoreProblem;

/// The first bytes of a file.
pub(super) const MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];

/// The algorithm of the encrypted keys, 1.3.6.1.4.1.42.2.17.1.1.
const KEY_PROTECTOR: &[u8] = &[0x2b, 0x06, 0x01, 0x04, 0x01, 0x2a, 0x02, 0x11, 0x01, 0x01];

const HASH_BYTES: usize = 20;

/// The private keys of the file, each with its chain.
pub(super) fn read_keys(
    file: &[u8],
    password: &str,
) -> Result<Vec<Result<KeyEntry, StoreProblem>>, StoreProblem> {
    let open = |(encrypted, chain)| {
        let key = PKey::private_key_from_pkcs8(&decrypt_key(encrypted, &utf16(password))?);
        KeyEntry::new(key.map_err(|_| StoreProblem::Damaged("no private key in PKCS#8"))?, chain)
    };
    Ok(read_entries(file, password)?.keys.into_iter().map(open).collect())
}

/// The trusted certificates of the file. The certificates of private keys are not trusted.
pub(super) fn read_trusted(
    file: &[u8],
    password: &str,
) -> Result<Vec<CertificateDer<'static>>, StoreProblem> {
    Ok(read_entries(file, password)?.trusted)
}

#[derive(Default)]
struct Entries<'a> {
    /// Each is encrypted, and has its chain.
    keys: Vec<(&'a [u8], Vec<CertificateDer<'static>>)>,
    trusted: Vec<CertificateDer<'static>>,
}

fn read_entries<'a>(file: &'a [u8], password: &str) -> Result<Entries<'a>, StoreProblem> {
    let (body, hash) = file.split_last_chunk::<HASH_BYTES>().ok_or(TRUNCATED)?;
    let password = utf16(password);
    let expected = Sha1::new()
        .chain_update(password)
        .chain_update(b"Mighty Aphrodite")
        .chain_update(body)
        .finalize();
    if expected.as_slice() != hash {
        return Err(StoreProblem::PasswordWrong);
    }
    let mut reader = Reader(body);
    let is_jks = reader.take(MAGIC.len())? == MAGIC;
    let version = reader.number(4)?;
    if !is_jks || !(1..=2).contains(&version) {
        return Err(StoreProblem::Damaged("neither version 1 nor 2 of JKS"));
    }
    let mut entries = Entries::default();
    for _ in 0..reader.number(4)? {
        let tag = reader.number(4)?;
        let _alias = reader.text(2)?;
        let _created = reader.take(8)?;
        match tag {
            1 => {
                let encrypted = reader.text(4)?;
                let chain = (0..reader.number(4)?).map(|_| reader.certificate(version));
                entries.keys.push((encrypted, chain.collect::<Result<_, _>>()?));
            }
            2 => entries.trusted.push(reader.certificate(version)?),
            _ => return Err(StoreProblem::Damaged("an entry of an unknown kind")),
        }
    }
    Ok(entries)
}

/// The key in PKCS#8. Its bytes are combined with a stream of hashes, each of the password and the
/// one before. The first is the salt.
fn decrypt_key(encrypted: &[u8], password: &[u8]) -> Result<Vec<u8>, StoreProblem> {
    const DAMAGED: StoreProblem = StoreProblem::Damaged("a private key that is not of JKS");
    let fields = || {
        let mut info = DerReader::new(encrypted).inside(SEQUENCE)?;
        let algorithm = info.inside(SEQUENCE)?.content(OBJECT_IDENTIFIER)?;
        let data = info.content(OCTET_STRING)?;
        let (salt, data) = data.split_at_checked(HASH_BYTES)?;
        let (data, check) = data.split_at_checked(data.len().checked_sub(HASH_BYTES)?)?;
        (algorithm == KEY_PROTECTOR).then_some((salt, data, check))
    };
    let (salt, data, check) = fields().ok_or(DAMAGED)?;
    let hash = |bytes: &[u8]| Sha1::new().chain_update(password).chain_update(bytes).finalize();
    let mut stream = salt.to_vec();
    let mut key = Vec::with_capacity(data.len());
    for part in data.chunks(HASH_BYTES) {
        stream = hash(&stream).to_vec();
        key.extend(part.iter().zip(&stream).map(|(byte, mask)| byte ^ mask));
    }
    if hash(&key).as_slice() != check {
        return Err(StoreProblem::KeyPasswordDiffers);
    }
    Ok(key)
}

fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

const TRUNCATED: StoreProblem = StoreProblem::Damaged("it ends too early");

/// The rest of the file.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, count: usize) -> Result<&'a [u8], StoreProblem> {
        self.0.split_off(..count).ok_or(TRUNCATED)
    }

    fn number(&mut self, bytes: usize) -> Result<usize, StoreProblem> {
        Ok(self.take(bytes)?.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)))
    }

    /// Bytes after their number, which has `length_bytes`.
    fn text(&mut self, length_bytes: usize) -> Result<&'a [u8], StoreProblem> {
        self.number(length_bytes).and_then(|count| self.take(count))
    }

    fn certificate(&mut self, version: usize) -> Result<CertificateDer<'static>, StoreProblem> {
        if version == 2 {
            let _type = self.text(2)?;
        }
        let certificate = self.text(4)?;
        PeerCertificate::read(certificate).ok_or(StoreProblem::Damaged("no X.509 certificate"))?;
        Ok(CertificateDer::from(certificate.to_vec()))
    }
}
