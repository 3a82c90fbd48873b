//! The calls of OpenSSL that the crate `openssl` lacks: its start, and the settings of path
//! validation. Every use of the library begins with [`init`].
#![expect(unsafe_code, reason = "functions of OpenSSL without a safe wrapper")]

use std::ffi::{CStr, c_int, c_long, c_void};
use std::ptr;
use std::sync::LazyLock;

use foreign_types::{ForeignType, ForeignTypeRef};
use openssl::error::ErrorStack;
use openssl::provider::Provider;
use openssl::x509::store::{X509Store, X509StoreBuilder};
use openssl::x509::verify::{X509VerifyFlags, X509VerifyParam};
use openssl::x509::{X509, X509CrlRef, X509StoreContextRef};
use openssl_sys as ffi;

/// At least 112 bits of security: no SHA-1, no RSA below 2048 bits.
const SECURITY_LEVEL: c_int = 2;
const INIT_NO_LOAD_CONFIG: u64 = 0x80;

type VerifyCallback = extern "C" fn(c_int, *mut ffi::X509_STORE_CTX) -> c_int;

unsafe extern "C" {
    fn OPENSSL_init_crypto(options: u64, settings: *const c_void) -> c_int;
    fn X509_STORE_set_verify_cb(store: *mut ffi::X509_STORE, callback: VerifyCallback);
    fn X509_STORE_add_crl(store: *mut ffi::X509_STORE, crl: *mut ffi::X509_CRL) -> c_int;
    fn X509_VERIFY_PARAM_add0_policy(
        parameters: *mut ffi::X509_VERIFY_PARAM,
        policy: *mut ffi::ASN1_OBJECT,
    ) -> c_int;
    fn d2i_ASN1_OBJECT(old: *mut c_void, der: &mut *const u8, len: c_long)
    -> *mut ffi::ASN1_OBJECT;
    fn OBJ_nid2obj(nid: c_int) -> *mut ffi::ASN1_OBJECT;
}

/// The provider of RC2 and DES, with which older tools encrypt key stores, if it is installed.
static LEGACY: LazyLock<Option<Provider>> = LazyLock::new(|| {
    // The system's `openssl.cnf` is not read, so all members of an ensemble verify alike.
    // SAFETY: null stands for no settings. A failure shows in the next call of the library.
    unsafe { OPENSSL_init_crypto(INIT_NO_LOAD_CONFIG | ffi::OPENSSL_INIT_NO_ATEXIT, ptr::null()) };
    // The legacy provider finds MD5 only in a provider that was loaded by name.
    std::mem::forget(Provider::load(None, "default"));
    Provider::try_load(None, "legacy", true).ok()
});

/// Starts the library, once.
pub(super) fn init() {
    LazyLock::force(&LEGACY);
}

/// The name and version of OpenSSL, if it is compiled into this binary.
#[must_use]
pub fn built_in_openssl() -> Option<&'static str> {
    cfg!(feature = "vendored-openssl").then(openssl::version::version)
}

/// Whether RC2 and DES are available.
pub(super) fn has_legacy_ciphers() -> bool {
    LEGACY.is_some()
}

/// A store that trusts `anchor` alone, which need not be a root. With a CRL, the first certificate
/// of a path must be in its scope. The caller verifies the signature of the CRL.
pub(super) fn store(anchor: &X509, crl: Option<&X509CrlRef>) -> Result<X509Store, ErrorStack> {
    let succeeded = |code: c_int| if code > 0 { Ok(()) } else { Err(ErrorStack::get()) };
    let mut store = X509StoreBuilder::new()?;
    store.add_cert(anchor.clone())?;
    let mut parameters = X509VerifyParam::new()?;
    parameters.set_auth_level(SECURITY_LEVEL);
    parameters.set_flags(X509VerifyFlags::PARTIAL_CHAIN)?;
    if let Some(crl) = crl {
        parameters.set_flags(X509VerifyFlags::CRL_CHECK)?;
        // SAFETY: both are alive, and the store takes a reference of its own.
        succeeded(unsafe { X509_STORE_add_crl(store.as_ptr(), crl.as_ptr()) })?;
    } else {
        parameters.set_flags(X509VerifyFlags::POLICY_CHECK)?;
        // Any policy will do where a CA requires one. Without this OpenSSL accepts none.
        // SAFETY: the parameters are alive. They take over the object, which is a static one.
        succeeded(unsafe {
            X509_VERIFY_PARAM_add0_policy(parameters.as_ptr(), OBJ_nid2obj(ffi::NID_any_policy))
        })?;
    }
    store.set_param(&parameters)?;
    // SAFETY: the store is alive, and the callback has the type that OpenSSL declares.
    unsafe { X509_STORE_set_verify_cb(store.as_ptr(), verify_callback) };
    Ok(store.build())
}

/// `1.2.840.113549.1.9.1`, from an object identifier with tag and length. `None` if it is malformed.
pub(super) fn object_id(der: &[u8]) -> Option<String> {
    init();
    let (length, mut text) = (der.len().try_into().ok()?, [0_u8; 1024]);
    // SAFETY: both lengths are those of their buffers. The object is ours, and may be null.
    let needed = unsafe {
        let object = d2i_ASN1_OBJECT(ptr::null_mut(), &mut der.as_ptr(), length);
        let needed = ffi::OBJ_obj2txt(text.as_mut_ptr().cast(), 1024, object, 1);
        ffi::ASN1_OBJECT_free(object);
        needed
    };
    drop(ErrorStack::get());
    let text = CStr::from_bytes_until_nul(&text).ok()?.to_str().ok()?;
    (1..1024).contains(&needed).then(|| text.to_owned())
}

/// Returns 1 if path validation may go on after a step.
extern "C" fn verify_callback(is_ok: c_int, context: *mut ffi::X509_STORE_CTX) -> c_int {
    // SAFETY: OpenSSL passes the context of the validation that runs on this thread.
    let context = unsafe { X509StoreContextRef::from_ptr(context) };
    c_int::from(is_ok != 0 || is_forgiven(context))
}

fn is_forgiven(context: &X509StoreContextRef) -> bool {
    let depth = context.error_depth() as usize;
    match context.error().as_raw() {
        // For RFC 5280 and the JDK a trust anchor is a name and a key. A path that ends elsewhere
        // has failed before these checks.
        ffi::X509_V_ERR_CERT_HAS_EXPIRED
        | ffi::X509_V_ERR_CERT_NOT_YET_VALID
        | ffi::X509_V_ERR_INVALID_CA
        | ffi::X509_V_ERR_PATH_LENGTH_EXCEEDED
        | ffi::X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION => {
            depth > 0 && context.chain().is_some_and(|path| path.len() == depth + 1)
        }
        // `crl` and `revocation` check these: the signature once for each list, the others with the
        // JDK's clock skew and its exception for anchors.
        ffi::X509_V_ERR_CRL_SIGNATURE_FAILURE
        | ffi::X509_V_ERR_CRL_NOT_YET_VALID
        | ffi::X509_V_ERR_CRL_HAS_EXPIRED
        | ffi::X509_V_ERR_KEYUSAGE_NO_CRL_SIGN => true,
        _ => false,
    }
}
