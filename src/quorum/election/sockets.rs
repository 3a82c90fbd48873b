//! Listening, and waiting for sockets until a signal interrupts it.

use std::io;
use std::net::{Shutdown, SocketAddr, TcpListener};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::{Duration, Instant};

use rustix::event::{EventfdFlags, PollFd, PollFlags, Timespec, eventfd, poll};
use rustix::io::Errno;

use crate::common::net::net_utils;
use crate::common::net::wire::Wire;

/// A permanent stop signal. Threads can wait for it together with sockets.
pub(crate) struct StopSignal(OwnedFd);

impl StopSignal {
    pub(crate) fn new() -> io::Result<Self> {
        Ok(Self(eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?))
    }

    /// Stops all present and later waits at once.
    pub(crate) fn stop(&self) {
        let _ = rustix::io::write(&self.0, &1u64.to_ne_bytes()); // Full means stopped already.
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.sleep(Duration::ZERO)
    }

    /// Waits for `time`. Returns true if it was stopped.
    pub(crate) fn sleep(&self, time: Duration) -> bool {
        let mut fds = [PollFd::new(&self.0, PollFlags::IN)];
        wait(&mut fds, Instant::now().checked_add(time));
        fds.iter().any(|fd| !fd.revents().is_empty())
    }
}

impl AsFd for StopSignal {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

/// Polls until a socket is ready or `deadline` has passed; without a deadline for ever.
pub(crate) fn wait(fds: &mut [PollFd<'_>], deadline: Option<Instant>) {
    loop {
        let left = deadline.map(|at| at.saturating_duration_since(Instant::now()));
        // Round up, because the last part of a millisecond would otherwise be a busy loop.
        let left = left.map(|left| left + Duration::from_micros(999));
        let timeout = left.map(|left| Timespec {
            tv_sec: i64::try_from(left.as_secs()).unwrap_or(i64::MAX),
            tv_nsec: i64::from(left.subsec_nanos()),
        });
        match poll(fds, timeout.as_ref()) {
            Err(Errno::INTR) => {}
            Ok(_) => return,
            Err(error) => {
                // Only if the kernel lacks memory. The callers check their sockets and come again.
                crate::client_line!(Warn, "poll: {error}");
                return;
            }
        }
    }
}

/// Ends a connection, and wakes the threads that read from it or write to it.
pub(crate) fn close(wire: &Wire) {
    let _ = wire.shutdown(Shutdown::Both); // Not connected any more is what we want.
}

/// Listens for other servers, see [`net_utils::listen`].
pub(crate) fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    net_utils::listen(address, 1024, |_| Ok(()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stop_signal_ends_all_waits() {
        let stop = StopSignal::new().unwrap();
        assert!(!stop.is_stopped() && !stop.sleep(Duration::from_millis(1)));
        stop.stop();
        stop.stop();
        assert!(stop.is_stopped() && stop.sleep(Duration::from_secs(3600)));
    }
}
