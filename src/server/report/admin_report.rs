//! The admin port and the number of rate limits, for `srvr` and the page.

use crate::state::zookeeper_server::ZooKeeperServer;
use crate::status::verdict::AdminFacts;

/// The facts of this moment.
pub fn admin_facts(server: &ZooKeeperServer) -> AdminFacts {
    AdminFacts {
        id: server.role().server_id(),
        listener: server.live_settings().admin_listener.load().as_deref().cloned(),
        rate_limits: server.cnxns().rate_limits().all().len(),
    }
}
