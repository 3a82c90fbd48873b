//! Checks that this member's certificate is for the hosts of its `server.N` line. Java 3.9.4 does not
//! compare them by default, so an ensemble may have worked with certificates that do not fit.

use std::collections::BTreeSet;

use super::finding::{Finding, note, warning};
use super::names::Addresses;
use crate::common::config::{Configuration, QuorumServer};
use crate::tls::diagnosis::diagnose_host;

/// Returns a warning for each host that the certificate does not fit. May block on reverse DNS.
pub(super) fn check(
    configuration: &Configuration,
    me: Option<&QuorumServer>,
    addresses: &Addresses,
) -> Vec<Finding> {
    let Some((quorum, me)) = configuration.quorum.as_ref().zip(me) else { return Vec::new() };
    let tls = &quorum.tls;
    // A pipe can be read only once, and the server needs it.
    let has_only_files = tls.files().all(|path| path.is_file());
    let has_tls = quorum.ssl_quorum || quorum.port_unification;
    if !(has_tls && tls.hostname_verification && has_only_files) {
        return Vec::new();
    }
    let own = me.addr.all_addresses().iter().chain(me.election_addr.all_addresses());
    let hosts: BTreeSet<&str> = own.map(|address| address.host.as_str()).collect();
    let mut findings = Vec::new();
    for host in hosts {
        // Another check reports a name without an address.
        let Some(Ok(address)) = addresses.get(host) else { continue };
        let about = |text: &str| format!("ssl.quorum.keyStore, server.{}: {text}", me.id);
        if address.ip().is_unspecified() {
            let text = format!(
                "the line has {host}; check that the certificate is for the host that the other \
                 members have in it"
            );
            findings.push(note(about(&text)));
        } else {
            let problems = diagnose_host(tls, host, address.ip().to_canonical());
            findings.extend(problems.iter().map(|text| warning(about(text))));
        }
    }
    findings
}
