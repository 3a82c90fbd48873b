//! Votes: a server's proposal for a leader, and the rules for comparing them (Java: `Vote`,
//! `QuorumPeer.ServerState`, `FastLeaderElection.totalOrderPredicate`).

use std::cmp::Ordering;
use std::fmt;

use crate::proto::{Epoch, ServerId, Zxid};
use crate::verifier::QuorumVerifier;

/// The roles of a server. The numbers are those on the wire.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum ServerState {
    /// Takes part in an election.
    #[default]
    Looking,
    /// Follows a leader.
    Following,
    /// Leads.
    Leading,
    /// Learns from a leader, and does not vote.
    Observing,
}

impl ServerState {
    /// The number in a notification.
    #[must_use]
    pub const fn ordinal(self) -> i32 {
        match self {
            Self::Looking => 0,
            Self::Following => 1,
            Self::Leading => 2,
            Self::Observing => 3,
        }
    }

    /// The state with this number.
    #[must_use]
    pub const fn from_ordinal(ordinal: i32) -> Option<Self> {
        Some(match ordinal {
            0 => Self::Looking,
            1 => Self::Following,
            2 => Self::Leading,
            3 => Self::Observing,
            _ => return None,
        })
    }
}

/// Java's name of the constant.
impl fmt::Display for ServerState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Looking => "LOOKING",
            Self::Following => "FOLLOWING",
            Self::Leading => "LEADING",
            Self::Observing => "OBSERVING",
        })
    }
}

/// A server's choice of a leader.
///
/// `==` compares all fields. [`Vote::agrees_with`] tells whether two votes are for the same leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Vote {
    /// The version of its notification; 0 for our own.
    pub version: i32,
    /// The proposed leader; [`ServerId::NONE`] if the voter has no vote.
    pub id: ServerId,
    /// The proposed leader's last logged zxid.
    pub zxid: Zxid,
    /// The round of the election; -1 outside one.
    pub election_epoch: i64,
    /// The proposed leader's epoch, or the epoch that it leads.
    pub peer_epoch: Epoch,
    /// The voter's state when it sent the vote.
    pub state: ServerState,
}

impl Vote {
    /// A vote of a server that is looking for a leader.
    #[must_use]
    pub const fn looking(id: ServerId, zxid: Zxid, election_epoch: i64, peer_epoch: Epoch) -> Self {
        Self { version: 0, id, zxid, election_epoch, peer_epoch, state: ServerState::Looking }
    }

    /// The vote for a leader that a hand-over or a reconfiguration has named, and that has all up to
    /// `zxid`. As in Java, round and epoch are -1 until the synchronisation tells the epoch.
    #[must_use]
    pub const fn designated(id: ServerId, zxid: Zxid) -> Self {
        Self::looking(id, zxid, -1, Epoch(-1))
    }

    /// Whether it is such a vote, and so no election has compared the leader's history with others.
    #[must_use]
    pub fn is_designated(&self) -> bool {
        self.peer_epoch == Epoch(-1)
    }

    /// The same vote with the epoch that the leader has started. All servers switch to it after the
    /// synchronisation, so that a late server finds that they agree (Java:
    /// `QuorumPeer.updateElectionVote`, ZOOKEEPER-1732).
    #[must_use]
    pub const fn with_peer_epoch(self, peer_epoch: Epoch) -> Self {
        Self { peer_epoch, ..self }
    }

    /// Java's `Vote.equals`. It is not transitive, and so not `==`.
    #[must_use]
    pub fn agrees_with(&self, other: &Self) -> bool {
        if self.state == ServerState::Looking || other.state == ServerState::Looking {
            return self.id == other.id
                && self.zxid == other.zxid
                && self.election_epoch == other.election_epoch
                && self.peer_epoch == other.peer_epoch;
        }
        // Outside an election zxid and round may differ between the servers of an ensemble
        // (ZOOKEEPER-1805), and with a server older than 3.4.6 the epoch as well (ZOOKEEPER-1732).
        let is_mixed = (self.version > 0) != (other.version > 0);
        self.id == other.id && (is_mixed || self.peer_epoch == other.peer_epoch)
    }

    /// The proposed leader with its history.
    #[must_use]
    pub const fn candidate(&self) -> Candidate {
        Candidate { id: self.id, zxid: self.zxid, peer_epoch: self.peer_epoch }
    }
}

/// `(id, zxid, epoch)` as Java prints it.
impl fmt::Display for Vote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "({}, {:x}, {:x})", self.id, self.zxid, self.peer_epoch)
    }
}

/// A proposed leader and its history. Ordered by epoch, then zxid, then id: the greater one is the
/// better leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Candidate {
    /// The proposed leader.
    pub id: ServerId,
    /// Its last logged zxid.
    pub zxid: Zxid,
    pub peer_epoch: Epoch,
}

impl Candidate {
    /// The vote for it of a server that is looking.
    pub const fn vote_in(self, round: i64) -> Vote {
        Vote::looking(self.id, self.zxid, round, self.peer_epoch)
    }
}

impl Ord for Candidate {
    fn cmp(&self, other: &Self) -> Ordering {
        let key = |candidate: &Self| (candidate.peer_epoch, candidate.zxid, candidate.id);
        key(self).cmp(&key(other))
    }
}

impl PartialOrd for Candidate {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Whether `new` replaces `current`: it must be better, and its weight must not be 0.
#[must_use]
pub fn total_order_predicate(
    verifier: &QuorumVerifier,
    new: &Candidate,
    current: &Candidate,
) -> bool {
    verifier.weight(new.id) != 0 && new > current
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::verifier::VerifierOptions;

    fn candidate(peer_epoch: i64, zxid: i64, id: i64) -> Candidate {
        Candidate { id: ServerId(id), zxid: Zxid(zxid), peer_epoch: Epoch(peer_epoch) }
    }

    #[test]
    fn only_a_leader_without_an_election_is_designated() {
        assert!(Vote::designated(ServerId(1), Zxid(7)).is_designated());
        assert!(!Vote::looking(ServerId(1), Zxid(7), 1, Epoch(0)).is_designated());
    }

    fn verifier(text: &str) -> QuorumVerifier {
        QuorumVerifier::from_config_text(text, &VerifierOptions::default()).unwrap()
    }

    #[test]
    fn epoch_counts_before_zxid_before_id() {
        let three = verifier("server.1=h:1:2\nserver.2=h:1:2\nserver.3=h:1:2");
        let check = |new: Candidate, current: Candidate, expected| {
            assert_eq!(
                total_order_predicate(&three, &new, &current),
                expected,
                "{new:?} {current:?}"
            );
        };
        check(candidate(2, 0, 1), candidate(1, 9, 3), true);
        check(candidate(1, 9, 1), candidate(1, 8, 3), true);
        check(candidate(1, 8, 3), candidate(1, 8, 2), true);
        check(candidate(1, 8, 2), candidate(1, 8, 2), false);
        check(candidate(1, 8, 3), candidate(1, 9, 1), false);
        check(candidate(i64::MIN, i64::MIN, i64::MIN), candidate(0, 0, 1), false);
    }

    #[test]
    fn a_server_of_weight_zero_is_never_better() {
        let verifier =
            verifier("server.1=h:1:2\nserver.2=h:1:2\ngroup.1=1:2\nweight.1=1\nweight.2=0");
        assert!(!total_order_predicate(&verifier, &candidate(9, 9, 2), &candidate(1, 1, 1)));
        assert!(total_order_predicate(&verifier, &candidate(9, 9, 1), &candidate(1, 1, 2)));
    }

    #[test]
    fn votes_agree_by_the_rules_of_their_states() {
        let base = Vote::looking(ServerId(1), Zxid(7), 3, Epoch(2));
        let at = |state| Vote { version: 2, state, ..base };
        let check = |a: Vote, b: Vote, expected| {
            assert_eq!((a.agrees_with(&b), b.agrees_with(&a)), (expected, expected), "{a:?} {b:?}");
        };
        use ServerState::{Following, Leading, Looking};
        check(base, Vote { version: 9, ..base }, true);
        check(base, Vote { zxid: Zxid(8), ..at(Looking) }, false);
        check(base, Vote { election_epoch: 4, ..at(Following) }, false);
        check(base, Vote { peer_epoch: Epoch(4), ..at(Leading) }, false);
        let other = Vote { zxid: Zxid(8), election_epoch: 4, ..at(Following) };
        check(at(Leading), other, true);
        check(at(Leading), Vote { peer_epoch: Epoch(3), ..other }, false);
        check(at(Leading), Vote { peer_epoch: Epoch(3), version: 0, ..other }, true);
        check(at(Leading), Vote { id: ServerId(2), version: 0, ..other }, false);
    }

    #[test]
    fn ordinals_are_those_of_the_wire() {
        for ordinal in 0..4 {
            assert_eq!(ServerState::from_ordinal(ordinal).unwrap().ordinal(), ordinal);
        }
        assert_eq!((ServerState::from_ordinal(4), ServerState::from_ordinal(-1)), (None, None));
        assert_eq!(ServerState::Leading.to_string(), "LEADING");
    }

    fn any_candidate() -> impl Strategy<Value = Candidate> {
        let few = || prop_oneof![Just(i64::MIN), -1i64..4];
        (few(), few(), few()).prop_map(|(epoch, zxid, id)| candidate(epoch, zxid, id))
    }

    proptest! {
        #[test]
        fn candidates_are_totally_ordered(
            a in any_candidate(), b in any_candidate(), c in any_candidate(),
        ) {
            let three = verifier("server.1=h:1:2\nserver.2=h:1:2\nserver.3=h:1:2");
            let better = |x, y| total_order_predicate(&three, x, y);
            // As in Java, written out.
            let java = a.peer_epoch > b.peer_epoch
                || (a.peer_epoch == b.peer_epoch
                    && (a.zxid > b.zxid || (a.zxid == b.zxid && a.id > b.id)));
            prop_assert_eq!(better(&a, &b), java);
            prop_assert_eq!(!better(&a, &b) && !better(&b, &a), a == b);
            prop_assert!(!(better(&a, &b) && better(&b, &c)) || better(&a, &c));
        }
    }
}
