//! `zabkeeper get`, `put` and `watch`: daily work on the data of any ZooKeeper server. Java's shell
//! takes a value only as an argument, and its one-shot form ends before a watch can fire.

pub(crate) mod get;
pub(crate) mod put;
pub(crate) mod watch;
mod watch_session;
