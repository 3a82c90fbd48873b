//! Queries DNS for the name of an address, but not longer than its connection lasts.

use std::mem;
use std::net::IpAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use crossbeam_channel::{RecvTimeoutError, bounded};

use crate::common::net::inet_address::host_name;
use crate::common::net::wire::release_handshake_permit;
use crate::common::sync::stop_signal::StopSignal;
use crate::common::thread::{self, STACK_BYTES};

/// How long a handshake waits for an answer.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
/// The interval of checking whether the connection still lasts.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The number of threads that may wait for an answer. If there are so many, DNS is
/// down.
const WAITING_MAX: usize = 32;

/// The threads that ask. Relaxed: one more or less does not matter.
static WAITING: AtomicUsize = AtomicUsize::new(0);

/// The name of an address. `None`: it has none, nobody has said so in time, or the connection is over.
pub(super) fn look_up(address: IpAddr, end: &StopSignal) -> Option<String> {
    if WAITING.load(Ordering::Relaxed) >= WAITING_MAX {
        return None;
    }
    let (sender, answer) = bounded(1);
    let thread = thread::spawn("HostLookup", STACK_BYTES, move || {
        WAITING.fetch_add(1, Ordering::Relaxed);
        let name = host_name(address);
        WAITING.fetch_sub(1, Ordering::Relaxed);
        let _ = sender.send(name); // Perhaps nobody waits any more.
    });
    let thread = thread.ok()?;
    release_handshake_permit();
    let deadline = Instant::now() + LOOKUP_TIMEOUT;
    while !end.is_stopped() && Instant::now() < deadline {
        match answer.recv_timeout(POLL_INTERVAL) {
            Err(RecvTimeoutError::Timeout) => {}
            answer => return answer.ok().flatten(),
        }
    }
    // Nothing can end the thread before the system's library does, and nobody may wait for it.
    mem::forget(thread);
    None
}
