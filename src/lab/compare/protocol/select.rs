//! Chooses the messages that do not depend on timing.
//!
//! All packets of a quorum connection count, but of its pings only the last of each step. The number
//! and the order of votes differ from run to run, so only these count: the last vote of each voter in
//! an election, the last answer that a new server gets from each voter, and, if both sides have them,
//! the other votes of looking servers.
//!
//! A step that depends on timing changes the rounds of all later elections. So from there on, votes are
//! only shown. So are the packets of the connections that end in such a step.

use std::collections::{BTreeMap, BTreeSet};

use super::recording::{Entry, RecordedStep, Recording};
use crate::proto::SessionId;
use crate::trace::{Message, Port, Value};

/// The entries, in the order in which they were sent. `timed` are the steps that depend on timing.
pub(super) fn select(recording: &Recording, timed: &BTreeSet<usize>) -> Vec<Entry> {
    let mut entries = Vec::new();
    let mut reported = BTreeMap::new();
    let mut leader = None;
    for (number, step) in recording.steps.iter().enumerate() {
        let is_election = step.leader != leader;
        leader = step.leader;
        let has_any_rounds = timed.range(..=number).next().is_some();
        let lasting = last_connections(step);
        let mut rest = step.messages.iter();
        while let Some(message) = rest.next() {
            let later = rest.clone().filter(|other| is_same_way(message, other));
            let mut entry = Entry::new(number, step.messages.len() - rest.len() - 1, message);
            entry.is_arbitrary = match message.port {
                Port::Election => has_any_rounds,
                Port::Quorum => {
                    timed.contains(&number)
                        && lasting.get(&ends(message)) != Some(&message.connection)
                }
            };
            let is_equal = |it: &Message| is_same_way(message, it) && it.content == message.content;
            let presence = match message.port {
                _ if message.content.kind == "CLOSE" => Presence::Ignored,
                _ if entry.is_arbitrary && message.content.is_periodic() => Presence::Ignored,
                // Only the first of equal votes shows what the receiver has reacted to.
                Port::Election if step.messages.iter().take(entry.place).any(is_equal) => {
                    Presence::Ignored
                }
                Port::Election => {
                    set_epoch_of_outcome(&mut entry, step);
                    of_election(message, later, step, is_election)
                }
                Port::Quorum => {
                    add_reported_sessions(&mut entry, reported.entry(message.from).or_default());
                    of_quorum(message, later, step)
                }
            };
            entry.is_optional = presence == Presence::Optional || entry.is_arbitrary;
            entries.extend((presence != Presence::Ignored).then_some(entry));
        }
    }
    entries
}

/// The connection that each serving learner has to the leader at the end of the step.
fn last_connections(step: &RecordedStep) -> BTreeMap<[u16; 2], u16> {
    let is_to_learner = |it: &&Message| {
        it.content.kind == "PING" && Some(it.from) == step.leader && serves(step, it.to)
    };
    step.messages.iter().filter(is_to_learner).map(|it| (ends(it), it.connection)).collect()
}

fn ends(message: &Message) -> [u16; 2] {
    [message.from.min(message.to), message.from.max(message.to)]
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Presence {
    Required,
    Optional,
    Ignored,
}

/// `later` are the step's later messages of this kind and direction.
fn of_election<'a>(
    message: &Message,
    later: impl Iterator<Item = &'a Message>,
    step: &RecordedStep,
    is_election: bool,
) -> Presence {
    let last = later.filter(|other| is_looking(other) == is_looking(message)).last();
    let is_last = last.is_none_or(|last| last.content == message.content);
    let is_between_serving = serves(step, message.from) && serves(step, message.to);
    match message.content.kind {
        "HELLO" => Presence::Optional,
        "VOTE" if is_looking(message) => match is_election && is_last && is_between_serving {
            true => Presence::Required,
            false => Presence::Optional,
        },
        "VOTE" if is_election || !is_last || step.started != Some(message.to) => Presence::Ignored,
        _ => Presence::Required,
    }
}

fn is_looking(vote: &Message) -> bool {
    vote.content.has_text("state", "LOOKING")
}

/// zabkeeper sends a new server the outcome of the last election, with the epoch before it. The server
/// may follow before it has asked for the answer with the new epoch. The outcome then stands for that.
fn set_epoch_of_outcome(entry: &mut Entry, step: &RecordedStep) {
    let Message { from, to, .. } = entry.message;
    let is_question = |it: &Message| (it.from, it.to) == (to, from) && is_looking(it);
    if step.started != Some(to)
        || is_looking(&entry.message)
        || step.messages.iter().any(is_question)
    {
        return;
    }
    let info = step.messages.iter().rfind(|it| it.to == to && it.content.kind == "LEADERINFO");
    if let Some(zxid) = info.and_then(|it| it.content.zxid())
        && let Some(field) = entry.content.fields.iter_mut().find(|field| field.0 == "epoch")
        && matches!(field.1, Value::Number(epoch) if epoch < zxid.epoch().0)
    {
        field.1 = Value::Number(zxid.epoch().0);
    }
}

fn of_quorum<'a>(
    message: &Message,
    mut later: impl Iterator<Item = &'a Message>,
    step: &RecordedStep,
) -> Presence {
    let is_ignored = if message.content.is_periodic() {
        let has_ended = !serves(step, message.from) || !serves(step, message.to);
        has_ended || later.any(|other| other.content.is_periodic())
    } else {
        // A learner may call before its leader is ready, and then calls again.
        let is_answer = |other: &Message| {
            other.connection == message.connection && other.content.kind == "LEADERINFO"
        };
        let is_call = matches!(message.content.kind, "FOLLOWERINFO" | "OBSERVERINFO");
        is_call && !step.messages.iter().any(is_answer) && later.next().is_some()
    };
    if is_ignored { Presence::Ignored } else { Presence::Required }
}

fn serves(step: &RecordedStep, id: u16) -> bool {
    step.serving.contains(&id)
}

fn is_same_way(one: &Message, other: &Message) -> bool {
    one.from == other.from && one.to == other.to && one.content.kind == other.content.kind
}

/// Timing decides which PING names a session. So each stands for all that its sender has named so far.
fn add_reported_sessions(entry: &mut Entry, reported: &mut BTreeSet<(SessionId, i32)>) {
    for value in entry.values_mut() {
        if let Value::Sessions(sessions) = value {
            reported.extend(sessions.drain(..));
            sessions.extend(reported.iter());
        }
    }
}
