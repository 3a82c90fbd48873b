//! `HeldBack`: clients without a thread whose next requests found the chain full.
//!
//! A thread for each of them would wake up for every few requests, which costs several times what the
//! requests do. Here they wait together, and the thread that listens to them polls for capacity
//! once a millisecond. A chain that is full has work for longer than that, unless its limit is
//! small.

use std::collections::VecDeque;

use super::frame::split_frame;
use super::parked_cnxns::ParkedCnxn;
use crate::common::millis::ElapsedMs;

/// The interval for checking on each client, see [`HeldBack::take_ready`].
const CHECK_INTERVAL_MS: i64 = 20;

/// A client with its received bytes: whole frames, and at least one.
pub(super) struct HeldBackClient {
    pub(super) parked: ParkedCnxn,
    pub(super) frames: Box<[u8]>,
}

impl HeldBackClient {
    /// Whether its connection is closed.
    pub(super) fn is_closed(&self) -> bool {
        self.parked.open.cnxn().outbox().is_closed()
    }

    /// Whether it need not wait for others. A client with nothing in the chain may always enter it.
    fn is_free(&self) -> bool {
        self.is_closed() || !self.parked.open.cnxn().is_in_flight()
    }
}

/// The clients, in the order in which they came. Nobody reads from their connections meanwhile.
#[derive(Default)]
pub(super) struct HeldBack {
    clients: VecDeque<HeldBackClient>,
    checked_ms: ElapsedMs,
}

impl HeldBack {
    pub(super) fn is_empty(&self) -> bool {
        self.clients.is_empty()
    }

    /// Holds a client back. `frames` have come from it, and are not handled.
    pub(super) fn add(&mut self, parked: ParkedCnxn, frames: &[u8]) {
        self.clients.push_back(HeldBackClient { parked, frames: frames.into() });
    }

    /// The clients that may go on: as many as there is capacity for, and now and then those that
    /// need not wait any more. The pings of the others stay unread, so their sessions are kept
    /// alive.
    pub(super) fn take_ready(&mut self, now_ms: ElapsedMs) -> Vec<HeldBackClient> {
        let server = self.clients.front().and_then(|first| first.parked.open.server());
        let server = server.filter(|server| server.is_running());
        // The end of a role closes all connections, and waits for them.
        let is_ending = server.is_none();
        let mut capacity = server.map_or(0, |server| server.request_capacity());
        let mut ready = Vec::new();
        while capacity > 0
            && let Some(held) = self.clients.pop_front()
        {
            capacity = capacity.saturating_sub(count(&held.frames));
            ready.push(held);
        }
        if is_ending || now_ms - self.checked_ms >= CHECK_INTERVAL_MS {
            self.checked_ms = now_ms;
            for held in std::mem::take(&mut self.clients) {
                if held.is_free() {
                    ready.push(held);
                    continue;
                }
                if let Some(session) = held.parked.open.cnxn().session() {
                    session.touch(now_ms);
                }
                self.clients.push_back(held);
            }
        }
        ready
    }
}

fn count(mut frames: &[u8]) -> usize {
    let mut count = 0;
    while let Some((_, tail)) = split_frame(frames) {
        (frames, count) = (tail, count + 1);
    }
    count
}
