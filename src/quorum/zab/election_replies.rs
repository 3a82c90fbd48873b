//! Handles notifications before the election sees them, and answers servers that are not looking or
//! are in another round (Java: the rules in `Messenger.WorkerReceiver`).

use super::election::Notification;
use super::membership::Membership;
use super::vote::{Candidate, ServerState, Vote};
use crate::proto::{ServerId, Zxid};
use crate::verifier::QuorumVerifier;

/// This server's state when a notification arrives.
#[derive(Debug, Clone, Copy)]
pub struct OwnElectionState {
    /// The role.
    pub state: ServerState,
    /// Its vote outside of elections.
    pub current_vote: Vote,
    /// The number of its round.
    pub clock: i64,
    /// Its proposal in that round.
    pub proposal: Candidate,
}

/// A voter that looks for a leader, while this server does not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LookingVoter {
    /// The voter.
    pub sid: ServerId,
    /// It looks in a later round than the one that elected our leader. It returns to this leader
    /// only if a quorum follows it.
    pub has_left: bool,
}

/// The reaction to a notification. Send the answer before any other message of ours.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Reaction {
    /// Report this voter to the leader.
    pub report_looking: Option<LookingVoter>,
    /// Pass it to the running election.
    pub deliver: Option<Notification>,
    /// Send this to the sender.
    pub answer: Option<Vote>,
}

/// The reaction to a notification of `sid`. `state` is the sender's, `None` if it is unknown.
/// `vote` has the rest. `config` is the sender's configuration, if it has sent one.
///
/// Deliberate difference: of two servers that do not know each other as voters, Java's answer each
/// other's answers for ever. Here only a voter, a follower, or a server with a newer configuration
/// answers a non-voter. And this server does not tell its round to a server whose newer configuration
/// leaves it out: the other one would not count the vote, but answer it.
#[must_use]
pub fn react(
    membership: &Membership,
    own: &OwnElectionState,
    sid: ServerId,
    state: Option<ServerState>,
    vote: Vote,
    config: Option<&QuorumVerifier>,
) -> Reaction {
    let own_version = membership.committed().version();
    let config_version = config.map_or(Zxid(0), QuorumVerifier::version);
    if !membership.is_voter(sid) {
        // A joiner follows without a vote. The sender may know a pending configuration that needs both.
        let is_asked =
            membership.is_voter(membership.my_id()) || own.state == ServerState::Following;
        let has_news = own_version > config_version || (own_version == config_version && is_asked);
        if !has_news || state.is_some_and(|state| state != ServerState::Looking) {
            return Reaction::default();
        }
        // Observers only want to know the leader.
        let answer = Vote { election_epoch: own.clock, state: own.state, ..own.current_vote };
        return Reaction { answer: Some(answer), ..Reaction::default() };
    }
    let Some(state) = state else { return Reaction::default() };
    let is_sender_looking = state == ServerState::Looking;
    if own.state == ServerState::Looking {
        let is_lagging = is_sender_looking && vote.election_epoch < own.clock;
        let is_left_out = config_version > own_version
            && config.is_some_and(|config| !config.is_voter(membership.my_id()));

        return Reaction {
            deliver: Some(Notification { sid, vote: Vote { state, ..vote } }),
            answer: (is_lagging && !is_left_out).then(|| own.proposal.vote_in(own.clock)),
            ..Reaction::default()
        };
    }
    let round = own.current_vote.election_epoch;
    let report = LookingVoter { sid, has_left: vote.election_epoch > round };
    // It will not connect, no more than one that looks.
    let has_other_leader = own.state == ServerState::Leading
        && matches!(state, ServerState::Following | ServerState::Leading)
        && vote.id != own.current_vote.id;
    let astray = LookingVoter { sid, has_left: false };
    Reaction {
        report_looking: is_sender_looking.then_some(report).or(has_other_leader.then_some(astray)),
        deliver: None,
        answer: is_sender_looking.then_some(Vote { state: own.state, ..own.current_vote }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::Epoch;
    use crate::verifier::VerifierOptions;

    fn config(version: i64) -> QuorumVerifier {
        let text = "server.1=h:1:2\nserver.2=h:1:2\nserver.3=h:1:2\nserver.4=h:1:2:observer";
        let options = VerifierOptions::default();
        QuorumVerifier::from_config_text(text, &options).unwrap().with_version(Zxid(version))
    }

    fn own_state(state: ServerState) -> OwnElectionState {
        OwnElectionState {
            state,
            current_vote: Vote::looking(ServerId(1), Zxid(5), 3, Epoch(2)),
            clock: 7,
            proposal: Candidate { id: ServerId(2), zxid: Zxid(6), peer_epoch: Epoch(1) },
        }
    }

    fn check(own: ServerState, sid: i64, round: i64, state: Option<ServerState>, expected: &str) {
        check_vote(own, sid, Vote::looking(ServerId(3), Zxid(9), round, Epoch(1)), state, expected);
    }

    fn check_vote(
        own: ServerState,
        sid: i64,
        vote: Vote,
        state: Option<ServerState>,
        expected: &str,
    ) {
        let membership = Membership::new(ServerId(1), config(0));
        let reaction = react(&membership, &own_state(own), ServerId(sid), state, vote, None);
        let mut actual = Vec::new();
        if let Some(voter) = reaction.report_looking {
            assert_eq!(voter.sid, ServerId(sid));
            actual.push(if voter.has_left { "has left" } else { "report" }.to_owned());
        }
        if let Some(notification) = reaction.deliver {
            actual.push(format!("deliver {} {}", notification.vote, notification.vote.state));
        }
        if let Some(vote) = reaction.answer {
            actual.push(format!("answer {vote} round {} {}", vote.election_epoch, vote.state));
        }
        assert_eq!(actual.join(", "), expected);
    }

    #[test]
    fn who_is_not_looking_tells_the_looking_its_leader() {
        use ServerState::{Following, Leading, Looking, Observing};
        check(Following, 2, 3, Some(Looking), "report, answer (1, 5, 2) round 3 FOLLOWING");
        check(Leading, 2, 3, Some(Looking), "report, answer (1, 5, 2) round 3 LEADING");
        check(Leading, 2, 2, Some(Looking), "report, answer (1, 5, 2) round 3 LEADING");
        check(Leading, 2, 4, Some(Looking), "has left, answer (1, 5, 2) round 3 LEADING");
        check(Leading, 2, 4, Some(Following), "report");
        check_vote(Leading, 2, own_state(Leading).current_vote, Some(Following), "");
        check(Observing, 2, 9, Some(Following), "");
        check(Leading, 2, 9, Some(Leading), "report");
        check(Leading, 2, 9, None, "");
    }

    #[test]
    fn a_leader_that_a_reconfiguration_has_chosen_answers_with_that_vote() {
        let designated = Vote::designated(ServerId(1), Zxid(5));
        let own = OwnElectionState { current_vote: designated, ..own_state(ServerState::Leading) };
        let membership = Membership::new(ServerId(1), config(0));
        let vote = Vote::looking(ServerId(3), Zxid(9), 4, Epoch(2));
        let reaction =
            react(&membership, &own, ServerId(2), Some(ServerState::Looking), vote, None);
        let sid = ServerId(2);
        let report = LookingVoter { sid, has_left: true };
        assert_eq!(reaction.report_looking, Some(report));
        assert_eq!(reaction.answer, Some(Vote { state: ServerState::Leading, ..designated }));
    }

    #[test]
    fn a_looking_server_answers_only_lagging_ones() {
        use ServerState::{Following, Looking};
        check(Looking, 2, 7, Some(Looking), "deliver (3, 9, 1) LOOKING");
        check(Looking, 2, 8, Some(Looking), "deliver (3, 9, 1) LOOKING");
        check(
            Looking,
            2,
            6,
            Some(Looking),
            "deliver (3, 9, 1) LOOKING, answer (2, 6, 1) round 7 LOOKING",
        );
        check(Looking, 2, 6, Some(Following), "deliver (3, 9, 1) FOLLOWING");
        check(Looking, 2, 6, None, "");
    }

    #[test]
    fn who_has_no_vote_is_answered_and_not_counted() {
        use ServerState::{Following, Looking, Observing};
        check(Following, 4, 1, Some(Looking), "answer (1, 5, 2) round 7 FOLLOWING");
        check(Looking, 4, 1, Some(Looking), "answer (1, 5, 2) round 7 LOOKING");
        check(Looking, 9, 1, None, "answer (1, 5, 2) round 7 LOOKING");
        check(Looking, -3, 1, Some(Observing), "");
    }

    #[test]
    fn of_two_non_members_only_one_answers() {
        let answers = |my_id: i64, own_version: i64, config_version: i64| {
            let membership = Membership::new(ServerId(my_id), config(own_version));
            let own = own_state(ServerState::Looking);
            let (state, vote) = (Some(ServerState::Looking), own.current_vote);
            let theirs = config(config_version);
            react(&membership, &own, ServerId(9), state, vote, Some(&theirs)).answer.is_some()
        };
        assert!(answers(1, 5, 5) && answers(1, 5, 4) && !answers(1, 5, 6));
        assert!(!answers(4, 5, 5) && answers(4, 5, 4) && !answers(4, 5, 6));
    }

    #[test]
    fn a_joiner_that_follows_tells_an_observer_its_leader() {
        let answers = |own: ServerState, sender: ServerState| {
            let membership = Membership::new(ServerId(9), config(5));
            let own = own_state(own);
            let (vote, theirs) = (own.current_vote, config(5));
            react(&membership, &own, ServerId(4), Some(sender), vote, Some(&theirs))
                .answer
                .is_some()
        };
        use ServerState::{Following, Looking};
        assert!(answers(Following, Looking));
        // Each of these answers could be answered again, for ever.
        assert!(!answers(Looking, Looking) && !answers(Following, Following));
    }

    #[test]
    fn a_server_whose_newer_configuration_leaves_us_out_is_not_told_our_round() {
        let answers = |my_id: i64, version: i64| {
            let membership = Membership::new(ServerId(my_id), config(5));
            let own = own_state(ServerState::Looking);
            let lagging = Vote::looking(ServerId(3), Zxid(9), own.clock - 1, Epoch(1));
            let (sid, state, theirs) = (ServerId(2), Some(ServerState::Looking), config(version));
            react(&membership, &own, sid, state, lagging, Some(&theirs)).answer.is_some()
        };
        assert!(answers(1, 6) && answers(1, 5) && answers(4, 5) && answers(4, 4));
        assert!(!answers(4, 6), "it has no vote there");
    }
}
