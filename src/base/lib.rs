//! What the server and the tools share. `ARCHITECTURE.md` has the order of these layers.
//!
//! [`proto`] and [`jute`] are also the public interface of the crate `zabkeeper`.

pub mod common;
#[warn(missing_docs)]
pub mod jute;
pub mod metrics;
#[warn(missing_docs)]
pub mod proto;
