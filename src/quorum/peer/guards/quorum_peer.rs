//! What a member knows of its own tree, and of the other voters' data.

use crate::common::time;
use crate::guards::divergence::{DivergenceAction, DivergenceState};
use crate::guards::election::EMPTY_VOTER_ASK_MS;
use crate::guards::known_histories::VoterHistory;
use crate::peer::quorum_peer::QuorumPeer;
use crate::proto::ServerId;

impl QuorumPeer {
    /// False only for the members that stand for Java's in the simulator.
    pub(crate) fn has_guards(&self) -> bool {
        !self.settings().is_like_java()
    }

    /// A copy. Each of the next six methods calls the method of [`DivergenceState`] with its name.
    pub(crate) fn divergence(&self) -> DivergenceState {
        *self.divergence.lock()
    }

    pub(crate) fn leader_elected(&self, is_ahead_of_leader: bool) {
        self.divergence.lock().leader_elected(is_ahead_of_leader);
    }

    pub(crate) fn history_refused(&self) {
        self.divergence.lock().history_refused();
    }

    pub(crate) fn history_accepted(&self) {
        self.divergence.lock().history_accepted();
    }

    pub(crate) fn tree_differs(&self, is_confirmed: bool) -> DivergenceAction {
        let is_enabled = self.settings().learner.digest_repair_enabled;
        self.divergence.lock().tree_differs(is_enabled, is_confirmed, time::elapsed_ms())
    }

    pub(crate) fn steps_down(&self) -> bool {
        self.divergence.lock().steps_down(time::elapsed_ms())
    }

    pub(crate) fn abstains(&self) {
        self.divergence.lock().abstains();
    }

    /// What votes have shown of the other voters' data.
    pub(crate) fn other_histories(&self) -> Vec<VoterHistory> {
        if !self.has_guards() {
            return Vec::new();
        }
        // A voter has `syncLimit` to answer a question.
        let limit_ms = (self.sync_timeout_ms() + EMPTY_VOTER_ASK_MS).cast_signed();
        self.known_histories
            .lock()
            .of_other_voters(&self.membership(), time::elapsed_ms() + -limit_ms)
    }

    /// Tells the operator why a voter without data waits, or that it no longer does.
    pub(crate) fn report_awaited_voter(&self, empty: ServerId, awaited: Option<VoterHistory>) {
        let text = awaited.map(|why| {
            let has_lost_logs = empty == self.my_id() && self.epochs().has_lost_logs();
            let lacked = if has_lost_logs { "logs" } else { "data" };
            format!(
                "Server {empty} has no {lacked}, and does not count for a quorum, because {why}"
            )
        });
        self.server_slot().set_notice(text.inspect(|text| crate::client_line!(Warn, "{text}")));
    }
}
