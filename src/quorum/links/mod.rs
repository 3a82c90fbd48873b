//! The connections between servers, and the packets on them.

pub(crate) mod connector;
pub mod extensions;
pub mod link_security;
pub mod message_tracker;
pub mod packet_stream;
pub(crate) mod sockets;
