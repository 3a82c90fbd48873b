//! How long the members of an ensemble may hold their clients' connections without a leader.
//!
//! A client counts its session's timeout from the end of its connection, so a hold starts that clock
//! late. That is safe only if the next leader gives sessions the same time more. Java's leaders do
//! not. So the leader, who knows its voters, tells each learner the limit.
//!
//! Only a voter that has joined this epoch can win the next election, so the limit is the lowest
//! `leaderChange.holdTime` of those voters. It becomes 0 when no quick failover has been possible for a
//! while. A hand-over counts only the voters that can be named, and its hold ends if an election
//! follows.
//!
//! A voter could restart as Java, win, and delay nothing. A member that takes part in that election
//! closes its connections when it joins the winner. One that is cut off cannot know, so it closes them
//! if no quorum has answered it 0.4 s into an election, which is less than a JVM needs to start. If its
//! packets are silently dropped at another moment, it holds for `leaderChange.holdTime`. Java's
//! follower would keep its connections longer in that case, for `syncLimit`.

/// The longest holds in ms. With 0, connections are closed at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HoldTimes {
    /// After the loss of the leader, when any voter may lead next.
    pub failure_ms: i32,
    /// In a hand-over, whose successor is never one of Java's.
    pub hand_over_ms: i32,
    /// Whether the leader's history has each move of a session that the leader before it has answered.
    pub has_all_moves: bool,
}

impl HoldTimes {
    /// What is left of these times beside a voter. `hold_ms` is its `leaderChange.holdTime` if it knows
    /// hand-overs.
    #[must_use]
    pub fn beside(self, hold_ms: Option<i32>) -> HoldTimes {
        HoldTimes {
            failure_ms: self.failure_ms.min(hold_ms.unwrap_or(0)),
            hand_over_ms: self.hand_over_ms.min(hold_ms.unwrap_or(i32::MAX)),
            ..self
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_that_extends_no_session_forbids_the_hold_if_it_can_lead_next() {
        let own = HoldTimes { failure_ms: 2000, hand_over_ms: 2000, has_all_moves: true };
        let check = |voter, failure_ms, hand_over_ms| {
            assert_eq!(own.beside(voter), HoldTimes { failure_ms, hand_over_ms, ..own });
        };
        check(Some(5000), 2000, 2000);
        check(Some(500), 500, 500);
        check(None, 0, 2000);
    }
}
