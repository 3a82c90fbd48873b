//! Slow disks and bad networks for any server, Java's too. The soak and `compare faults` use them.

mod disks;
mod kernel;
mod network;
mod proxy;

pub use disks::Disks;
pub use network::{CLIENTS, Host, Loss, Network};
pub use proxy::Proxy;
