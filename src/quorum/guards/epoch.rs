//! Decides which promises of a new [epoch](crate::zab::epoch) do not count. In Java all do.
//!
//! - A voter without data counts only when each voter that may have more than the leader has promised
//!   the epoch too ([`known_histories`](super::known_histories)).
//! - A server that was restored from a backup wins every election, by its epoch. It must not take the
//!   whole ensemble back by itself. So it counts only voters that were restored with it, and empty ones if
//!   no voter has other data.

use std::collections::{BTreeMap, BTreeSet};

use super::known_histories::{Basis, VoterHistory, history_end};
use crate::proto::{Epoch, ServerId, Zxid};
use crate::verifier::OracleSays;
use crate::zab::epoch::{EpochNegotiation, StateSummary};

#[derive(Default)]
pub struct EpochGuards {
    /// Whether the leader was restored from a backup, and no quorum has had its data since.
    is_restored: bool,
    /// The voters of such a leader that were not restored with it, and whether they have data.
    not_restored: BTreeMap<ServerId, bool>,
    /// The voters that have promised the epoch without any data.
    empty: BTreeSet<ServerId>,
}

impl EpochGuards {
    pub fn new(is_restored: bool) -> EpochGuards {
        EpochGuards { is_restored, ..EpochGuards::default() }
    }

    /// Called with the leader's own id if it has lost its logs, which its summary does not show.
    pub fn count_as_empty(&mut self, sid: ServerId) {
        self.empty.insert(sid);
    }

    /// Called with each ACKEPOCH. Returns true if the leader was restored, and `sid` was not.
    pub fn note_ack(&mut self, core: &EpochNegotiation, sid: ServerId, its: StateSummary) -> bool {
        if !core.is_election_finished() {
            let has_data = its.current_epoch > Epoch(0) || its.last_zxid > Zxid(0);
            let epoch = its.current_epoch.max(its.last_zxid.epoch());
            self.not_restored.remove(&sid);
            if self.is_restored && epoch < core.summary.current_epoch && core.counts(sid) {
                self.not_restored.insert(sid, has_data);
            }
            let is_promise = its.current_epoch != Epoch(-1) && its.last_zxid != Zxid::NONE;
            self.empty.extend((is_promise && !has_data && core.counts(sid)).then_some(sid));
        }
        self.not_restored.contains_key(&sid)
    }

    /// Counts the promises. `others` has the voters that may have data.
    pub fn count(&self, core: &mut EpochNegotiation, others: &[VoterHistory], oracle: OracleSays) {
        let mut excluded = self.empty.clone();
        excluded.retain(|sid| self.awaited_by(core, others, *sid).is_some());
        if excluded.contains(&core.my_id) {
            // This leader's own vote may have drawn in other voters in doubt, whose promises do not show that.
            let has_voted =
                |sid: &ServerId| others.iter().any(|it| it.sid == *sid && it.is_supporter);
            excluded.extend(core.electing.iter().filter(|sid| !has_voted(sid)));
        }
        let is_restored_or_empty = |sid: &ServerId| {
            core.electing.contains(sid) && self.not_restored.get(sid) != Some(&true)
        };
        if !core.quorum.has_all_voters(is_restored_or_empty) {
            excluded.extend(self.not_restored.keys());
        }
        core.count_epoch_acks(&excluded, oracle);
    }

    /// If `sid` does not count because it has no data: the voter that it waits for.
    pub fn awaited_by(
        &self,
        core: &EpochNegotiation,
        others: &[VoterHistory],
        sid: ServerId,
    ) -> Option<VoterHistory> {
        let own_end = history_end(core.summary.current_epoch, core.summary.last_zxid);
        let awaited =
            others.iter().filter(|it| it.end > own_end && !core.electing.contains(&it.sid));
        awaited
            .min_by_key(|it| it.basis == Basis::Damaged)
            .copied()
            .filter(|_| self.empty.contains(&sid))
    }

    /// Whether the epoch can never begin because too few voters were restored.
    pub fn is_restored_alone(&self, core: &EpochNegotiation) -> bool {
        self.not_restored.values().any(|has_data| *has_data)
            && !core.quorum.has_quorum_without(&self.not_restored.keys().copied().collect())
    }
}
