//! Decides when a connection gives up its thread, and when it gets one again.
//!
//! A connection is *active* from its second packet within `idleConnectionParkMs`, until it is silent
//! for that long. An active connection has a thread of its own, if it gets one of the
//! [permits](super::thread_permits). All other connections are *parked*. A thread that listens to many
//! of them handles their [quick requests](super::quick_request), which is called the fast path. For any
//! other request, a parked connection borrows a thread.
//!
//! Exactly one thread may read from a connection at any time: its own, or the one that listens to
//! parked ones.

use std::time::Duration;

use super::quick_request::{Route, classify};

/// A borrowed thread waits only for this fraction of the full time for a second packet. So thousands of
/// clients that each send one request, because an event has woken them or a server has failed, share a
/// few threads.
const BRIEF: u32 = 20;
/// An active connection gives a borrowed thread back after it has sent quick requests this many times in
/// a row. So a client that also sends others seldom moves back and forth.
const QUICK_IN_A_ROW: u32 = 16;
/// The longest single read. After the system has refused a thread, others wait until the threads of
/// silent clients notice that.
const READ_TIME_MAX: Duration = Duration::from_millis(250);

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

    /// The time for connections that are not active yet.
    fn brief(self) -> Option<Duration> {
        self.park.map(|park| (park / BRIEF).max(Duration::from_millis(1)))
    }

    /// Whether a connection that sends a packet after this silence is active.
    pub(super) fn is_active(self, silence: Duration) -> bool {
        self.park.is_none_or(|park| silence < park)
    }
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
    pub(super) fn is_quick(mut self, bytes: &[u8]) -> bool {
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

/// Finds out when a connection no longer needs the thread that it has borrowed.
#[derive(Debug, Default)]
pub(super) struct FastPathStreak {
    in_a_row: u32,
}

impl FastPathStreak {
    /// Called each time that something has come, with all bytes that are not handled yet.
    pub(super) fn record(&mut self, bytes: &[u8], conditions: FastPathConditions) {
        let is_quick = conditions.is_quick(bytes);
        self.in_a_row = if is_quick { self.in_a_row.saturating_add(1) } else { 0 };
    }

    /// Whether the client qualifies for the fast path.
    pub(super) fn qualifies(&self) -> bool {
        self.in_a_row >= QUICK_IN_A_ROW
    }
}

/// How long a connection's thread waits for its client.
#[derive(Debug)]
pub(super) struct IdleTimeout {
    limits: IdleLimits,
    is_active: bool,
    can_park: bool,
    /// The time of the reads that have timed out in a row.
    silence: Duration,
}

impl IdleTimeout {
    /// For a client that has just got a thread.
    pub(super) fn new(limits: IdleLimits) -> IdleTimeout {
        IdleTimeout { limits, is_active: false, can_park: true, silence: Duration::ZERO }
    }

    /// For a connection that cannot be parked.
    pub(super) fn endless() -> IdleTimeout {
        IdleTimeout {
            limits: IdleLimits { park: None },
            is_active: true,
            can_park: false,
            silence: Duration::ZERO,
        }
    }

    /// The timeout of the next read; `None` is for ever.
    pub(super) fn timeout(&self) -> Option<Duration> {
        self.limit().map(|limit| limit.min(READ_TIME_MAX))
    }

    /// Called after each read.
    pub(super) fn record_read(&mut self, has_received: bool) {
        self.silence = match self.timeout() {
            Some(timeout) if !has_received => self.silence + timeout,
            _ => Duration::ZERO,
        };
    }

    pub(super) fn silence(&self) -> Duration {
        self.silence
    }

    /// Whether the thread has waited long enough.
    pub(super) fn is_over(&self) -> bool {
        self.limit().is_some_and(|limit| self.silence >= limit)
    }

    fn limit(&self) -> Option<Duration> {
        if self.is_active { self.limits.park } else { self.limits.brief() }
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
    pub(super) fn set_active(&mut self) -> bool {
        !std::mem::replace(&mut self.is_active, true)
    }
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
        assert!(idle_timeout.set_active() && !idle_timeout.set_active());
        assert_eq!(idle_timeout.timeout(), ms(250));
        for has_received in [false, false, true, false, false, false, false] {
            assert!(!idle_timeout.is_over());
            idle_timeout.record_read(has_received);
        }
        assert!(idle_timeout.is_over());
        assert_eq!(IdleTimeout::new(IdleLimits::new(1)).timeout(), ms(1));
        assert_eq!(IdleTimeout::new(IdleLimits::new(0)).timeout(), None);
        assert_eq!(IdleTimeout::new(IdleLimits::new(-1)).timeout(), None);
        assert_eq!(IdleTimeout::endless().timeout(), None);
    }

    #[test]
    fn only_quick_requests_are_handled_without_a_thread() {
        let ping = frame(OpCode::Ping, &[]);
        let get = frame(OpCode::GetData, b"\0\0\0\x02/a\0");
        let list = frame(OpCode::GetChildren, b"\0\0\0\x02/a\0");
        let set = frame(OpCode::SetData, b"abc");
        let create = frame(OpCode::Create, &[]);
        for quick in [&ping, &get, &set] {
            assert!(FREE.is_quick(quick));
            assert!(FREE.is_quick(&quick.repeat(2)));
            assert!(!FREE.is_quick(&[&**quick, &[0]].concat()));
            for length in 0..quick.len() {
                assert!(!FREE.is_quick(&quick[..length]));
            }
        }
        assert!(FREE.is_quick(&[&*list, &*set, &*get, &*create].concat()));
        for other in [&*list, &set[..5], &frame(OpCode::CloseSession, &[])] {
            assert!(!FREE.is_quick(&[&*set, other].concat()));
        }
        for op in [OpCode::Sync, OpCode::SetWatches, OpCode::MultiRead, OpCode::Reconfig] {
            assert!(!FREE.is_quick(&frame(op, &[])));
        }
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
            assert!(streak.qualifies());
        }
    }
}
