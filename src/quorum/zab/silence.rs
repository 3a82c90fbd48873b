//! Decides whether a learner leaves a leader that has been silent for `leaderChange.silenceTime`.
//!
//! Its own link may be the cause, so it asks the voters at their election ports. It leaves if a quorum
//! does without that leader. Java's members neither ask nor agree. `docs/internals/leader-change.md` says
//! why no session expires earlier than with Java.

use std::collections::{BTreeMap, BTreeSet};

use super::joint::JointQuorum;
use super::vote::{ServerState, Vote};
use crate::common::millis::ElapsedMs;
use crate::proto::ServerId;
use crate::verifier::OracleSays;

/// The pause between two questions of a learner that hears nothing.
pub const ASK_INTERVAL_MS: i64 = 200;
/// An older report no longer counts: its sender may hear the leader again.
const REPORT_TTL_MS: i64 = 500;

/// A voter's notification.
#[derive(Debug, Clone, Copy)]
pub struct VoterReport {
    pub at_ms: ElapsedMs,
    /// With the sender's state.
    pub vote: Vote,
    /// Whether the sender hears nothing from the leader of that vote.
    pub hears_nothing: bool,
}

/// The last report of each voter.
pub type VoterReports = BTreeMap<ServerId, VoterReport>;

/// Why a learner leaves its silent leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Silence {
    #[error("a quorum hears nothing from it")]
    ToQuorum,
    #[error("server {0} has a later leader")]
    Replaced(ServerId),
}

/// The verdict of `my_id`, which hears nothing from the leader of its vote `own`.
#[must_use]
pub fn judge(
    (my_id, own): (ServerId, &Vote),
    reports: &VoterReports,
    quorum: &JointQuorum,
    now_ms: ElapsedMs,
) -> Option<Silence> {
    let mut without_leader = BTreeSet::from([my_id]);
    for (sid, report) in reports.iter().filter(|(_, it)| now_ms - it.at_ms < REPORT_TTL_MS) {
        let Vote { id, peer_epoch, state, .. } = report.vote;
        let agrees = report.hears_nothing && (id, peer_epoch) == (own.id, own.peer_epoch);
        if agrees || state == ServerState::Looking {
            without_leader.insert(*sid);
        } else if peer_epoch > own.peer_epoch {
            return Some(Silence::Replaced(*sid));
        }
    }
    quorum.has_quorum(&without_leader, OracleSays::Nothing).then_some(Silence::ToQuorum)
}

/// Whether a server with the vote and state `own` answers a learner that hears nothing. Any other answer
/// would take the place of its own report.
#[must_use]
pub fn has_news(own: &Vote, asked: &Vote) -> bool {
    own.state == ServerState::Looking || own.peer_epoch > asked.peer_epoch
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::{Epoch, Zxid};
    use crate::zab::testing::joint;

    /// Server 1 of five follows server 5. A letter for each of the servers 2 to 4: `n` hears nothing, `o`
    /// said so long ago, `e` said so of an earlier epoch, `f` follows, `l` looks, `r` has a later leader.
    fn verdict(others: &str) -> Option<Silence> {
        let vote =
            |state, epoch| Vote { state, ..Vote::looking(ServerId(5), Zxid(7), 1, Epoch(epoch)) };
        let report = |letter| VoterReport {
            at_ms: ElapsedMs(if letter == 'o' { 0 } else { 900 }),
            vote: match letter {
                'l' => vote(ServerState::Looking, 3),
                'e' => vote(ServerState::Following, 2),
                'r' => vote(ServerState::Following, 4),
                _ => vote(ServerState::Following, 3),
            },
            hears_nothing: "noe".contains(letter),
        };
        let reports = (2..).map(ServerId).zip(others.chars().map(report)).collect();
        let own = vote(ServerState::Following, 3);
        judge((ServerId(1), &own), &reports, &joint(&[1, 2, 3, 4, 5]), ElapsedMs(1000))
    }

    #[test]
    fn a_learner_leaves_only_with_a_quorum_or_for_a_later_leader() {
        for stays in ["", "nff", "lff", "nof", "nef"] {
            assert_eq!(verdict(stays), None, "{stays}");
        }
        for leaves in ["nnf", "nl", "fll"] {
            assert_eq!(verdict(leaves), Some(Silence::ToQuorum), "{leaves}");
        }
        assert_eq!(verdict("fr"), Some(Silence::Replaced(ServerId(3))));
    }
}
