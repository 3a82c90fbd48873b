//! Checks one recording against Zab itself, so that a fault is found whatever the other side does.
//!
//! The relay reads a message before it passes it on. So if a leader has waited for a message, the
//! recording has that one first. The leader's own vote never passes the relay, and always counts.

use std::collections::{BTreeMap, BTreeSet};

use super::recording::{RecordedStep, Recording};
use crate::proto::{ServerId, Zxid};
use crate::trace::{Message, Port};

/// The result of [`check`].
#[derive(Debug, Default)]
pub struct Checked {
    /// The number of packets to which a rule applies.
    pub packets: u64,
    /// At most one for each packet.
    pub violations: Vec<Violation>,
}

/// A packet that Zab does not allow.
#[derive(Debug)]
pub struct Violation {
    /// The title of its step.
    pub step: String,
    /// The place of that step in the story.
    pub place: usize,
    pub what: String,
}

/// Checks that no packet comes before its quorum, and that commits keep the order of the proposals.
pub fn check(recording: &Recording) -> Checked {
    let mut checked = Checked::default();
    let mut leaders = BTreeMap::<u16, Leader>::new();
    for step in &recording.steps {
        for message in step.messages.iter().filter(|it| it.port == Port::Quorum) {
            let Some(zxid) = message.content.zxid() else { continue };
            leaders.entry(message.to).or_default().receive(message, zxid);
            let Some(result) = leaders.entry(message.from).or_default().send(message, zxid, step)
            else {
                continue;
            };
            checked.packets += 1;
            let Message { from, to, content, .. } = message;
            checked.violations.extend(result.err().map(|why| Violation {
                step: step.title(),
                place: step.first_step,
                what: format!("{from} -> {to} {} {:#x} {why}", content.kind, zxid.0),
            }));
        }
    }
    checked
}

/// What a server has received and sent as a leader.
#[derive(Default)]
struct Leader {
    /// The learners whose FOLLOWERINFO has no answer yet.
    callers: BTreeSet<u16>,
    /// The zxid of its last LEADERINFO.
    epoch: Option<Zxid>,
    /// Who has sent each kind of answer in this epoch.
    answers: BTreeMap<Answer, BTreeSet<u16>>,
    /// The answers that a quorum has given. That stays so if the members change later.
    decided: BTreeSet<Answer>,
    /// By the learner and its port.
    connections: BTreeMap<(u16, u16), Connection>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Answer {
    FollowerInfo,
    AckEpoch,
    Ack(Zxid),
}

#[derive(Default)]
struct Connection {
    epoch: Option<Zxid>,
    uncommitted: BTreeSet<Zxid>,
    committed: Option<Zxid>,
}

impl Leader {
    fn receive(&mut self, message: &Message, zxid: Zxid) {
        let senders = match message.content.kind {
            "FOLLOWERINFO" | "OBSERVERINFO" => &mut self.callers,
            "ACKEPOCH" => self.answers.entry(Answer::AckEpoch).or_default(),
            "ACK" => self.answers.entry(Answer::Ack(zxid)).or_default(),
            _ => return,
        };
        senders.insert(message.from);
    }

    /// `None` if no rule applies to the packet.
    fn send(
        &mut self,
        message: &Message,
        zxid: Zxid,
        step: &RecordedStep,
    ) -> Option<Result<(), String>> {
        let connection = self.connections.entry((message.to, message.connection)).or_default();
        let needed = match message.content.kind {
            "LEADERINFO" => {
                *connection = Connection { epoch: Some(zxid), ..Connection::default() };
                if self.epoch.replace(zxid) != Some(zxid) {
                    self.answers = BTreeMap::from([(Answer::FollowerInfo, self.callers.clone())]);
                    self.decided.clear();
                }
                self.callers.remove(&message.to);
                Answer::FollowerInfo
            }
            // After a partition, the relay may read packets of an earlier epoch.
            _ if connection.epoch != self.epoch => return None,
            "NEWLEADER" => Answer::AckEpoch,
            "UPTODATE" => Answer::Ack(self.epoch?),
            "PROPOSAL" => {
                connection.uncommitted.insert(zxid);
                return None;
            }
            "COMMIT" | "COMMITANDACTIVATE" | "INFORM" | "INFORMANDACTIVATE" => {
                let order = connection.commit(zxid);
                // The history of earlier epochs is committed by the ACKs of NEWLEADER.
                if order.is_err() || zxid < self.epoch? {
                    return Some(order);
                }
                Answer::Ack(zxid)
            }
            _ => return None,
        };
        Some(self.check_quorum(needed, message.from, step))
    }

    fn check_quorum(
        &mut self,
        needed: Answer,
        leader: u16,
        step: &RecordedStep,
    ) -> Result<(), String> {
        let senders = self.answers.entry(needed).or_default();
        let ids = Vec::from_iter(senders.iter().chain([&leader]).map(|id| ServerId((*id).into())));
        let mut quorums = step.quorums.iter().filter(|(id, _)| *id == leader);
        if quorums.any(|(_, it)| it.contains_quorum(ids.iter().filter(|id| it.is_voter(**id)))) {
            self.decided.insert(needed);
        }
        if self.decided.contains(&needed) {
            return Ok(());
        }
        let name = match needed {
            Answer::FollowerInfo => "FOLLOWERINFO",
            Answer::AckEpoch => "ACKEPOCH",
            Answer::Ack(_) => "ACK",
        };
        Err(format!("comes before a quorum's {name}: {} learners have sent it", senders.len()))
    }
}

impl Connection {
    fn commit(&mut self, zxid: Zxid) -> Result<(), String> {
        self.uncommitted.remove(&zxid);
        if let Some(last) = self.committed.replace(zxid).filter(|last| *last >= zxid) {
            return Err(format!("comes after the commit of {:#x}", last.0));
        }
        match self.uncommitted.first().filter(|oldest| **oldest < zxid) {
            Some(oldest) => Err(format!("comes before the commit of {:#x}", oldest.0)),
            None => Ok(()),
        }
    }
}
