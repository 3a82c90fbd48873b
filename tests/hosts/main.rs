//! The server on other hosts than the one that runs the tests: a large machine, other file systems,
//! and disks that lose their power. `scripts/dev/test-hosts.sh` adds old libraries and an older kernel.

mod file_systems;
mod key_stores;
mod large_host;
mod mounts;
mod power_cuts;
#[path = "../support/mod.rs"]
mod support;

use zabkeeper::client::{ClientError, ZooKeeper};
use zabkeeper::compare::launch::Server;
use zabkeeper::proto::{Acl, CreateMode};

use crate::support::{LONG_SESSION_MS, TIMEOUT};

fn connect(server: &Server) -> ZooKeeper {
    ZooKeeper::connect(server.addr(), LONG_SESSION_MS, TIMEOUT).unwrap()
}

fn create(client: &mut ZooKeeper, path: &str, data: &[u8]) -> Result<(), ClientError> {
    client.create(path, Some(data), &Acl::open_unsafe(), CreateMode::Persistent).map(drop)
}
