//! Key and trust stores in PKCS#12 (Java: `sun.security.pkcs12.PKCS12KeyStore`).
//!
//! OpenSSL parses and decrypts. Its `PKCS12_parse` returns only the first key and no attributes, so
//! this walks the file: a list of *safes*, each a list of *bags* with a key or a certificate.
#![expect(unsafe_code, reason = "functions of OpenSSL without a safe wrapper")]

use std::ffi::{c_char, c_int, c_void};
use std::ptr::{self, NonNull};

use foreign_types::ForeignType;
use openssl::asn1::Asn1Object;
use openssl::error::ErrorStack;
use openssl::nid::Nid;
use openssl::pkcs12::Pkcs12;
use openssl::pkey::{PKey, Private};
use openssl::x509::X509;
use openssl_sys::{self as ffi, OPENSSL_STACK};
use rustls::pki_types::CertificateDer;

use super::key_entry::KeyEntry;
use super::refusal::is_named_issuer;
use super::store_problem::{StoreProblem, check_iterations};

/// The attribute with which `keytool` marks a trusted certificate.
const TRUSTED_KEY_USAGE: &str = "2.16.840.1.113894.746875.1.1";
const DAMAGED: StoreProblem = StoreProblem::Damaged("no PKCS#12");

type Free = unsafe extern "C" fn(*mut c_void);

unsafe extern "C" {
    fn PKCS12_mac_present(file: *const ffi::PKCS12) -> c_int;
    fn PKCS12_verify_mac(file: *mut ffi::PKCS12, password: *const c_char, length: c_int) -> c_int;
    fn PKCS12_unpack_authsafes(file: *const ffi::PKCS12) -> *mut OPENSSL_STACK;
    fn PKCS12_unpack_p7data(safe: *mut c_void) -> *mut OPENSSL_STACK;
    fn PKCS12_unpack_p7encdata(
        safe: *mut c_void,
        password: *const c_char,
        length: c_int,
    ) -> *mut OPENSSL_STACK;
    fn PKCS7_free(safe: *mut c_void);
    fn PKCS12_SAFEBAG_free(bag: *mut c_void);
    fn PKCS12_SAFEBAG_get_nid(bag: *const c_void) -> c_int;
    fn PKCS12_SAFEBAG_get0_attrs(bag: *const c_void) -> *const OPENSSL_STACK;
    fn PKCS12_SAFEBAG_get0_p8inf(bag: *const c_void) -> *const ffi::PKCS8_PRIV_KEY_INFO;
    fn PKCS12_SAFEBAG_get1_cert(bag: *const c_void) -> *mut ffi::X509;
    fn PKCS12_decrypt_skey(
        bag: *const c_void,
        password: *const c_char,
        length: c_int,
    ) -> *mut ffi::PKCS8_PRIV_KEY_INFO;
    fn X509at_get_attr_by_OBJ(
        attributes: *const OPENSSL_STACK,
        id: *const ffi::ASN1_OBJECT,
        after: c_int,
    ) -> c_int;
}

/// The private keys of the file, each with its chain. A key with two certificates comes twice.
pub(super) fn read_keys(
    file: &[u8],
    password: &str,
) -> Result<Vec<Result<KeyEntry, StoreProblem>>, StoreProblem> {
    let Bags { keys, trusted, others } = read(file, password)?;
    let all: Vec<&X509> = others.iter().chain(&trusted).collect();
    let mut entries = Vec::new();
    for key in keys {
        let Ok(key) = key.map_err(|problem| entries.push(Err(problem))) else { continue };
        let is_own = |one: &&X509| one.public_key().is_ok_and(|public| public.public_eq(&key));
        let mut own: Vec<&X509> = others.iter().filter(is_own).collect();
        if own.is_empty() {
            // The entry then tells what is wrong.
            let any = all.iter().copied().find(is_own).or(all.first().copied());
            own.push(any.ok_or(StoreProblem::CertificateMissing)?);
        }
        let entry = |own| KeyEntry::new(key.clone(), encoded(chain(own, &all))?);
        entries.extend(own.into_iter().map(entry));
    }
    Ok(entries)
}

/// The trusted certificates of the file. Java trusts only those that `keytool` has marked. OpenSSL
/// marks none; if a file without keys has no marks, all its certificates are trusted.
pub(super) fn read_trusted(
    file: &[u8],
    password: &str,
) -> Result<Vec<CertificateDer<'static>>, StoreProblem> {
    let Bags { keys, trusted, others } = read(file, password)?;
    encoded(if keys.is_empty() && trusted.is_empty() { &others } else { &trusted })
}

fn encoded<'a>(
    certificates: impl IntoIterator<Item = &'a X509>,
) -> Result<Vec<CertificateDer<'static>>, StoreProblem> {
    certificates.into_iter().map(|one| Ok(one.to_der().map_err(|_| DAMAGED)?.into())).collect()
}

/// A certificate, that of its issuer, and so on, as far as the file has them.
#[expect(clippy::indexing_slicing, reason = "the chain begins with the own certificate")]
fn chain<'a>(own: &'a X509, all: &[&'a X509]) -> Vec<&'a X509> {
    let mut chain = vec![own];
    loop {
        let last = chain[chain.len() - 1];
        let is_issuer = |issuer: &&X509| {
            is_named_issuer(issuer, last)
                && issuer.public_key().and_then(|key| last.verify(&key)).unwrap_or(false)
        };
        match all.iter().copied().find(is_issuer).filter(|issuer| !chain.contains(issuer)) {
            Some(issuer) => chain.push(issuer),
            None => return chain,
        }
    }
}

#[derive(Default)]
struct Bags {
    keys: Vec<Result<PKey<Private>, StoreProblem>>,
    trusted: Vec<X509>,
    others: Vec<X509>,
}

fn read(file: &[u8], password: &str) -> Result<Bags, StoreProblem> {
    check_iterations(file)?;
    let file = Pkcs12::from_der(file).map_err(|_| DAMAGED)?;
    match unpack(&file, password, password.as_ptr().cast()) {
        // Some programs write "no password" as no bytes at all, without the closing zeros.
        Err(StoreProblem::PasswordMissing) => unpack(&file, password, ptr::null()),
        result => result,
    }
}

/// `text` points to `password`, or is null if that is empty.
fn unpack(file: &Pkcs12, password: &str, text: *const c_char) -> Result<Bags, StoreProblem> {
    let length = c_int::try_from(password.len()).map_err(|_| StoreProblem::PasswordWrong)?;
    let failure = || StoreProblem::of_decryption(&ErrorStack::get(), password);
    let mark = Asn1Object::from_str(TRUSTED_KEY_USAGE).map_err(|_| DAMAGED)?;
    let mut found = Bags::default();
    // SAFETY: `text` has `length` bytes. Safes and bags live as long as their `Stack`, and what
    // `get0` returns as long as its bag. Each function that is given a safe or bag of another kind
    // returns null. Results of `get1`, `decrypt` and `EVP_PKCS82PKEY` are ours, and freed once.
    unsafe {
        let file = file.as_ptr();
        if PKCS12_mac_present(file) != 0 && PKCS12_verify_mac(file, text, length) != 1 {
            return Err(failure());
        }
        let safes = Stack::own(PKCS12_unpack_authsafes(file), PKCS7_free).ok_or_else(failure)?;
        for safe in safes.items() {
            let mut bags = PKCS12_unpack_p7data(safe);
            if bags.is_null() {
                drop(ErrorStack::get()); // It says that the safe is encrypted.
                bags = PKCS12_unpack_p7encdata(safe, text, length);
            }
            let bags = Stack::own(bags, PKCS12_SAFEBAG_free).ok_or_else(failure)?;
            let key = |info: *const ffi::PKCS8_PRIV_KEY_INFO| {
                let key = if info.is_null() { ptr::null_mut() } else { ffi::EVP_PKCS82PKEY(info) };
                NonNull::new(key).map(|key| PKey::from_ptr(key.as_ptr())).ok_or_else(failure)
            };
            for bag in bags.items() {
                match Nid::from_raw(PKCS12_SAFEBAG_get_nid(bag)) {
                    Nid::KEYBAG => found.keys.push(key(PKCS12_SAFEBAG_get0_p8inf(bag))),
                    Nid::PKCS8SHROUDEDKEYBAG => {
                        let info = PKCS12_decrypt_skey(bag, text, length);
                        found.keys.push(key(info));
                        ffi::PKCS8_PRIV_KEY_INFO_free(info);
                    }
                    Nid::CERTBAG => {
                        let Some(certificate) = NonNull::new(PKCS12_SAFEBAG_get1_cert(bag)) else {
                            drop(ErrorStack::get());
                            return Err(StoreProblem::Damaged("no X.509 certificate"));
                        };
                        let attributes = PKCS12_SAFEBAG_get0_attrs(bag);
                        let is_marked = X509at_get_attr_by_OBJ(attributes, mark.as_ptr(), -1) >= 0;
                        let list = if is_marked { &mut found.trusted } else { &mut found.others };
                        list.push(X509::from_ptr(certificate.as_ptr()));
                    }
                    _ => {} // CRLs, and secrets of programs.
                }
            }
        }
    }
    Ok(found)
}

/// A stack of OpenSSL, which is freed with its items.
struct Stack(NonNull<OPENSSL_STACK>, Free);

impl Stack {
    /// # Safety
    ///
    /// `stack` is null or has no other owner, and `free` frees one of its items.
    unsafe fn own(stack: *mut OPENSSL_STACK, free: Free) -> Option<Stack> {
        NonNull::new(stack).map(|stack| Stack(stack, free))
    }

    fn items(&self) -> Vec<*mut c_void> {
        let stack = self.0.as_ptr();
        // SAFETY: the stack is alive, and each index is below its length.
        unsafe {
            (0..ffi::OPENSSL_sk_num(stack)).map(|n| ffi::OPENSSL_sk_value(stack, n)).collect()
        }
    }
}

impl Drop for Stack {
    fn drop(&mut self) {
        // SAFETY: see `own`.
        unsafe { ffi::OPENSSL_sk_pop_free(self.0.as_ptr(), Some(self.1)) }
    }
}
