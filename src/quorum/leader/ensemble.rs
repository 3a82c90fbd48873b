//! The leader's answers about reconfigurations to the stage that prepares requests.
//!
//! Deliberate difference: a follower counts as synchronised when it has acknowledged NEWLEADER. Java
//! also counts those that are still receiving their history. So it can propose a configuration
//! that cannot be committed for a long time, and until then it commits nothing else.

use std::collections::BTreeSet;

use super::leader::Leader;
use super::learner_master::LearnerMaster;
use crate::membership::verifier_options;
use crate::proto::messages::ReconfigRequest;
use crate::proto::{ServerId, Zxid};
use crate::server::prep::{Ensemble, ReconfigRefusal};
use crate::zab::reconfig_request::reconfigure;

impl Ensemble for Leader {
    fn config_version(&self) -> Zxid {
        self.peer().membership().committed().version()
    }

    #[cfg(feature = "testing")]
    fn mispredicts(&self, zxid: Zxid) -> bool {
        let run = self.peer().settings().like_java;
        run.and_then(|run| zxid.0.checked_div(run)).is_some_and(|runs| runs % 2 == 1)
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
    let tick = leader.current_tick();
    let learners = leader.learners.all();
    let synced = learners
        .iter()
        .filter(|link| link.is_participant() && link.has_history() && link.is_synced(tick));
    synced.map(|link| link.sid()).chain([leader.peer().my_id()]).collect()
}
