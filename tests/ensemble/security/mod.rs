//! TLS and SASL between servers, and the ports without them.

pub mod admin_port;
pub mod kerberos;
pub mod sasl;
pub mod tls;
pub mod tls_and_sasl;
pub mod tls_hosts;
pub mod unauthenticated;
