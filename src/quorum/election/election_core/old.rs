//! The election before it was split, for the test of equal actions.
#![allow(dead_code, unreachable_pub)]

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use crate::common::config::LearnerType;
use crate::failover::avoided::Avoided;
pub use crate::failover::avoided::Unreached;
use crate::guards::election::EMPTY_VOTER_ASK_MS;
use crate::guards::known_histories::{VoterHistory, history_end};
use crate::proto::{Epoch, ServerId, Zxid};
use crate::verifier::OracleSays;
use crate::zab::JointQuorum;
use crate::zab::Membership;
use crate::zab::election::FINALIZE_WAIT_MS;
use crate::zab::{Candidate, ServerState, Vote, total_order_predicate as supersedes};

/// The number of timeouts after which a server that yields stands for election.
const YIELD_TIMEOUTS: u8 = 2;
/// The number of timeouts after which a server with Java's timing answers worse votes too.
const JAVA_TIMEOUTS: u8 = 3;
/// A voter that still follows this server after so many timeouts cannot reach its quorum port. It would
/// have given up by then if its connections were refused.
const UNREACHED_TIMEOUTS: u8 = 4;

/// The rules for counting votes, as of one event.
#[derive(Debug, Clone)]
pub struct ElectionView {
    /// The quorums that decide.
    pub membership: Arc<Membership>,
    /// The oracle's answer, which can let one of two voters go on alone.
    pub oracle: OracleSays,
    /// For a server that has never had a leader: the other voters that may have data.
    pub histories: Vec<VoterHistory>,
}

impl ElectionView {
    fn has_quorum(&self, sids: &BTreeSet<ServerId>) -> bool {
        self.membership.quorum().has_quorum(sids, self.oracle)
    }

    /// Whether a quorum of the active configuration agrees.
    fn is_followed_by(&self, sids: &BTreeSet<ServerId>) -> bool {
        JointQuorum::new(Arc::clone(self.membership.committed())).has_quorum(sids, self.oracle)
    }

    /// Java: `totalOrderPredicate`.
    fn supersedes(&self, new: &Candidate, current: &Candidate) -> bool {
        supersedes(self.membership.weighing(new.id), new, current)
    }
}

/// A server's own data for an election.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct OwnHistory {
    /// Whether it votes.
    pub learner_type: LearnerType,
    /// The last zxid in its log; -1 if its data is missing, so that it may not choose.
    pub last_logged_zxid: Zxid,
    /// The content of `currentEpoch`.
    pub current_epoch: Epoch,
    /// The last transaction that it has served; `None` if it does not know what is committed.
    pub committed: Option<Zxid>,
    /// Whether it has led or followed a serving quorum since it started, so that this election is a
    /// fail-over.
    pub has_served: bool,
    /// Whether servers with the same history should win against this one.
    pub yields: bool,
    /// The winners that this server could not reach since it last served.
    pub avoids: Unreached,
    /// A leader that a quorum has just found silent. Nobody waits for its vote.
    pub silent: Option<ServerId>,
}

/// Another server's vote, with its state at that time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Notification {
    /// The sender.
    pub sid: ServerId,
    /// The vote, with its round and state.
    pub vote: Vote,
}

/// The input of an election.
#[derive(Debug, Clone, Copy)]
pub enum ElectionEvent {
    /// The server starts to look for a leader.
    Start(OwnHistory),
    /// A notification from a voter.
    Notification(Notification),
    /// This server has stopped: it was connected, and now refuses connections.
    Lost(ServerId),
    /// The timer ran out.
    Timeout {
        /// Whether some server has received all messages (Java: `haveDelivered`).
        has_delivered: bool,
    },
}

/// The output of an election. Carry out the actions in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ElectionAction {
    /// Send this vote to all other voters.
    Broadcast(Vote),
    /// Send this vote to a voter that may not have seen it.
    Answer {
        /// The voter.
        sid: ServerId,
        vote: Vote,
    },
    /// No message could be sent. Connect to all servers with waiting messages.
    Reconnect,
    /// Wait this long for the next notification. This replaces the last timer.
    SetTimer {
        /// The time from now.
        after_ms: u64,
    },
    /// The election is over. Votes to the servers in `answer` have the new state.
    Decided {
        /// The leader.
        vote: Vote,
        /// This server's new role.
        state: ServerState,
        /// Servers that may not know the outcome. Tell them.
        answer: BTreeSet<ServerId>,
    },
}

/// For traces.
impl fmt::Display for ElectionAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Broadcast(vote) => write!(f, "broadcast {vote} round {}", vote.election_epoch),
            Self::Answer { sid, vote } => {
                write!(f, "answer {sid} {vote} round {}", vote.election_epoch)
            }
            Self::Reconnect => write!(f, "reconnect"),
            Self::SetTimer { after_ms } => write!(f, "timer {after_ms}"),
            Self::Decided { vote, state, answer } => {
                write!(f, "decided {vote} round {}: {state}", vote.election_epoch)?;
                answer.iter().try_for_each(|sid| write!(f, ", answer {sid}"))
            }
        }
    }
}

/// The servers whose `votes` agree with `vote` (Java: `getVoteTracker`).
fn agreeing(votes: &BTreeMap<ServerId, Vote>, vote: &Vote) -> BTreeSet<ServerId> {
    votes.iter().filter(|(_, other)| vote.agrees_with(other)).map(|(sid, _)| *sid).collect()
}

/// Whether `sid` says with `vote` that it leads, and matches the `proposal`.
fn is_leaders_own_vote(sid: ServerId, vote: &Vote, proposal: &Candidate) -> bool {
    vote.state == ServerState::Leading && sid == vote.id && vote.candidate() == *proposal
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Phase {
    /// Not in an election.
    Idle,
    /// No quorum yet.
    Looking,
    /// There is a quorum. The timer is the wait for a better vote.
    Finalizing {
        /// The senders of notifications that no longer counted.
        late: BTreeSet<ServerId>,
    },
}

/// The elections of a server.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ElectionCore {
    my_id: ServerId,
    min_interval_ms: u64,
    max_interval_ms: u64,
    history: OwnHistory,
    /// The number of the round (Java: `logicalclock`). It never decreases, except to join an
    /// ensemble with an older round.
    clock: i64,
    proposal: Candidate,
    phase: Phase,
    interval_ms: u64,
    /// The votes of this round.
    received: BTreeMap<ServerId, Vote>,
    /// The votes of servers that are not looking, of any round.
    out_of_election: BTreeMap<ServerId, Vote>,
    /// The servers that agreed with the proposal at the last count.
    agreeing: BTreeSet<ServerId>,
    /// In a fail-over: the servers that have stopped and not been heard of since. Nobody waits for
    /// their votes.
    lost: BTreeSet<ServerId>,
    /// The timeouts for which this server still yields.
    yield_timeouts: u8,
    /// While it yields: the voters that have less history.
    lagging: BTreeSet<ServerId>,
    /// The voters that have followed this server in vain since the last timeout.
    unreached_by: BTreeSet<ServerId>,
    avoided: Option<Avoided>,
    /// For a server without data: the votes that do not count while another voter may have more.
    deferred: BTreeMap<ServerId, Vote>,
    /// Whether it elects with Java's timing.
    is_java: bool,
}

const NO_CANDIDATE: Candidate =
    Candidate { id: ServerId(-1), zxid: Zxid::NONE, peer_epoch: Epoch(i64::MIN) };

impl ElectionCore {
    /// Creates a server that has not looked for a leader yet. Timeouts for notifications start with
    /// `min` and double up to `max`. An interval of 0 or less counts as 1 ms.
    #[must_use]
    pub fn new(my_id: ServerId, min_interval_ms: i32, max_interval_ms: i32) -> Self {
        let positive = |ms: i32| u64::try_from(ms).unwrap_or_default().max(1);
        Self {
            my_id,
            min_interval_ms: positive(min_interval_ms),
            max_interval_ms: positive(max_interval_ms),
            history: OwnHistory {
                learner_type: LearnerType::Participant,
                last_logged_zxid: Zxid::NONE,
                current_epoch: Epoch(i64::MIN),
                has_served: false,
                committed: None,
                yields: false,
                avoids: Unreached::default(),
                silent: None,
            },
            clock: 0,
            proposal: NO_CANDIDATE,
            phase: Phase::Idle,
            interval_ms: 1,
            received: BTreeMap::new(),
            out_of_election: BTreeMap::new(),
            agreeing: BTreeSet::new(),
            lost: BTreeSet::new(),
            yield_timeouts: 0,
            lagging: BTreeSet::new(),
            unreached_by: BTreeSet::new(),
            avoided: None,
            deferred: BTreeMap::new(),
            is_java: false,
        }
    }

    /// Switches off the differences from Java that only make elections faster.
    #[must_use]
    pub const fn like_java(mut self) -> Self {
        self.is_java = true;
        self
    }

    /// The number of the round (Java: `getLogicalClock`).
    #[must_use]
    pub const fn clock(&self) -> i64 {
        self.clock
    }

    /// This server's proposal (Java: `getVote`).
    #[must_use]
    pub const fn proposal(&self) -> Candidate {
        self.proposal
    }

    /// The servers that agreed with the proposal at the last count.
    #[must_use]
    pub const fn agreeing(&self) -> &BTreeSet<ServerId> {
        &self.agreeing
    }

    /// Whether a quorum has voted for this server, which only waits for a better vote.
    #[must_use]
    pub fn is_about_to_lead(&self) -> bool {
        matches!(self.phase, Phase::Finalizing { .. }) && self.proposal.id == self.my_id
    }

    /// Handles an event. Carry out the actions in order. After [`ElectionAction::Decided`] only
    /// [`ElectionEvent::Start`] has an effect.
    pub fn on_event(&mut self, view: &ElectionView, event: ElectionEvent) -> Vec<ElectionAction> {
        let was_asking = self.phase == Phase::Looking && self.interval_ms <= EMPTY_VOTER_ASK_MS;
        let mut actions = self.handle(view, event);
        for (sid, vote) in self.deferred.clone() {
            if self.voter_with_more(view, &vote.candidate()).is_none() {
                let notification = Notification { sid, vote };
                actions.extend(self.handle(view, ElectionEvent::Notification(notification)));
            }
        }
        // A voter counts as silent only if it is asked, so notifications must not delay the timeout.
        if self.phase == Phase::Looking
            && self.own_zxid() == Zxid(0)
            && view.histories.iter().any(|it| !it.is_shown)
        {
            self.interval_ms = self.interval_ms.min(EMPTY_VOTER_ASK_MS);
            actions.retain(|action| !matches!(action, ElectionAction::SetTimer { .. }));
            if !was_asking
                || matches!(event, ElectionEvent::Start(_) | ElectionEvent::Timeout { .. })
            {
                self.set_looking_timer(&mut actions);
            }
        }
        actions
    }

    /// The voter for which this server withholds its vote from the best candidate.
    #[must_use]
    pub fn awaited_voter(&self, view: &ElectionView) -> Option<VoterHistory> {
        self.voter_with_more(view, &self.deferred.values().map(Vote::candidate).max()?)
    }

    fn handle(&mut self, view: &ElectionView, event: ElectionEvent) -> Vec<ElectionAction> {
        let mut actions = Vec::new();
        match event {
            ElectionEvent::Start(history) => self.start(view, history, &mut actions),
            _ if self.phase == Phase::Idle => {}
            ElectionEvent::Timeout { has_delivered } => {
                let waited_ms = self.interval_ms;
                self.timeout(view, has_delivered, &mut actions);
                self.end_avoidance_if_due(view, waited_ms, &mut actions);
            }
            ElectionEvent::Lost(sid) => {
                self.deferred.remove(&sid);
                if self.history.has_served {
                    self.lost.insert(sid);
                }
                if self.is_settled(view) {
                    self.decide_proposal(view, &mut actions);
                }
            }
            ElectionEvent::Notification(Notification { sid, vote }) => {
                self.deferred.remove(&sid);
                if self.is_for_lost_history(&vote) {
                    self.reject_vote_for_lost_history(view, sid, &vote, &mut actions);
                    return actions;
                }
                let lacks_data = vote.state == ServerState::Looking
                    && self.voter_with_more(view, &vote.candidate()).is_some();
                self.deferred.extend(lacks_data.then_some((sid, vote)));
                if lacks_data
                    || self.avoided.as_mut().is_some_and(|avoided| avoided.holds_back(sid, vote))
                {
                    self.withdraw_vote(view, sid);
                    self.out_of_election.remove(&sid);
                    self.join_round_of(view, sid, &vote, &mut actions);
                    return actions;
                }
                self.lost.remove(&sid);
                if vote.state == ServerState::Looking && !self.is_java {
                    self.out_of_election.remove(&sid);
                }
                self.notification(view, sid, &vote, &mut actions);
                self.revoke_vote_for_stale_candidate(view, &mut actions);
            }
        }
        actions
    }

    fn start(
        &mut self,
        view: &ElectionView,
        history: OwnHistory,
        actions: &mut Vec<ElectionAction>,
    ) {
        self.history = history;
        self.clock = self.clock.wrapping_add(1);
        self.phase = Phase::Looking;
        self.interval_ms = self.min_interval_ms;
        self.forget_votes();
        self.lost = history.silent.into_iter().collect();
        self.lagging.clear();
        self.unreached_by.clear();
        self.avoided = Avoided::new(history.avoids, self.my_id);
        let may_be_alone = view.has_quorum(&BTreeSet::from([self.my_id]));
        self.yield_timeouts = if history.yields && !may_be_alone { YIELD_TIMEOUTS } else { 0 };
        self.proposal = self.own_candidate(view);
        self.broadcast(view, actions);
        self.count_votes(view, actions);
        self.set_looking_timer(actions);
    }

    fn forget_votes(&mut self) {
        self.received.clear();
        self.out_of_election.clear();
        self.agreeing.clear();
        self.deferred.clear();
    }

    fn timeout(
        &mut self,
        view: &ElectionView,
        has_delivered: bool,
        actions: &mut Vec<ElectionAction>,
    ) {
        if let Phase::Finalizing { .. } = self.phase {
            return self.decide_proposal(view, actions);
        }
        self.unreached_by.clear();
        match self.yield_timeouts {
            0 => {}
            1 => self.stop_yielding(view, actions),
            _ => self.yield_timeouts -= 1,
        }
        self.interval_ms = self.interval_ms.saturating_mul(2).min(self.max_interval_ms);
        // With an oracle a quorum can emerge without any message.
        let has_waited = self.interval_ms != self.min_interval_ms;
        if view.membership.committed().has_oracle() && has_waited && self.has_quorum(view) {
            return self.decide_proposal(view, actions);
        }
        if has_delivered {
            self.broadcast(view, actions);
            self.count_votes(view, actions);
        } else {
            actions.push(ElectionAction::Reconnect);
        }
        self.set_looking_timer(actions);
    }

    fn notification(
        &mut self,
        view: &ElectionView,
        sid: ServerId,
        vote: &Vote,
        actions: &mut Vec<ElectionAction>,
    ) {
        if view.membership.is_voter(sid) && view.membership.is_voter(vote.id) {
            if let Phase::Finalizing { .. } = self.phase {
                let is_old = vote.state == ServerState::Looking && vote.election_epoch < self.clock;
                let has_other_leader = !self.is_java
                    && matches!(vote.state, ServerState::Following | ServerState::Leading)
                    && vote.id != self.proposal.id;
                if has_other_leader {
                    // Also if it is a better one: it may hang without followers, and answer for ever.
                    self.withdraw_vote(view, sid);
                } else if !is_old && view.supersedes(&vote.candidate(), &self.proposal) {
                    self.phase = Phase::Looking;
                } else {
                    return self.while_finalizing(view, sid, vote, actions);
                }
            }
            match vote.state {
                ServerState::Looking => self.looking(view, sid, vote, actions),
                ServerState::Following | ServerState::Leading => {
                    self.not_looking(view, sid, vote, actions);
                }
                ServerState::Observing => {}
            }
        } else {
            // A server that yields has to learn of another candidate before it stands after all.
            let yields = (vote.id, vote.state) == (ServerId::NONE, ServerState::Looking);
            if yields && vote.election_epoch == self.clock && view.membership.is_voter(sid) {
                self.answer_worse(view, sid, vote, actions);
            }
            self.join_round_of(view, sid, vote, actions);
        }
        self.set_looking_timer(actions);
    }

    /// Whether the vote is for this server with more history than it has. The others still repeat its
    /// earlier vote after it has restarted with an emptied or older disk.
    fn is_for_lost_history(&self, vote: &Vote) -> bool {
        let OwnHistory { current_epoch, last_logged_zxid, .. } = self.history;
        // The start of an epoch is in no log, so a restart forgets that zxid without any loss.
        let zxid = if vote.zxid.counter() == 0 { last_logged_zxid } else { vote.zxid };
        vote.id == self.my_id && (vote.peer_epoch, zxid) > (current_epoch, last_logged_zxid)
    }

    /// A voter that is looking gives up such a vote only in a later round, so this server starts one. A
    /// follower starts one itself when it cannot connect.
    fn reject_vote_for_lost_history(
        &mut self,
        view: &ElectionView,
        sid: ServerId,
        vote: &Vote,
        actions: &mut Vec<ElectionAction>,
    ) {
        self.withdraw_vote(view, sid);
        self.out_of_election.remove(&sid);
        let round = vote.election_epoch.saturating_add(1);
        if vote.state == ServerState::Looking && round > self.clock {
            self.restart_in_round(view, round, actions);
        }
    }

    /// If this server has no data: a voter that may have more than the candidate.
    fn voter_with_more(&self, view: &ElectionView, candidate: &Candidate) -> Option<VoterHistory> {
        if self.own_zxid() != Zxid(0) || !view.membership.is_voter(candidate.id) {
            return None;
        }
        let end = history_end(candidate.peer_epoch, candidate.zxid);
        view.histories
            .iter()
            .copied()
            .filter(|it| it.sid != candidate.id && it.end > end)
            .max_by_key(|it| it.end)
    }

    /// News of a longer history may come without a vote that could replace ours. Then only a new round
    /// takes ours back.
    fn revoke_vote_for_stale_candidate(
        &mut self,
        view: &ElectionView,
        actions: &mut Vec<ElectionAction>,
    ) {
        if self.phase != Phase::Idle
            && self.proposal.id != self.my_id
            && self.voter_with_more(view, &self.proposal).is_some()
        {
            self.restart_in_round(view, self.clock.wrapping_add(1), actions);
        }
    }

    fn restart_in_round(
        &mut self,
        view: &ElectionView,
        round: i64,
        actions: &mut Vec<ElectionAction>,
    ) {
        self.phase = Phase::Looking;
        self.agreeing.clear();
        self.join_round(view, round, None, actions);
        self.set_looking_timer(actions);
    }

    /// Handles a vote whose candidate does not count. Its round does.
    fn join_round_of(
        &mut self,
        view: &ElectionView,
        sid: ServerId,
        vote: &Vote,
        actions: &mut Vec<ElectionAction>,
    ) {
        if view.membership.is_voter(sid)
            && vote.state == ServerState::Looking
            && vote.election_epoch > self.clock
            && self.phase == Phase::Looking
        {
            self.join_round(view, vote.election_epoch, None, actions);
            self.count_votes(view, actions);
        }
    }

    /// Called after a timeout. Counts the votes for the avoided server if no other leader is in sight.
    fn end_avoidance_if_due(
        &mut self,
        view: &ElectionView,
        waited_ms: u64,
        actions: &mut Vec<ElectionAction>,
    ) {
        let Some(avoided) = &mut self.avoided else { return };
        for (sid, vote) in avoided.admit_at_timeout(waited_ms, |heard| view.has_quorum(heard)) {
            if self.phase != Phase::Idle {
                self.notification(view, sid, &vote, actions);
            }
        }
    }

    /// Forgets the vote of a server that has another leader by now. Java ignores that news, and its
    /// winner then waits `initLimit` for followers that serve elsewhere.
    fn withdraw_vote(&mut self, view: &ElectionView, sid: ServerId) {
        self.received.remove(&sid);
        self.agreeing.remove(&sid);
        if !self.has_quorum(view) {
            self.phase = Phase::Looking;
        }
    }

    /// Handles a vote that is not better than the quorum's.
    fn while_finalizing(
        &mut self,
        view: &ElectionView,
        sid: ServerId,
        vote: &Vote,
        actions: &mut Vec<ElectionAction>,
    ) {
        let is_looking = vote.state == ServerState::Looking;
        match vote.election_epoch.cmp(&self.clock) {
            Ordering::Equal if is_looking || is_leaders_own_vote(sid, vote, &self.proposal) => {
                self.answer_worse(view, sid, vote, actions);
                self.received.insert(sid, Vote { version: 0, ..*vote });
                self.agreeing = agreeing(&self.received, &self.own_vote());
                if self.is_settled(view) {
                    return self.decide_proposal(view, actions);
                }
            }
            Ordering::Less if is_looking && self.history.has_served => return,
            Ordering::Greater if is_looking => {
                if let Phase::Finalizing { late } = &mut self.phase {
                    late.insert(sid);
                }
            }
            Ordering::Less | Ordering::Equal | Ordering::Greater => {}
        }
        actions.push(ElectionAction::SetTimer { after_ms: FINALIZE_WAIT_MS });
    }

    /// Handles the vote of another server that is looking.
    fn looking(
        &mut self,
        view: &ElectionView,
        sid: ServerId,
        vote: &Vote,
        actions: &mut Vec<ElectionAction>,
    ) {
        // A server whose data is missing may neither choose nor be chosen.
        if self.own_zxid() == Zxid::NONE || vote.zxid == Zxid::NONE {
            return;
        }
        let new = vote.candidate();
        let has_less = (new.peer_epoch, new.zxid) < (self.history.current_epoch, self.own_zxid());
        let is_too_little = self.yield_timeouts > 0 && has_less;
        if is_too_little && vote.election_epoch >= self.clock {
            // Not at once: a server with as much may speak a moment later.
            self.yield_timeouts = 1;
        }
        if is_too_little {
            self.lagging.extend([sid, vote.id]);
            if view.has_quorum(&self.lagging) {
                self.stop_yielding(view, actions);
            }
        }
        if vote.election_epoch > self.clock {
            self.join_round(view, vote.election_epoch, (!is_too_little).then_some(new), actions);
        } else if vote.election_epoch < self.clock {
            // It learned our round when its notification arrived.
            return;
        } else if !is_too_little && view.supersedes(&new, &self.proposal) {
            self.proposal = new;
            self.broadcast(view, actions);
        } else if self.leaves_election_to(view, sid, vote) {
            // Once they can elect a leader, this server should soon ask for the outcome.
            let others = self.received.keys().copied().filter(|it| *it != self.my_id);
            if view.has_quorum(&others.chain([sid]).collect()) {
                self.interval_ms = self.interval_ms.min(self.min_interval_ms << JAVA_TIMEOUTS);
            }
        } else {
            self.answer_worse(view, sid, vote, actions);
        }
        let vote = Vote::looking(vote.id, vote.zxid, vote.election_epoch, vote.peer_epoch);
        self.received.insert(sid, vote);
        self.count_votes(view, actions);
    }

    /// Whether the sender belongs to a quorum that does better without this server. It does not if a voter
    /// has no data, or has chosen another one that lacks committed transactions.
    fn leaves_election_to(&self, view: &ElectionView, sid: ServerId, vote: &Vote) -> bool {
        let has_committed = vote.zxid >= self.history.committed.unwrap_or(self.own_zxid());
        let is_first_vote = vote.id == sid && vote.zxid > Zxid(0);
        self.unreached_by.contains(&sid)
            && view.membership.quorum().has_quorum(&self.unreached_by, OracleSays::Nothing)
            && (has_committed || is_first_vote)
    }

    /// Stands for election, unless it has chosen another server, which has all of its history.
    fn stop_yielding(&mut self, view: &ElectionView, actions: &mut Vec<ElectionAction>) {
        self.yield_timeouts = 0;
        if self.proposal.id == ServerId::NONE {
            self.proposal = self.own_candidate(view);
            self.broadcast(view, actions);
        }
    }

    /// Begins a later round with the better one of our own candidate and another.
    fn join_round(
        &mut self,
        view: &ElectionView,
        round: i64,
        other: Option<Candidate>,
        actions: &mut Vec<ElectionAction>,
    ) {
        self.clock = round;
        self.received.clear();
        let own = self.own_candidate(view);
        self.proposal = other.filter(|other| view.supersedes(other, &own)).unwrap_or(own);
        self.broadcast(view, actions);
    }

    /// Sends our vote to a server in our round whose vote is worse. If it knew ours, it would have
    /// changed its own.
    fn answer_worse(
        &self,
        view: &ElectionView,
        sid: ServerId,
        vote: &Vote,
        actions: &mut Vec<ElectionAction>,
    ) {
        let is_worse = view.supersedes(&self.proposal, &vote.candidate());
        // Java's timer restarts at each notification. Servers that began later repeat their votes
        // sooner, and could keep ours from being sent for many seconds.
        let waits_as_java =
            self.is_java && self.interval_ms < self.min_interval_ms << JAVA_TIMEOUTS;
        if is_worse && view.membership.is_voter(self.my_id) && !waits_as_java {
            actions.push(ElectionAction::Answer { sid, vote: self.own_vote() });
        }
    }

    /// Handles the vote of a server that follows or leads. There may be an ensemble to join (Java:
    /// `receivedFollowingNotification`, `receivedLeadingNotification`).
    fn not_looking(
        &mut self,
        view: &ElectionView,
        sid: ServerId,
        vote: &Vote,
        actions: &mut Vec<ElectionAction>,
    ) {
        if vote.id == self.my_id && self.interval_ms >= self.min_interval_ms << UNREACHED_TIMEOUTS {
            self.unreached_by.insert(sid);
        }
        let outcome = Vote::looking(vote.id, vote.zxid, vote.election_epoch, vote.peer_epoch);
        if vote.election_epoch == self.clock {
            // Compat: stored without its version, so that two such votes may differ in the epoch.
            self.received.insert(sid, Vote { version: 0, ..*vote });
            if self.is_established(view, &self.received, vote) {
                return self.decide(view, outcome, actions);
            }
        }
        // These may be of any round: a server that comes late cannot know the one in which the
        // ensemble was formed (ZOOKEEPER-1732).
        self.out_of_election.insert(sid, *vote);
        if self.is_established(view, &self.out_of_election, vote) {
            self.clock = vote.election_epoch;
            return self.decide(view, outcome, actions);
        }
        // Of two servers, the one that goes on alone has the oracle's permission. The other one
        // does not get it, but may follow (ZOOKEEPER-3922).
        if vote.state == ServerState::Leading && view.oracle == OracleSays::Stop {
            self.decide(view, outcome, actions);
        }
    }

    /// Whether a quorum of `votes` agrees with `vote`, and its leader says itself that it leads
    /// (Java: `checkLeader`). Otherwise servers would keep electing a leader that has crashed.
    fn is_established(
        &self,
        view: &ElectionView,
        votes: &BTreeMap<ServerId, Vote>,
        vote: &Vote,
    ) -> bool {
        let does_lead = if vote.id == self.my_id {
            self.clock == vote.election_epoch
        } else {
            votes.get(&vote.id).is_some_and(|leader| leader.state == ServerState::Leading)
        };
        does_lead && view.is_followed_by(&agreeing(votes, vote))
    }

    fn own_zxid(&self) -> Zxid {
        match self.history.learner_type {
            LearnerType::Participant => self.history.last_logged_zxid,
            LearnerType::Observer => Zxid(i64::MIN),
        }
    }

    fn own_candidate(&self, view: &ElectionView) -> Candidate {
        let config = view.membership.committed();
        let can_lead = config.is_voter(self.my_id) && config.weight(self.my_id) != 0;
        if !can_lead
            || self.history.learner_type == LearnerType::Observer
            || self.yield_timeouts > 0
        {
            let (zxid, peer_epoch) = (Zxid(i64::MIN), Epoch(i64::MIN));
            return Candidate { id: ServerId::NONE, zxid, peer_epoch };
        }
        let OwnHistory { last_logged_zxid, current_epoch, .. } = self.history;
        Candidate { id: self.my_id, zxid: last_logged_zxid, peer_epoch: current_epoch }
    }

    fn own_vote(&self) -> Vote {
        let Candidate { id, zxid, peer_epoch } = self.proposal;
        Vote::looking(id, zxid, self.clock, peer_epoch)
    }

    fn broadcast(&mut self, view: &ElectionView, actions: &mut Vec<ElectionAction>) {
        let vote = self.own_vote();
        actions.push(ElectionAction::Broadcast(vote));
        if view.membership.is_voter(self.my_id)
            && view.membership.is_voter(vote.id)
            && self.own_zxid() != Zxid::NONE
        {
            self.received.insert(self.my_id, vote);
        }
    }

    /// Waits for better votes if a quorum agrees with the proposal.
    fn count_votes(&mut self, view: &ElectionView, actions: &mut Vec<ElectionAction>) {
        if self.received.is_empty() {
            // An oracle would take an empty set for a quorum.
            return;
        }
        self.agreeing = agreeing(&self.received, &self.own_vote());
        if self.is_settled(view) {
            self.decide_proposal(view, actions);
        } else if self.has_quorum(view) {
            self.phase = Phase::Finalizing { late: BTreeSet::new() };
            actions.push(ElectionAction::SetTimer { after_ms: FINALIZE_WAIT_MS });
        }
    }

    fn set_looking_timer(&self, actions: &mut Vec<ElectionAction>) {
        if self.phase == Phase::Looking {
            actions.push(ElectionAction::SetTimer { after_ms: self.interval_ms });
        }
    }

    /// Whether those that agree with the proposal decide. Not before votes were counted: an oracle would
    /// take nobody for a quorum.
    fn has_quorum(&self, view: &ElectionView) -> bool {
        !self.agreeing.is_empty() && view.has_quorum(&self.agreeing)
    }

    /// Whether there is a quorum for the proposal, and nothing to wait for.
    fn is_settled(&self, view: &ElectionView) -> bool {
        if self.is_java || !self.has_quorum(view) {
            return false;
        }
        let has_answered = |sid: &ServerId| self.agreeing.contains(sid) || self.lost.contains(sid);
        let is_unanimous = view.membership.quorum().has_all_voters(has_answered);
        if self.proposal.id == self.my_id {
            return is_unanimous;
        }
        let leader = self.proposal.id;
        let does_lead = self
            .received
            .get(&leader)
            .is_some_and(|vote| is_leaders_own_vote(leader, vote, &self.proposal));
        does_lead && (is_unanimous || self.history.has_served)
    }

    fn decide_proposal(&mut self, view: &ElectionView, actions: &mut Vec<ElectionAction>) {
        self.decide(view, self.own_vote(), actions);
    }

    fn decide(&mut self, view: &ElectionView, vote: Vote, actions: &mut Vec<ElectionAction>) {
        assert_ne!(self.phase, Phase::Idle, "an election is decided once");
        let state = match self.history.learner_type {
            _ if vote.id == self.my_id => ServerState::Leading,
            LearnerType::Participant => ServerState::Following,
            LearnerType::Observer => ServerState::Observing,
        };
        let mut answer = match std::mem::replace(&mut self.phase, Phase::Idle) {
            Phase::Finalizing { late } => late,
            Phase::Looking | Phase::Idle => BTreeSet::new(),
        };
        if state == ServerState::Leading {
            // After a full wait, the servers that have chosen us are at the end of theirs. One more
            // notification would restart it in Java's servers.
            let is_early = self.is_settled(view);
            let agrees = |sid| self.received.get(sid).is_some_and(|other| vote.agrees_with(other));
            answer.extend(view.membership.voters().iter().filter(|sid| is_early || !agrees(sid)));
            answer.remove(&self.my_id);
        }
        self.forget_votes();
        actions.push(ElectionAction::Decided { vote, state, answer });
    }
}
