//! One client: it writes its own node, reads and watches its neighbour's, and resumes its session at
//! another server when its connection ends.

use std::collections::VecDeque;
use std::io;

use anyhow::{Context, ensure};

use super::tally::Tally;
use crate::client::{EVENT_XID, Endpoint, SET_WATCHES_XID, frame, request_frame};
use crate::ensemble::session::Session;
use crate::jute::{Input, Jute};
use crate::loadgen::connect::connect;
use crate::loadgen::link::{Link, Received, Scratch};
use crate::loadgen::outcome::Outcome;
use crate::loadgen::poller::Poller;
use crate::loadgen::sessions::OpenSession;
use crate::proto::messages::{
    ConnectResponse, GetDataRequest, GetDataResponse, ReplyHeader, SetDataRequest, SetWatches,
};
use crate::proto::{OpCode, Zxid};

/// What all clients share.
pub(super) struct Shared<'a> {
    pub(super) servers: &'a [Endpoint],
    pub(super) poller: Poller,
    /// The counts of the current period.
    pub(super) tally: Tally,
    /// The counts of the whole time.
    pub(super) outcome: Outcome,
    /// When the last write was answered.
    pub(super) last_write_ns: u64,
}

/// A request in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Asked {
    Session,
    Write,
    /// Sets no watch, or it would replace one that the server has lost.
    Read,
    Watch,
    SetWatches,
}

pub(super) struct Client {
    index: usize,
    /// The client stays away once it has expired.
    session: Session,
    /// The index of the server of the current or last connection.
    server: usize,
    attempts: usize,
    link: Option<Link>,
    /// Whether the poller reports when the link can be written.
    awaits_room: bool,
    last_xid: i32,
    /// With the xid and the time of each.
    in_flight: VecDeque<(Asked, i32, u64)>,
    write: Vec<u8>,
    /// Whether a write came due without a connection. It is sent as soon as there is one.
    has_queued_write: bool,
    watched_path: String,
    /// The version of the watched node when the watch was set; `None` without a watch.
    watched_version: Option<i32>,
}

impl Client {
    /// Takes over the session with this index, and sets its watch.
    pub(super) fn new(
        index: usize,
        open: OpenSession,
        write: &SetDataRequest,
        watched_path: String,
        shared: &mut Shared<'_>,
    ) -> io::Result<Client> {
        open.link.stream().set_nonblocking(true)?;
        shared.poller.add(open.link.stream(), index, true)?;
        let mut session = Session::new(open.granted.timeout_ms);
        session.accept(&open.granted);
        let mut client = Client {
            index,
            session,
            server: index % shared.servers.len(),
            attempts: 0,
            link: Some(open.link),
            awaits_room: true,
            last_xid: 0,
            in_flight: VecDeque::new(),
            write: write.to_bytes(),
            has_queued_write: false,
            watched_path,
            watched_version: None,
        };
        client.ask(Asked::Watch, 0);
        Ok(client)
    }

    /// Whether the client has a session, and no server that has accepted it.
    pub(super) fn is_away(&self) -> bool {
        self.session.is_open() && !self.is_connected()
    }

    fn is_connected(&self) -> bool {
        self.link.is_some() && !matches!(self.in_flight.front(), Some((Asked::Session, ..)))
    }

    /// The connection, for closing the session.
    pub(super) fn into_link(self) -> Option<Link> {
        if self.is_connected() { self.link } else { None }
    }

    /// Sends the next request, or tries the next server.
    pub(super) fn take_turn(&mut self, is_write: bool, now_ns: u64, shared: &mut Shared<'_>) {
        let timeout_ns = match self.is_connected() {
            true => self.session.read_timeout().as_nanos() as u64,
            false => self.session.connect_timeout(shared.servers.len()).as_nanos() as u64,
        };
        if self.in_flight.front().is_some_and(|(.., sent_ns)| now_ns - sent_ns > timeout_ns) {
            self.disconnect(shared);
        }
        self.has_queued_write |= is_write && !self.is_connected();
        if self.is_connected() {
            self.ask(if is_write { Asked::Write } else { Asked::Read }, now_ns);
        } else if self.link.is_none() && self.session.is_open() {
            // A refusal leaves the client without a link, until its next turn.
            self.link = self.connect(shared).ok();
            self.ask(Asked::Session, now_ns);
        }
        self.flush(shared);
    }

    /// Handles what the server has sent. Errors: a reply that breaks the protocol.
    pub(super) fn receive(
        &mut self,
        scratch: &mut Scratch,
        now_ns: u64,
        shared: &mut Shared<'_>,
    ) -> anyhow::Result<()> {
        let Some(link) = &mut self.link else { return Ok(()) };
        let mut frames = Vec::new();
        let received = link.receive(scratch, |frame| frames.push(frame.to_vec()));
        for frame in frames {
            self.handle(&mut Input::unbounded(&frame), now_ns, shared)?;
        }
        match received {
            Ok(Received::Open) => self.flush(shared),
            Ok(Received::Closed) | Err(_) => self.disconnect(shared),
        }
        Ok(())
    }

    fn handle(
        &mut self,
        input: &mut Input<'_>,
        now_ns: u64,
        shared: &mut Shared<'_>,
    ) -> anyhow::Result<()> {
        if !self.is_connected() {
            self.resume_session(&ConnectResponse::decode(input)?, now_ns, shared);
            return Ok(());
        }
        let header = ReplyHeader::decode(input)?;
        if header.xid == EVENT_XID {
            if self.watched_version.take().is_some() {
                self.ask(Asked::Watch, now_ns);
            }
            return Ok(());
        }
        let (asked, xid, sent_ns) = self.in_flight.pop_front().context("a reply to nothing")?;
        ensure!(header.xid == xid, "a reply with xid {} in place of {xid}", header.xid);
        self.session.see(header.zxid);
        if header.err != 0 {
            shared.tally.errors += 1;
            shared.outcome.error(header.err);
            return Ok(());
        }
        shared.outcome.completed += 1;
        shared.outcome.latencies.record(now_ns - sent_ns);
        match asked {
            Asked::Write => {
                let tally = &mut shared.tally;
                tally.write_gap_ns = tally.write_gap_ns.max(now_ns - shared.last_write_ns);
                tally.slowest_write_ns = tally.slowest_write_ns.max(now_ns - sent_ns);
                shared.last_write_ns = now_ns;
            }
            Asked::Watch => {
                self.watched_version = Some(GetDataResponse::decode(input)?.stat.version);
            }
            // An event comes before any read that shows its change, so no timeout is needed.
            Asked::Read => {
                let version = GetDataResponse::decode(input)?.stat.version;
                if self.watched_version.take_if(|watched| *watched < version).is_some() {
                    shared.tally.missed_events += 1;
                    self.ask(Asked::Watch, now_ns);
                }
            }
            Asked::Session | Asked::SetWatches => {}
        }
        Ok(())
    }

    fn resume_session(&mut self, response: &ConnectResponse, now_ns: u64, shared: &mut Shared<'_>) {
        self.session.accept(response);
        if !self.session.is_open() {
            shared.tally.errors += 1;
            shared.outcome.lost(&"session expired");
            return self.disconnect(shared);
        }
        self.in_flight.clear();
        let has_watch = self.watched_version.is_some();
        self.ask(if has_watch { Asked::SetWatches } else { Asked::Watch }, now_ns);
        if std::mem::take(&mut self.has_queued_write) {
            self.ask(Asked::Write, now_ns);
        }
    }

    /// Queues a request, if there is a connection.
    fn ask(&mut self, asked: Asked, now_ns: u64) {
        let Some(link) = &mut self.link else { return };
        self.last_xid = self.last_xid.wrapping_add(1).max(1);
        let xid = if asked == Asked::SetWatches { SET_WATCHES_XID } else { self.last_xid };
        let path = self.watched_path.clone();
        link.out().extend(match asked {
            Asked::Session => frame(&self.session.request().to_bytes()),
            Asked::Write => request_frame(xid, OpCode::SetData.as_i32(), &self.write),
            Asked::Read | Asked::Watch => {
                let record = GetDataRequest { path, watch: asked == Asked::Watch };
                request_frame(xid, OpCode::GetData.as_i32(), &record.to_bytes())
            }
            Asked::SetWatches => {
                let record = set_watches(self.session.last_zxid, path);
                request_frame(xid, OpCode::SetWatches.as_i32(), &record.to_bytes())
            }
        });
        self.in_flight.push_back((asked, xid, now_ns));
    }

    fn flush(&mut self, shared: &mut Shared<'_>) {
        let Some(link) = &mut self.link else { return };
        let flushed = link.flush().and_then(|is_sent| {
            if std::mem::replace(&mut self.awaits_room, !is_sent) == is_sent {
                shared.poller.modify(link.stream(), self.index, !is_sent)?;
            }
            Ok(())
        });
        if flushed.is_err() {
            self.disconnect(shared);
        }
    }

    /// Starts to connect to another server. The clients of one server spread over all others.
    fn connect(&mut self, shared: &Shared<'_>) -> io::Result<Link> {
        let count = shared.servers.len();
        let skipped = (self.index / count + self.attempts) % (count - 1).max(1);
        (self.server, self.attempts) = ((self.server + 1 + skipped) % count, self.attempts + 1);
        let link = connect(shared.servers.get(self.server).ok_or(io::ErrorKind::NotFound)?)?;
        shared.poller.add(link.stream(), self.index, true)?;
        self.awaits_room = true;
        Ok(link)
    }

    fn disconnect(&mut self, shared: &mut Shared<'_>) {
        if self.is_connected() {
            let writes = self.in_flight.iter().filter(|(asked, ..)| *asked == Asked::Write);
            shared.tally.count_closed(self.server, writes.count() as u64);
        }
        if let Some(link) = self.link.take() {
            shared.poller.remove(link.stream());
        }
        self.in_flight.clear();
    }
}

fn set_watches(relative_zxid: Zxid, path: String) -> SetWatches {
    let (exist_watches, child_watches) = (Vec::new(), Vec::new());
    SetWatches { relative_zxid, data_watches: vec![path], exist_watches, child_watches }
}
