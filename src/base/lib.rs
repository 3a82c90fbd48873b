//! What the server and the tools share. `ARCHITECTURE.md` has the order of these layers.
//!
//! [`client`], [`proto`] and [`jute`] are also the public interface of the crate `zabkeeper`.

pub mod client;
pub mod common;
pub mod http;
pub mod jute;
pub mod metrics;
pub mod proto;
pub mod sasl;
pub mod status;
pub mod tls;
