//! The reason why a file with keys or certificates is refused. No text here shows anything of its
//! content.

use openssl::error::ErrorStack;

use super::der::{DerReader, INTEGER, OCTET_STRING, SEQUENCE};
use super::library;

/// How often a file may have its password hashed: some seconds. OpenSSL and Java ask for 2,048 to
/// 10,000 times; 600,000 are advised today.
const ITERATIONS_MAX: u64 = 5_000_000;

/// The reason, with advice where the fix is not obvious.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreProblem {
    /// The file, its type, its encryption or its key cannot be used.
    #[error("{0}")]
    Unusable(String),
    /// The content does not have the configured type.
    #[error("damaged, or of another type: {0}")]
    Damaged(&'static str),
    /// Encrypted, and there is no password.
    #[error("it is encrypted, and no password is set")]
    PasswordMissing,
    /// The password is wrong, or the file is damaged: nobody can tell these apart.
    #[error("the password is wrong, or the file is damaged")]
    PasswordWrong,
    /// A key may have a password of its own in JKS.
    #[error(
        "the password of its key is another than that of the file; make them equal with \
         `keytool -keypasswd`"
    )]
    KeyPasswordDiffers,
    /// Without a private key.
    #[error("it holds no private key")]
    KeyMissing,
    /// Without a certificate for the private key.
    #[error("it holds no certificate for its private key")]
    CertificateMissing,
    /// Without a certificate to trust.
    #[error("it holds no trusted certificate, so every connection would be refused")]
    NothingTrusted,
}

impl StoreProblem {
    /// Why OpenSSL could not decrypt something, or verify its MAC.
    pub(super) fn of_decryption(errors: &ErrorStack, password: &str) -> StoreProblem {
        let reasons = errors
            .errors()
            .iter()
            .filter(|error| error.library() == Some("digital envelope routines"));
        let mut reasons = reasons.filter_map(|error| error.reason());
        if reasons.any(|reason| reason.starts_with("unsupported") || reason.starts_with("unknown"))
        {
            StoreProblem::Unusable(match library::has_legacy_ciphers() {
                true => "the system's OpenSSL lacks its encryption; export it again with AES",
                false => "the system's OpenSSL lacks its encryption; for RC2 and DES install OpenSSL's legacy provider, or export it again with AES",
            }.to_owned())
        } else if password.is_empty() {
            StoreProblem::PasswordMissing
        } else {
            StoreProblem::PasswordWrong
        }
    }

    /// Whether another password may help.
    pub(super) fn is_of_password(&self) -> bool {
        use StoreProblem::{KeyPasswordDiffers, PasswordMissing, PasswordWrong};
        matches!(self, KeyPasswordDiffers | PasswordMissing | PasswordWrong)
    }
}

/// Refuses a file that would keep OpenSSL hashing its password for minutes. In every scheme the
/// number of iterations follows the salt.
pub(super) fn check_iterations(der: &[u8]) -> Result<(), StoreProblem> {
    const CONSTRUCTED: u8 = 0x20;
    let mut levels = vec![DerReader::new(der)];
    while let Some(mut level) = levels.pop() {
        while let Some(element) = level.next() {
            let count = level.content(INTEGER).filter(|_| element.tag == OCTET_STRING);
            let add =
                |sum: u64, byte: &u8| sum.saturating_mul(256).saturating_add(u64::from(*byte));
            if count.is_some_and(|bytes| bytes.iter().fold(0, add) > ITERATIONS_MAX) {
                return Err(StoreProblem::Damaged(
                    "its password would have to be hashed too often",
                ));
            }
            // PKCS#12 wraps its lists in strings of bytes.
            let mut inside = DerReader::new(element.content);
            let is_wrapper = inside.next_if(SEQUENCE).is_some() && inside.is_empty();
            if element.tag & CONSTRUCTED != 0 || is_wrapper {
                levels.push(DerReader::new(element.content));
            }
        }
    }
    Ok(())
}
