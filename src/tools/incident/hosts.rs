//! The members that a command asks.

use super::table::plain;
use crate::common::net::host_and_port::admin_address;
use crate::common::net::net_utils::HostPort;
use crate::output::Output;

pub(super) const HOSTS_HELP: &str =
    "The admin servers of the members (port 8080 if none is given), separated by commas";

/// The members to ask, each once.
#[derive(Debug, Clone)]
pub(super) struct Hosts(pub(super) Vec<HostPort>);

impl std::str::FromStr for Hosts {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Hosts, Self::Err> {
        let mut hosts = Vec::new();
        for host in text.split(',').map(admin_address) {
            hosts.extend(Some(host?).filter(|host| !hosts.contains(host)));
        }
        Ok(Hosts(hosts))
    }
}

impl Hosts {
    /// Asks all at once, so that one that hangs delays no other.
    pub(super) fn each<T: Send>(&self, ask: impl Fn(&HostPort) -> T + Sync) -> Vec<T> {
        std::thread::scope(|scope| {
            let asking = Vec::from_iter(self.0.iter().map(|host| scope.spawn(|| ask(host))));
            let joined = asking.into_iter().map(|thread| thread.join());
            joined.map(|it| it.unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
        })
    }
}

/// Prints why a member has not done what it was asked.
pub(super) fn complain(out: &mut Output, host: &HostPort, why: &str) {
    out.complain(&format!("{host}: {}", plain(why)));
}
