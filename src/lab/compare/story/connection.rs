//! A client's connection, which can keep its session alive while the story does something else.

use std::mem::take;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crossbeam_channel::{RecvTimeoutError, Sender, bounded};
use parking_lot::{Mutex, MutexGuard};

use crate::client::{ClientError, PING_XID, Reply, ZooKeeper};
use crate::compare::script::Request;
use crate::proto::Zxid;
use crate::proto::messages::WatcherEvent;

/// A longer wait for a reply lets a ping pass in between.
const READ_SLICE: Duration = Duration::from_millis(50);

type Result<T> = std::result::Result<T, ClientError>;

/// Dropping it closes the socket, and leaves the session.
pub(super) struct Connection {
    pub server: u16,
    shared: Arc<Mutex<Shared>>,
    timeout: Duration,
    /// The thread ends when the sender is dropped.
    pinger: Option<(Sender<()>, JoinHandle<()>)>,
}

struct Shared {
    zk: ZooKeeper,
    unanswered_pings: usize,
    events: Vec<(Zxid, WatcherEvent)>,
}

impl Connection {
    /// `timeout` is that of each reply.
    pub(super) fn new(server: u16, zk: ZooKeeper, timeout: Duration) -> Connection {
        let shared = Shared { zk, unanswered_pings: 0, events: Vec::new() };
        Connection { server, shared: Arc::new(Mutex::new(shared)), timeout, pinger: None }
    }

    /// Pings from now on, twice as often as Java's client, because the machine may be busy.
    pub(super) fn keep_alive(&mut self) {
        let timeout_ms = self.shared.lock().zk.connect_response().timeout_ms;
        let interval = Duration::from_millis(timeout_ms.unsigned_abs().into()) / 6;
        let shared = Arc::clone(&self.shared);
        let (running, ended) = bounded(0);
        let thread = thread::spawn(move || {
            while ended.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                let mut shared = shared.lock();
                shared.unanswered_pings += 1;
                let _ = shared.zk.raw().send_ping(); // The next read notices the end.
            }
        });
        self.pinger = Some((running, thread));
    }

    pub(super) fn send(&self, xid: i32, request: &Request) -> Result<()> {
        self.shared.lock().zk.raw().send_request_bytes(xid, request.op(), &request.body(0))
    }

    /// Reads up to the next reply, which must have this xid.
    pub(super) fn receive(&self, xid: i32) -> Result<Reply> {
        let deadline = Instant::now() + self.timeout;
        loop {
            let mut shared = self.shared.lock();
            shared.zk.raw().set_timeout(READ_SLICE)?;
            let read = shared.read();
            shared.zk.raw().set_timeout(self.timeout)?;
            MutexGuard::unlock_fair(shared);
            match read {
                Ok(Some(reply)) if reply.header.xid == xid => return Ok(reply),
                Ok(Some(reply)) => {
                    return Err(ClientError::BadReply(format!("{:?}", reply.header)));
                }
                Ok(None) | Err(ClientError::Timeout) if Instant::now() < deadline => {}
                Ok(None) => return Err(ClientError::Timeout),
                Err(error) => return Err(error),
            }
        }
    }

    /// Lends the session to `work`. No request may be unanswered.
    pub(super) fn lend<T>(&self, work: impl FnOnce(&mut ZooKeeper) -> Result<T>) -> Result<T> {
        let mut shared = self.shared.lock();
        while shared.unanswered_pings > 0 {
            shared.read()?;
        }
        let result = work(&mut shared.zk);
        while let Ok(Some(queued)) = shared.zk.next_event(Duration::ZERO) {
            shared.events.push((queued.zxid, queued.event));
        }
        result
    }

    /// The events that have been read, each with the zxid of its cause.
    pub(super) fn take_events(&self) -> Vec<(Zxid, WatcherEvent)> {
        take(&mut self.shared.lock().events)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        if let Some((running, thread)) = self.pinger.take() {
            drop(running);
            let _ = thread.join(); // A panic has been printed.
        }
    }
}

impl Shared {
    /// Reads one frame. Returns it, unless it is an event or answers a ping.
    fn read(&mut self) -> Result<Option<Reply>> {
        let reply = self.zk.raw().read_reply()?;
        if let Some(event) = reply.event()? {
            self.events.push((reply.header.zxid, event));
        } else if reply.header.xid == PING_XID {
            self.unanswered_pings = self.unanswered_pings.saturating_sub(1);
        } else {
            return Ok(Some(reply));
        }
        Ok(None)
    }
}
