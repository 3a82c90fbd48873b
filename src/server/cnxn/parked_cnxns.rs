//! `ParkedCnxns`: connections that have no thread, because they are idle or beyond
//! `dedicatedConnectionThreads`.
//!
//! The poller reports a connection as long as there is something to read.
//! So bytes that arrive while a thread parks the connection are not missed.

use std::io;
use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::time::Duration;

use super::idleness::IdleLimits;
use super::open_cnxn::OpenCnxn;
use crate::common::hashing::FastMap;
use crate::common::millis::ElapsedMs;
use crate::common::os::poller::{EventBuffer, Interest, Poller};
use crate::common::sync::stop_signal::StopSignal;
use crate::common::sync::{Mutex, Rank};
use crate::common::time;

/// The number of connections to handle at once.
const READY_MAX: usize = 256;
/// Stands for [`ParkedCnxns::end`] among the descriptors of connections.
const END: u64 = u64::MAX;

/// A connection without a thread.
pub(super) struct ParkedCnxn {
    pub(super) open: OpenCnxn,
    /// When it sent its last packet.
    heard_ms: ElapsedMs,
    /// Whether the kernel watches it.
    is_watched: bool,
}

impl ParkedCnxn {
    /// Whether a packet that comes now shows that the connection is active.
    pub(super) fn is_active(&self, now_ms: ElapsedMs, limits: IdleLimits) -> bool {
        let silence_ms = (now_ms - self.heard_ms).max(0);
        limits.is_active(Duration::from_millis(silence_ms.unsigned_abs()))
    }

    /// Called when a request was answered.
    pub(super) fn answered(&mut self, now_ms: ElapsedMs, limits: IdleLimits) {
        if !self.is_active(now_ms, limits) {
            self.open.cnxn().free_buffers_if_idle(); // Frees the memory of earlier replies.
        }
        self.heard_ms = now_ms;
    }
}

/// The set. Any thread may add connections; one thread waits for them.
pub(super) struct ParkedCnxns {
    poller: Poller,
    end: StopSignal,
    /// By descriptor. The connections that the waiting thread is handling are missing. `None`
    /// after the end.
    cnxns: Mutex<Option<FastMap<RawFd, ParkedCnxn>>>,
}

impl ParkedCnxns {
    /// An empty set.
    pub(super) fn new() -> io::Result<ParkedCnxns> {
        let poller = Poller::new()?;
        let end = StopSignal::default();
        poller.add(end.descriptor()?, END, Interest::Read)?;
        let cnxns = Mutex::new(Rank::Leaf, Some(FastMap::default()));
        Ok(ParkedCnxns { poller, end, cnxns })
    }

    /// Parks a connection after this silence. Gives it back if that is not possible: the set has ended,
    /// or the system watches no more descriptors.
    pub(super) fn add(&self, open: OpenCnxn, silence: Duration) -> Result<(), OpenCnxn> {
        let heard_ms = ElapsedMs(time::elapsed_ms().0 - silence.as_millis() as i64);
        self.watch(ParkedCnxn { open, heard_ms, is_watched: false })
    }

    fn watch(&self, mut parked: ParkedCnxn) -> Result<(), OpenCnxn> {
        // Keeps the descriptor from being used again before the kernel knows it.
        let cnxn = parked.open.cnxn().clone();
        let fd = cnxn.wire().as_fd().as_raw_fd();
        parked.is_watched = true;
        if let Err(parked) = self.insert(parked) {
            return Err(parked.open);
        }
        let Err(error) = self.poller.add(cnxn.wire(), fd as u64, Interest::ReadOrHangUp) else {
            return Ok(());
        };
        log::debug!("A connection keeps its thread: {error}");
        let parked = self.cnxns.lock().as_mut().and_then(|cnxns| cnxns.remove(&fd));
        parked.map_or(Ok(()), |parked| Err(parked.open))
    }

    fn insert(&self, parked: ParkedCnxn) -> Result<(), ParkedCnxn> {
        let fd = parked.open.cnxn().wire().as_fd().as_raw_fd();
        match self.cnxns.lock().as_mut() {
            None => Err(parked),
            Some(cnxns) => {
                cnxns.insert(fd, parked);
                Ok(())
            }
        }
    }

    /// Waits until some connections have something to read, or have ended, or until the timeout.
    /// Takes them out of the set; the kernel goes on watching them. Returns false after the end.
    pub(super) fn wait(&self, ready: &mut Vec<ParkedCnxn>, timeout: Option<Duration>) -> bool {
        let mut buffer = EventBuffer::<READY_MAX>::default();
        let events = match self.poller.wait(&mut buffer, timeout) {
            Ok(events) => events,
            Err(error) => {
                log::error!("Cannot wait for parked connections: {error}");
                return false;
            }
        };
        let mut cnxns = self.cnxns.lock();
        let Some(cnxns) = cnxns.as_mut() else { return false };
        for event in events {
            let fd = RawFd::try_from(event.token);
            ready.extend(fd.ok().and_then(|fd| cnxns.remove(&fd)));
        }
        true
    }

    /// Puts a connection back that [`ParkedCnxns::wait`] has returned. Errors: as
    /// [`add`](Self::add), if it was not watched any more.
    pub(super) fn put_back(&self, parked: ParkedCnxn) -> Result<(), OpenCnxn> {
        if !parked.is_watched {
            return self.watch(parked);
        }
        let late = self.insert(parked);
        drop(late); // After the end it is removed here.
        Ok(())
    }

    /// Stops watching a connection that [`ParkedCnxns::wait`] has returned.
    pub(super) fn stop_watching(&self, parked: &mut ParkedCnxn) {
        if std::mem::take(&mut parked.is_watched) {
            self.poller.remove(parked.open.cnxn().wire());
        }
    }

    /// Takes such a connection out of the set.
    pub(super) fn release(&self, mut parked: ParkedCnxn) -> OpenCnxn {
        self.stop_watching(&mut parked);
        parked.open
    }

    /// Ends the set, and with it all its connections.
    pub(super) fn end(&self) {
        let cnxns = self.cnxns.lock().take();
        self.end.stop();
        drop(cnxns);
    }

    /// The number of parked connections of a kind.
    #[cfg(test)]
    pub(super) fn count(&self, is_of_kind: impl Fn(&ParkedCnxn) -> bool) -> usize {
        self.cnxns.lock().iter().flat_map(FastMap::values).filter(|cnxn| is_of_kind(cnxn)).count()
    }
}
