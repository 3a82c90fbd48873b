//! The process that forwards the traffic between the nodes, on one thread. [`super::network`] says
//! why there is one.
//!
//! It follows the file `routes`, and copies its text to `applied` once it counts. Without that file
//! it ends, so it does not outlive a directory that somebody removes.
//!
//! A cut route behaves like a network that drops packets. New connections get no answer. On open
//! ones nothing arrives, not even their end, until the route is open again.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddrV4, TcpListener, TcpStream};
use std::path::Path;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use socket2::SockRef;

use super::directory;
use super::error::{Result, at, failed};
use super::network::Route;

/// How often the relay reads its routes, and tries a closed port again.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const POLL_TIMEOUT: Timespec = Timespec { tv_sec: 0, tv_nsec: POLL_INTERVAL.as_nanos() as _ };
/// A learner tries again while its new leader does not listen yet. But it takes a connection that
/// the relay has accepted for a success, so the relay tries in its place.
const QUORUM_CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const CHUNK_BYTES: usize = 64 * 1024;
const OPEN_BACKLOG: i32 = 128;
/// With 0 the kernel would log a SYN flood.
const CUT_BACKLOG: i32 = 1;
/// Linux queues one connection more than the backlog.
const FILLERS: usize = CUT_BACKLOG as usize + 1;
const FILL_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs until the routes in this folder are gone.
pub(super) fn run(folder: &Path) -> Result {
    let limit = getrlimit(Resource::Nofile);
    // The present limit is enough for all but large clusters.
    let _ = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit });
    let (mut listeners, mut applied) = (BTreeMap::new(), None);
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        let text = match fs::read_to_string(folder.join("routes")) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            read => read.map_err(at(folder.join("routes")))?,
        };
        if applied.as_ref() != Some(&text) {
            apply(&mut listeners, &text)?;
            directory::write(folder.join("applied"), &text)?;
            applied = Some(text);
        }
        listeners.values_mut().for_each(Listener::connect_waiting);
        let until = Instant::now() + POLL_INTERVAL;
        while Instant::now() < until {
            forward(&mut listeners, &mut chunk).map_err(failed)?;
        }
    }
}

/// Makes the listeners those of these routes. Connections stay as long as their route does.
fn apply(listeners: &mut BTreeMap<SocketAddrV4, Listener>, text: &str) -> Result {
    let routes: Option<Vec<Route>> = text.lines().map(Route::parse).collect();
    let routes = routes.ok_or_else(|| failed("the file of routes is damaged"))?;
    listeners.retain(|listen, old| {
        routes.iter().any(|route| route.listen == *listen && route.target == old.route.target)
    });
    for route in routes {
        let listener = listeners.remove(&route.listen).map_or_else(|| Listener::bind(route), Ok);
        let listener = listener.and_then(|listener| listener.with_cut(route.is_cut));
        listeners.insert(route.listen, listener.map_err(at(route.listen.to_string()))?);
    }
    Ok(())
}

/// Waits for a moment until sockets of open routes are ready, and serves those routes.
fn forward(listeners: &mut BTreeMap<SocketAddrV4, Listener>, chunk: &mut [u8]) -> io::Result<()> {
    let (mut sockets, mut owners) = (Vec::new(), Vec::new());
    for listener in listeners.values().filter(|listener| !listener.route.is_cut) {
        sockets.push(PollFd::new(&listener.socket, PollFlags::IN));
        sockets.extend(listener.links.iter().flat_map(Link::interests));
        owners.resize(sockets.len(), listener.route.listen);
    }
    match poll(&mut sockets, Some(&POLL_TIMEOUT)) {
        Ok(_) | Err(Errno::INTR) => {}
        Err(error) => return Err(error.into()),
    }
    let ready = sockets.iter().zip(owners).filter(|(socket, _)| !socket.revents().is_empty());
    let ready: Vec<SocketAddrV4> = ready.map(|(_, owner)| owner).collect();
    for listener in listeners.values_mut().filter(|one| ready.contains(&one.route.listen)) {
        listener.accept()?;
        listener.links.retain_mut(|link| link.forward(chunk));
    }
    Ok(())
}

/// A route with its connections.
struct Listener {
    route: Route,
    socket: TcpListener,
    /// Callers whose target has not answered yet, each with its deadline.
    waiting: Vec<(TcpStream, Instant)>,
    links: Vec<Link>,
    /// Our own connections in the accept queue of `socket`.
    fillers: Vec<TcpStream>,
}

impl Listener {
    fn bind(route: Route) -> io::Result<Listener> {
        let socket = TcpListener::bind(route.listen)?;
        socket.set_nonblocking(true)?;
        let route = Route { is_cut: false, ..route };
        Ok(Listener { route, socket, waiting: Vec::new(), links: Vec::new(), fillers: Vec::new() })
    }

    fn with_cut(mut self, is_cut: bool) -> io::Result<Listener> {
        match (self.route.is_cut, is_cut) {
            (false, true) => self.fill_queue()?,
            (true, false) => SockRef::from(&self.socket).listen(OPEN_BACKLOG)?,
            _ => {}
        }
        self.route.is_cut = is_cut;
        Ok(self)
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
                let timeout =
                    if self.route.is_quorum { QUORUM_CONNECT_TIMEOUT } else { Duration::ZERO };
                self.waiting.push((caller, Instant::now() + timeout));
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
        if self.route.is_cut {
            return;
        }
        for (caller, deadline) in std::mem::take(&mut self.waiting) {
            // On loopback the kernel answers at once, unless the target's backlog is full.
            match TcpStream::connect_timeout(&self.route.target.into(), POLL_INTERVAL) {
                Ok(target) => self.links.extend(Link::new(caller, target)),
                Err(_) if Instant::now() < deadline => self.waiting.push((caller, deadline)),
                Err(_) => {}
            }
        }
    }
}

/// A connection between two nodes.
struct Link {
    caller: TcpStream,
    target: TcpStream,
    there: Direction,
    back: Direction,
}

/// One direction of a link.
#[derive(Default)]
struct Direction {
    /// What was read and not yet written: at most one chunk.
    unsent: Vec<u8>,
    is_closed: bool,
}

impl Link {
    /// `None` if one end is gone already.
    fn new(caller: TcpStream, target: TcpStream) -> Option<Link> {
        for socket in [&caller, &target] {
            socket.set_nonblocking(true).and_then(|()| socket.set_nodelay(true)).ok()?;
        }
        Some(Link { caller, target, there: Direction::default(), back: Direction::default() })
    }

    fn interests(&self) -> impl Iterator<Item = PollFd<'_>> {
        let there = self.there.interest(&self.caller, &self.target);
        there.into_iter().chain(self.back.interest(&self.target, &self.caller))
    }

    /// Moves what can move without waiting. Returns whether the link is still in use.
    fn forward(&mut self, chunk: &mut [u8]) -> bool {
        self.there.forward(&self.caller, &self.target, chunk);
        self.back.forward(&self.target, &self.caller, chunk);
        !(self.there.is_closed && self.back.is_closed)
    }
}

impl Direction {
    fn interest<'a>(&self, from: &'a TcpStream, to: &'a TcpStream) -> Option<PollFd<'a>> {
        (!self.is_closed).then(|| match self.unsent.is_empty() {
            true => PollFd::new(from, PollFlags::IN),
            false => PollFd::new(to, PollFlags::OUT),
        })
    }

    fn forward(&mut self, from: &TcpStream, to: &TcpStream, chunk: &mut [u8]) {
        if self.is_closed {
            return;
        }
        if self.copy(from, to, chunk).is_err_and(|error| error.kind() != ErrorKind::WouldBlock) {
            self.is_closed = true;
            let _ = to.shutdown(Shutdown::Write); // That end may be the one that has failed.
        }
    }

    fn copy(
        &mut self,
        mut from: &TcpStream,
        mut to: &TcpStream,
        chunk: &mut [u8],
    ) -> io::Result<()> {
        if self.unsent.is_empty() {
            match from.read(chunk)? {
                0 => return Err(ErrorKind::UnexpectedEof.into()),
                count => self.unsent.extend_from_slice(chunk.split_at(count).0),
            }
        }
        let count = to.write(&self.unsent)?;
        self.unsent.drain(..count);
        Ok(())
    }
}
