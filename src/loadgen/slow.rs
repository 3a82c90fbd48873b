//! Load of clients on slow links: each sends its requests at a steady, low rate, and never stalls.

use std::thread;
use std::time::Duration;

use anyhow::{Context, ensure};

use super::control::Control;
use super::link::{Link, Scratch, reply_xid_and_err};
use super::outcome::Outcome;
use super::sessions::{close_sessions, read_frame};

/// A request leaves in so many pieces a second.
const PIECES_PER_SECOND: u32 = 20;

/// One session. It sleeps most of the time, so it has a thread of its own.
pub struct SlowWorker {
    /// Its connection, blocking.
    pub link: Link,
    /// What it sends again and again.
    pub request: Vec<u8>,
    /// The speed of its link.
    pub bytes_per_second: u32,
}

impl SlowWorker {
    /// Runs until the end of the measured time, or until the server closes the connection.
    pub fn run(mut self, control: &Control) -> Outcome {
        let mut outcome = Outcome::default();
        match self.drive(control, &mut outcome) {
            Ok(()) => close_sessions([self.link].into_iter()),
            Err(error) => outcome.lost(&error),
        }
        outcome
    }

    fn drive(&mut self, control: &Control, outcome: &mut Outcome) -> anyhow::Result<()> {
        let mut scratch = Scratch::default();
        while control.now() < control.measure_until() && control.take(1) == 1 {
            let began = control.now();
            self.send()?;
            let reply = read_frame(&mut self.link, &mut scratch)?;
            let (_, err) = reply_xid_and_err(&reply).context("a reply without a header")?;
            if err != 0 {
                outcome.error(err);
            }
            let now = control.now();
            if control.is_measured(began) {
                outcome.latencies.record(now - began);
            }
            control.count_answers(outcome, 1, now);
        }
        Ok(())
    }

    fn send(&mut self) -> anyhow::Result<()> {
        let piece_bytes = self.bytes_per_second.div_ceil(PIECES_PER_SECOND).max(1);
        for piece in self.request.chunks(piece_bytes as usize) {
            thread::sleep(Duration::from_secs(piece.len() as u64) / self.bytes_per_second.max(1));
            self.link.out().extend_from_slice(piece);
            ensure!(self.link.flush()?, "the server does not read");
        }
        Ok(())
    }
}
