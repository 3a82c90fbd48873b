//! Load of watches: one session sets a node, and all others get events.

use std::collections::VecDeque;
use std::io;

use clap::ValueEnum;

use super::control::Control;
use super::link::{Link, Received, Scratch, reply_xid_and_err};
use super::load::CpuMeter;
use super::outcome::Outcome;
use super::poller::{Poller, SLEEP_NANOS_MAX};
use super::requests::Template;
use super::sessions::{OpenSession, close_sessions};
use crate::client::{EVENT_XID, PING_XID, request_frame};
use crate::jute::Jute;
use crate::proto::messages::AddWatchRequest;
use crate::proto::{AddWatchMode, OpCode};

/// The kind of watches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum WatchMode {
    /// A watch of getData, set again after each event.
    OneShot,
    /// A persistent watch, set once.
    Persistent,
    /// A persistent recursive watch on the parent, set once.
    Recursive,
}

/// The time that the last events, or those of one round, may take.
const STUCK_NANOS: u64 = 10_000_000_000;

/// The load, on one thread.
pub struct WatchWorker {
    /// The session that writes.
    pub setter: OpenSession,
    /// The watching sessions.
    pub watchers: Vec<OpenSession>,
    /// The node.
    pub path: String,
    /// Data bytes of a set.
    pub size: usize,
    /// The kind of watches.
    pub mode: WatchMode,
    /// Sets in flight.
    pub window: usize,
}

/// A set that still lacks events or its reply.
struct Round {
    sent: u64,
    events_left: usize,
    is_replied: bool,
    /// One-shot: the number of watchers that have yet to set their watch again.
    rearms_left: usize,
}

struct Driver<'a> {
    control: &'a Control,
    poller: Poller,
    scratch: Scratch,
    /// The writer has number 0.
    links: Vec<Link>,
    /// The number of events that each watcher has received.
    events: Vec<u64>,
    rounds: VecDeque<Round>,
    /// The number of finished rounds, and so the number of the first one in `rounds`.
    first_round: u64,
    ping_interval_ns: u64,
    outcome: Outcome,
}

impl WatchWorker {
    /// Runs until the end of the measured time, then closes the sessions.
    pub fn run(self, control: &Control) -> Outcome {
        let window = if self.mode == WatchMode::OneShot { 1 } else { self.window.max(1) };
        let ping_interval_ns =
            u64::from(self.setter.granted.timeout_ms.unsigned_abs()) * 1_000_000 / 3;
        let sessions = std::iter::once(self.setter).chain(self.watchers);
        let links: Vec<Link> = sessions.map(|session| session.link).collect();
        let poller = match Poller::new() {
            Ok(poller) => poller,
            Err(error) => return Outcome::of(|_| Err(error)),
        };
        let mut driver = Driver {
            control,
            poller,
            scratch: Scratch::default(),
            events: vec![0; links.len()],
            links,
            rounds: VecDeque::new(),
            first_round: 0,
            ping_interval_ns,
            outcome: Outcome::default(),
        };
        let arm = match self.mode {
            WatchMode::OneShot => {
                let mut arm = Vec::new();
                Template::get_and_watch(&self.path).append(&mut arm, 1, 0, 1);
                arm
            }
            WatchMode::Persistent => add_watch(&self.path, AddWatchMode::Persistent),
            WatchMode::Recursive => {
                let parent = self.path.rsplit_once('/').map_or("/", |(parent, _)| parent);
                add_watch(parent, AddWatchMode::PersistentRecursive)
            }
        };
        let mut set = Vec::new();
        Template::set_one(&self.path, self.size).append(&mut set, 1, 0, 1);
        if let Err(error) = driver.drive(&set, &arm, self.mode, window) {
            driver.outcome.lost(&error);
        }
        close_sessions(driver.links.into_iter());
        driver.outcome
    }
}

fn add_watch(path: &str, mode: AddWatchMode) -> Vec<u8> {
    let record = AddWatchRequest { path: path.to_owned(), mode: mode as i32 };
    request_frame(1, OpCode::AddWatch.as_i32(), &record.to_bytes())
}

impl Driver<'_> {
    fn drive(&mut self, set: &[u8], arm: &[u8], mode: WatchMode, window: usize) -> io::Result<()> {
        let mut cpu = CpuMeter::default();
        let watchers = self.links.len() - 1;
        for (index, link) in self.links.iter_mut().enumerate() {
            link.stream().set_nonblocking(true)?;
            self.poller.add(link.stream(), index, false)?;
            if index > 0 {
                link.out().extend_from_slice(arm);
                link.flush()?;
            }
        }
        // Until every watcher has set its watch, a round without a set is in progress.
        let armed = Round { sent: 0, events_left: 0, is_replied: true, rearms_left: watchers };
        self.rounds.push_back(armed);
        let mut next_ping = self.ping_interval_ns;
        loop {
            cpu.poll(self.control, &mut self.outcome);
            let now = self.control.now();
            let is_draining = self.control.is_draining(now);
            if is_draining && self.rounds.is_empty() {
                return Ok(());
            }
            if let Some(round) = self.rounds.front()
                && now.saturating_sub(round.sent) > STUCK_NANOS
            {
                self.outcome.unanswered += round.events_left as u64;
                return Err(io::Error::other("watchers that were not told"));
            }
            if now >= next_ping {
                next_ping = now + self.ping_interval_ns;
                self.ping_watchers()?;
            }
            let is_armed = self.first_round > 0;
            while is_armed && !is_draining && self.rounds.len() < window {
                if self.control.take(watchers as u64) == 0 {
                    break;
                }
                let rearms_left = if mode == WatchMode::OneShot { watchers } else { 0 };
                self.rounds.push_back(Round {
                    sent: now,
                    events_left: watchers,
                    is_replied: false,
                    rearms_left,
                });
                if let Some(setter) = self.links.first_mut() {
                    setter.out().extend_from_slice(set);
                    setter.flush()?;
                }
            }
            for ready in self.poller.wait(SLEEP_NANOS_MAX)? {
                self.receive(ready.index, if mode == WatchMode::OneShot { arm } else { &[] })?;
            }
            while self.rounds.front().is_some_and(Round::is_over) {
                self.rounds.pop_front();
                self.first_round += 1;
            }
        }
    }

    /// A session with a persistent watch sends nothing else, and would expire.
    fn ping_watchers(&mut self) -> io::Result<()> {
        let ping = request_frame(PING_XID, OpCode::Ping.as_i32(), &[]);
        self.links.iter_mut().skip(1).try_for_each(|link| {
            link.out().extend_from_slice(&ping);
            link.flush().map(drop)
        })
    }

    fn receive(&mut self, index: usize, rearm: &[u8]) -> io::Result<()> {
        let (Some(link), Some(events)) = (self.links.get_mut(index), self.events.get_mut(index))
        else {
            return Ok(());
        };
        let now = self.control.now();
        let (rounds, outcome) = (&mut self.rounds, &mut self.outcome);
        let mut rearms = 0;
        let mut told = 0;
        let received = link.receive(&mut self.scratch, |frame| match reply_xid_and_err(frame) {
            Some((EVENT_XID, _)) => {
                // That first round has number 0, so the first event belongs to round 1.
                *events += 1;
                let round = events
                    .checked_sub(self.first_round)
                    .and_then(|number| rounds.get_mut(usize::try_from(number).ok()?));
                let Some(round) = round else { return };
                round.events_left = round.events_left.saturating_sub(1);
                if self.control.is_measured(round.sent) {
                    outcome.latencies.record(now.saturating_sub(round.sent));
                }
                told += 1;
                rearms += 1;
            }
            Some((PING_XID, _)) => {}
            Some((_, err)) => {
                if err != 0 {
                    outcome.error(err);
                }
                if index == 0 {
                    if let Some(round) = rounds.iter_mut().find(|round| !round.is_replied) {
                        round.is_replied = true;
                        if self.control.is_measured(round.sent) {
                            outcome.part("set").record(now.saturating_sub(round.sent));
                        }
                    }
                } else if let Some(round) = rounds.iter_mut().find(|r| r.rearms_left > 0) {
                    round.rearms_left -= 1;
                }
            }
            None => outcome.error(0),
        })?;
        if told > 0 {
            self.control.count_answers(outcome, told, now);
        }
        if received == Received::Closed {
            return Err(io::Error::other("closed by the server"));
        }
        if rearms > 0 && !rearm.is_empty() {
            link.out().extend_from_slice(rearm);
            // If a request does not fit, the next one takes it along.
            link.flush()?;
        }
        Ok(())
    }
}

impl Round {
    fn is_over(&self) -> bool {
        self.events_left == 0 && self.is_replied && self.rearms_left == 0
    }
}
