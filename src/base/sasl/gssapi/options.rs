//! The options of Java's `Krb5LoginModule`, as the library wants them.

use std::ffi::{CStr, CString};

use crate::sasl::SaslError;
use crate::sasl::jaas::LoginModule;

/// Whether an option is on.
pub(super) fn is_on(module: &LoginModule, option: &str) -> bool {
    module.option(option).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// The file that an option names, as the library wants it.
pub(super) fn file(module: &LoginModule, option: &str) -> Result<Option<CString>, SaslError> {
    const PREFIX: &str = "FILE:";
    let Some(path) = module.option(option) else { return Ok(None) };
    let path = match path.split_at_checked(PREFIX.len()) {
        Some((prefix, path)) if prefix.eq_ignore_ascii_case(PREFIX) => path,
        _ => path,
    };
    match CString::new(format!("{PREFIX}{path}")) {
        Ok(path) => Ok(Some(path)),
        Err(_) => Err(SaslError::login(format!("Krb5LoginModule: {option} contains a NUL"))),
    }
}

/// `place` under its name in the library's credential store, if it is set. The library knows a
/// default for each.
pub(super) fn store<'a>(name: &'a CStr, place: Option<&'a CString>) -> Vec<(&'a CStr, &'a CStr)> {
    place.map(|place| (name, place.as_c_str())).into_iter().collect()
}
