//! The leader's answers about reconfigurations to the stage that prepares requests.
//!
//! Deliberate difference: a follower counts as synchronised when it has acknowledged NEWLEADER. Java
//! also counts those that are still receiving their history. So it can propose a configuration
//! that cannot be committed for a long time, and until then it commits nothing else. For the
//! same reason a follower has to answer a probe first.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::leader::Leader;
use super::learner_link::LearnerLink;
use super::learner_master::LearnerMaster;
use crate::membership::verifier_options;
use crate::proto::messages::ReconfigRequest;
use crate::proto::{ServerId, Zxid};
use crate::server::prep::{Ensemble, ReconfigRefusal};
use crate::zab::reconfig_request::reconfigure;

/// All writes wait for so long if a follower has just fallen silent.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

impl Ensemble for Leader {
    fn config_version(&self) -> Zxid {
        self.peer().membership().committed().version()
    }

    #[cfg(feature = "testing")]
    fn mispredicts(&self, zxid: Zxid) -> bool {
        // Recovery recognises the ways in which Java's first digest of an epoch can be wrong, and a
        // flipped bit is none of them. The first few transactions may have no digest.
        let run = self.peer().settings().like_java.filter(|_| zxid.counter() > 8);
        run.and_then(|run| zxid.0.checked_div(run)).is_some_and(|runs| runs % 2 == 1)
    }

    fn probe_followers(&self) {
        let probe = self.learners.next_link_id();
        let last = self.reconfig_probe.swap(probe, Ordering::Relaxed);
        let mut asked = Vec::clone(&self.broadcast.forwarding_followers());
        asked.retain(|link| link.has_history());
        asked.retain(|link| {
            // One that still owes the last answer is not worth another wait.
            let owes = link.id() < last && link.sid_probe().owes(last);
            link.ask(probe);
            !owes
        });
        let is_done = |it: &Arc<LearnerLink>| it.is_closed() || it.sid_probe().answered() >= probe;
        self.peer().progress().wait_until(PROBE_TIMEOUT, || asked.iter().all(is_done));
    }

    fn reconfigured(
        &self,
        request: &ReconfigRequest,
        zxid: Zxid,
    ) -> Result<String, ReconfigRefusal> {
        let peer = self.peer();
        let (membership, options) = (peer.membership(), verifier_options(peer.settings()));
        let next = reconfigure(&membership, &options, request, zxid, &synced_servers(self));
        next.map(|next| next.to_string())
            .map_err(|error| ReconfigRefusal { code: error.code, reason: error.to_string() })
    }
}

/// This server and the followers that have the whole history and answer in time. Observers never
/// count, even if the new configuration gives them a vote.
fn synced_servers(leader: &Leader) -> BTreeSet<ServerId> {
    let (tick, probe) = (leader.current_tick(), leader.reconfig_probe.load(Ordering::Relaxed));
    let learners = leader.learners.all();
    let synced = learners
        .iter()
        .filter(|link| link.is_participant() && link.has_history() && link.is_synced(tick))
        .filter(|link| link.sid_probe().answered() >= probe);
    synced.map(|link| link.sid()).chain([leader.peer().my_id()]).collect()
}
