//! The notifications between servers, as `QuorumCnxManager` carries them: one connection per pair,
//! one waiting message while there is none, and the last message sent again over a new connection.

use std::collections::BTreeMap;
use std::sync::Arc;

use zabkeeper::quorum::verifier::QuorumVerifier;
use zabkeeper::quorum::zab::Vote;

use crate::net::{ConnId, NodeIx, Port, Process};
use crate::shared::{Event, Msg, Shared};

/// A notification.
#[derive(Debug, Clone)]
pub struct VoteMessage {
    pub vote: Vote,
    /// The sender's active configuration, and whether it has the mark of our servers.
    pub config: Arc<QuorumVerifier>,
    pub is_vouched: bool,
}

#[derive(Default)]
struct Outbox {
    conn: Option<ConnId>,
    was_connected: bool,
    is_dialling: bool,
    /// Not sent yet; a newer one takes its place.
    waiting: Option<VoteMessage>,
    last: Option<VoteMessage>,
}

#[derive(Default)]
pub struct VoteTransport {
    boxes: BTreeMap<NodeIx, Outbox>,
}

impl VoteTransport {
    pub fn send(&mut self, sh: &mut Shared, me: Process, to: NodeIx, vote_message: VoteMessage) {
        let slot = self.boxes.entry(to).or_default();
        slot.last = Some(vote_message.clone());
        match slot.conn {
            Some(conn) => sh.send(me.node, conn, Msg::Vote(vote_message)),
            None => {
                slot.waiting = Some(vote_message);
                dial(slot, sh, me, to);
            }
        }
    }

    /// Connects to all for whom something waits.
    pub fn dial_all(&mut self, sh: &mut Shared, me: Process) {
        for (to, slot) in &mut self.boxes {
            if slot.conn.is_none() && slot.waiting.is_some() {
                dial(slot, sh, me, *to);
            }
        }
    }

    /// Whether to some server everything was sent.
    pub fn has_delivered(&self) -> bool {
        self.boxes.values().any(|slot| slot.waiting.is_none())
    }

    pub fn on_dialled(&mut self, sh: &mut Shared, me: Process, to: NodeIx, conn: Option<ConnId>) {
        self.boxes.entry(to).or_default().is_dialling = false;
        if let Some(conn) = conn {
            self.on_connected(sh, me, to, conn);
        }
    }

    /// A new connection takes the place of an older one.
    pub fn on_connected(&mut self, sh: &mut Shared, me: Process, with: NodeIx, conn: ConnId) {
        let slot = self.boxes.entry(with).or_default();
        slot.was_connected = true;
        if let Some(old) = slot.conn.replace(conn) {
            sh.close(me.node, old);
        }
        if let Some(vote_message) = slot.waiting.take().or_else(|| slot.last.clone()) {
            sh.send(me.node, conn, Msg::Vote(vote_message));
        }
    }

    /// The other server, if it was one of these connections.
    pub fn on_closed(&mut self, conn: ConnId) -> Option<NodeIx> {
        let (with, slot) = self.boxes.iter_mut().find(|(_, slot)| slot.conn == Some(conn))?;
        slot.conn = None;
        Some(*with)
    }

    /// Connects once more.
    pub fn dial(&mut self, sh: &mut Shared, me: Process, to: NodeIx) {
        dial(self.boxes.entry(to).or_default(), sh, me, to);
    }

    pub fn was_connected(&self, to: NodeIx) -> bool {
        self.boxes.get(&to).is_some_and(|slot| slot.was_connected)
    }
}

fn dial(slot: &mut Outbox, sh: &mut Shared, me: Process, to: NodeIx) {
    if !slot.is_dialling {
        slot.is_dialling = true;
        let delay = sh.stage_delay();
        sh.schedule(delay, Event::Dial { from: me, to, port: Port::Election });
    }
}
