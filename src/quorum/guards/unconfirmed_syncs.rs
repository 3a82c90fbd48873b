//! Holds the answers to syncs until a quorum has confirmed that this server still leads.
//!
//! A leader that was paused or cut off may not know that it has been replaced. Java's answers a sync
//! all the same, and the read after it misses what the new leader has committed. Here the leader sends
//! a probe to its followers after the sync has come. A server leaves its leader before it accepts a
//! newer epoch, and never returns. So if a quorum answers, no newer leader had a quorum when the sync
//! came. That holds after a hand-over too, since the successor needs a quorum of the same members.
//!
//! The commit of a proposal that was made after the sync proves the same. The sync must be answered
//! before that commit anyway: the write may be the next request of its session, and a server matches
//! commits only with the oldest request of a session. So no commit ever waits for a sync.
//!
//! Syncs take their numbers from the sequence of connections and probes
//! ([`ack_connections`](super::ack_connections)), so a probe serves all syncs with lower numbers.
//! They are answered in the order of their arrival, because a SYNC packet does not name its request.

use std::collections::VecDeque;

use super::ack_connections::AckConnections;
use crate::proto::ServerId;
use crate::verifier::OracleSays;
use crate::zab::JointQuorum;

/// A sync that has reached the leader.
pub struct NumberedSync<S> {
    /// Lower than the number of every probe that leaves later, and higher than all others.
    pub number: u64,
    /// Who waits for the answer.
    pub from: S,
}

/// The syncs, or other answers, that lack only the confirmation.
pub struct UnconfirmedSyncs<S> {
    leader: ServerId,
    /// In the order of their arrival.
    waiting: VecDeque<NumberedSync<S>>,
    /// The last probe for which the oracle has replaced the follower; 0 if there was none.
    oracle_answered: u64,
}

impl<S> UnconfirmedSyncs<S> {
    /// For the server `leader`, which counts without a probe.
    pub fn new(leader: ServerId) -> UnconfirmedSyncs<S> {
        UnconfirmedSyncs { leader, waiting: VecDeque::new(), oracle_answered: 0 }
    }

    /// The number of syncs that wait here.
    pub fn count(&self) -> usize {
        self.waiting.len()
    }

    /// Whether no sync waits here.
    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Adds an answer. For a sync, everything that was proposed before it must be committed.
    pub fn push(&mut self, sync: NumberedSync<S>) {
        self.waiting.push_back(sync);
    }

    /// Notes what the oracle has said after `probe` got its number. An answer for an earlier probe
    /// is as stale as that of a follower.
    pub fn oracle_answered(&mut self, probe: u64, oracle: OracleSays) {
        if oracle == OracleSays::GoOn {
            self.oracle_answered = self.oracle_answered.max(probe);
        }
    }

    /// Takes the syncs to answer before the next commit: all, since that proposal is younger.
    pub fn take_before_commit(&mut self) -> Vec<S> {
        self.waiting.drain(..).map(|sync| sync.from).collect()
    }

    /// Takes the syncs after which the quorums of `rule` have answered a probe.
    pub fn take_confirmed(&mut self, rule: &JointQuorum, followers: &AckConnections) -> Vec<S> {
        let is_confirmed = |sync: &&NumberedSync<S>| {
            let has_oracle = self.oracle_answered > sync.number;
            let oracle = if has_oracle { OracleSays::GoOn } else { OracleSays::Nothing };
            rule.has_quorum(followers.answered_after(sync.number).chain([&self.leader]), oracle)
        };
        let count = self.waiting.iter().take_while(is_confirmed).count();
        self.waiting.drain(..count).map(|sync| sync.from).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::proto::Zxid;
    use crate::verifier::{QuorumVerifier, VerifierOptions};
    use crate::zab::testing::{joint, observers_and_voters, voters};

    const NONE: [u64; 0] = [];

    /// Server 1 leads, and has syncs with these numbers.
    fn waiting(numbers: &[u64]) -> UnconfirmedSyncs<u64> {
        let mut syncs = UnconfirmedSyncs::new(ServerId(1));
        numbers.iter().for_each(|&number| syncs.push(NumberedSync { number, from: number }));
        syncs
    }

    /// Each server follows over the connection with its id, and has answered this probe.
    fn answers(probes: &[(i64, u64)]) -> AckConnections {
        let mut followers = AckConnections::default();
        for &(sid, probe) in probes {
            followers.follows(ServerId(sid), sid as u64, 0, 0);
            followers.answered(ServerId(sid), sid as u64, probe);
        }
        followers
    }

    /// Servers 1 to `count`, and further lines.
    fn rule_of(count: i64, lines: &str, options: &VerifierOptions) -> JointQuorum {
        let text: String = (1..=count).map(|id| format!("server.{id}=h{id}:1:2\n")).collect();
        let config = QuorumVerifier::from_config_text(&(text + lines), options).unwrap();
        JointQuorum::new(Arc::new(config))
    }

    #[test]
    fn a_probe_confirms_all_earlier_syncs_and_no_later_one() {
        let (mut syncs, rule) = (waiting(&[10, 11, 13]), joint(&[1, 2, 3, 4, 5]));
        assert_eq!(syncs.take_confirmed(&rule, &answers(&[(2, 9), (3, 9), (4, 14)])), NONE);
        assert_eq!(syncs.take_confirmed(&rule, &answers(&[(2, 12), (4, 14)])), [10, 11]);
        assert_eq!(syncs.take_confirmed(&rule, &answers(&[(2, 14), (4, 14)])), [13]);
        assert!(syncs.is_empty());
    }

    #[test]
    fn a_later_commit_confirms_all() {
        let mut syncs = waiting(&[10, 11]);
        assert_eq!(syncs.take_before_commit(), [10, 11]);
        assert!(syncs.is_empty());
    }

    #[test]
    fn only_voters_count_and_only_over_their_ack_connections() {
        let (mut syncs, rule) =
            (waiting(&[10]), JointQuorum::new(observers_and_voters(&[4], &[1, 2, 3])));
        let mut followers = answers(&[(2, 0), (4, 11), (9, 11)]);
        // Somebody else uses the id 2, and 3 still gets its history.
        followers.answered(ServerId(2), 7, 11);
        followers.starts(ServerId(3), 3);
        followers.answered(ServerId(3), 3, 11);
        assert_eq!(syncs.take_confirmed(&rule, &followers), NONE);
        followers.answered(ServerId(2), 2, 11);
        assert_eq!(syncs.take_confirmed(&rule, &followers), [10]);
    }

    #[test]
    fn a_pending_configuration_needs_its_own_quorum() {
        let mut syncs = waiting(&[10]);
        let rule = joint(&[1, 2, 3]).with_last_seen(&voters(&[3, 4, 5], Zxid(7)));
        assert_eq!(syncs.take_confirmed(&rule, &answers(&[(2, 11), (4, 11)])), NONE);
        assert_eq!(syncs.take_confirmed(&rule, &answers(&[(4, 11), (5, 11)])), NONE);
        assert_eq!(syncs.take_confirmed(&rule, &answers(&[(3, 11), (4, 11)])), [10]);
    }

    #[test]
    fn a_leader_that_is_a_quorum_needs_no_answer() {
        let weights = "group.1=1:2:3\nweight.1=3\nweight.2=1\nweight.3=1\n";
        for rule in [joint(&[1]), rule_of(3, weights, &VerifierOptions::default())] {
            assert_eq!(waiting(&[10]).take_confirmed(&rule, &answers(&[])), [10]);
        }
        assert_eq!(waiting(&[10]).take_confirmed(&joint(&[2]), &answers(&[])), NONE);
    }

    #[test]
    fn the_oracle_confirms_only_syncs_that_came_before_it_was_read() {
        let rule =
            rule_of(2, "", &VerifierOptions { has_oracle: true, ..VerifierOptions::default() });
        let mut syncs = waiting(&[10, 13]);
        syncs.oracle_answered(11, OracleSays::Stop);
        assert_eq!(syncs.take_confirmed(&rule, &answers(&[])), NONE);
        syncs.oracle_answered(12, OracleSays::GoOn);
        assert_eq!(syncs.take_confirmed(&rule, &answers(&[])), [10]);
    }
}
