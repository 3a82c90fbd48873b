//! The protections that another release of Java's has by default, and we do not. Pure.

use crate::common::config::{Configuration, SystemProperties};

/// The first two numbers of a version.
pub(super) type ReleaseLine = (u32, u32);

/// A setting that gives us the behaviour of that release.
pub(super) struct LostDefault {
    pub(super) key: &'static str,
    pub(super) value: bool,
    /// What Java's server has.
    pub(super) what: &'static str,
    /// Whether we would open a port, or admit a certificate that Java knows to be revoked.
    pub(super) is_grave: bool,
}

/// The release of a file such as `lib/zookeeper-3.10.0.jar`.
pub(super) fn release_of_jar(path: &str) -> Option<ReleaseLine> {
    let version = path.strip_suffix(".jar")?.rsplit('/').next()?.rsplit_once("zookeeper-")?.1;
    let mut numbers = version.split('.').map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}

/// `java` has the flags of Java's server. A key that the operator has set is a decision, and no loss.
pub(super) fn lost(
    release: ReleaseLine,
    java: &SystemProperties,
    ours: &Configuration,
) -> Vec<LostDefault> {
    let (server, is_3_10) = (&ours.server, release >= (3, 10));
    let has_admin = server.admin.is_enabled;
    let has_quorum_tls =
        ours.quorum.as_ref().is_some_and(|it| it.ssl_quorum || it.port_unification);
    let mut lost = Vec::new();
    let mut add = |key: &'static str, value, what, is_grave| {
        let property = format!("zookeeper.{key}");
        let written = server.system_properties.get(&property).or(java.get(&property));
        // Java 3.10 takes any other text for false, and earlier releases for true.
        if !written.is_some_and(|text| text.eq_ignore_ascii_case("true") || text == "false") {
            lost.push(LostDefault { key, value, what, is_grave });
        }
    };
    if has_admin && (is_3_10 || release < (3, 5)) {
        add("admin.enableServer", false, "a closed admin port", true);
    } else if has_admin && release < (3, 9) {
        add("admin.snapshot.enabled", false, "an admin port without downloads of the data", false);
        add("admin.restore.enabled", false, "an admin port without uploads of data", false);
    }
    if is_3_10 && has_quorum_tls {
        add(
            "ssl.quorum.allowReverseDnsLookup",
            false,
            "host name checks without reverse DNS",
            false,
        );
    }
    if is_3_10 && java.boolean("com.sun.net.ssl.checkRevocation", false) {
        if server.tls.key_store_location.is_some() {
            add("ssl.crl", true, "revocation checks of clients", true);
        }
        if has_quorum_tls {
            add("ssl.quorum.crl", true, "revocation checks of members", true);
        }
    }
    lost
}
