//! One connection through the relay.

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};

use jiff::Timestamp;
use rustix::event::{PollFd, PollFlags};

use super::conversation::Conversation;
use super::route::{Flow, Route, RouteKind};
use super::sessions::Sessions;
use crate::proto::SessionId;
use crate::trace::{Content, Message, Port, Stream};

pub(super) const CHUNK_BYTES: usize = 64 * 1024;

/// Takes each message of a traced route, before its last byte is passed on.
pub(super) type Sink<'a> = dyn FnMut(Message) + 'a;

/// What all links share.
pub(super) struct Traffic<'a, 's> {
    pub chunk: &'a mut [u8],
    pub sessions: &'a mut Sessions,
    pub sink: &'a mut Sink<'s>,
}

/// A connection from a member or a client to a member.
pub(super) struct Link {
    caller_port: u16,
    caller: TcpStream,
    target: TcpStream,
    there: Direction,
    back: Direction,
    /// Only if the caller is a client.
    conversation: Option<Conversation>,
}

/// One direction of a link.
#[derive(Default)]
struct Direction {
    /// What was read and not yet written: less than two chunks.
    unsent: Vec<u8>,
    /// How many of the first of these bytes may be written.
    cleared: usize,
    /// Whether nothing more is read.
    has_ended: bool,
    /// Whether that end has been passed on.
    is_closed: bool,
    tracer: Option<Tracer>,
}

/// Decodes one direction of a link.
struct Tracer {
    stream: Stream,
    connection: u16,
    port: Port,
    from: u16,
    to: u16,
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
    pub(super) fn new(caller: TcpStream, target: TcpStream, route: &Route) -> Option<Link> {
        for socket in [&caller, &target] {
            socket.set_nonblocking(true).and_then(|()| socket.set_nodelay(true)).ok()?;
        }
        let mut link = Link {
            caller_port: caller.peer_addr().ok()?.port(),
            caller,
            target,
            there: Direction::default(),
            back: Direction::default(),
            conversation: (route.kind == RouteKind::Client)
                .then(|| Conversation::new(route.target)),
        };
        link.set_tracers(route, Stream::new);
        Some(link)
    }

    /// `stream` is told whether its bytes come from the caller.
    pub(super) fn set_tracers(&mut self, route: &Route, stream: fn(Port, bool) -> Stream) {
        let port = if route.kind == RouteKind::Quorum { Port::Quorum } else { Port::Election };
        let connection = self.caller_port;
        let tracer = |from, to, stream| Tracer { stream, connection, port, from, to };
        self.there.tracer = route.traced.map(|(from, to)| tracer(from, to, stream(port, true)));
        self.back.tracer = route.traced.map(|(to, from)| tracer(from, to, stream(port, false)));
    }

    pub(super) fn session(&self) -> Option<SessionId> {
        self.conversation.as_ref()?.session()
    }

    /// The port from which the target sees the connection come.
    pub(super) fn source_port(&self) -> Option<u16> {
        Some(self.target.local_addr().ok()?.port())
    }

    pub(super) fn interests(
        &self,
        flow: Flow,
        sessions: &Sessions,
    ) -> impl Iterator<Item = PollFd<'_>> {
        let interests = if sessions.is_cut(self.session()) {
            [self.there.wants_bytes().then(|| PollFd::new(&self.caller, PollFlags::IN)), None]
        } else {
            let [there, back] = self.waits(flow);
            [
                self.there.interest(&self.caller, &self.target).filter(|_| !there),
                self.back.interest(&self.target, &self.caller).filter(|_| !back),
            ]
        };
        interests.into_iter().flatten()
    }

    /// Moves what can move without waiting. Returns whether the link is still in use.
    pub(super) fn forward(&mut self, flow: Flow, traffic: &mut Traffic<'_, '_>) -> bool {
        self.there.read(&self.caller, traffic);
        // A member's page probes the ports of the others, which would fill the trace.
        if self.there.has_ended && self.there.tracer.take_if(|it| it.stream.is_unused()).is_some() {
            self.back.tracer = None;
        }
        self.clear_requests(traffic.sessions);
        if traffic.sessions.is_cut(self.session()) {
            // What a client has given up must not arrive later, and take its session back.
            return !self.there.has_ended;
        }
        self.back.read(&self.target, traffic);
        self.clear_replies(traffic.sessions);
        // A reply may have released further requests.
        self.clear_requests(traffic.sessions);
        let [there, back] = self.waits(flow);
        if !there {
            self.there.write(&self.target, traffic.sink);
        }
        if !back {
            self.back.write(&self.caller, traffic.sink);
        }
        let closed = [self.there.is_closed, self.back.is_closed];
        if flow == Flow::Open { closed.contains(&false) } else { !closed.contains(&true) }
    }

    /// Whether bytes have to wait on the way there, and on the way back.
    fn waits(&self, flow: Flow) -> [bool; 2] {
        [
            matches!(flow, Flow::Frozen | Flow::FrozenThere) && self.there.cleared > 0,
            matches!(flow, Flow::Frozen | Flow::FrozenBack) && self.back.cleared > 0,
        ]
    }

    fn clear_requests(&mut self, sessions: &mut Sessions) {
        let new = self.there.uncleared();
        let conversation = self.conversation.as_mut();
        self.there.cleared += conversation.map_or(new.len(), |it| it.requests(new, sessions));
    }

    fn clear_replies(&mut self, sessions: &mut Sessions) {
        let new = self.back.uncleared();
        let conversation = self.conversation.as_mut();
        self.back.cleared += conversation.map_or(new.len(), |it| it.replies(new, sessions));
        if self.conversation.as_ref().is_some_and(Conversation::is_over) {
            self.there.has_ended = true;
            self.back.has_ended = true;
        }
    }
}

impl Direction {
    fn uncleared(&self) -> &[u8] {
        self.unsent.split_at(self.cleared).1
    }

    fn wants_bytes(&self) -> bool {
        !self.has_ended && self.cleared == 0 && self.unsent.len() < CHUNK_BYTES
    }

    fn interest<'a>(&self, from: &'a TcpStream, to: &'a TcpStream) -> Option<PollFd<'a>> {
        if self.cleared > 0 {
            return Some(PollFd::new(to, PollFlags::OUT));
        }
        self.wants_bytes().then(|| PollFd::new(from, PollFlags::IN))
    }

    fn read(&mut self, mut from: &TcpStream, traffic: &mut Traffic<'_, '_>) {
        if !self.wants_bytes() {
            return;
        }
        match from.read(traffic.chunk) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Ok(0) | Err(_) => self.has_ended = true,
            Ok(count) => {
                let bytes = traffic.chunk.split_at(count).0;
                self.unsent.extend_from_slice(bytes);
                if let Some(tracer) = &mut self.tracer {
                    let contents = tracer.stream.push(bytes);
                    tracer.report(contents, traffic.sink);
                }
            }
        }
    }

    fn write(&mut self, mut to: &TcpStream, sink: &mut Sink<'_>) {
        if self.cleared > 0 {
            match to.write(self.unsent.split_at(self.cleared).0) {
                Ok(count) => {
                    self.unsent.drain(..count);
                    self.cleared -= count;
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(_) => {
                    self.cleared = 0;
                    self.has_ended = true;
                }
            }
        }
        if self.has_ended && self.cleared == 0 && !self.is_closed {
            self.is_closed = true;
            self.unsent.clear();
            if let Some(tracer) = self.tracer.take() {
                tracer.report(tracer.stream.end(), sink);
            }
            let _ = to.shutdown(Shutdown::Write); // That end may be the one that has failed.
        }
    }
}
