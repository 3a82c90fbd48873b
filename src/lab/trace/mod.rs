//! Turns the bytes between the members of an ensemble into messages that people can read. No Java class.
//!
//! A [`Stream`] follows one direction of a connection. The fields of its [`Message`]s cover every byte,
//! so two messages with equal fields were equal on the wire. The server's readers cannot promise that:
//! they skip what they do not need, and take a null list for an empty one. A [`Line`] is the part of a
//! message that may be stored and shown.

pub mod diagram;
mod election;
mod fields;
mod line;
mod message;
mod quorum;
mod snapshot;
mod stream;

pub use election::STATES;
pub use line::Line;
pub use message::{Content, Field, Message, Port, Value};
pub use quorum::{fields_of, kinds};
pub use stream::Stream;
