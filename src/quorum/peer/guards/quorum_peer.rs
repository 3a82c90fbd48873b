//! What a member knows of its own tree, and of the other voters' data.

use std::sync::atomic::Ordering;

use crate::common::millis::ElapsedMs;
use crate::common::time;
use crate::guards::divergence::{DivergenceAction, DivergenceState};
use crate::guards::election::EMPTY_VOTER_ASK_MS;
use crate::guards::known_histories::{VoterHistory, Wait};
use crate::peer::quorum_peer::QuorumPeer;
use crate::proto::{ServerId, Zxid};
use crate::storage::epoch_files::Doubt;
use crate::storage::quorum_database::QuorumDatabase;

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

    /// Called once, before the first election.
    pub(crate) fn note_loaded(&self, database: &QuorumDatabase) {
        let may_have_missed = self.epochs().has_returned() && database.loaded.only_voter.is_none();
        self.may_have_missed_writes.store(may_have_missed, Ordering::Relaxed);
        if database.loaded.is_wrong
            && self.has_guards()
            && self.settings().learner.digest_repair_enabled
            && self.membership().has_other_voters()
        {
            log::error!(
                "The tree contradicts the digest of its snapshot. This server lets others lead, and takes \
                 its leader's tree before it serves. Check this machine's memory and disk"
            );
            self.divergence.lock().starts_with_wrong_tree();
        }
    }

    /// The last transaction that this process has served.
    pub(crate) fn served_txn(&self) -> Option<Zxid> {
        *self.served_txn.lock()
    }

    pub(crate) fn set_served_txn(&self, zxid: Option<Zxid>) {
        *self.served_txn.lock() = zxid;
    }

    /// What votes have shown of the other voters' data.
    pub(crate) fn other_histories(&self) -> Vec<VoterHistory> {
        if !self.has_guards() {
            return Vec::new();
        }
        let wait = self.wait_for_voters();
        self.known_histories.lock().of_other_voters(&self.membership(), wait)
    }

    fn wait_for_voters(&self) -> Wait {
        // A voter has `syncLimit` to answer a question.
        let limit_ms = (self.sync_timeout_ms() + EMPTY_VOTER_ASK_MS).cast_signed();
        let since_ms = time::elapsed_ms() + -limit_ms;
        let was_stopped =
            self.may_have_missed_writes.load(Ordering::Relaxed) && !self.memory().has_served();
        match self.epochs().doubt() {
            // Whatever a voter has got since its vote, a quorum without this server has it.
            Some(Doubt::Evidence) => Wait::ForVote(ElapsedMs(i64::MIN)),
            None if was_stopped => Wait::ForVote(since_ms),
            Some(Doubt::Possible) | None => Wait::Timed(since_ms),
        }
    }

    /// A server with a wrong tree leads only if all voters are there, and none of them can.
    pub(crate) fn may_lead_with_its_tree(&self) -> bool {
        if !self.divergence().has_wrong_tree {
            return true;
        }
        let wait = Wait::ForVote(ElapsedMs(i64::MIN));
        let others = self.known_histories.lock().of_other_voters(&self.membership(), wait);
        let Some(absent) = others.iter().find(|it| it.end == Zxid(i64::MAX)) else {
            log::error!(
                "This server leads with its wrong tree, because no other has as much history"
            );
            return true;
        };
        let id = self.my_id();
        let why = absent.explain();
        self.report_wait(Some(format!(
            "Server {id} has a wrong tree, and does not lead, because {why}"
        )));
        false
    }

    /// Tells the operator why a voter without data waits, or that it no longer does.
    pub(crate) fn report_awaited_voter(&self, empty: ServerId, awaited: Option<VoterHistory>) {
        let text = awaited.map(|voter| {
            let lacks = match self.epochs().doubt().filter(|_| empty == self.my_id()) {
                Some(Doubt::Evidence) => "may have lost transactions",
                Some(Doubt::Possible) => "has no logs",
                None => "has no data",
            };
            let why = voter.explain();
            format!("Server {empty} {lacks}, and does not count for a quorum, because {why}")
        });
        self.report_wait(text.or_else(|| self.explain_damage()));
    }

    /// For a server with damaged files: whether too few voters are left to elect a leader.
    pub(crate) fn are_too_many_damaged(&self) -> bool {
        let mut damaged = self.known_histories.lock().damaged.clone();
        damaged.insert(self.my_id());
        let membership = self.membership();
        !membership.quorum().has_quorum_without(&damaged) && !membership.committed().has_oracle()
    }

    /// A server with damaged files names the voters that it has not heard with data.
    fn explain_damage(&self) -> Option<String> {
        if !self.is_damaged.load(Ordering::Relaxed) {
            return None;
        }
        let absent = self.other_histories().into_iter().filter(|it| it.end == Zxid(i64::MAX));
        let names = absent.map(|it| format!("server {}", it.sid));
        let absent = names.reduce(|names, name| format!("{names} and {name}"));
        Some(format!(
            "Server {} has damaged files, and does not count for a quorum. It waits for a leader that the \
             others elect{}. If they cannot, run `zabkeeper doctor` on all members, and see 'Damaged \
             members' in the runbook",
            self.my_id(),
            absent.map_or_else(String::new, |names| format!(", and has no vote of {names}"))
        ))
    }

    pub(crate) fn report_wait(&self, text: Option<String>) {
        self.server_slot().set_notice(text.inspect(|text| crate::client_line!(Warn, "{text}")));
    }
}
