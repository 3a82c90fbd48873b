//! Decides when a connection gives up its thread, and when it gets one again.
//!
//! ```text
//!             silent for as long as its thread waits, with nothing in flight and nothing unsent;
//!             or one of many clients with quick requests
//!              ┌──────────────────────────────────────────────────────────────┐
//! accepted ─▶ on a thread                                                  parked ◀─┐
//!              └──────────────────────────────────────────────────────────────┘└────┘
//!               any other request, the end, or a second request shortly after  a quick request,
//!               the last                                                       handled
//! ```
//!
//! A fast-path client reads single nodes and writes, one request after the other or a few at a
//! time. With a thread of its own, each time costs two switches of threads, which take longer than
//! to answer some reads, or to pass writes on. If there are many such clients, a thread that
//! listens to all of them finds the next requests ready when it has handled the last ones.
//!
//! Exactly one thread may read from a connection at any time: its own, or the one that listens to
//! parked ones.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use super::frame::split_frame;
use super::quick_request::{Route, classify};
use super::thread_budget::ThreadBudget;

/// A client that has just got a thread has to prove that it needs one: it must not be silent for
/// longer than this fraction of the full time. So thousands of clients that each send one request,
/// because an event has woken them or a server has failed, share a few threads.
const BRIEF: u32 = 20;
/// A client qualifies for the fast path after it has sent quick requests this many times in a row.
/// So a client that also sends others seldom moves back and forth.
const QUICK_IN_A_ROW: u32 = 16;

/// How long clients may be silent.
#[derive(Debug, Clone, Copy)]
pub(super) struct IdleLimits {
    /// `None`: connections keep their threads.
    park: Option<Duration>,
}

impl IdleLimits {
    /// Parks connections after `park_ms`; 0 or less is never.
    pub(super) fn new(park_ms: i32) -> IdleLimits {
        let park_ms = u64::try_from(park_ms).ok().filter(|ms| *ms > 0);
        IdleLimits { park: park_ms.map(Duration::from_millis) }
    }

    /// The time for clients that have yet to prove that they are busy.
    fn brief(self) -> Option<Duration> {
        self.park.map(|park| (park / BRIEF).max(Duration::from_millis(1)))
    }

    /// Whether a client that was silent for this time has become idle.
    pub(super) fn is_idle(self, silent: Duration) -> bool {
        self.park.is_some_and(|park| silent >= park)
    }

    /// Whether a parked client that sends something now has become busy.
    pub(super) fn needs_thread(self, pace: Pace) -> bool {
        match pace {
            Pace::FastPath => false,
            Pace::Silent(time) => self.brief().is_some_and(|brief| time < brief),
        }
    }

    /// Decides about a parked connection.
    pub(super) fn next(
        self,
        read_outcome: &ReadOutcome<'_>,
        pace: Pace,
        conditions: FastPathConditions,
    ) -> ParkedAction {
        match *read_outcome {
            ReadOutcome::Nothing => ParkedAction::Stay,
            ReadOutcome::End => ParkedAction::End,
            ReadOutcome::Bytes { bytes, has_more } => {
                if conditions.is_quick(bytes) && !has_more && !self.needs_thread(pace) {
                    ParkedAction::Answer
                } else {
                    ParkedAction::Wake
                }
            }
        }
    }
}

/// The reason why a connection is parked.
#[derive(Debug, Clone, Copy)]
pub(super) enum Pace {
    /// Its client has been silent for this time, since it was parked or sent its last request.
    Silent(Duration),
    /// Its client is one of many on the fast path.
    FastPath,
}

/// The reasons for which a `ParkedCnxns` thread could not handle a request, however short it is.
#[derive(Debug, Clone, Copy)]
pub(super) struct FastPathConditions {
    /// Whether the server puts writes into the chain without any other work.
    pub(super) can_submit_without_blocking: bool,
    /// Whether a request of the client is in the chain. A read has to follow it.
    pub(super) is_in_flight: bool,
}

impl FastPathConditions {
    /// Whether a `ParkedCnxns` thread can handle all of these bytes.
    fn is_quick(mut self, bytes: &[u8]) -> bool {
        let mut rest = bytes;
        while let Some(quick) = classify(rest, self.is_in_flight)
            && (quick.route == Route::Answer || self.can_submit_without_blocking)
        {
            self.is_in_flight = quick.route == Route::Chain;
            rest = quick.tail;
        }
        rest.is_empty() && !bytes.is_empty()
    }
}

/// Finds fast-path clients among those that have a thread.
#[derive(Debug, Default)]
pub(super) struct FastPathStreak {
    in_a_row: u32,
    sends_several: bool,
}

impl FastPathStreak {
    /// Called each time that something has come, with all bytes that are not handled yet.
    pub(super) fn record(&mut self, bytes: &[u8], conditions: FastPathConditions) {
        let is_quick = conditions.is_quick(bytes);
        self.in_a_row = if is_quick { self.in_a_row.saturating_add(1) } else { 0 };
        self.sends_several = split_frame(bytes).is_some_and(|(_, tail)| !tail.is_empty());
    }

    /// Whether the client has sent several requests the last time.
    pub(super) fn sends_several(&self) -> bool {
        self.sends_several
    }

    /// Whether the client qualifies for the fast path.
    pub(super) fn qualifies(&self) -> bool {
        self.in_a_row >= QUICK_IN_A_ROW
    }
}

/// Counts the clients that are busy. While they are few, each has a thread to itself, which answers
/// a little sooner.
#[derive(Debug)]
pub(super) struct BusyCount {
    /// Only a hint, so no other data depends on it.
    busy: AtomicUsize,
    many: usize,
    /// See [`Busy::are_threads_scarce`]. Only a hint too.
    is_scarce: AtomicBool,
    has_waiting: AtomicBool,
}

impl BusyCount {
    /// Starts without clients. More than two busy clients for each of the `cores` are many.
    pub(super) fn new(cores: usize) -> Arc<BusyCount> {
        Arc::new(BusyCount {
            busy: AtomicUsize::new(0),
            many: 2 * cores,
            is_scarce: AtomicBool::new(false),
            has_waiting: AtomicBool::new(false),
        })
    }

    /// Called when a job has begun or ended.
    pub(super) fn publish<J>(&self, budget: &ThreadBudget<J>) {
        self.is_scarce.store(budget.is_scarce(), Ordering::Relaxed);
        self.has_waiting.store(budget.has_waiting(), Ordering::Relaxed);
    }

    /// Counts a client.
    pub(super) fn enter(self: &Arc<Self>) -> Busy {
        self.busy.fetch_add(1, Ordering::Relaxed);
        Busy(Arc::clone(self))
    }
}

/// One client in the [`BusyCount`], until it is dropped.
#[derive(Debug)]
pub(super) struct Busy(Arc<BusyCount>);

impl Busy {
    /// Whether it has to give its thread back as soon as it can.
    pub(super) fn are_threads_scarce(&self) -> bool {
        self.0.is_scarce.load(Ordering::Relaxed)
    }

    /// Whether other connections wait for a thread.
    pub(super) fn do_others_wait(&self) -> bool {
        self.0.has_waiting.load(Ordering::Relaxed)
    }

    /// Whether it is one of many.
    pub(super) fn is_one_of_many(&self) -> bool {
        self.0.busy.load(Ordering::Relaxed) > self.0.many
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        self.0.busy.fetch_sub(1, Ordering::Relaxed);
    }
}

/// How long a connection's thread waits for its client.
#[derive(Debug)]
pub(super) struct IdleTimeout {
    limits: IdleLimits,
    is_busy: bool,
    can_park: bool,
}

impl IdleTimeout {
    /// For a client that has just got a thread.
    pub(super) fn new(limits: IdleLimits) -> IdleTimeout {
        IdleTimeout { limits, is_busy: false, can_park: true }
    }

    /// For a connection that cannot be parked.
    pub(super) fn endless() -> IdleTimeout {
        IdleTimeout { limits: IdleLimits { park: None }, is_busy: true, can_park: false }
    }

    /// The timeout of the next read; `None` is for ever.
    pub(super) fn timeout(&self) -> Option<Duration> {
        if self.is_busy { self.limits.park } else { self.limits.brief() }
    }

    /// Whether parking would work, even if the settings do not ask for it.
    pub(super) fn can_park(&self) -> bool {
        self.can_park
    }

    /// Whether the connection may be parked.
    pub(super) fn may_park(&self) -> bool {
        self.limits.park.is_some()
    }

    /// Called when the client has sent something, or has a reason to be silent. Returns whether the
    /// timeout has changed.
    pub(super) fn client_is_busy(&mut self) -> bool {
        !std::mem::replace(&mut self.is_busy, true)
    }
}

/// The result of reading from a parked connection.
#[derive(Debug)]
pub(super) enum ReadOutcome<'a> {
    /// Nothing that could be handled.
    Nothing,
    /// It has sent `bytes`, and perhaps more that was received already.
    Bytes {
        /// At least one byte.
        bytes: &'a [u8],
        /// Whether more bytes wait.
        has_more: bool,
    },
    /// It is gone, or the server has closed the connection.
    End,
}

/// The decision about a parked connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ParkedAction {
    /// It stays parked.
    Stay,
    /// It has sent quick requests. It stays parked, and they are handled at once if possible.
    Answer,
    /// It gets a thread, which handles the received bytes.
    Wake,
    /// It ends.
    End,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::OpCode;

    const FREE: FastPathConditions =
        FastPathConditions { can_submit_without_blocking: true, is_in_flight: false };
    const BUSY: FastPathConditions =
        FastPathConditions { can_submit_without_blocking: true, is_in_flight: true };

    fn frame(op: OpCode, body: &[u8]) -> Vec<u8> {
        let length = 8 + u8::try_from(body.len()).unwrap();
        [&[0, 0, 0, length, 0, 0, 0, 7], &op.as_i32().to_be_bytes()[..], body].concat()
    }

    #[test]
    fn a_client_that_sends_again_at_once_gets_the_full_time() {
        let ms = |ms| Some(Duration::from_millis(ms));
        let mut idle_timeout = IdleTimeout::new(IdleLimits::new(1000));
        assert_eq!(idle_timeout.timeout(), ms(50));
        assert!(idle_timeout.client_is_busy() && !idle_timeout.client_is_busy());
        assert_eq!(idle_timeout.timeout(), ms(1000));
        assert_eq!(IdleTimeout::new(IdleLimits::new(1)).timeout(), ms(1));
        assert_eq!(IdleTimeout::new(IdleLimits::new(0)).timeout(), None);
        assert_eq!(IdleTimeout::new(IdleLimits::new(-1)).timeout(), None);
        assert_eq!(IdleTimeout::endless().timeout(), None);
    }

    #[test]
    fn only_quick_requests_are_handled_without_a_thread() {
        let silent = |ms| Pace::Silent(Duration::from_millis(ms));
        let check = |bytes: &[u8], has_more, pace, next| {
            let read_outcome = ReadOutcome::Bytes { bytes, has_more };
            assert_eq!(
                IdleLimits::new(1000).next(&read_outcome, pace, FREE),
                next,
                "{bytes:?} {pace:?}"
            );
        };
        let (ping, get) = (frame(OpCode::Ping, &[]), frame(OpCode::GetData, b"\0\0\0\x02/a\0"));
        for quick in [&ping, &get] {
            check(quick, false, silent(50), ParkedAction::Answer);
            check(quick, false, silent(49), ParkedAction::Wake);
            check(quick, false, Pace::FastPath, ParkedAction::Answer);
            for pace in [silent(50), Pace::FastPath] {
                check(quick, true, pace, ParkedAction::Wake);
                check(&[&**quick, &[0]].concat(), false, pace, ParkedAction::Wake);
                check(&[&**quick, &**quick].concat(), false, pace, ParkedAction::Answer);
                for length in 1..quick.len() {
                    check(&quick[..length], false, pace, ParkedAction::Wake);
                }
            }
        }
        let (set, create) = (frame(OpCode::SetData, b"abc"), frame(OpCode::Create, &[]));
        check(&set, false, Pace::FastPath, ParkedAction::Answer);
        let list = frame(OpCode::GetChildren, b"\0\0\0\x02/a\0");
        check(
            &[&*list, &*set, &*get, &*create].concat(),
            false,
            Pace::FastPath,
            ParkedAction::Answer,
        );
        for other in [&*list, &set[..5], &frame(OpCode::CloseSession, &[])] {
            check(&[&*set, other].concat(), false, Pace::FastPath, ParkedAction::Wake);
        }
        for op in [OpCode::Sync, OpCode::SetWatches, OpCode::MultiRead, OpCode::Reconfig] {
            check(&frame(op, &[]), false, Pace::FastPath, ParkedAction::Wake);
        }
        assert_eq!(
            IdleLimits::new(1000).next(&ReadOutcome::End, silent(50), FREE),
            ParkedAction::End
        );
        assert_eq!(
            IdleLimits::new(1000).next(&ReadOutcome::Nothing, silent(50), FREE),
            ParkedAction::Stay
        );
    }

    #[test]
    fn reads_wait_for_writes_and_some_servers_pass_nothing_on() {
        let [get, list, set] =
            [OpCode::GetData, OpCode::GetChildren, OpCode::SetData].map(|op| frame(op, &[]));
        for request in [&get, &list, &set] {
            assert!(FREE.is_quick(request));
            assert_eq!(BUSY.is_quick(request), *request != list);
            let can_submit_without_blocking = false;
            assert_eq!(
                FastPathConditions { can_submit_without_blocking, ..FREE }.is_quick(request),
                *request != set
            );
            assert!(!FastPathConditions { can_submit_without_blocking, ..BUSY }.is_quick(request));
        }
    }

    #[test]
    fn fast_path_clients_send_nothing_but_quick_requests() {
        let (get, sync) = (frame(OpCode::GetData, &[]), frame(OpCode::Sync, &[]));
        let two = [&*get, &*sync].concat();
        for other in [&sync, &two] {
            let mut streak = FastPathStreak::default();
            for _ in 0..3 {
                for _ in 1..QUICK_IN_A_ROW {
                    streak.record(&get, FREE);
                    assert!(!streak.qualifies());
                }
                streak.record(other, FREE);
            }
            (0..QUICK_IN_A_ROW).for_each(|_| streak.record(&get, FREE));
            assert!(streak.qualifies() && !streak.sends_several());
            streak.record(&[&*get, &*get].concat(), FREE);
            assert!(streak.qualifies() && streak.sends_several());
        }
    }

    #[test]
    fn more_than_two_busy_clients_a_core_are_many() {
        let busy_count = BusyCount::new(2);
        let mut clients: Vec<Busy> = (0..4).map(|_| busy_count.enter()).collect();
        assert!(!clients[0].is_one_of_many());
        clients.push(busy_count.enter());
        assert!(clients[0].is_one_of_many());
        clients.pop();
        assert!(!clients[0].is_one_of_many());
    }
}
