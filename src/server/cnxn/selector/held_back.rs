//! `HeldBack`: the queue of clients whose next requests found the chain full.
//!
//! A thread for each of them would wake up for every few requests, which costs several times what the
//! requests do. Here they wait together, and their selector polls for capacity once a millisecond.
//! A chain that is full has work for longer than that, unless its limit is small.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::parked_cnxns::ParkedCnxn;
use crate::cnxn::cnxn_handler::Deferral;
use crate::cnxn::reader::cnxn_reader::CnxnReader;
use crate::cnxn::reader::frame::{SMALL_BYTES, split_frame};
use crate::cnxn::reader::wait::Wait;

/// The longest pause between two calls of [`HeldBack::take_ready`].
pub(super) const CAPACITY_POLL_INTERVAL: Duration = Duration::from_millis(1);
/// The interval for checking on each client. That also keeps its session alive.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// The clients, in the order in which they came. Nobody reads from their connections meanwhile.
#[derive(Default)]
pub(super) struct HeldBack {
    clients: VecDeque<Box<CnxnReader>>,
    /// When to poll next, and when to check on all.
    next: Option<(Instant, Instant)>,
}

impl HeldBack {
    pub(super) fn is_empty(&self) -> bool {
        self.clients.is_empty()
    }

    pub(super) fn add(&mut self, reader: Box<CnxnReader>) {
        self.clients.push_back(reader);
    }

    /// Takes out as many clients as there is capacity for, and now and then those that need none: a
    /// client with nothing in the chain may enter it although it has too many requests.
    pub(super) fn take_ready(&mut self, now: Instant) -> Vec<ParkedCnxn> {
        let (poll, check) = self.next.unwrap_or((now, now));
        let mut ready = Vec::new();
        let Some(first) = self.clients.front().filter(|_| now >= poll) else { return ready };
        let server = first.open().server().filter(|it| it.is_running() && !it.is_paused());
        // The end of a role closes all connections, and waits for them.
        let mut capacity = server.map_or(usize::MAX, |server| server.request_capacity());
        let checks_all = now >= check;
        let check = if checks_all { now + CHECK_INTERVAL } else { check };
        let mut passed_over = Vec::new();
        let mut large_bytes = 0;
        while (capacity > 0 || checks_all)
            && let Some(mut reader) = self.clients.pop_front()
        {
            if reader.is_wait_over()
                && (capacity > 0 || !reader.cnxn().is_in_flight() || reader.cnxn().is_stale())
                && fits_after(&reader, &mut large_bytes)
            {
                capacity = capacity.saturating_sub(count(reader.buffered()));
                ready.push(ParkedCnxn::new(reader));
            } else {
                passed_over.push(reader);
            }
        }
        // A busy selector asks all the time, which is cheap only while all wait for the same.
        let pause =
            if passed_over.is_empty() { Duration::ZERO } else { CAPACITY_POLL_INTERVAL / 2 };
        self.next = Some((now + pause, check));
        passed_over.into_iter().rev().for_each(|reader| self.clients.push_front(reader));
        ready
    }
}

/// Whether a large request also fits after the `large_bytes` that were just let go, and adds its own.
/// Otherwise room for one would make all try.
fn fits_after(reader: &CnxnReader, large_bytes: &mut i64) -> bool {
    let Wait::Deferred(Deferral::Capacity(bytes)) = reader.wait() else { return true };
    let server = reader.open().server().filter(|it| it.is_running() && !it.is_paused());
    let Some(server) = server.filter(|_| bytes > SMALL_BYTES as i64) else { return true };
    let sum = large_bytes.saturating_add(bytes);
    let fits = server.has_capacity(reader.cnxn(), sum);
    if fits {
        *large_bytes = sum;
    }
    fits
}

fn count(mut frames: &[u8]) -> usize {
    let mut count = 0;
    while let Some((_, tail)) = split_frame(frames) {
        frames = tail;
        count += 1;
    }
    count
}
