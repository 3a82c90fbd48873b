//! Load of clients that connect and never finish the handshake of TLS: every second one sends its
//! first message, for which the server has to compute a signature, and the others send nothing. A
//! client that the server has dropped connects again.

use std::io::{self, ErrorKind, Read};

use super::connect::connect;
use super::control::Control;
use super::link::Link;
use super::load::CpuMeter;
use super::outcome::Outcome;
use super::poller::Poller;
use crate::client::Endpoint;

/// The time that the server may take to drop the last ones. Java's takes ten seconds.
const DRAIN_NANOS: u64 = 20_000_000_000;
/// The time between two polls of the slots. So new connections come one after the other.
const POLL_INTERVAL_NANOS: u64 = 5_000_000;
/// The pause of a client that was dropped at once.
const PAUSE_NANOS: u64 = 1_000_000_000;

/// The load, on one thread.
pub struct UnfinishedWorker {
    pub servers: Vec<Endpoint>,
    /// The number of clients.
    pub slots: usize,
}

struct ClientSlot {
    link: Option<Link>,
    began: u64,
    /// The time of its next connection.
    next: u64,
    says_hello: bool,
}

impl UnfinishedWorker {
    /// Connects the clients one after the other while the load warms up. Runs until the server has
    /// dropped all of them after the measured time. Those that it keeps are unanswered.
    pub fn run(self, control: &Control) -> Outcome {
        Outcome::of(|outcome| self.drive(control, outcome))
    }

    fn drive(&self, control: &Control, outcome: &mut Outcome) -> io::Result<()> {
        let mut cpu = CpuMeter::default();
        let mut poller = Poller::new()?;
        let mut servers = self.servers.iter().cycle();
        let step = control.measure_from() as f64 / self.slots.max(1) as f64;
        let mut slots: Vec<ClientSlot> = (0..self.slots)
            .map(|index| ClientSlot {
                link: None,
                began: 0,
                next: (index as f64 * step) as u64,
                says_hello: index % 2 == 0,
            })
            .collect();
        let mut bytes = vec![0; 16 << 10];
        loop {
            cpu.poll(control, outcome);
            let now = control.now();
            if now >= control.measure_until() {
                let kept = slots.iter().filter(|slot| slot.link.is_some()).count();
                if kept == 0 || now >= control.measure_until().saturating_add(DRAIN_NANOS) {
                    outcome.unanswered += kept as u64;
                    return Ok(());
                }
            }
            for (index, slot) in slots.iter_mut().enumerate() {
                if slot.link.is_none() && now >= slot.next && now < control.measure_until() {
                    let Some(server) = servers.next() else { return Ok(()) };
                    slot.begin(server, now);
                    match &slot.link {
                        Some(link) => poller.add(link.stream(), index, slot.says_hello)?,
                        None => outcome.lost(&"no connection"),
                    }
                }
            }
            for ready in poller.wait(POLL_INTERVAL_NANOS)? {
                let Some(slot) = slots.get_mut(ready.index) else { continue };
                let Some(link) = &mut slot.link else { continue };
                if ready.write && link.flush().unwrap_or(true) {
                    poller.modify(link.stream(), ready.index, false)?;
                }
                if !ready.read || !is_over(link.stream().read(&mut bytes)) {
                    continue;
                }
                let now = control.now();
                slot.link = None;
                slot.next = now.max(slot.began + PAUSE_NANOS);
                outcome.latencies.record(now.saturating_sub(slot.began));
                outcome.last_answer_ns = now;
                if control.is_measured(now) {
                    outcome.completed += 1;
                }
                control.progress(1);
            }
        }
    }
}

impl ClientSlot {
    fn begin(&mut self, server: &Endpoint, now: u64) {
        self.link = connect(server).ok();
        self.began = now;
        self.next = now + PAUSE_NANOS;
    }
}

/// Whether the server has closed the connection. Its part of the handshake is not read any further.
fn is_over(read: io::Result<usize>) -> bool {
    match read {
        Ok(count) => count == 0,
        Err(error) => !matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted),
    }
}
