//! The system's MIT Kerberos library, with safe types around the few functions that we need.
//!
//! The library is loaded only with a login configuration. So zabkeeper needs neither
//! its headers to be built nor the library to run without Kerberos.
//!
//! The signatures and structures are those of MIT's `gssapi/gssapi.h` and `gssapi_ext.h`, whose
//! binary interface has been stable since 1.11. Three rules make the calls safe:
//!
//! - Inputs are borrowed for the call only: the library copies what it keeps.
//! - Outputs (names, credentials, contexts, buffers) belong to the caller. A wrapper takes each one
//!   before the result is looked at, and releases it when it is dropped.
//! - One thread at a time may use a context. Its methods take `&mut self`.
#![expect(unsafe_code, reason = "the functions of a C library")]

use std::ffi::{CStr, CString, c_char, c_int, c_long, c_void};
use std::fmt;
use std::ptr::{null, null_mut};
use std::slice;
use std::sync::OnceLock;

use libloading::Library;

use crate::sasl::SaslError;

const LIBRARY: &str = "libgssapi_krb5.so.2";
/// The library below that one.
const KRB5_LIBRARY: &str = "libkrb5.so.3";

/// `gss_name_t`, `gss_cred_id_t` or `gss_ctx_id_t`: a pointer that only the library dereferences.
/// Null stands for none.
type Handle = *mut c_void;

/// `gss_buffer_desc`
#[repr(C)]
struct Buffer {
    length: usize,
    value: *mut c_void,
}

impl Buffer {
    /// An input. The library does not write to it.
    fn of(bytes: &[u8]) -> Buffer {
        Buffer { length: bytes.len(), value: bytes.as_ptr().cast_mut().cast() }
    }
}

/// `gss_OID_desc`
#[repr(C)]
struct Oid {
    length: u32,
    elements: *const c_void,
}

impl Oid {
    const fn of(elements: &'static [u8]) -> Oid {
        Oid { length: elements.len() as u32, elements: elements.as_ptr().cast() }
    }
}

/// `gss_OID_set_desc`
#[repr(C)]
struct OidSet {
    count: usize,
    elements: *const Oid,
}

/// `gss_key_value_element_desc`
#[repr(C)]
struct KeyValue {
    key: *const c_char,
    value: *const c_char,
}

/// `gss_key_value_set_desc`
#[repr(C)]
struct KeyValueSet {
    count: u32,
    elements: *const KeyValue,
}

/// The mechanism Kerberos 5: 1.2.840.113554.1.2.2.
const KERBEROS: Oid = Oid::of(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02");
/// The type of a name like `zookeeper/host@REALM` (`GSS_KRB5_NT_PRINCIPAL_NAME`).
const PRINCIPAL_NAME: Oid = Oid::of(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01");

/// The bits of a major status that stand for errors. The others inform, for example about the order
/// of messages.
const ERROR_BITS: u32 = 0xffff_0000;
/// `GSS_S_CONTINUE_NEEDED`
const CONTINUE_NEEDED: u32 = 1;
/// `GSS_C_INTEG_FLAG`
const INTEGRITY: u32 = 32;
/// `GSS_C_GSS_CODE` and `GSS_C_MECH_CODE`: which of the two codes is to be explained.
const MAJOR_CODE: c_int = 1;
const MINOR_CODE: c_int = 2;

/// Declares a table of functions, and how they are found.
macro_rules! functions {
    (
        $table:ident in $file:ident:
        $($name:ident($($argument:ident: $type:ty),* $(,)?) $(-> $result:ty)?;)*
    ) => {
        struct $table {
            $($name: unsafe extern "C" fn($($argument: $type),*) $(-> $result)?,)*
            /// Keeps the functions loaded.
            _library: Library,
        }

        impl $table {
            /// Loads the library, or finds it loaded. It is never unloaded, because it keeps data
            /// for each thread. Errors are for the operator.
            fn get() -> Result<&'static $table, String> {
                static LOADED: OnceLock<$table> = OnceLock::new();
                if let Some(functions) = LOADED.get() {
                    return Ok(functions);
                }
                let functions = $table::load().map_err(|error| {
                    format!(
                        "Kerberos needs the system's library, which cannot be loaded: {error}. On \
                         Debian and Ubuntu: apt-get install libgssapi-krb5-2. On RHEL: yum install krb5-libs"
                    )
                })?;
                Ok(LOADED.get_or_init(|| functions))
            }

            fn load() -> Result<$table, libloading::Error> {
                // SAFETY: the library's constructors only set up its own locks. It is a system
                // library under its versioned name, found as the linker would find it.
                let library = unsafe { Library::new($file) }?;
                Ok($table {
                    // SAFETY: each type is the declaration in MIT's headers. The pointers stay
                    // valid because the library is in the same struct, and the struct in a static.
                    $($name: unsafe { *library.get(concat!(stringify!($name), "\0"))? },)*
                    _library: library,
                })
            }
        }
    };
}

// All return a major status.
functions! {
    Functions in LIBRARY:
    gss_import_name(minor: *mut u32, text: *const Buffer, kind: *const Oid, name: *mut Handle) -> u32;
    gss_display_name(minor: *mut u32, name: Handle, text: *mut Buffer, kind: *mut *const Oid) -> u32;
    gss_release_name(minor: *mut u32, name: *mut Handle) -> u32;
    gss_acquire_cred_from(
        minor: *mut u32,
        name: Handle,
        seconds: u32,
        mechanisms: *const OidSet,
        usage: c_int,
        store: *const KeyValueSet,
        credential: *mut Handle,
        actual_mechanisms: *mut *mut OidSet,
        actual_seconds: *mut u32,
    ) -> u32;
    gss_inquire_cred(
        minor: *mut u32,
        credential: Handle,
        name: *mut Handle,
        seconds: *mut u32,
        usage: *mut c_int,
        mechanisms: *mut *mut OidSet,
    ) -> u32;
    gss_release_cred(minor: *mut u32, credential: *mut Handle) -> u32;
    gss_init_sec_context(
        minor: *mut u32,
        credential: Handle,
        context: *mut Handle,
        target: Handle,
        mechanism: *const Oid,
        flags: u32,
        seconds: u32,
        channel_bindings: *const c_void,
        input: *const Buffer,
        actual_mechanism: *mut *const Oid,
        output: *mut Buffer,
        actual_flags: *mut u32,
        actual_seconds: *mut u32,
    ) -> u32;
    gss_accept_sec_context(
        minor: *mut u32,
        context: *mut Handle,
        credential: Handle,
        input: *const Buffer,
        channel_bindings: *const c_void,
        peer: *mut Handle,
        mechanism: *mut *const Oid,
        output: *mut Buffer,
        flags: *mut u32,
        seconds: *mut u32,
        delegated: *mut Handle,
    ) -> u32;
    gss_delete_sec_context(minor: *mut u32, context: *mut Handle, output: *mut Buffer) -> u32;
    gss_wrap(
        minor: *mut u32,
        context: Handle,
        is_confidential: c_int,
        quality: u32,
        input: *const Buffer,
        was_confidential: *mut c_int,
        output: *mut Buffer,
    ) -> u32;
    gss_unwrap(
        minor: *mut u32,
        context: Handle,
        input: *const Buffer,
        output: *mut Buffer,
        was_confidential: *mut c_int,
        quality: *mut u32,
    ) -> u32;
    gss_display_status(
        minor: *mut u32,
        code: u32,
        kind: c_int,
        mechanism: *const Oid,
        position: *mut u32,
        text: *mut Buffer,
    ) -> u32;
    gss_release_buffer(minor: *mut u32, buffer: *mut Buffer) -> u32;
}

/// Whether the library is older than 1.18, which replaced the replay caches and this function of
/// theirs. No call tells the version.
pub(super) fn has_old_replay_caches() -> bool {
    Functions::get().is_ok_and(|functions| {
        // SAFETY: the symbol is only looked up, in the library and in those below it.
        unsafe { functions._library.get::<*const ()>("krb5_rc_resolve_type\0") }.is_ok()
    })
}

impl Functions {
    /// Turns the status of a call into a result. Must follow the call on the same thread, where the
    /// library has kept the texts.
    fn check(
        &'static self,
        error: fn(String) -> SaslError,
        major: u32,
        minor: u32,
    ) -> Result<(), SaslError> {
        if major & ERROR_BITS == 0 {
            return Ok(());
        }
        let mut texts = self.explain(major, MAJOR_CODE);
        if minor != 0 {
            // The library passes on a minor code of 0 under another number.
            texts
                .extend(self.explain(minor, MINOR_CODE).into_iter().filter(|one| one != "Success"));
        }
        Err(error(format!("Kerberos: {}", one_line(&texts.join(": ")))))
    }

    fn explain(&'static self, code: u32, kind: c_int) -> Vec<String> {
        /// More texts than this for one code are a fault of the library.
        const TEXTS_MAX: usize = 4;
        let (mut texts, mut position) = (Vec::new(), 0);
        while texts.len() < TEXTS_MAX {
            let (mut minor, mut text) = (0, Output::new(self));
            // SAFETY: see the module's rules.
            let major = unsafe {
                (self.gss_display_status)(
                    &mut minor,
                    code,
                    kind,
                    &KERBEROS,
                    &mut position,
                    &mut text.buffer,
                )
            };
            if major & ERROR_BITS != 0 {
                texts.push(format!("code {code}"));
                break;
            }
            texts.push(String::from_utf8_lossy(text.bytes()).trim_end_matches('.').to_owned());
            if position == 0 {
                break;
            }
        }
        texts
    }
}

/// A text of the library, which may quote the peer, as a log line can show it.
fn one_line(text: &str) -> String {
    const CHARS_MAX: usize = 400;
    text.chars().take(CHARS_MAX).map(|c| if c.is_control() { '?' } else { c }).collect()
}

/// The loaded library.
#[derive(Clone, Copy)]
pub(super) struct Gssapi {
    functions: &'static Functions,
}

impl fmt::Debug for Gssapi {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(LIBRARY)
    }
}

impl Gssapi {
    /// Loads the library, or finds it loaded.
    pub(super) fn load() -> Result<Gssapi, SaslError> {
        Ok(Gssapi { functions: Functions::get().map_err(SaslError::Login)? })
    }

    /// A principal by its text, `service/host@REALM`. Without a realm it is in the default realm of
    /// `krb5.conf`. Makes no DNS lookup.
    pub(super) fn principal(self, text: &str) -> Result<Name, SaslError> {
        let (mut minor, mut name) = (0, Name::none(self.functions));
        // SAFETY: see the module's rules.
        let major = unsafe {
            (self.functions.gss_import_name)(
                &mut minor,
                &Buffer::of(text.as_bytes()),
                &PRINCIPAL_NAME,
                &mut name.handle,
            )
        };
        self.functions.check(SaslError::Login, major, minor)?;
        Ok(name)
    }

    /// Loads the keys or tickets of a principal; without a principal, of the one that the store
    /// belongs to.
    ///
    /// `store` says where they are, with the keys of MIT's `gss_acquire_cred_from`: `keytab`,
    /// `client_keytab`, `ccache`. With [`Usage::Initiate`] this may ask the KDC, and block for half
    /// a minute if it does not answer.
    pub(super) fn credential(
        self,
        name: Option<&Name>,
        usage: Usage,
        store: &[(&CStr, &CStr)],
    ) -> Result<Credential, SaslError> {
        let elements: Vec<KeyValue> = store
            .iter()
            .map(|(key, value)| KeyValue { key: key.as_ptr(), value: value.as_ptr() })
            .collect();
        let store = KeyValueSet { count: elements.len() as u32, elements: elements.as_ptr() };
        let mechanisms = OidSet { count: 1, elements: &KERBEROS };
        let mut minor = 0;
        let mut credential = Credential { functions: self.functions, handle: null_mut() };
        // SAFETY: see the module's rules. The texts of the store end with a NUL.
        let major = unsafe {
            (self.functions.gss_acquire_cred_from)(
                &mut minor,
                name.map_or(null_mut(), |name| name.handle),
                0,
                &mechanisms,
                usage as c_int,
                &store,
                &mut credential.handle,
                null_mut(),
                null_mut(),
            )
        };
        self.functions.check(SaslError::Login, major, minor)?;
        Ok(credential)
    }
}

/// The use of a credential.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(i32)]
pub(super) enum Usage {
    /// To prove an identity to others.
    Initiate = 1,
    /// To check the identity of others.
    Accept = 2,
}

/// A principal, in the library's form.
pub(super) struct Name {
    functions: &'static Functions,
    handle: Handle,
}

impl Name {
    /// An empty handle, for a call to fill.
    fn none(functions: &'static Functions) -> Name {
        Name { functions, handle: null_mut() }
    }

    /// `service/host@REALM`. The library writes a backslash before `/`, `@` and `\` inside a part.
    pub(super) fn text(&self) -> Result<String, SaslError> {
        let (mut minor, mut text) = (0, Output::new(self.functions));
        // SAFETY: see the module's rules.
        let major = unsafe {
            (self.functions.gss_display_name)(&mut minor, self.handle, &mut text.buffer, null_mut())
        };
        self.functions.check(SaslError::Login, major, minor)?;
        let text = str::from_utf8(text.bytes());
        let text = text.map_err(|_| SaslError::protocol("a Kerberos principal is not UTF-8"))?;
        Ok(text.to_owned())
    }
}

impl Drop for Name {
    fn drop(&mut self) {
        if !self.handle.is_null() {
            // SAFETY: this is the only owner; releasing a name cannot fail.
            unsafe { (self.functions.gss_release_name)(&mut 0, &mut self.handle) };
        }
    }
}

/// Keys or tickets of one principal.
pub(super) struct Credential {
    functions: &'static Functions,
    handle: Handle,
}

impl Credential {
    pub(super) fn principal(&self) -> Result<Name, SaslError> {
        let (mut minor, mut name) = (0, Name::none(self.functions));
        // SAFETY: see the module's rules. Null stands for answers that are not needed.
        let major = unsafe {
            (self.functions.gss_inquire_cred)(
                &mut minor,
                self.handle,
                &mut name.handle,
                null_mut(),
                null_mut(),
                null_mut(),
            )
        };
        self.functions.check(SaslError::Login, major, minor)?;
        Ok(name)
    }
}

impl Drop for Credential {
    fn drop(&mut self) {
        if !self.handle.is_null() {
            // SAFETY: this is the only owner; releasing a credential cannot fail.
            unsafe { (self.functions.gss_release_cred)(&mut 0, &mut self.handle) };
        }
    }
}

/// Two peers' common session key, once one of them has proved its identity.
pub(super) struct Context {
    functions: &'static Functions,
    handle: Handle,
}

// SAFETY: the library binds a context to no thread, and `&mut self` keeps others out.
unsafe impl Send for Context {}

/// The results of accepting a token.
pub(super) struct Accepted {
    pub(super) context: Context,
    /// The principal that has proved its identity.
    pub(super) peer: Name,
    /// The proof that the peer asks for. Empty if it asks for none.
    pub(super) reply: Vec<u8>,
}

impl Context {
    /// An empty handle, for a call to fill.
    fn none(functions: &'static Functions) -> Context {
        Context { functions, handle: null_mut() }
    }

    /// Checks a peer's first token. Reads the keytab, and notes the token in the replay cache.
    pub(super) fn accept(keys: &Credential, token: &[u8]) -> Result<Accepted, SaslError> {
        let functions = keys.functions;
        let (mut minor, mut context) = (0, Context::none(functions));
        let (mut peer, mut reply) = (Name::none(functions), Output::new(functions));
        // SAFETY: see the module's rules. Null stands for no channel bindings, and for answers that
        // are not needed; without a place for them, delegated credentials are dropped.
        let major = unsafe {
            (functions.gss_accept_sec_context)(
                &mut minor,
                &mut context.handle,
                keys.handle,
                &Buffer::of(token),
                null(),
                &mut peer.handle,
                null_mut(),
                &mut reply.buffer,
                null_mut(),
                null_mut(),
                null_mut(),
            )
        };
        functions.check(SaslError::Refused, major, minor)?;
        complete(major)?;
        Ok(Accepted { context, peer, reply: reply.bytes().to_vec() })
    }

    /// Makes the first token for `target`. Asks the KDC for a ticket unless there is one, and
    /// blocks for half a minute if it does not answer.
    pub(super) fn initiate(
        tickets: &Credential,
        target: &Name,
    ) -> Result<(Context, Vec<u8>), SaslError> {
        let functions = tickets.functions;
        let (mut minor, mut context) = (0, Context::none(functions));
        let mut token = Output::new(functions);
        // SAFETY: see the module's rules. Null stands for no channel bindings, no input, and for
        // answers that are not needed.
        let major = unsafe {
            (functions.gss_init_sec_context)(
                &mut minor,
                tickets.handle,
                &mut context.handle,
                target.handle,
                &KERBEROS,
                INTEGRITY,
                0,
                null(),
                null(),
                null_mut(),
                &mut token.buffer,
                null_mut(),
                null_mut(),
            )
        };
        functions.check(SaslError::Login, major, minor)?;
        complete(major)?;
        Ok((context, token.bytes().to_vec()))
    }

    /// Protects a message against changes. Does not encrypt it.
    pub(super) fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, SaslError> {
        let (mut minor, mut wrapped) = (0, Output::new(self.functions));
        // SAFETY: see the module's rules.
        let major = unsafe {
            (self.functions.gss_wrap)(
                &mut minor,
                self.handle,
                0,
                0,
                &Buffer::of(message),
                null_mut(),
                &mut wrapped.buffer,
            )
        };
        self.functions.check(SaslError::Refused, major, minor)?;
        Ok(wrapped.bytes().to_vec())
    }

    /// Checks a message and unpacks it, whether it is encrypted or not.
    pub(super) fn unwrap(&mut self, message: &[u8]) -> Result<Vec<u8>, SaslError> {
        let (mut minor, mut unwrapped) = (0, Output::new(self.functions));
        // SAFETY: see the module's rules.
        let major = unsafe {
            (self.functions.gss_unwrap)(
                &mut minor,
                self.handle,
                &Buffer::of(message),
                &mut unwrapped.buffer,
                null_mut(),
                null_mut(),
            )
        };
        self.functions.check(SaslError::Refused, major, minor)?;
        Ok(unwrapped.bytes().to_vec())
    }
}

/// Between Kerberos peers one token is enough in each direction.
fn complete(major: u32) -> Result<(), SaslError> {
    match major & CONTINUE_NEEDED {
        0 => Ok(()),
        _ => Err(SaslError::protocol("the Kerberos token asks for another one")),
    }
}

impl Drop for Context {
    fn drop(&mut self) {
        if !self.handle.is_null() {
            // SAFETY: this is the only owner. Null: no token tells the peer.
            unsafe {
                (self.functions.gss_delete_sec_context)(&mut 0, &mut self.handle, null_mut())
            };
        }
    }
}

/// Bytes that the library has allocated.
struct Output {
    functions: &'static Functions,
    buffer: Buffer,
}

impl Output {
    /// An empty buffer, for a call to fill.
    fn new(functions: &'static Functions) -> Output {
        Output { functions, buffer: Buffer { length: 0, value: null_mut() } }
    }

    fn bytes(&self) -> &[u8] {
        if self.buffer.value.is_null() {
            return &[];
        }
        // SAFETY: the library has filled `length` bytes there, which stay until the drop.
        unsafe { slice::from_raw_parts(self.buffer.value.cast::<u8>(), self.buffer.length) }
    }
}

impl Drop for Output {
    fn drop(&mut self) {
        // SAFETY: this is the only owner. Null is allowed.
        unsafe { (self.functions.gss_release_buffer)(&mut 0, &mut self.buffer) };
    }
}

// The signatures of `krb5/krb5.h` and `profile.h`. The result is 0 for success.
functions! {
    Krb5Functions in KRB5_LIBRARY:
    krb5_init_context(context: *mut Handle) -> i32;
    krb5_free_context(context: Handle);
    krb5_get_default_realm(context: Handle, realm: *mut *mut c_char) -> i32;
    krb5_free_default_realm(context: Handle, realm: *mut c_char);
    krb5_kt_default_name(context: Handle, name: *mut c_char, bytes: c_int) -> i32;
    krb5_get_profile(context: Handle, profile: *mut Handle) -> i32;
    profile_get_string(
        profile: Handle,
        section: *const c_char,
        key: *const c_char,
        inner_key: *const c_char,
        default: *const c_char,
        value: *mut *mut c_char,
    ) -> c_long;
    profile_release_string(value: *mut c_char);
    profile_release(profile: Handle);
}

/// The settings of `krb5.conf`. Only the library knows all of them: `include`, `includedir`, DNS.
pub(super) struct Krb5Conf {
    functions: &'static Krb5Functions,
    /// `krb5_context`; never null.
    context: Handle,
}

impl Krb5Conf {
    /// Errors: why it cannot be read.
    pub(super) fn read() -> Result<Krb5Conf, String> {
        let (functions, mut context) = (Krb5Functions::get()?, null_mut());
        // SAFETY: see the module's rules. There is a context only after success.
        match unsafe { (functions.krb5_init_context)(&mut context) } {
            0 => Ok(Krb5Conf { functions, context }),
            _ => {
                Err("the Kerberos library cannot read krb5.conf or a file that it includes".into())
            }
        }
    }

    /// The realm of this machine.
    pub(super) fn default_realm(&self) -> Option<String> {
        let mut text = null_mut();
        // SAFETY: the text ends with a NUL. It is used only after success, and is released once.
        unsafe {
            ((self.functions.krb5_get_default_realm)(self.context, &mut text) == 0).then(|| {
                let realm = CStr::from_ptr(text).to_string_lossy().into_owned();
                (self.functions.krb5_free_default_realm)(self.context, text);
                realm
            })
        }
    }

    /// The library's keytab for an accepting side: `KRB5_KTNAME`, `default_keytab_name`, or
    /// `/etc/krb5.keytab`.
    pub(super) fn default_keytab(&self) -> Result<CString, String> {
        let mut name = [0u8; 4096];
        let (place, bytes) = (name.as_mut_ptr().cast(), name.len() as c_int);
        // SAFETY: the library writes at most so many bytes.
        let code = unsafe { (self.functions.krb5_kt_default_name)(self.context, place, bytes) };
        let name = CStr::from_bytes_until_nul(&name).ok().filter(|_| code == 0);
        name.map(CStr::to_owned).ok_or_else(|| "the name of the default keytab is wrong".into())
    }

    /// The value of a key, as it is written.
    pub(super) fn get(&self, section: &str, key: &str) -> Option<String> {
        let (section, key) = (CString::new(section).ok()?, CString::new(key).ok()?);
        let (functions, mut profile, mut text) = (self.functions, null_mut(), null_mut());
        // SAFETY: all texts end with a NUL. The profile and the value are copies, which are used
        // only after success, and are released once. Without the key the value is null.
        unsafe {
            if (functions.krb5_get_profile)(self.context, &mut profile) != 0 {
                return None;
            }
            let (section, key) = (section.as_ptr(), key.as_ptr());
            let code =
                (functions.profile_get_string)(profile, section, key, null(), null(), &mut text);
            (functions.profile_release)(profile);
            (code == 0 && !text.is_null()).then(|| {
                let value = CStr::from_ptr(text).to_string_lossy().into_owned();
                (functions.profile_release_string)(text);
                value
            })
        }
    }
}

impl Drop for Krb5Conf {
    fn drop(&mut self) {
        // SAFETY: this is the only owner.
        unsafe { (self.functions.krb5_free_context)(self.context) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_of_the_library_are_one_short_line() {
        assert_eq!(one_line("no\nkey"), "no?key");
        assert_eq!(one_line(&"é".repeat(1000)), "é".repeat(400));
    }
}
