//! The choice of an observer: which server it follows (Java: `observerMasters`,
//! `nextObserverMaster` and `findLearnerMaster` of `QuorumPeer`).
//!
//! With `observerMasterPort` an observer goes through the voters in a random order, one after each
//! election, so that the observers of an ensemble spread over its followers.
//!
//! Deliberate differences: the leader is left out, because it never listens at that port. If none
//! of the others serves the observer, it follows the leader directly; Java would go through the
//! list for ever. The list has ids, and names are resolved at each attempt. Java resolves them once
//! for each configuration, and takes an unknown host for this machine.

use crate::proto::ServerId;

/// The server to follow next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MasterChoice {
    /// A follower that serves observers; `None` for the leader.
    pub follower: Option<ServerId>,
    /// Whether to wait before connecting (`observer.reconnectDelayMs`), because all were tried.
    pub waits: bool,
}

/// The voters as possible masters.
#[derive(Debug, Default)]
pub struct LearnerMasters {
    /// In the order of the attempts.
    list: Vec<ServerId>,
    next: usize,
    /// The attempts since a server has served this observer.
    attempts: usize,
    /// The choice of an operator, for one attempt.
    prescribed: Option<ServerId>,
}

impl LearnerMasters {
    /// Chooses the next one. `rank` gives each server a random place in a new list, which is made
    /// whenever the voters have changed.
    pub fn choose(
        &mut self,
        voters: impl Iterator<Item = ServerId>,
        leader: ServerId,
        rank: impl Fn(ServerId) -> u64,
    ) -> MasterChoice {
        let mut voters: Vec<ServerId> = voters.collect();
        if voters.len() != self.list.len() || voters.iter().any(|sid| !self.list.contains(sid)) {
            voters.sort_by_key(|sid| rank(*sid));
            *self = LearnerMasters { list: voters, prescribed: self.prescribed, ..Self::default() };
        }
        let is_master = |sid: &ServerId| *sid != leader && self.list.contains(sid);
        if let Some(sid) = self.prescribed.take().filter(is_master) {
            return MasterChoice { follower: Some(sid), waits: false };
        }
        let followers = self.list.iter().filter(|sid| **sid != leader).count();
        if self.attempts >= followers {
            (self.next, self.attempts) = (0, 0);
            return MasterChoice { follower: None, waits: true };
        }
        let mut waits = false;
        loop {
            let Some(sid) = self.list.get(self.next).copied() else {
                (self.next, waits) = (0, true);
                continue;
            };
            self.next += 1;
            if sid != leader {
                self.attempts += 1;
                return MasterChoice { follower: Some(sid), waits };
            }
        }
    }

    /// Makes `sid` the next choice, if it is a voter then and does not lead (Java:
    /// `setLearnerMaster`).
    pub fn prescribe(&mut self, sid: ServerId) {
        self.prescribed = Some(sid);
    }

    /// Called when the chosen server has served this observer.
    pub fn served(&mut self) {
        self.attempts = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The next choices among the voters 1 to `voters`, of which 2 leads; 0 stands for the leader,
    /// and a negative number for a wait before.
    fn choices(masters: &mut LearnerMasters, voters: i64, count: usize) -> Vec<i64> {
        let mut one = || {
            let ids = (1..=voters).map(ServerId);
            // In descending order.
            let choice = masters.choose(ids, ServerId(2), |sid| (100 - sid.0) as u64);
            let sid = choice.follower.map_or(0, |sid| sid.0);
            if choice.waits && sid > 0 { -sid } else { sid }
        };
        (0..count).map(|_| one()).collect()
    }

    #[test]
    fn the_leader_is_the_last_resort() {
        let mut masters = LearnerMasters::default();
        assert_eq!(choices(&mut masters, 3, 6), [3, 1, 0, 3, 1, 0]);
        assert_eq!(choices(&mut masters, 1, 2), [1, 0]);
        assert_eq!(choices(&mut LearnerMasters::default(), 0, 2), [0, 0]);
    }

    #[test]
    fn masters_that_have_served_are_taken_round_robin() {
        let mut masters = LearnerMasters::default();
        let mut taken = Vec::new();
        for _ in 0..5 {
            taken.extend(choices(&mut masters, 3, 1));
            masters.served();
        }
        assert_eq!(taken, [3, 1, -3, 1, -3]);
    }

    #[test]
    fn an_operators_choice_comes_next_and_once() {
        let mut masters = LearnerMasters::default();
        masters.prescribe(ServerId(1));
        assert_eq!(choices(&mut masters, 3, 3), [1, 3, 1]);
        for useless in [2, 9] {
            masters.prescribe(ServerId(useless));
            assert_eq!(choices(&mut masters, 3, 3), [0, 3, 1], "the leader, or no voter");
        }
    }

    #[test]
    fn other_voters_make_a_new_list() {
        let mut masters = LearnerMasters::default();
        assert_eq!(choices(&mut masters, 3, 1), [3]);
        assert_eq!(choices(&mut masters, 5, 5), [5, 4, 3, 1, 0]);
    }
}
