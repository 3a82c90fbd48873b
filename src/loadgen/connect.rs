//! Load of sessions: each slot connects, opens a session, authenticates it if asked to, closes it,
//! waits until the server closes the connection, and starts again.

use std::io;

use anyhow::{bail, ensure};

use super::control::Control;
use super::link::{Link, Received, Scratch, reply_xid_and_err};
use super::load::CpuMeter;
use super::outcome::Outcome;
use super::poller::{Poller, SLEEP_NANOS_MAX};
use crate::client::{Endpoint, SaslExchange, frame, new_session_request, request_frame};
use crate::jute::{Input, Jute};
use crate::proto::messages::ConnectResponse;
use crate::proto::{OpCode, SessionId};

/// The time that the last sessions may take to close.
const DRAIN_NANOS: u64 = 5_000_000_000;
/// A slot without progress for this long counts as unanswered and starts again.
const STUCK_NANOS: u64 = 10_000_000_000;

/// A thread's part of the load.
pub struct ConnectWorker {
    pub servers: Vec<Endpoint>,
    /// The number of concurrent sessions.
    pub slots: usize,
    /// The timeout to request.
    pub session_timeout_ms: i32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ConnectPhase {
    /// The connect request was sent, or waits for the connection.
    Opening,
    /// The exchange of SASL goes on.
    Authenticating,
    /// closeSession was sent.
    Closing,
    /// The server has answered, and has to close the connection.
    Closed,
}

struct ConnectAttempt {
    link: Link,
    sasl: Option<SaslExchange>,
    phase: ConnectPhase,
    began: u64,
    opened: u64,
}

impl ConnectWorker {
    /// Runs until the end of the measured time.
    pub fn run(self, control: &Control) -> Outcome {
        Outcome::of(|outcome| self.drive(control, outcome))
    }

    fn drive(&self, control: &Control, outcome: &mut Outcome) -> io::Result<()> {
        let mut cpu = CpuMeter::default();
        let mut poller = Poller::new()?;
        let mut scratch = Scratch::default();
        let mut servers = self.servers.iter().cycle();
        let mut slots: Vec<Option<ConnectAttempt>> = Vec::new();
        slots.resize_with(self.slots, || None);
        let mut next_check = 0;
        loop {
            cpu.poll(control, outcome);
            let now = control.now();
            let is_draining = control.is_draining(now);
            let deadline = control.measure_until().saturating_add(DRAIN_NANOS);
            if is_draining && (slots.iter().all(Option::is_none) || now >= deadline) {
                outcome.unanswered += slots.iter().flatten().count() as u64;
                return Ok(());
            }
            if now >= next_check {
                next_check = now + SLEEP_NANOS_MAX;
                for (index, slot) in slots.iter_mut().enumerate() {
                    if slot.as_ref().is_some_and(|p| now.saturating_sub(p.began) > STUCK_NANOS) {
                        outcome.unanswered += 1;
                        *slot = None;
                    }
                    if slot.is_none() && !is_draining && control.take(1) == 1 {
                        *slot = self.begin(control, &poller, index, &mut servers, outcome);
                    }
                }
            }
            for ready in poller.wait(SLEEP_NANOS_MAX)? {
                let Some(slot) = slots.get_mut(ready.index) else { continue };
                let Some(attempt) = slot.as_mut() else { continue };
                if ready.write {
                    let sent = attempt.link.flush();
                    // The next wake-up sends the rest.
                    if matches!(sent, Ok(true)) {
                        poller.modify(attempt.link.stream(), ready.index, false)?;
                    }
                }
                if !ready.read {
                    continue;
                }
                let is_over = attempt.advance(control, &mut scratch, outcome);
                if is_over.inspect_err(|why| outcome.lost(why)).unwrap_or(true) {
                    // Closing the socket removes it from the set.
                    *slot = None;
                    if control.now() < control.measure_until() && control.take(1) == 1 {
                        *slot = self.begin(control, &poller, ready.index, &mut servers, outcome);
                    }
                }
            }
        }
    }

    fn begin<'a>(
        &self,
        control: &Control,
        poller: &Poller,
        index: usize,
        servers: &mut impl Iterator<Item = &'a Endpoint>,
        outcome: &mut Outcome,
    ) -> Option<ConnectAttempt> {
        let began = control.now();
        let server = servers.next()?;
        let sasl = SaslExchange::new(server).inspect_err(|error| outcome.lost(error)).ok()?;
        let request = frame(&new_session_request(self.session_timeout_ms).to_bytes());
        let link = connect_and_send(server, &request, poller, index);
        let link = link.inspect_err(|error| outcome.lost(error)).ok()?;
        Some(ConnectAttempt { link, sasl, phase: ConnectPhase::Opening, began, opened: 0 })
    }
}

impl ConnectAttempt {
    /// Handles the server's answer. Returns true when the session is over. Errors: it is lost.
    fn advance(
        &mut self,
        control: &Control,
        scratch: &mut Scratch,
        outcome: &mut Outcome,
    ) -> anyhow::Result<bool> {
        let now = control.now();
        let mut frames: Vec<Vec<u8>> = Vec::new();
        let received = self.link.receive(scratch, |frame| frames.push(frame.to_vec()));
        for frame in frames {
            match self.phase {
                ConnectPhase::Opening => {
                    let response = ConnectResponse::decode(&mut Input::unbounded(&frame))?;
                    ensure!(response.session_id != SessionId(0), "session refused");
                    let request = self.sasl.as_mut().map_or(Ok(None), SaslExchange::begin)?;
                    self.go_on(request, now)?;
                }
                ConnectPhase::Authenticating => {
                    let request =
                        self.sasl.as_mut().map_or(Ok(None), |sasl| sasl.answer(&frame))?;
                    self.go_on(request, now)?;
                }
                ConnectPhase::Closing => {
                    self.phase = ConnectPhase::Closed;
                    match reply_xid_and_err(&frame) {
                        Some((1, 0)) => {}
                        Some((1, err)) => outcome.error(err),
                        other => outcome.lost(&format!("answer out of order: {other:?}")),
                    }
                    self.count(now, control, outcome);
                }
                ConnectPhase::Closed => {}
            }
        }
        match (received, self.phase) {
            (Ok(Received::Open), _) => Ok(false),
            (_, ConnectPhase::Closed) => Ok(true),
            (Ok(Received::Closed), _) => bail!("closed by the server"),
            (Err(error), _) => Err(error.into()),
        }
    }

    /// Sends the next request of SASL, or closes the session if there is none.
    fn go_on(&mut self, request: Option<Vec<u8>>, now: u64) -> io::Result<()> {
        let request = match request {
            Some(request) => {
                self.phase = ConnectPhase::Authenticating;
                request
            }
            None => {
                self.phase = ConnectPhase::Closing;
                self.opened = now;
                request_frame(1, OpCode::CloseSession.as_i32(), &[])
            }
        };
        self.link.out().extend_from_slice(&request);
        self.link.flush()?;
        Ok(())
    }

    fn count(&self, now: u64, control: &Control, outcome: &mut Outcome) {
        if control.is_measured(self.began) {
            outcome.latencies.record(now.saturating_sub(self.began));
            outcome.part("open").record(self.opened.saturating_sub(self.began));
            outcome.part("close").record(now.saturating_sub(self.opened));
        }
        control.count_answers(outcome, 1, now);
    }
}

/// Starts to connect and to send a request, and adds the link to the poller under `index`.
pub fn connect_and_send(
    server: &Endpoint,
    request: &[u8],
    poller: &Poller,
    index: usize,
) -> io::Result<Link> {
    let mut link = connect(server)?;
    link.out().extend_from_slice(request);
    // An unfinished connect is not an error: the poller reports when it is done.
    let is_sent = link.flush().unwrap_or(false);
    poller.add(link.stream(), index, !is_sent)?;
    Ok(link)
}

/// Starts to connect. On the same machine that is often done at once.
pub fn connect(server: &Endpoint) -> io::Result<Link> {
    use socket2::{Domain, Protocol, Socket, Type};
    let address = server.address()?;
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_nonblocking(true)?;
    socket.set_tcp_nodelay(true)?;
    match socket.connect(&address.into()) {
        Err(error)
            if error.raw_os_error() != Some(rustix::io::Errno::INPROGRESS.raw_os_error()) =>
        {
            Err(error)
        }
        _ => Link::new(socket.into(), server),
    }
}
