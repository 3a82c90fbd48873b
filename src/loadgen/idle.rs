//! Load of idle sessions: sends pings on schedule, and measures the time until each is answered.

use std::collections::VecDeque;
use std::io;

use super::control::Control;
use super::link::{Link, Received, Scratch, reply_xid_and_err};
use super::load::CpuMeter;
use super::outcome::Outcome;
use super::poller::{Poller, SLEEP_NANOS_MAX};
use super::sessions::{OpenSession, close_sessions};
use crate::client::{PING_XID, request_frame};
use crate::proto::OpCode;

/// The time that the last pings may take.
const DRAIN_NANOS: u64 = 5_000_000_000;

/// A thread's part of the sessions.
pub struct IdleWorker {
    /// Open sessions.
    pub sessions: Vec<OpenSession>,
    /// Nanoseconds between the pings of a session.
    pub interval: u64,
}

struct IdleSession {
    link: Link,
    /// The scheduled times of the pings in flight.
    pinged: VecDeque<u64>,
    is_lost: bool,
}

impl IdleWorker {
    /// Runs until the end of the measured time, then closes the sessions.
    pub fn run(self, control: &Control) -> Outcome {
        let sessions = self.sessions.into_iter().map(|session| IdleSession {
            link: session.link,
            pinged: VecDeque::new(),
            is_lost: false,
        });
        let mut sessions: Vec<IdleSession> = sessions.collect();
        let mut outcome =
            Outcome::of(|outcome| drive(&mut sessions, self.interval, control, outcome));
        outcome.unanswered +=
            sessions.iter().map(|session| session.pinged.len() as u64).sum::<u64>();
        let open = sessions.into_iter().filter(|session| !session.is_lost);
        close_sessions(open.map(|session| session.link));
        outcome
    }
}

fn drive(
    sessions: &mut [IdleSession],
    interval: u64,
    control: &Control,
    outcome: &mut Outcome,
) -> io::Result<()> {
    let mut cpu = CpuMeter::default();
    let mut poller = Poller::new()?;
    let mut scratch = Scratch::default();
    for (index, session) in sessions.iter().enumerate() {
        session.link.stream().set_nonblocking(true)?;
        poller.add(session.link.stream(), index, false)?;
    }
    let ping = request_frame(PING_XID, OpCode::Ping.as_i32(), &[]);
    // Spread the pings of all sessions evenly over the interval.
    let step = interval as f64 / sessions.len().max(1) as f64;
    let mut sent = 0u64;
    loop {
        cpu.poll(control, outcome);
        let now = control.now();
        let is_draining = now >= control.measure_until();
        if is_draining {
            let is_over = now >= control.measure_until().saturating_add(DRAIN_NANOS);
            if is_over
                || sessions.iter().all(|session| session.is_lost || session.pinged.is_empty())
            {
                return Ok(());
            }
        }
        let mut due = (sent as f64 * step) as u64;
        while due <= now && !is_draining {
            let index = (sent % sessions.len().max(1) as u64) as usize;
            if let Some(session) = sessions.get_mut(index).filter(|session| !session.is_lost) {
                session.link.out().extend_from_slice(&ping);
                session.pinged.push_back(due);
                // If the twelve bytes do not fit into the socket, the next ping sends them.
                if let Err(error) = session.link.flush() {
                    lose(session, &poller, outcome, &error);
                }
            }
            sent += 1;
            due = (sent as f64 * step) as u64;
        }
        if sessions.iter().all(|session| session.is_lost) {
            return Ok(());
        }
        let sleep = if is_draining { SLEEP_NANOS_MAX } else { due.saturating_sub(now) };
        for ready in poller.wait(sleep)? {
            let Some(session) = sessions.get_mut(ready.index).filter(|session| !session.is_lost)
            else {
                continue;
            };
            let now = control.now();
            let IdleSession { link, pinged, .. } = session;
            let received = link.receive(&mut scratch, |frame| {
                let Some(began) = pinged.pop_front() else { return };
                match reply_xid_and_err(frame) {
                    Some((PING_XID, 0)) => {}
                    Some((_, err)) => outcome.error(err),
                    None => outcome.error(0),
                }
                if control.is_measured(began) {
                    outcome.latencies.record(now.saturating_sub(began));
                }
                control.count_answers(outcome, 1, now);
            });
            match received {
                Ok(Received::Open) => {}
                Ok(Received::Closed) => lose(session, &poller, outcome, &"closed by the server"),
                Err(error) => lose(session, &poller, outcome, &error),
            }
        }
    }
}

fn lose(
    session: &mut IdleSession,
    poller: &Poller,
    outcome: &mut Outcome,
    why: &dyn std::fmt::Display,
) {
    session.is_lost = true;
    poller.remove(session.link.stream());
    outcome.lost(why);
}
