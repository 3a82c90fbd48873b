//! Candidates that have won an election and could not be reached.
//!
//! To ignore them is as safe as if they were down: any quorum of the others has all that was committed.
//! The votes for them are kept, because they count after all if the others elect nobody.

use std::collections::{BTreeMap, BTreeSet};

use super::times::AVOID_MS;
use crate::proto::ServerId;
use crate::zab::{ServerState, Vote};

/// The last three such candidates, which is a minority of seven voters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Unreached([Option<ServerId>; 3]);

impl Unreached {
    /// Notes whether this winner could be reached.
    pub fn note(&mut self, sid: ServerId, is_reached: bool) {
        let others = self.0.into_iter().flatten().filter(|other| *other != sid);
        let mut all = (!is_reached).then_some(sid).into_iter().chain(others);
        self.0 = self.0.map(|_| all.next());
    }

    fn contains(&self, sid: ServerId) -> bool {
        self.0.contains(&Some(sid))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Avoided {
    candidates: Unreached,
    left_ms: u64,
    /// Runs instead while others still dial a candidate that does not lead. They come back soon.
    extra_ms: u64,
    /// The servers that have answered, and this one.
    heard: BTreeSet<ServerId>,
    /// The last vote of each server, if it is for one of the candidates.
    votes: BTreeMap<ServerId, Vote>,
}

impl Avoided {
    pub(crate) fn new(candidates: Unreached, my_id: ServerId) -> Option<Avoided> {
        let (heard, votes) = (BTreeSet::from([my_id]), BTreeMap::new());
        let avoided = Avoided { candidates, left_ms: AVOID_MS, extra_ms: AVOID_MS, heard, votes };
        candidates.0.iter().any(Option::is_some).then_some(avoided)
    }

    /// Notes a vote of `sender`. Returns true if it does not count for now.
    pub(crate) fn holds_back(&mut self, sender: ServerId, vote: Vote) -> bool {
        self.heard.insert(sender);
        self.votes.remove(&sender);
        let is_for_it = self.candidates.contains(vote.id);
        self.votes.extend(is_for_it.then_some((sender, vote)));
        is_for_it
    }

    /// Counts a timeout, and returns the votes that count from now on: all after the last one. Before
    /// that, candidates are admitted until the others are a quorum, the one that failed longest ago first.
    pub(crate) fn admit_at_timeout(
        &mut self,
        waited_ms: u64,
        is_quorum: impl Fn(&BTreeSet<ServerId>) -> bool,
    ) -> Vec<(ServerId, Vote)> {
        let looks = |sid| self.votes.get(&sid).is_some_and(|it| it.state == ServerState::Looking);
        let dials = |vote: &Vote| vote.state == ServerState::Following && looks(vote.id);
        if self.extra_ms > 0 && self.votes.values().any(dials) {
            self.extra_ms = self.extra_ms.saturating_sub(waited_ms);
        } else {
            self.left_ms = self.left_ms.saturating_sub(waited_ms);
        }
        for sid in self.candidates.0.into_iter().flatten().rev() {
            let others = self.heard.iter().copied().filter(|it| !self.candidates.contains(*it));
            if self.left_ms == 0 || !is_quorum(&others.collect()) {
                self.candidates.note(sid, true);
            }
        }
        self.votes.extract_if(.., |_, vote| !self.candidates.contains(vote.id)).collect()
    }
}
