//! What the server and the tools share. `ARCHITECTURE.md` has the order of these layers.
//!
//! [`client`], [`proto`] and [`jute`] are also the public interface of the crate `zabkeeper`.

#[warn(missing_docs)]
pub mod client;
pub mod common;
pub mod http;
#[warn(missing_docs)]
pub mod jute;
pub mod metrics;
#[warn(missing_docs)]
pub mod proto;
pub mod sasl;
pub mod status;
pub mod tls;
