//! Runs a script on one server ([`driver`]) and keeps its answers ([`transcript`]). No Java class.

pub mod control_session;
pub mod driver;
pub mod render;
pub mod transcript;
pub mod wire;
pub mod words;
