//! How long the members of an ensemble may hold their clients' connections without a leader.
//!
//! A client counts its session's timeout from the end of its connection, so a hold starts that clock
//! late. That is safe only if the next leader gives sessions the same time more. Java's leaders do
//! not. So the leader, who knows its voters, tells each learner the limit.
//! `docs/internals/leader-change.md` has the whole argument.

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
