//! Tells from the messages of a step whether more of them are to come.

use crate::trace::{Message, Port};

/// The first answer may belong to a PING that was on its way before the last packet.
const ROUND_TRIPS: usize = 2;

/// Whether a learner has acknowledged what was broadcast to it, and has answered pings since.
pub(super) fn is_idle(messages: &[Message], leader: u16, learner: u16) -> bool {
    let is_between = |message: &&Message| {
        let ends = [message.from, message.to];
        message.port == Port::Quorum && ends.contains(&leader) && ends.contains(&learner)
    };
    let mut unacknowledged = Vec::new();
    let mut round_trips = 0;
    let mut is_asked = false;
    for Message { from, content, .. } in messages.iter().filter(is_between) {
        match content.kind {
            "PROPOSAL" => unacknowledged.push(content.zxid()),
            "ACK" => unacknowledged.retain(|zxid| *zxid != content.zxid()),
            // Its ACK stands for the whole history.
            "NEWLEADER" => unacknowledged.clear(),
            "PING" if *from == leader => is_asked = true,
            "PING" => round_trips += usize::from(std::mem::take(&mut is_asked)),
            _ => {}
        }
        if !content.is_periodic() {
            round_trips = 0;
            is_asked = false;
        }
    }
    unacknowledged.is_empty() && round_trips >= ROUND_TRIPS
}
