//! What the shell shares with the clients of a story: the syntax of its commands, and its table of
//! watches. All of it is pure.

pub mod default_parser;
pub mod watch_manager;
pub mod words;
