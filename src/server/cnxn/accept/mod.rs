//! One thread accepts the clients of a port, and gives them to the selector.

pub mod accept_thread;
pub mod client_ports;
