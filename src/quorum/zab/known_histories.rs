//! How far the history of each voter goes, as far as votes have shown.
//!
//! Any quorum has all committed transactions, unless one of its voters has lost its disk. So a voter
//! without data must not help to elect a leader while a longer history is known. It votes for no such
//! candidate ([`election`](super::election)), and such a winner does not count it
//! ([`epoch`](super::epoch)); either rule suffices if the other server is Java's. Java has no such rule,
//! but seldom needs one, because it waits `initLimit` for a slow winner.

use std::collections::BTreeMap;

use super::membership::Membership;
use super::vote::{ServerState, Vote};
use crate::common::millis::ElapsedMs;
use crate::proto::{Epoch, ServerId, Zxid};

/// The end of a history. The start of an epoch counts, although no log has it.
pub fn history_end(current_epoch: Epoch, last_zxid: Zxid) -> Zxid {
    last_zxid.max(Zxid::new(current_epoch, 0))
}

/// What a server has heard about the other voters since it last began to serve.
#[derive(Debug, Clone, Default)]
pub struct KnownHistories {
    ends: BTreeMap<ServerId, Zxid>,
    /// The voters that say that they lead, with the epoch and the time. Their votes do not show how far they
    /// have come, so they count as ahead of everybody in that epoch.
    leaders: BTreeMap<ServerId, (Epoch, ElapsedMs)>,
}

impl KnownHistories {
    /// Notes the vote of the voter `sender`, with its state.
    pub fn hear(
        &mut self,
        membership: &Membership,
        sender: ServerId,
        vote: &Vote,
        now_ms: ElapsedMs,
    ) {
        self.leaders.remove(&sender);
        if vote.state == ServerState::Leading && vote.peer_epoch > Epoch(0) {
            self.leaders.insert(sender, (vote.peer_epoch, now_ms));
        }
        if !membership.is_voter(vote.id) {
            return;
        }
        let is_looking = vote.state == ServerState::Looking;
        // A leader that serves has transactions that its vote does not show.
        let end = if is_looking { vote.zxid } else { history_end(vote.peer_epoch, vote.zxid) };
        let known = self.ends.entry(vote.id).or_insert(end);
        *known = end.max(*known);
        if is_looking && let Some(known) = self.ends.get_mut(&sender) {
            // Nobody votes for less than it has, so the sender may have lost data since.
            *known = history_end(vote.peer_epoch, vote.zxid).min(*known);
        }
    }

    /// Called when a voter has stopped. If it has led, its followers may well have all that it had.
    pub fn stopped(&mut self, sid: ServerId) {
        self.leaders.remove(&sid);
    }

    /// The same for the leaders that have been silent since this time.
    pub fn forget_silent_leaders(&mut self, since_ms: ElapsedMs) {
        self.leaders.retain(|_, (_, heard_ms)| *heard_ms > since_ms);
    }

    /// The end of the longest history of another voter, and that voter.
    pub fn longest(&self, membership: &Membership) -> Option<(Zxid, ServerId)> {
        self.of_other_voters(membership).max()
    }

    fn of_other_voters(&self, membership: &Membership) -> impl Iterator<Item = (Zxid, ServerId)> {
        let leaders =
            self.leaders.iter().map(|(sid, (epoch, _))| (Zxid::new(*epoch, u32::MAX.into()), *sid));
        let all = self.ends.iter().map(|(sid, end)| (*end, *sid)).chain(leaders);
        all.filter(|(_, sid)| *sid != membership.my_id() && membership.is_voter(*sid))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verifier::{QuorumVerifier, VerifierOptions};

    #[test]
    fn a_history_is_known_until_its_owner_votes_for_less() {
        let text = "server.1=h:1:2\nserver.2=h:3:4\nserver.3=h:5:6";
        let config = QuorumVerifier::from_config_text(text, &VerifierOptions::default()).unwrap();
        let membership = Membership::new(ServerId(1), config);
        let mut known = KnownHistories::default();
        let mut hear = |sender, state, (id, zxid, epoch)| {
            let vote = Vote { state, ..Vote::looking(ServerId(id), Zxid(zxid), 1, Epoch(epoch)) };
            known.hear(&membership, ServerId(sender), &vote, ElapsedMs(1));
            known.longest(&membership).map(|(end, sid)| (end.0, sid.0))
        };
        use ServerState::{Following, Leading, Looking};
        assert_eq!(hear(2, Looking, (1, 0x1_0000_0009, 1)), None);
        assert_eq!(hear(2, Looking, (9, 0x1_0000_0009, 1)), None);
        assert_eq!(hear(2, Looking, (3, 0x1_0000_0007, 1)), Some((0x1_0000_0007, 3)));
        assert_eq!(hear(2, Looking, (2, 0x1_0000_0002, 1)), Some((0x1_0000_0007, 3)));
        assert_eq!(hear(2, Following, (3, 0x1_0000_0007, 2)), Some((0x2_0000_0000, 3)));
        assert_eq!(hear(3, Leading, (3, 0x1_0000_0007, 2)), Some((0x2_ffff_ffff, 3)));
        assert_eq!(hear(3, Looking, (3, 0, 0)), Some((0x1_0000_0002, 2)));
        hear(2, Leading, (2, 0x1_0000_0002, 3));
        let mut stopped = known.clone();
        stopped.stopped(ServerId(2));
        known.forget_silent_leaders(ElapsedMs(1));
        for known in [known, stopped] {
            assert_eq!(known.longest(&membership), Some((Zxid(0x3_0000_0000), ServerId(2))));
        }
    }
}
