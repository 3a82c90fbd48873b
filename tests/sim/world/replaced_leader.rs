//! A leader that was replaced and does not know it yet must not answer a sync.
//!
//! The load hardly shows that: its first write to such a leader holds up all later syncs.

use super::ensemble::Ensemble;
use super::{nemesis, probe, progress};
use crate::kernel::duration;
use crate::kernel::trace::{count, fail};

/// Call it before any other fault.
pub fn check(ensemble: &mut Ensemble) {
    progress::check_all(ensemble);
    let Some(leader) = probe::leader(ensemble) else { return };
    let others = ensemble.members.voters().into_iter().filter(|sid| *sid != leader).collect();
    if !ensemble.is_quorum(&others) {
        return;
    }
    count("syncs at a replaced leader");
    let (server, timeout) = (ensemble.servers[&leader].address(), ensemble.settings.ticks(8));
    let _mostly_unanswered = probe::in_session(server, duration(timeout), |client| {
        let (_, before) = client.get("/", false)?;
        nemesis::replace_leader(ensemble, leader);
        progress::expect_write(ensemble, &others);
        client.sync("/")?;
        let (_, after) = client.get("/", false)?;
        if after.version == before.version {
            fail("sync-at-replaced-leader", &format!("zk{leader} answers without the last write"));
        }
        Ok(())
    });
    progress::check_all(ensemble);
}
