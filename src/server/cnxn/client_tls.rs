//! TLS on the ports for clients (`NettyServerCnxnFactory.initSSL`, `CertificateVerifier`).
//!
//! The handshake has a thread to itself, for which the connection's thread waits. So a client that
//! never finishes it delays nobody, and costs two threads for ten seconds. It counts in
//! `maxClientCnxns` and `maxCnxns` from the start, unlike in Java.

use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};

use super::cnxn_handler::CnxnHandler;
use super::disconnect::Disconnect;
use super::server_cnxn::ServerCnxn;
use crate::common::config::ServerConfig;
use crate::common::os::priority;
use crate::common::{thread, thread_shortage};
use crate::metrics::ServerMetrics;
use crate::tls::context::TlsContext;
use crate::tls::detection::detect;
use crate::tls::distinguished_name::subject_name;
use crate::tls::tls_error::TlsError;
use crate::tls::validity::Validity;

/// How long a client may take for its handshake (Netty's default, which Java keeps).
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The same near the limit on threads, where probes may be waiting for this one.
const SCARCE_TIMEOUT: Duration = Duration::from_secs(1);

/// The protocols that a port for clients takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Security {
    /// `clientPort`.
    Plain,
    /// `secureClientPort`: TLS only.
    Tls,
    /// `clientPort` with `client.portUnification`: both.
    Either,
}

/// TLS for clients.
pub struct ClientTls {
    context: TlsContext,
    /// `netty.server.outstandingHandshake.limit`; 0 or less is none.
    outstanding_max: i64,
    drops_early: bool,
}

impl ClientTls {
    /// `None` if no port takes TLS. Errors: the settings or their files are wrong.
    pub fn load(config: &ServerConfig) -> Result<Option<ClientTls>, TlsError> {
        if !config.has_client_tls() {
            return Ok(None);
        }
        Ok(Some(ClientTls {
            context: TlsContext::load(&config.tls)?,
            outstanding_max: config.client_tls.outstanding_handshake_limit.into(),
            drops_early: config.client_tls.early_drop,
        }))
    }

    /// See [`TlsContext::first_to_expire`].
    pub fn first_to_expire(&self) -> Option<Validity> {
        self.context.first_to_expire()
    }
}

/// Counts a handshake until it ends.
struct Outstanding<'a>(&'a AtomicI64);

impl<'a> Outstanding<'a> {
    /// `None` if `max` are in progress already; 0 or less is no limit.
    fn begin(count: &'a AtomicI64, max: i64) -> Option<Self> {
        let before = count.fetch_add(1, Ordering::Relaxed);
        let begun = Outstanding(count);
        (max <= 0 || before < max).then_some(begun)
    }
}

impl Drop for Outstanding<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Does the handshake of a new connection if its port or its first bytes ask for one, and
/// authenticates the client by its certificate.
pub(super) fn secure(
    tls: &ClientTls,
    metrics: &ServerMetrics,
    outstanding: &AtomicI64,
    server: &dyn CnxnHandler,
    cnxn: &ServerCnxn,
    security: Security,
    are_threads_scarce: bool,
) -> Result<(), Disconnect> {
    if security == Security::Tls {
        cnxn.set_is_secure();
    }
    if security == Security::Tls && tls.drops_early && !server.is_running() {
        metrics.cnxn_closed_without_zk_server_running.increment();
        return Err(Disconnect::NotRunning);
    }
    let deadline =
        Instant::now() + if are_threads_scarce { SCARCE_TIMEOUT } else { HANDSHAKE_TIMEOUT };
    let failed = |error: io::Error| {
        metrics.unsuccessful_handshake.increment();
        server.count_failed_authentication();
        Disconnect::Handshake(error)
    };
    let is_tls = match detect(cnxn.wire(), deadline) {
        Ok(is_tls) => is_tls,
        // The client has gone or is silent, so it did not try a handshake.
        Err(_) if security == Security::Either => return Err(Disconnect::Sessionless),
        Err(error) => return Err(failed(error)),
    };
    if !is_tls && security == Security::Either {
        server.count_plain_connection(cnxn);
        return Ok(());
    }
    if !is_tls {
        return Err(failed(io::Error::new(ErrorKind::InvalidData, "this client does not use TLS")));
    }
    {
        let Some(_outstanding) = Outstanding::begin(outstanding, tls.outstanding_max) else {
            metrics.tls_handshake_exceeded.increment();
            return Err(Disconnect::HandshakeLimit);
        };
        // The handshake touches 24 KiB of its stack, more than everything else that a connection
        // does. So it has a thread of its own, unless the system might refuse one.
        let accept = || tls.context.accept(cnxn.wire(), deadline);
        let accept_apart = || {
            priority::yield_to_others();
            accept()
        };
        let accepted = match thread_shortage::is_on() {
            true => accept(),
            false => thread::run_apart("TlsHandshake", thread::STACK_BYTES, accept_apart).flatten(),
        };
        accepted.map_err(failed)?;
    }
    let certificates = cnxn.wire().peer_certificates();
    // Java makes the empty subject an id, which all such certificates share. Here they have none.
    let Some(subject) = certificates.first().and_then(subject_name) else { return Ok(()) };
    cnxn.set_certificate_subject(subject);
    server.authenticate_certificate(cnxn)
}
