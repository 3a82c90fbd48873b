//! Key and trust stores in PKCS#12 (Java: `sun.security.pkcs12.PKCS12KeyStore`).
//!
//! OpenSSL parses and decrypts. Its `PKCS12_parse` returns only the first key and no attributes, so
//! this walks the file: a list of *safes*, each a list of *bags* with a key or a certificate.
#![expect(unsafe_code, reason = "functions of OpenSSL without a safe wrapper")]

use std::ffi::{c_char, c_int, c_void};
use std::marker::PhantomData;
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
    fn PKCS12_unpack_p7data(safe: &Safe) -> *mut OPENSSL_STACK;
    fn PKCS12_unpack_p7encdata(
        safe: &Safe,
        password: *const c_char,
        length: c_int,
    ) -> *mut OPENSSL_STACK;
    fn PKCS7_free(safe: *mut c_void);
    fn PKCS12_SAFEBAG_free(bag: *mut c_void);
    fn PKCS12_SAFEBAG_get_nid(bag: &Bag) -> c_int;
    fn PKCS12_SAFEBAG_get0_attrs(bag: &Bag) -> *const OPENSSL_STACK;
    fn PKCS12_SAFEBAG_get0_p8inf(bag: &Bag) -> *const ffi::PKCS8_PRIV_KEY_INFO;
    fn PKCS12_SAFEBAG_get1_cert(bag: &Bag) -> *mut ffi::X509;
    fn PKCS12_decrypt_skey(
        bag: &Bag,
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
    match unpack(&file, Some(password)) {
        // Some programs write "no password" as no bytes at all, without the closing zeros.
        Err(StoreProblem::PasswordMissing) => unpack(&file, None),
        result => result,
    }
}

fn unpack(file: &Pkcs12, password: Option<&str>) -> Result<Bags, StoreProblem> {
    let password = Password::new(password)?;
    let mut found = Bags::default();
    for safe in safes_of(file, password)?.items() {
        for bag in safe.bags(password)?.items() {
            match bag.kind() {
                Nid::KEYBAG | Nid::PKCS8SHROUDEDKEYBAG => found.keys.push(bag.key(password)),
                Nid::CERTBAG => {
                    let certificate = bag.certificate()?;
                    let list =
                        if bag.is_trusted()? { &mut found.trusted } else { &mut found.others };
                    list.push(certificate);
                }
                _ => {} // CRLs, and secrets of programs.
            }
        }
    }
    Ok(found)
}

/// A password as OpenSSL takes it. Invariant: `pointer` is null, or has the `length` bytes of `text`.
#[derive(Clone, Copy)]
struct Password<'a> {
    text: &'a str,
    pointer: *const c_char,
    length: c_int,
}

impl Password<'_> {
    fn new(password: Option<&str>) -> Result<Password<'_>, StoreProblem> {
        let text = password.unwrap_or_default();
        let length = c_int::try_from(text.len()).map_err(|_| StoreProblem::PasswordWrong)?;
        Ok(Password {
            text,
            pointer: password.map_or(ptr::null(), |_| text.as_ptr().cast()),
            length,
        })
    }

    /// Why the last call with this password has failed.
    fn failure(self) -> StoreProblem {
        StoreProblem::of_decryption(&ErrorStack::get(), self.text)
    }
}

fn safes_of(file: &Pkcs12, password: Password<'_>) -> Result<Stack<Safe>, StoreProblem> {
    let (file, Password { pointer, length, .. }) = (file.as_ptr(), password);
    // SAFETY: see `Password`. The stack of safes is ours.
    let safes = unsafe {
        if PKCS12_mac_present(file) != 0 && PKCS12_verify_mac(file, pointer, length) != 1 {
            return Err(password.failure());
        }
        Stack::own(PKCS12_unpack_authsafes(file), PKCS7_free)
    };
    safes.ok_or_else(|| password.failure())
}

/// A `PKCS7`. It exists only as a reference into a [`Stack`].
#[repr(C)]
struct Safe([u8; 0]);

impl Safe {
    fn bags(&self, password: Password<'_>) -> Result<Stack<Bag>, StoreProblem> {
        // SAFETY: see `Password`. A safe of another kind gives null. The stack of bags is ours.
        let bags = unsafe {
            let mut bags = PKCS12_unpack_p7data(self);
            if bags.is_null() {
                drop(ErrorStack::get()); // It says that the safe is encrypted.
                bags = PKCS12_unpack_p7encdata(self, password.pointer, password.length);
            }
            Stack::own(bags, PKCS12_SAFEBAG_free)
        };
        bags.ok_or_else(|| password.failure())
    }
}

/// A `PKCS12_SAFEBAG`. It exists only as a reference into a [`Stack`].
#[repr(C)]
struct Bag([u8; 0]);

impl Bag {
    fn kind(&self) -> Nid {
        // SAFETY: the bag is alive.
        Nid::from_raw(unsafe { PKCS12_SAFEBAG_get_nid(self) })
    }

    /// For the two kinds of bags with a key.
    fn key(&self, password: Password<'_>) -> Result<PKey<Private>, StoreProblem> {
        assert!(matches!(self.kind(), Nid::KEYBAG | Nid::PKCS8SHROUDEDKEYBAG));
        // SAFETY: see `Password`. The result of `get0` lives as long as the bag. Those of `decrypt`
        // and `EVP_PKCS82PKEY` are ours, and freed once.
        unsafe {
            let key_of = |info: *const ffi::PKCS8_PRIV_KEY_INFO| {
                let key = if info.is_null() { ptr::null_mut() } else { ffi::EVP_PKCS82PKEY(info) };
                if key.is_null() { Err(password.failure()) } else { Ok(PKey::from_ptr(key)) }
            };
            if self.kind() == Nid::KEYBAG {
                return key_of(PKCS12_SAFEBAG_get0_p8inf(self));
            }
            let info = PKCS12_decrypt_skey(self, password.pointer, password.length);
            let key = key_of(info);
            ffi::PKCS8_PRIV_KEY_INFO_free(info);
            key
        }
    }

    fn certificate(&self) -> Result<X509, StoreProblem> {
        // SAFETY: a bag of another kind gives null. Any other result of `get1` is ours.
        let certificate = unsafe {
            NonNull::new(PKCS12_SAFEBAG_get1_cert(self)).map(|own| X509::from_ptr(own.as_ptr()))
        };
        certificate.ok_or_else(|| {
            drop(ErrorStack::get());
            StoreProblem::Damaged("no X.509 certificate")
        })
    }

    fn is_trusted(&self) -> Result<bool, StoreProblem> {
        let mark = Asn1Object::from_str(TRUSTED_KEY_USAGE).map_err(|_| DAMAGED)?;
        // SAFETY: the attributes live as long as the bag, and may be null.
        Ok(unsafe { X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(self), mark.as_ptr(), -1) }
            >= 0)
    }
}

/// A stack of OpenSSL, which is freed with its items.
struct Stack<T>(NonNull<OPENSSL_STACK>, Free, PhantomData<T>);

impl<T> Stack<T> {
    /// # Safety
    ///
    /// `stack` is null or has no other owner, its items are of the type `T`, and `free` frees one.
    unsafe fn own(stack: *mut OPENSSL_STACK, free: Free) -> Option<Stack<T>> {
        NonNull::new(stack).map(|stack| Stack(stack, free, PhantomData))
    }

    fn items(&self) -> Vec<&T> {
        let stack = self.0.as_ptr();
        // SAFETY: each index is below the length, and the items live as long as the stack.
        unsafe {
            let item = |index| ffi::OPENSSL_sk_value(stack, index).cast::<T>().as_ref();
            (0..ffi::OPENSSL_sk_num(stack)).filter_map(item).collect()
        }
    }
}

impl<T> Drop for Stack<T> {
    fn drop(&mut self) {
        // SAFETY: see `own`.
        unsafe { ffi::OPENSSL_sk_pop_free(self.0.as_ptr(), Some(self.1)) }
    }
}
