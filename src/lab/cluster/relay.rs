//! The process that forwards the traffic between the nodes, on one thread. [`super::network`] says
//! why there is one.
//!
//! It follows the file `routes`, and copies its text to `applied` once it counts. Without that file
//! it ends, so it does not outlive a directory that somebody removes.
//!
//! A cut route behaves like a network that drops packets. New connections get no answer. On open
//! ones nothing arrives, not even their end, until the route is open again.
//!
//! Only on a traced route does the relay look at the bytes. It passes them on whatever they are.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddrV4, TcpListener, TcpStream};
use std::path::Path;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use socket2::SockRef;

use super::directory;
use super::error::{Result, at, failed};
use super::model::NodeId;
use super::network::Route;
use super::trace_files::TraceWriter;
use crate::common::os::file_limit;
use crate::trace::{Content, Message, Port, Stream};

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
    // The present limit is enough for all but large clusters.
    let _ = file_limit::raise();
    let mut relay = Relay::new();
    let mut applied = None;
    let mut trace = None;
    loop {
        let text = match fs::read_to_string(folder.join("routes")) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            read => read.map_err(at(folder.join("routes")))?,
        };
        if applied.as_ref() != Some(&text) {
            let routes: Option<Vec<Route>> = text.lines().map(Route::parse).collect();
            let routes = routes.ok_or_else(|| failed("the file of routes is damaged"))?;
            relay.set_routes(&routes)?;
            let is_traced = routes.iter().any(|route| route.traced.is_some());
            trace = is_traced.then(|| TraceWriter::open(folder)).transpose()?;
            directory::write(folder.join("applied"), &text)?;
            applied = Some(text);
        }
        relay.serve(&mut |message| {
            if let Some(trace) = &mut trace {
                trace.write(&message);
            }
        })?;
    }
}

/// Takes each message of a traced route, before its last byte is passed on.
type Sink<'a> = dyn FnMut(Message) + 'a;

/// The sockets of all routes.
pub(crate) struct Relay {
    listeners: BTreeMap<SocketAddrV4, Listener>,
    chunk: Vec<u8>,
}

impl Relay {
    pub(crate) fn new() -> Relay {
        Relay { listeners: BTreeMap::new(), chunk: vec![0; CHUNK_BYTES] }
    }

    /// Connections stay as long as their route does.
    pub(crate) fn set_routes(&mut self, routes: &[Route]) -> Result {
        apply(&mut self.listeners, routes)
    }

    /// Forwards the traffic for a moment.
    pub(crate) fn serve(&mut self, sink: &mut Sink<'_>) -> Result {
        self.listeners.values_mut().for_each(Listener::connect_waiting);
        let until = Instant::now() + POLL_INTERVAL;
        while Instant::now() < until {
            forward(&mut self.listeners, &mut self.chunk, sink).map_err(failed)?;
        }
        Ok(())
    }
}

/// Makes the listeners those of these routes.
fn apply(listeners: &mut BTreeMap<SocketAddrV4, Listener>, routes: &[Route]) -> Result {
    listeners.retain(|listen, old| {
        routes.iter().any(|route| route.listen == *listen && route.target == old.route.target)
    });
    for &route in routes {
        let listener = listeners.remove(&route.listen).map_or_else(|| Listener::bind(route), Ok);
        let listener = listener.and_then(|listener| listener.with_cut(route.is_cut));
        let listener = listener.map(|listener| listener.with_trace(route.traced));
        listeners.insert(route.listen, listener.map_err(at(route.listen.to_string()))?);
    }
    Ok(())
}

/// Waits for a moment until sockets of open routes are ready, and serves those routes.
fn forward(
    listeners: &mut BTreeMap<SocketAddrV4, Listener>,
    chunk: &mut [u8],
    sink: &mut Sink<'_>,
) -> io::Result<()> {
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
        listener.links.retain_mut(|link| link.forward(chunk, sink));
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

    fn with_trace(mut self, traced: Option<(NodeId, NodeId)>) -> Listener {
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
                Ok(target) => self.links.extend(Link::new(caller, target, &self.route)),
                Err(_) if Instant::now() < deadline => self.waiting.push((caller, deadline)),
                Err(_) => {}
            }
        }
    }
}

/// A connection between two nodes.
struct Link {
    caller_port: u16,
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
    tracer: Option<Tracer>,
}

/// Decodes one direction of a link.
struct Tracer {
    stream: Stream,
    connection: u16,
    port: Port,
    from: NodeId,
    to: NodeId,
}

impl Tracer {
    fn report(&self, contents: Vec<Content>, sink: &mut Sink<'_>) {
        let Tracer { connection, port, from, to, .. } = *self;
        for content in contents {
            sink(Message { time: Timestamp::now(), connection, port, from, to, content });
        }
    }
}

impl Link {
    /// `None` if one end is gone already.
    fn new(caller: TcpStream, target: TcpStream, route: &Route) -> Option<Link> {
        for socket in [&caller, &target] {
            socket.set_nonblocking(true).and_then(|()| socket.set_nodelay(true)).ok()?;
        }
        let mut link = Link {
            caller_port: caller.peer_addr().ok()?.port(),
            caller,
            target,
            there: Direction::default(),
            back: Direction::default(),
        };
        link.set_tracers(route, Stream::new);
        Some(link)
    }

    /// `stream` is told whether its bytes come from the caller.
    fn set_tracers(&mut self, route: &Route, stream: fn(Port, bool) -> Stream) {
        let port = if route.is_quorum { Port::Quorum } else { Port::Election };
        let connection = self.caller_port;
        let tracer = |from, to, stream| Tracer { stream, connection, port, from, to };
        self.there.tracer = route.traced.map(|(from, to)| tracer(from, to, stream(port, true)));
        self.back.tracer = route.traced.map(|(to, from)| tracer(from, to, stream(port, false)));
    }

    fn interests(&self) -> impl Iterator<Item = PollFd<'_>> {
        let there = self.there.interest(&self.caller, &self.target);
        there.into_iter().chain(self.back.interest(&self.target, &self.caller))
    }

    /// Moves what can move without waiting. Returns whether the link is still in use.
    fn forward(&mut self, chunk: &mut [u8], sink: &mut Sink<'_>) -> bool {
        self.there.forward(&self.caller, &self.target, chunk, sink);
        self.back.forward(&self.target, &self.caller, chunk, sink);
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

    fn forward(&mut self, from: &TcpStream, to: &TcpStream, chunk: &mut [u8], sink: &mut Sink<'_>) {
        if self.is_closed {
            return;
        }
        if self
            .copy(from, to, chunk, sink)
            .is_err_and(|error| error.kind() != ErrorKind::WouldBlock)
        {
            self.is_closed = true;
            if let Some(tracer) = self.tracer.take() {
                tracer.report(tracer.stream.end(), sink);
            }
            let _ = to.shutdown(Shutdown::Write); // That end may be the one that has failed.
        }
    }

    fn copy(
        &mut self,
        mut from: &TcpStream,
        mut to: &TcpStream,
        chunk: &mut [u8],
        sink: &mut Sink<'_>,
    ) -> io::Result<()> {
        if self.unsent.is_empty() {
            match from.read(chunk)? {
                0 => return Err(ErrorKind::UnexpectedEof.into()),
                count => self.unsent.extend_from_slice(chunk.split_at(count).0),
            }
            if let Some(tracer) = &mut self.tracer {
                let contents = tracer.stream.push(&self.unsent);
                tracer.report(contents, sink);
            }
        }
        let count = to.write(&self.unsent)?;
        self.unsent.drain(..count);
        Ok(())
    }
}
