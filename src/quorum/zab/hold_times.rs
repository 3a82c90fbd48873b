//! How long the members of an ensemble may hold their clients' connections without a leader.
//!
//! A client counts its session's timeout from the end of its connection, so a hold starts that clock
//! late. That is safe only if the next leader gives sessions the same time more. Java's leaders do
//! not, nor do those of 0.2.0. So the leader, who knows its voters, tells each learner the limit.
//! `docs/internals/leader-change.md` has the whole argument.

use crate::proto::Epoch;

/// About the time that Java's members take to replace a leader. Its sessions have that much more.
const JAVA_ELECTION_MS: i64 = 1000;

/// How long a member holds its clients in an election in which no quorum answers it. The others may
/// then elect a voter that has come back as Java, but a JVM takes longer than this to start.
pub const ISOLATED_AFTER_MS: u64 = 400;

/// The longest holds in ms. With 0, connections are closed at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HoldTimes {
    /// After the loss of the leader, when any voter may lead next.
    pub failure_ms: i32,
    /// In a hand-over, whose successor is never one of Java's.
    pub hand_over_ms: i32,
}

impl HoldTimes {
    /// The same limit for both.
    #[must_use]
    pub fn both(hold_ms: i32) -> HoldTimes {
        HoldTimes { failure_ms: hold_ms, hand_over_ms: hold_ms }
    }

    /// What a voter allows. `hold_ms` is the `leaderChange.holdTime` in its introduction, and
    /// `can_be_named` whether it knows hand-overs.
    #[must_use]
    pub fn of_voter(hold_ms: Option<i32>, can_be_named: bool) -> HoldTimes {
        let failure_ms = hold_ms.unwrap_or(0).max(0);
        HoldTimes { failure_ms, hand_over_ms: if can_be_named { failure_ms } else { i32::MAX } }
    }

    /// What both allow.
    #[must_use]
    pub fn min(self, other: HoldTimes) -> HoldTimes {
        HoldTimes {
            failure_ms: self.failure_ms.min(other.failure_ms),
            hand_over_ms: self.hand_over_ms.min(other.hand_over_ms),
        }
    }
}

/// Whether connections of the epoch `served` may go on in the epoch `next`. The leader of an epoch
/// between them may have moved sessions without logging it.
#[must_use]
pub fn may_keep(served: Epoch, next: Epoch) -> bool {
    (0..=1).contains(&next.0.saturating_sub(served.0))
}

/// What a leader knows of the member that has a session's connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SessionHome {
    /// It is this server, or a learner that answers.
    Serving,
    /// It is a learner that is silent or gone, and so may hold the connection.
    Lost,
    /// No member has claimed the session in this epoch.
    Unknown,
}

/// How long a session outlives its timeout, so that its client learns of the expiry no later than
/// it would from Java's servers. No hold is longer than half of the timeout.
#[must_use]
pub fn grace_ms(home: SessionHome, hold_ms: i32, timeout_ms: i32) -> i64 {
    let held_ms = i64::from(hold_ms.min(timeout_ms / 2).max(0));
    match home {
        SessionHome::Serving => 0,
        SessionHome::Lost => held_ms,
        SessionHome::Unknown => held_ms + JAVA_ELECTION_MS,
    }
}

/// How long after Java's followers would have left a silent leader a session lives at least.
#[must_use]
pub fn life_after_silence_ms(hold_ms: i32, timeout_ms: i32) -> i64 {
    i64::from(timeout_ms) + grace_ms(SessionHome::Unknown, hold_ms, timeout_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_that_extends_no_session_forbids_the_hold_if_it_can_lead_next() {
        let check = |hold_ms, can_be_named, failure_ms, hand_over_ms| {
            let times = HoldTimes::both(2000).min(HoldTimes::of_voter(hold_ms, can_be_named));
            assert_eq!(times, HoldTimes { failure_ms, hand_over_ms });
        };
        check(Some(5000), true, 2000, 2000);
        check(Some(500), true, 500, 500);
        check(Some(-1), true, 0, 0);
        check(None, true, 0, 0);
        check(None, false, 0, 2000);
    }

    #[test]
    fn connections_are_kept_across_no_unknown_epoch() {
        let kept: Vec<i64> = (0..9).filter(|next| may_keep(Epoch(4), Epoch(*next))).collect();
        assert_eq!(kept, [4, 5]);
    }

    #[test]
    fn only_sessions_that_may_be_held_outlive_their_timeout() {
        assert_eq!(grace_ms(SessionHome::Serving, 2000, 10_000), 0);
        assert_eq!(grace_ms(SessionHome::Lost, 2000, 10_000), 2000);
        assert_eq!(grace_ms(SessionHome::Lost, 2000, 1000), 500);
        assert_eq!(grace_ms(SessionHome::Unknown, 2000, 10_000), 3000);
        assert_eq!(grace_ms(SessionHome::Unknown, 0, 10_000), 1000);
    }
}
