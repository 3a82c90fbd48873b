//! The guards that keep a server from starting with the wrong members.

pub mod activated_config;
pub mod logged_config;
pub mod start_members;
