//! Slow disks and bad networks for any server, Java's too. The soak, `compare faults` and
//! `bench zone` use them.

mod disks;
mod kernel;
mod network;
mod proxy;

pub use disks::Disks;
pub(crate) use kernel::isolate_network;
pub use network::{CLIENTS, Host, Loss, Network, delay_loopback};
pub use proxy::Proxy;
