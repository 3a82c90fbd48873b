//! The first votes that a server without data hears after its start.
//!
//! It must not elect a lagging voter only because the one with all data answers a moment later. Java has
//! that race too, but a JVM starts so slowly that it seldom loses it. So these votes are deferred until
//! all voters have been heard, or until the process has run for about the time of such a start.

use std::collections::BTreeMap;

use crate::proto::{Epoch, ServerId, Zxid};
use crate::zab::membership::Membership;
use crate::zab::times::EMPTY_VOTER_WAIT_MS;
use crate::zab::vote::{ServerState, Vote};

#[derive(Debug, Clone, Default)]
pub(super) struct FirstVotes {
    /// The voters that were heard, each with its last vote if that is deferred.
    heard: BTreeMap<ServerId, Option<Vote>>,
    waited_ms: u64,
    /// An empty server stands for election, and only the deferred votes can keep it from winning.
    has_empty_candidate: bool,
}

impl FirstVotes {
    /// A slow start has given the others time too. The wait still lasts for one timeout.
    pub(super) fn after_startup(startup_ms: u64) -> Self {
        Self { waited_ms: startup_ms.min(EMPTY_VOTER_WAIT_MS - 1), ..Self::default() }
    }

    /// Notes a vote, and returns whether it has to wait. Those of a new ensemble do not, and neither
    /// do those of an ensemble that has a leader.
    pub(super) fn defers(&mut self, sid: ServerId, vote: Vote) -> bool {
        let has_candidate = vote.state == ServerState::Looking && vote.zxid >= Zxid(0);
        let has_history = vote.zxid > Zxid(0) || vote.peer_epoch > Epoch(0);
        self.has_empty_candidate |= has_candidate && !has_history;
        let is_deferred = has_candidate && has_history;
        self.heard.insert(sid, is_deferred.then_some(vote));
        is_deferred
    }

    pub(super) fn has_deferred(&self) -> bool {
        self.heard.values().any(Option::is_some)
    }

    pub(super) fn note_timeout(&mut self, waited_ms: u64) {
        self.waited_ms += waited_ms;
    }

    pub(super) fn is_over(&self, membership: &Membership) -> bool {
        let is_heard = |sid: &ServerId| *sid == membership.my_id() || self.heard.contains_key(sid);
        self.has_empty_candidate
            || self.waited_ms >= EMPTY_VOTER_WAIT_MS
            || membership.quorum().has_all_voters(is_heard)
    }

    pub(super) fn into_deferred(self) -> impl Iterator<Item = (ServerId, Vote)> {
        self.heard.into_iter().filter_map(|(sid, vote)| Some((sid, vote?)))
    }
}
