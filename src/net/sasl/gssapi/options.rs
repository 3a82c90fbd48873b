//! The options of Java's `Krb5LoginModule`, with the JDK's defaults, as the library wants them.
//!
//! Without `principal`, the owner of the ticket cache counts. For a keytab it is the user's name, unless
//! `doNotPrompt=true`. The connecting side tries the modules in order, each with its ticket cache first.

use std::ffi::{CStr, CString};
use std::path::Path;

use super::library::{Gssapi, Krb5Conf, Usage};
use crate::sasl::SaslError;
use crate::sasl::jaas::LoginModule;

/// Whether an option is on.
pub(super) fn is_on(module: &LoginModule, option: &str) -> bool {
    module.option(option).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// The principal of a module. As in the JDK, the system property overrides the option.
pub(super) fn principal(module: &LoginModule) -> Option<&str> {
    module.property("sun.security.krb5.principal").or_else(|| module.option("principal"))
}

/// The ticket caches of a module, in the order in which they are tried. `None`: the library's
/// default.
pub(super) fn ticket_caches(module: &LoginModule) -> Result<Vec<Option<CString>>, SaslError> {
    if let Some(path) = module.option("ticketCache") {
        return Ok(vec![Some(file(path)?)]);
    }
    let mut caches = vec![None];
    // The JDK does not know this setting, and stays with the usual file.
    if std::env::var_os("KRB5CCNAME").is_none()
        && Krb5Conf::read().is_ok_and(|conf| conf.get(DEFAULTS, "default_ccache_name").is_some())
    {
        caches.push(Some(file(&format!("/tmp/krb5cc_{}", rustix::process::getuid().as_raw()))?));
    }
    Ok(caches)
}

/// The keytab that the module names. Without the option, the first default keytab with a key of
/// `principal`: the JDK's, then the library's.
pub(super) fn keytab(
    gssapi: Gssapi,
    module: &LoginModule,
    principal: &str,
) -> Result<CString, SaslError> {
    if let Some(path) = module.option("keyTab") {
        return file(path);
    }
    let conf = Krb5Conf::read().map_err(SaslError::Login)?;
    let names = conf.get(DEFAULTS, "default_keytab_name").unwrap_or_default();
    let at_home = module.property("user.home").map(|home| format!("{home}/krb5.keytab"));
    let paths = names.split(' ').chain(at_home.as_deref());
    let paths = paths.filter(|path| Path::new(without_type(path)).exists());
    let mut keytabs = paths.map(file).collect::<Result<Vec<_>, _>>()?;
    let own = conf.default_keytab().map_err(SaslError::Login)?;
    keytabs.push(own.clone());
    let found = keytabs.iter().find(|keytab| check_keytab(gssapi, keytab, principal).is_ok());
    // If none has the key, the later error is about the one that was most likely meant.
    Ok(found.or(keytabs.first()).cloned().unwrap_or(own))
}

/// Errors: the keytab cannot be read, or has no key of the principal. Does not ask the KDC.
pub(super) fn check_keytab(
    gssapi: Gssapi,
    keytab: &CStr,
    principal: &str,
) -> Result<(), SaslError> {
    let name = gssapi.principal(principal)?;
    gssapi.credential(Some(&name), Usage::Accept, &[(c"keytab", keytab)]).map(drop)
}

/// The section of `krb5.conf` with the defaults.
const DEFAULTS: &str = "libdefaults";

/// A file under the name that the library wants.
fn file(path: &str) -> Result<CString, SaslError> {
    CString::new(format!("FILE:{}", without_type(path)))
        .map_err(|_| SaslError::login("Krb5LoginModule: the name of a file contains a NUL"))
}

/// The JDK's `KeyTab.normalize`.
fn without_type(path: &str) -> &str {
    let rest = |prefix: &str| {
        let (start, rest) = path.split_at_checked(prefix.len())?;
        start.eq_ignore_ascii_case(prefix).then_some(rest)
    };
    ["FILE:", "ANY:FILE:", "SRVTAB:"].into_iter().find_map(rest).unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_may_have_the_types_that_the_jdk_knows() {
        for path in ["/k", "FILE:/k", "file:/k", "ANY:FILE:/k", "SrvTab:/k"] {
            assert_eq!(file(path).unwrap(), c"FILE:/k", "{path}");
        }
    }
}
