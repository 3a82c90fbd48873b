//! The rules of Java's election, one by one, without any of our additions.
//!
//! Server 2 of five has the epoch 1 and the zxid 5, and has just begun the round 1.

use super::ElectionAction::{Broadcast, Decided, Reconnect, SetTimer};
use super::ServerState::{Following, Leading, Looking, Observing};
use super::*;
use crate::zab::testing::{observers_and_voters, voters};

const OWN: OwnHistory = OwnHistory {
    has_lost_logs: false,
    epoch_in_file: Epoch(0),
    learner_type: LearnerType::Participant,
    last_logged_zxid: Zxid(5),
    current_epoch: Epoch(1),
};
/// Unlike the default, it differs from the wait for a better vote.
const TIMEOUT: ElectionAction = SetTimer { after_ms: 300 };
const FINALIZE: ElectionAction = SetTimer { after_ms: FINALIZE_WAIT_MS };

/// For the tests of our additions.
impl Rounds {
    pub(crate) fn after_round(self, logical_clock: i64) -> Rounds {
        Rounds { logical_clock, ..self }
    }

    pub(crate) fn out_of_election(&self) -> &Votes {
        &self.out_of_election
    }
}

struct Server {
    rounds: Rounds,
    view: ElectionView,
}

fn server_of(membership: Membership, own: OwnHistory) -> Server {
    let view = ElectionView { membership: Arc::new(membership), oracle: OracleSays::Nothing };
    let mut rounds = Rounds::new(ServerId(2), 300, 1000);
    rounds.look_for_leader(&view, own);
    Server { rounds, view }
}

fn five() -> Membership {
    Membership::new(ServerId(2), observers_and_voters(&[6], &[1, 2, 3, 4, 5]))
}

fn server() -> Server {
    server_of(five(), OWN)
}

/// A vote in the round 1 for a server with the same history as ours.
fn vote_for(id: i64) -> Vote {
    Vote::looking(ServerId(id), Zxid(5), 1, Epoch(1))
}

fn in_round(election_epoch: i64, vote: Vote) -> Vote {
    Vote { election_epoch, ..vote }
}

fn decided(vote: Vote, state: ServerState) -> [ElectionAction; 1] {
    [Decided { vote, state, answer: BTreeSet::new() }]
}

impl Server {
    /// Returns the actions after the last of these senders.
    fn hears(&mut self, senders: &[i64], state: ServerState, vote: Vote) -> &[ElectionAction] {
        for sid in senders.iter().copied().map(ServerId) {
            self.rounds.finish_event();
            let vote = Vote { state, version: 2, ..vote };
            self.rounds.on_notification(&self.view, Notification { sid, vote });
        }
        &self.rounds.actions
    }

    fn times_out(&mut self, has_delivered: bool) -> &[ElectionAction] {
        self.rounds.finish_event();
        self.rounds.on_timeout(&self.view, has_delivered);
        &self.rounds.actions
    }
}

#[test]
fn each_election_begins_a_new_round_with_a_vote_for_oneself() {
    let Server { mut rounds, view } = server();
    rounds.look_for_leader(&view, OWN);
    let second = in_round(2, vote_for(2));
    assert_eq!(rounds.actions, [Broadcast(vote_for(2)), TIMEOUT, Broadcast(second), TIMEOUT]);
}

#[test]
fn a_timeout_repeats_the_vote_and_doubles_up_to_its_limit() {
    let mut server = server();
    for after_ms in [600, 1000, 1000] {
        assert_eq!(server.times_out(true), [Broadcast(vote_for(2)), SetTimer { after_ms }]);
    }
}

#[test]
fn a_server_that_has_delivered_nothing_connects_instead() {
    assert_eq!(server().times_out(false), [Reconnect, SetTimer { after_ms: 600 }]);
}

#[test]
fn a_better_vote_is_adopted_by_epoch_then_zxid_then_id() {
    for (id, zxid, epoch) in [(1, 4, 2), (1, 6, 1), (3, 5, 1)] {
        let vote = Vote::looking(ServerId(id), Zxid(zxid), 1, Epoch(epoch));
        assert_eq!(server().hears(&[id], Looking, vote), [Broadcast(vote), TIMEOUT]);
    }
}

#[test]
fn a_worse_vote_gets_no_answer() {
    for (id, zxid, epoch) in [(3, 6, 0), (3, 4, 1), (1, 5, 1)] {
        let vote = Vote::looking(ServerId(id), Zxid(zxid), 1, Epoch(epoch));
        assert_eq!(server().hears(&[id], Looking, vote), [TIMEOUT]);
    }
}

#[test]
fn a_later_round_drops_the_proposal_and_the_votes_so_far() {
    for (other, chosen) in [(1, 2), (3, 3)] {
        let mut server = server();
        server.hears(&[5], Looking, vote_for(5));
        let actions = server.hears(&[other], Looking, in_round(7, vote_for(other)));
        assert_eq!(actions, [Broadcast(in_round(7, vote_for(chosen))), TIMEOUT]);
        assert!(!server.rounds.recvset.contains_key(&ServerId(5)));
    }
}

#[test]
fn an_earlier_round_does_not_count() {
    assert_eq!(server().hears(&[3, 4, 5], Looking, in_round(0, vote_for(5))), [TIMEOUT]);
}

#[test]
fn only_voters_choose_and_are_chosen() {
    assert_eq!(server().hears(&[6], Looking, vote_for(5)), [TIMEOUT]);
    assert_eq!(server().hears(&[5], Looking, vote_for(6)), [TIMEOUT]);
    assert_eq!(server().hears(&[5], Observing, vote_for(5)), [TIMEOUT]);
}

#[test]
fn a_server_without_a_database_neither_chooses_nor_is_chosen() {
    let mut without = server_of(five(), OwnHistory { last_logged_zxid: Zxid::NONE, ..OWN });
    assert_eq!(without.hears(&[5], Looking, vote_for(5)), [TIMEOUT]);
    let vote = Vote::looking(ServerId(5), Zxid::NONE, 1, Epoch(9));
    assert_eq!(server().hears(&[5], Looking, vote), [TIMEOUT]);
}

#[test]
fn a_quorum_decides_after_the_wait_for_a_better_vote() {
    for (winner, state) in [(2, Leading), (3, Following)] {
        let (mut server, vote) = (server(), vote_for(winner));
        assert_eq!(server.hears(&[3, 3], Looking, vote), [TIMEOUT], "a voter counts once");
        assert_eq!(server.hears(&[1], Looking, vote), [FINALIZE]);
        assert_eq!(server.hears(&[4, 5], Looking, vote), [FINALIZE], "even if all agree");
        assert_eq!(server.times_out(true), decided(vote, state));
    }
}

#[test]
fn a_better_vote_ends_that_wait() {
    let mut server = server();
    server.hears(&[1, 3], Looking, vote_for(3));
    assert_eq!(server.hears(&[5], Looking, vote_for(5)), [Broadcast(vote_for(5)), TIMEOUT]);
}

#[test]
fn a_pending_configuration_needs_its_quorum_too() {
    let mut server = server_of(five().saw(voters(&[2, 6], Zxid(1))), OWN);
    assert_eq!(server.hears(&[1, 3], Looking, vote_for(2)), [TIMEOUT]);
    assert_eq!(server.hears(&[6], Looking, vote_for(2)), [FINALIZE]);
}

#[test]
fn a_leader_of_any_round_is_joined_if_a_quorum_follows_and_it_says_that_it_leads() {
    for round in [0, 1, 7] {
        let vote = in_round(round, vote_for(1));
        assert_eq!(server().hears(&[1], Leading, vote), [TIMEOUT]);
        let mut server = server();
        assert_eq!(server.hears(&[3, 4, 5], Following, vote), [TIMEOUT], "it may have crashed");
        assert_eq!(server.hears(&[1], Leading, vote), decided(vote, Following));
        assert_eq!(server.rounds.logical_clock, round);
    }
}

#[test]
fn in_the_same_round_looking_servers_count_for_that_quorum() {
    let mut server = server();
    server.hears(&[1], Looking, vote_for(3));
    assert_eq!(server.hears(&[3], Leading, vote_for(3)), decided(vote_for(3), Following));
}

#[test]
fn followers_make_this_server_their_leader_only_in_its_own_round() {
    assert_eq!(server().hears(&[1, 3], Following, vote_for(2)), decided(vote_for(2), Leading));
    assert_eq!(server().hears(&[1, 3, 4], Following, in_round(0, vote_for(2))), [TIMEOUT]);
}

#[test]
fn an_observer_proposes_nobody_and_observes() {
    let membership = Membership::new(ServerId(2), observers_and_voters(&[2], &[1]));
    let mut server =
        server_of(membership, OwnHistory { learner_type: LearnerType::Observer, ..OWN });
    assert_eq!(server.rounds.proposal.id, ServerId::NONE);
    assert_eq!(server.hears(&[1], Leading, vote_for(1)), decided(vote_for(1), Observing));
}

#[test]
fn a_server_that_the_oracle_stops_follows_a_leader_without_a_quorum() {
    let mut server = server_of(Membership::new(ServerId(2), voters(&[1, 2], Zxid(0))), OWN);
    assert_eq!(server.hears(&[1], Leading, vote_for(1)), [TIMEOUT]);
    server.view.oracle = OracleSays::Stop;
    assert_eq!(server.hears(&[1], Leading, vote_for(1)), decided(vote_for(1), Following));
}

#[test]
fn each_broken_invariant_is_noticed_at_the_end_of_the_event() {
    let check = |expected: &str, damage: fn(&mut Rounds)| {
        let mut server = server();
        server.hears(&[1, 3], Looking, vote_for(3));
        let mut rounds = server.rounds;
        rounds.finish_event();
        damage(&mut rounds);
        let panic = std::panic::catch_unwind(move || rounds.finish_event()).expect_err(expected);
        let formatted = panic.downcast_ref::<String>().map(String::as_str);
        let message = formatted.or(panic.downcast_ref::<&str>().copied()).unwrap();
        assert!(message.contains(expected), "{message}");
    };
    check("only votes of this round", |rounds| rounds.logical_clock += 1);
    check("has a leader", |rounds| rounds.out_of_election = rounds.recvset.clone());
    check("follows a vote", |rounds| rounds.recvset.clear());
    check("each supporter", |rounds| rounds.vote_set.extend([ServerId(5)]));
    check("within its limits", |rounds| rounds.limit_timeout(0));
    check("the present vote", |rounds| rounds.actions.push(Broadcast(vote_for(2))));
    check("no action follows", |rounds| {
        rounds.decide_now();
        rounds.answer(ServerId(1));
    });
    check("ends with its decision", |rounds| {
        rounds.decide_now();
        rounds.phase = Phase::Looking;
    });
}
