//! A small blocking client for tests, the load generator and `zabkeeper compare`. It does the work of
//! Java's `ZooKeeper` and `ClientCnxn` without their threads: it sends and reads only when the caller
//! asks.
//!
//! [`RawConnection`] sends any bytes, valid or not, and returns whole frames. [`ZooKeeper`] is a
//! typed session on top of it. Both connect to an address, or to an [`Endpoint`] with TLS and SASL.

mod endpoint;
mod error;
pub mod operation;
mod raw;
mod sasl;
mod sasl_exchange;
mod zookeeper;

pub use endpoint::{Endpoint, SaslOptions, Security, ToEndpoint};
pub use error::ClientError;
#[doc(hidden)]
pub use raw::resume_request;
pub use raw::{
    NO_SESSION, RawConnection, Reply, four_letter_word, frame, new_session_request, request_frame,
};
pub use sasl_exchange::SaslExchange;
pub use zookeeper::{SessionCredentials, SessionEvent, ZooKeeper};

pub use crate::proto::messages::{AUTH_XID, EVENT_XID, PING_XID, SET_WATCHES_XID};
