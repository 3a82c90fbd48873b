//! Load of a failure: the connections of all sessions break at once, and all clients come back with
//! their sessions.

use std::io;
use std::time::Duration;

use socket2::SockRef;

use super::connect::connect_and_send;
use super::control::Control;
use super::link::{Link, Received, Scratch};
use super::load::CpuMeter;
use super::outcome::Outcome;
use super::poller::{Poller, SLEEP_NANOS_MAX};
use super::sessions::{OpenSession, close_sessions};
use crate::client::{Endpoint, frame, resume_request};
use crate::jute::{Input, Jute};
use crate::proto::messages::ConnectResponse;

/// A session that is not back after this time is lost.
const GIVE_UP_NANOS: u64 = 60_000_000_000;

/// A thread's part of the sessions.
pub struct ReconnectWorker {
    /// Open sessions.
    pub sessions: Vec<OpenSession>,
    /// The servers to come back to.
    pub servers: Vec<Endpoint>,
}

struct SessionSlot {
    link: Option<Link>,
    is_back: bool,
}

impl ReconnectWorker {
    /// Breaks the connections, runs until all sessions are back, and closes them.
    pub fn run(self, control: &Control) -> Outcome {
        let mut slots = Vec::new();
        let mut outcome = Outcome::of(|outcome| self.drive(control, &mut slots, outcome));
        let is_missing = |slot: &&SessionSlot| !slot.is_back && slot.link.is_some();
        outcome.unanswered += slots.iter().filter(is_missing).count() as u64;
        close_sessions(slots.into_iter().filter(|slot| slot.is_back).filter_map(|p| p.link));
        outcome
    }

    fn drive(
        self,
        control: &Control,
        slots: &mut Vec<SessionSlot>,
        outcome: &mut Outcome,
    ) -> io::Result<()> {
        let resume =
            |it: &ConnectResponse| resume_request(it.session_id, &it.passwd, it.timeout_ms);
        let requests =
            Vec::from_iter(self.sessions.iter().map(|one| frame(&resume(&one.granted).to_bytes())));
        for session in &self.sessions {
            // As if the client's machine were gone: a reset, and no port that has to wait.
            SockRef::from(session.link.stream()).set_linger(Some(Duration::ZERO))?;
        }
        drop(self.sessions);
        let mut cpu = CpuMeter::default();
        let mut poller = Poller::new()?;
        let mut scratch = Scratch::default();
        let began = control.now();
        let mut servers = self.servers.iter().cycle();
        for (index, request) in requests.iter().enumerate() {
            let Some(server) = servers.next() else { return Ok(()) };
            let link = connect_and_send(server, request, &poller, index)?;
            slots.push(SessionSlot { link: Some(link), is_back: false });
        }
        let mut left = slots.len();
        while left > 0 && control.now() < began + GIVE_UP_NANOS {
            cpu.poll(control, outcome);
            for ready in poller.wait(SLEEP_NANOS_MAX)? {
                let Some(slot) = slots.get_mut(ready.index).filter(|slot| !slot.is_back) else {
                    continue;
                };
                let Some(link) = &mut slot.link else { continue };
                if ready.write && matches!(link.flush(), Ok(true)) {
                    poller.modify(link.stream(), ready.index, false)?;
                }
                if !ready.read {
                    continue;
                }
                let mut answer = None;
                let received = link.receive(&mut scratch, |frame| {
                    answer = ConnectResponse::decode(&mut Input::unbounded(frame)).ok();
                });
                let now = control.now();
                let loss = match (answer, received) {
                    (Some(response), _) if response.session_id.0 != 0 => None,
                    (Some(_), _) => Some("session expired".to_owned()),
                    (None, Ok(Received::Open)) => continue,
                    (None, Ok(Received::Closed)) => Some("closed by the server".to_owned()),
                    (None, Err(error)) => Some(error.to_string()),
                };
                if let Some(why) = loss {
                    outcome.lost(&why);
                    slot.link = None;
                } else {
                    slot.is_back = true;
                    outcome.latencies.record(now - began);
                    outcome.completed += 1;
                    outcome.last_answer_ns = now;
                    control.progress(1);
                }
                left -= 1;
            }
        }
        Ok(())
    }
}
