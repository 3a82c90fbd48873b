//! Changes of the members.

pub mod crashes;
pub mod faults;
pub mod files;
pub mod origins;
pub mod packets;
pub mod ports;
pub mod reconfig;
pub mod rollover;
pub mod under_load;
pub mod waits;
