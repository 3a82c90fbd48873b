//! The members that a command asks at their admin ports. The user names these ports, or they are found
//! from an address for clients.

mod finder;
mod member;
mod options;

pub(crate) use member::{Member, Members};
pub(crate) use options::{AdminOptions, HOSTS_HELP, Hosts};
