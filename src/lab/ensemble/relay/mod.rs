//! Forwards the traffic between members, and from clients to members, on one thread.
//!
//! After a reconfiguration all members share one text of addresses, so that text cannot tell the
//! callers apart. Their name lookup can: every member's host is `localhost`, and each has a hosts file
//! (`-Djdk.net.hosts.file`) in which that is a loopback address of its own. Member 1 listens on
//! 127.1.0.1, and it also looks for member 2 on 127.1.0.1, at member 2's port. There the relay listens,
//! and forwards to 127.1.0.2. So the relay knows both ends of a connection without reading it, which
//! keeps TLS and SASL intact.
//!
//! The relay looks at the bytes of members only on a traced route, and passes them on whatever they
//! are. Those of clients it follows as a `conversation`, for the faults of `sessions`. It takes its
//! `orders` from another thread or process.

mod conversation;
mod link;
mod orders;
mod route;
mod sessions;
mod thread;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::net::{SocketAddrV4, TcpListener, TcpStream};
use std::os::fd::BorrowedFd;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use socket2::SockRef;

use crate::trace::Stream;
use link::{CHUNK_BYTES, Link, Sink, Traffic};
pub use orders::ClientFault;
pub(crate) use orders::{Closers, Control, Refusal};
pub use route::{Flow, Route, RouteKind, behind_relay, write_hosts};
use sessions::Sessions;
pub(crate) use sessions::session_ids;
pub(crate) use thread::MESSAGES_MAX;
pub use thread::RelayThread;

/// The longest time for which [`Relay::serve`] waits.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How often it tries a closed port again.
const RETRY_INTERVAL: Duration = Duration::from_millis(5);
/// A learner tries again while its new leader does not listen yet. But it takes a connection that
/// the relay has accepted for a success, so the relay tries in its place.
const QUORUM_CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const OPEN_BACKLOG: i32 = 128;
/// With 0 the kernel would log a SYN flood.
const CUT_BACKLOG: i32 = 1;
/// Linux queues one connection more than the backlog.
const FILLERS: usize = CUT_BACKLOG as usize + 1;
const FILL_TIMEOUT: Duration = Duration::from_secs(5);

/// The sockets of all routes.
pub(crate) struct Relay {
    listeners: BTreeMap<SocketAddrV4, Listener>,
    sessions: Sessions,
    chunk: Vec<u8>,
    /// Whether an order may have released bytes that no socket reports any more.
    has_news: bool,
}

/// The sockets that are ready: a route's address, with the index of a link or none for the listener.
type Ready = BTreeSet<(SocketAddrV4, Option<usize>)>;

impl Relay {
    pub(crate) fn new() -> Relay {
        let chunk = vec![0; CHUNK_BYTES];
        Relay { listeners: BTreeMap::new(), sessions: Sessions::default(), chunk, has_news: false }
    }

    /// Connections stay as long as their route does.
    pub(crate) fn set_routes(&mut self, routes: &[Route]) -> Result<()> {
        self.listeners.retain(|listen, old| {
            routes.iter().any(|route| route.listen == *listen && route.target == old.route.target)
        });
        for &route in routes {
            let listener = self.listeners.remove(&route.listen);
            let listener = listener.map_or_else(|| Listener::bind(route), Ok);
            let listener = listener.and_then(|listener| listener.with_flow(route.flow));
            let listener = listener.with_context(|| route.listen)?;
            self.listeners.insert(route.listen, listener.with_trace(route.traced));
        }
        Ok(())
    }

    /// Forwards the traffic for a moment. Returns true, at once, when `control` can be read.
    pub(crate) fn serve(&mut self, control: BorrowedFd<'_>, sink: &mut Sink<'_>) -> Result<bool> {
        self.listeners.values_mut().for_each(Listener::connect_waiting);
        let mut listeners = self.listeners.values();
        let is_connecting =
            listeners.any(|it| it.route.flow == Flow::Open && !it.waiting.is_empty());
        let until = Instant::now() + if is_connecting { RETRY_INTERVAL } else { POLL_INTERVAL };
        while let Some(left) = until.checked_duration_since(Instant::now()) {
            let timeout = if self.has_news { Duration::ZERO } else { left };
            let (ready, has_order) = self.poll(control, timeout)?;
            self.forward(&ready, sink)?;
            if has_order {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Waits for the sockets of open routes, and says whether `control` is ready too.
    fn poll(&self, control: BorrowedFd<'_>, timeout: Duration) -> Result<(Ready, bool)> {
        let mut sockets = Vec::new();
        let mut owners = Vec::new();
        for (listen, listener) in self.listeners.iter().filter(|(_, it)| it.route.flow != Flow::Cut)
        {
            sockets.push(PollFd::new(&listener.socket, PollFlags::IN));
            owners.push((*listen, None));
            for (index, link) in listener.links.iter().enumerate() {
                sockets.extend(link.interests(listener.route.flow, &self.sessions));
                owners.resize(sockets.len(), (*listen, Some(index)));
            }
        }
        sockets.push(PollFd::new(&control, PollFlags::IN));
        match poll(&mut sockets, Some(&Timespec::try_from(timeout)?)) {
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
        let is_ready = |socket: &PollFd<'_>| !socket.revents().is_empty();
        let ready = sockets.iter().zip(owners).filter(|(socket, _)| is_ready(socket));
        Ok((ready.map(|(_, owner)| owner).collect(), sockets.last().is_some_and(is_ready)))
    }

    fn forward(&mut self, ready: &Ready, sink: &mut Sink<'_>) -> io::Result<()> {
        let has_news = std::mem::take(&mut self.has_news);
        let mut traffic = Traffic { chunk: &mut self.chunk, sessions: &mut self.sessions, sink };
        for (listen, listener) in
            self.listeners.iter_mut().filter(|(_, it)| it.route.flow != Flow::Cut)
        {
            let flow = listener.route.flow;
            let mut indexes = 0..;
            listener.links.retain_mut(|link| {
                let is_due = ready.contains(&(*listen, indexes.next())) || has_news;
                !is_due || link.forward(flow, &mut traffic)
            });
            if ready.contains(&(*listen, None)) {
                listener.accept()?;
            }
        }
        Ok(())
    }

    /// Closes the connections for which `is_meant` holds, at both ends. Returns whether there was one.
    fn close_links(&mut self, is_meant: impl Fn(&Link) -> bool) -> bool {
        let of_clients =
            self.listeners.values_mut().filter(|it| it.route.kind == RouteKind::Client);
        let closed = of_clients.map(|it| it.links.extract_if(.., |link| is_meant(link)).count());
        closed.sum::<usize>() > 0
    }
}

/// A route with its connections.
struct Listener {
    route: Route,
    socket: TcpListener,
    /// Callers whose target has not answered yet, each with the time of the first attempt.
    waiting: Vec<(TcpStream, Option<Instant>)>,
    links: Vec<Link>,
    /// Our own connections in the accept queue of `socket`.
    fillers: Vec<TcpStream>,
}

impl Listener {
    fn bind(route: Route) -> io::Result<Listener> {
        let socket = TcpListener::bind(route.listen)?;
        socket.set_nonblocking(true)?;
        let route = Route { flow: Flow::Open, ..route };
        Ok(Listener { route, socket, waiting: Vec::new(), links: Vec::new(), fillers: Vec::new() })
    }

    fn with_flow(mut self, flow: Flow) -> io::Result<Listener> {
        match (self.route.flow == Flow::Cut, flow == Flow::Cut) {
            (false, true) => self.fill_queue()?,
            (true, false) => SockRef::from(&self.socket).listen(OPEN_BACKLOG)?,
            _ => {}
        }
        if flow == Flow::Closed {
            self.links.clear();
        }
        self.route.flow = flow;
        Ok(self)
    }

    fn with_trace(mut self, traced: Option<(u16, u16)>) -> Listener {
        if self.route.traced != traced {
            self.route.traced = traced;
            for link in &mut self.links {
                link.set_tracers(&self.route, |port, _| Stream::joined(port));
            }
        }
        self
    }

    /// The kernel completes handshakes, though nobody accepts them, until the accept queue is full.
    /// Then it drops SYNs. A socket filter would do that too, but newer kernels allow it only to root.
    fn fill_queue(&mut self) -> io::Result<()> {
        while self.fillers.len() < FILLERS {
            self.fillers.push(TcpStream::connect_timeout(&self.route.listen.into(), FILL_TIMEOUT)?);
        }
        SockRef::from(&self.socket).listen(CUT_BACKLOG)
    }

    fn accept(&mut self) -> io::Result<()> {
        match self.socket.accept() {
            Ok((caller, from)) => {
                let is_caller = |filler: &TcpStream| filler.local_addr().is_ok_and(|at| at == from);
                if let Some(index) = self.fillers.iter().position(is_caller) {
                    self.fillers.remove(index);
                    return Ok(());
                }
                self.waiting.push((caller, None));
                self.connect_waiting();
                Ok(())
            }
            Err(error) => match error.kind() {
                ErrorKind::WouldBlock | ErrorKind::ConnectionAborted => Ok(()),
                _ => Err(error),
            },
        }
    }

    fn connect_waiting(&mut self) {
        if self.route.flow != Flow::Open {
            return self.waiting.retain(|_| self.route.flow != Flow::Closed);
        }
        let is_quorum = self.route.kind == RouteKind::Quorum;
        let timeout = if is_quorum { QUORUM_CONNECT_TIMEOUT } else { Duration::ZERO };
        for (caller, since) in std::mem::take(&mut self.waiting) {
            let since = since.unwrap_or_else(Instant::now);
            // On loopback the kernel answers at once, unless the target's backlog is full.
            match TcpStream::connect_timeout(&self.route.target.into(), POLL_INTERVAL) {
                Ok(target) => self.links.extend(Link::new(caller, target, &self.route)),
                Err(_) if since.elapsed() < timeout => self.waiting.push((caller, Some(since))),
                Err(_) => {}
            }
        }
    }
}
