//! The thread of a connection: reads frames, passes them to the server, and sends the replies.
//!
//! In Java NIO workers do this for any connection that is ready. Here a connection keeps its thread
//! as long as it is active, so a read can be answered without another thread if nothing of its
//! session is in flight. A silent client's connection is parked, see [`idleness`](super::idleness).

use std::io::{ErrorKind, Write};
use std::net::Shutdown;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::client_tls::{Security, secure};
use super::cnxn_handler::CnxnHandler;
use super::disconnect::Disconnect;
use super::drain;
use super::frame::{FrameReader, NextFrame, SMALL_BYTES};
use super::idleness::{FastPathStreak, IdleLimits, IdleTimeout};
use super::open_cnxn::OpenCnxn;
use super::read_turns::{EndReads, end_turn};
use super::server_cnxn::ServerCnxn;
use super::server_slot::{ServerSlot, Serving};
use super::slow_clients;
use super::thread_permits::{ThreadPermit, ThreadPermits};
use crate::common::net::wire::Wire;
use crate::status::verdict::{Timings, changed_files_line, notice_line};

/// How long a client may take to receive the answer to a four-letter word, or its last reply before
/// the connection closes.
const FINAL_REPLY_TIMEOUT: Duration = Duration::from_secs(10);
/// A connection that sends its last replies checks at this interval whether the server is stopping,
/// because the end of an ensemble member's role waits for it.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long to wait for a client to notice the end of the connection.
const LINGER: Duration = Duration::from_millis(200);

/// The longest accepted connect request. Clients send 44 or 45 bytes, because a server's passwords
/// have 16. Without a session a client cannot use more memory than its thread's stack.
const CONNECT_BYTES_MAX: i32 = (SMALL_BYTES - 4) as i32;

/// While the thread waits for requests, it keeps its buffer for reply bodies only up to this
/// capacity.
const SCRATCH_BYTES_MAX: usize = 4096;

/// How the work for a connection begins.
pub(super) enum Start {
    /// It was accepted, at a port for these protocols, and at this time.
    Accepted(Security, Instant),
    /// It was parked, and its client has sent these bytes since. Without a permit it only borrows the
    /// thread.
    Woken(Box<[u8]>, Option<ThreadPermit>),
    /// It could not be parked, so it keeps its thread.
    NotParked,
}

/// A connection gives up its thread.
pub(super) enum Parking {
    /// With the time since its last packet.
    Silent(Duration),
    /// Others need the thread. With the beginning of its next packet, which no poller would report.
    Busy(Box<[u8]>),
}

/// Serves a connection until it ends, or until it needs no thread; then returns it.
pub(super) fn run(
    mut open: OpenCnxn,
    start: Start,
    permits: &Arc<ThreadPermits>,
) -> Option<(OpenCnxn, Parking)> {
    let mut frames = FrameReader::default();
    let result = converse(&mut open, start, &mut frames, permits);
    drop(frames);
    match result {
        Ok(parking) => Some((open, parking)),
        Err(reason) => {
            end(open, &reason);
            None
        }
    }
}

/// Ends a connection: logs the reason, and sends the last replies.
pub(super) fn end(open: OpenCnxn, reason: &Disconnect) {
    let cnxn = open.cnxn();
    if cnxn.is_draining() {
        drain::finish(cnxn);
    }
    report(open.slot(), cnxn, reason);
    // The replies to earlier requests still leave, even if another thread is just sending them, and
    // even if the session was closed and the client has yet to read its last ones.
    let is_gone = matches!(reason, Disconnect::EndOfStream | Disconnect::Io(_));
    if let Some(server) = open.server()
        && (!is_gone || cnxn.outbox().is_closing())
    {
        finish_sending(open.slot(), &**server, cnxn);
    }
}

fn converse(
    open: &mut OpenCnxn,
    start: Start,
    frames: &mut FrameReader,
    permits: &Arc<ThreadPermits>,
) -> Result<Parking, Disconnect> {
    let limits = IdleLimits::new(open.slot().config().connections.idle_connection_park_ms);
    let mut idle_timeout = IdleTimeout::new(limits);
    let mut permit = None;
    match start {
        Start::Accepted(security, accepted) => greet(open, security, frames, permits, accepted)?,
        Start::Woken(received, acquired) => {
            let taken = frames.fill(&mut &*received).ok();
            assert_eq!(taken, Some(received.len()), "a parked connection reads at most one buffer");
            permit = acquired;
        }
        Start::NotParked => idle_timeout = IdleTimeout::endless(),
    }
    if permit.is_some() {
        idle_timeout.set_active();
    }
    loop {
        match serve_requests(open, frames, &mut idle_timeout, &mut permit, permits)? {
            Some(parking) => return Ok(parking),
            None => open.await_server()?,
        }
    }
}

/// Handles everything up to the connect request: TLS, and four-letter words.
fn greet(
    open: &mut OpenCnxn,
    security: Security,
    frames: &mut FrameReader,
    permits: &Arc<ThreadPermits>,
    accepted: Instant,
) -> Result<(), Disconnect> {
    let is_scarce = permits.are_threads_scarce();
    let (slot, cnxn) = (open.slot(), open.cnxn());
    let server = open.server().ok_or(Disconnect::NotRunning)?;
    let timeout_ms =
        u64::try_from(slot.config().connections.sessionless_cnxn_timeout_ms).unwrap_or(0);
    let timeout = Duration::from_millis(timeout_ms.max(1));
    // The time in the queue counts, so that stalled connections leave it quickly.
    let mut since = accepted;
    if is_scarce {
        slow_clients::await_first_packet(cnxn, permits, since, since + timeout)?;
    }
    if let Some(tls) = slot.tls().filter(|_| security != Security::Plain) {
        let outstanding = slot.cnxns().outstanding_handshakes();
        secure(tls, slot.metrics(), outstanding, &**server, cnxn, security, is_scarce)?;
        since = Instant::now();
    }
    let deadline = Instant::now() + timeout;
    let read_more = |frames: &mut FrameReader| {
        if is_scarce {
            slow_clients::await_first_packet(cnxn, permits, since, deadline)?;
        }
        fill_until(cnxn, frames, deadline)
    };
    while frames.buffered().len() < 4 {
        read_more(frames)?;
    }
    if let Some(mut answer) = server.answer_four_letter_word(cnxn, frames.buffered())? {
        if frames.buffered().strip_prefix(b"srvr") == Some(Timings::ARGUMENT.as_bytes()) {
            answer.extend(slot.notice().as_deref().map(notice_line));
            answer.extend(slot.changed_files().as_deref().map(changed_files_line));
        }
        return Err(send_final_reply(open, frames, &answer));
    }
    if !server.is_running() {
        return Err(Disconnect::NotRunning);
    }
    handshake(open, server, frames, permits, read_more)
}

fn report(slot: &ServerSlot, cnxn: &ServerCnxn, reason: &Disconnect) {
    let metrics = slot.metrics();
    let (remote, session) = (cnxn.remote(), cnxn.session_id());
    match reason {
        // We closed it and logged the reason then, or it was a probe.
        Disconnect::AfterFlush | Disconnect::Probe => {}
        Disconnect::EndOfStream if cnxn.is_stale() || cnxn.outbox().is_closed() => {}
        Disconnect::EndOfStream => {
            metrics.connection_drop_count.increment();
            crate::client_line!(Info, "{reason}: address = /{remote}, session = {session}");
        }
        Disconnect::Sessionless => {
            metrics.sessionless_connections_expired.increment();
            crate::client_line!(Info, "Closing connection from /{remote}: {reason}");
        }
        Disconnect::Throttled => {
            metrics.connection_rejected.increment();
            crate::client_line!(Warn, "Closing session {session} of /{remote}: {reason}");
        }
        // During an election all clients try again and again, and at a shutdown all end, at once.
        Disconnect::NotRunning => slot
            .accept_errors()
            .rate_limit_log(&format!("Close of session: {reason}"), Some(&session.to_string())),
        Disconnect::Refused(message) => crate::client_line!(Info, "{message}"),
        _ => crate::client_line!(Warn, "Close of session {session} of /{remote}: {reason}"),
    }
}

/// Sends the last replies of a connection. Nothing more is read from it.
fn finish_sending(slot: &ServerSlot, server: &dyn CnxnHandler, cnxn: &Arc<ServerCnxn>) {
    cnxn.set_stale();
    cnxn.close_after_flush();
    slot.cnxns().flush(cnxn);
    let deadline = Instant::now() + FINAL_REPLY_TIMEOUT;
    // The final processor may have removed it from the table already, so the thread that stops the
    // server cannot find it. Check for that here.
    while cnxn.outbox().is_closing() && server.is_running() && Instant::now() < deadline {
        cnxn.outbox().wait_until_closed(POLL_INTERVAL);
    }
}

/// Handles the connect request, which is answered when the session exists.
fn handshake(
    open: &OpenCnxn,
    server: &Serving,
    frames: &mut FrameReader,
    permits: &Arc<ThreadPermits>,
    read_more: impl Fn(&mut FrameReader) -> Result<(), Disconnect>,
) -> Result<(), Disconnect> {
    let (slot, cnxn) = (open.slot(), open.cnxn());
    let length_max = slot.config().packets.jute_maxbuffer.min(CONNECT_BYTES_MAX);
    let length = loop {
        match next_frame(&**server, frames, length_max) {
            Ok(Some(length)) => break length,
            Ok(None) => read_more(frames)?,
            Err(Disconnect::Length(length, _)) => return Err(Disconnect::ConnectLength(length)),
            Err(error) => return Err(error),
        }
    };
    if slot.cnxns().rate_limits().is_active()
        && let Some(delay) = server.delay(cnxn, frames.frame(length), true)
        && !delay.is_zero()
    {
        slow_clients::await_rate(open, permits, delay)?;
    }
    let _working = server.work().ok_or(Disconnect::NotRunning)?;
    open.count_received(length);
    server.process_connect_request(cnxn, frames.frame(length))?;
    frames.advance(length);
    slot.cnxns().flush(cnxn);
    Ok(())
}

fn fill_until(
    cnxn: &ServerCnxn,
    frames: &mut FrameReader,
    deadline: Instant,
) -> Result<(), Disconnect> {
    let left = deadline.saturating_duration_since(Instant::now());
    if left.is_zero() {
        return Err(Disconnect::Sessionless);
    }
    if cnxn.wire().wait_until_readable(deadline).is_err() {
        return Err(Disconnect::Sessionless);
    }
    cnxn.wire().set_read_timeout(Some(left)).map_err(Disconnect::Io)?;
    if fill(cnxn, frames)? { Ok(()) } else { Err(Disconnect::Sessionless) }
}

/// Reads once. Returns false if nothing has come within the socket's timeout. Even after true there
/// may be nothing new: the callers check their deadlines and call again.
fn fill(cnxn: &ServerCnxn, frames: &mut FrameReader) -> Result<bool, Disconnect> {
    match frames.fill(&mut cnxn.wire()) {
        Ok(0) => Err(Disconnect::EndOfStream),
        Ok(_) => Ok(true),
        Err(error) => match error.kind() {
            ErrorKind::Interrupted => Ok(true),
            ErrorKind::WouldBlock => Ok(false),
            _ => Err(Disconnect::of_read(error)),
        },
    }
}

/// The length of the next frame, if the frame is complete.
fn next_frame(
    server: &dyn CnxnHandler,
    frames: &mut FrameReader,
    length_max: i32,
) -> Result<Option<usize>, Disconnect> {
    match frames.next(length_max) {
        NextFrame::More => match frames.expected() {
            Some(length) => server.check_request_size(length).map(|()| None),
            None => Ok(None),
        },
        NextFrame::BadLength(length) => Err(Disconnect::Length(length, length_max)),
        NextFrame::Frame(length) => Ok(Some(length)),
    }
}

/// Returns `None` if a request has come for a server that is paused or suspended.
fn serve_requests(
    open: &OpenCnxn,
    frames: &mut FrameReader,
    idle_timeout: &mut IdleTimeout,
    permit: &mut Option<ThreadPermit>,
    permits: &Arc<ThreadPermits>,
) -> Result<Option<Parking>, Disconnect> {
    let slot = open.slot();
    let cnxn = open.cnxn();
    let serving = open.server().ok_or(Disconnect::NotRunning)?;
    let server = &**serving;
    let length_max = slot.config().packets.jute_maxbuffer;
    let _end_reads = EndReads;
    let mut working = None;
    let mut scratch = Vec::new();
    let mut streak = FastPathStreak::default();
    let mut has_unrecorded_bytes = true;
    let mut has_handled = false;
    let mut has_read_last = false;
    let mut incomplete_since = None;
    cnxn.wire().set_read_timeout(idle_timeout.timeout()).map_err(Disconnect::Io)?;
    loop {
        let next = next_frame(server, frames, length_max);
        if !matches!(next, Ok(None)) {
            // The client gets its session before its next packet is handled, and before a bad one
            // ends the connection. In Java that depends on the timing. Until then this thread reads
            // on, so it notices the end of a client that does not wait.
            cnxn.wait_until_established();
        }
        let Some(length) = next? else {
            working = None;
            shrink(&mut scratch);
            // All received frames are answered or passed on. Send all replies at once, then wait
            // for more.
            slot.cnxns().flush(cnxn);
            end_turn();
            slow_clients::await_room(cnxn, permits)?;
            let is_unneeded = permit.is_none() && streak.qualifies() && idle_timeout.may_park();
            let is_wanted_back = permits.are_threads_wanted_back() && idle_timeout.can_park();
            let has_more = !frames.is_empty() || cnxn.wire().may_have_more();
            if cnxn.is_draining() {
                // The socket still takes new bytes, so a busy client may never let it run empty.
                if std::mem::replace(&mut has_read_last, true) {
                    return Err(Disconnect::EndOfStream);
                }
            } else if (is_unneeded || is_wanted_back) && !has_more {
                cnxn.wait_until_established();
                if cnxn.is_ready() {
                    return Ok(Some(Parking::Silent(idle_timeout.silence())));
                }
            } else if is_wanted_back && has_handled && frames.expected().is_none() {
                return Ok(Some(Parking::Busy(frames.buffered().into())));
            }
            if !frames.is_empty() {
                slow_clients::await_rest(cnxn, permits, &mut incomplete_since)?;
            }
            let has_received = fill(cnxn, frames)?;
            idle_timeout.record_read(has_received);
            if idle_timeout.is_over() && frames.is_empty() && cnxn.free_buffers_if_idle() {
                return Ok(Some(Parking::Silent(idle_timeout.silence())));
            }
            if has_received && permit.is_none() {
                *permit = permits.try_acquire();
                has_unrecorded_bytes = true;
            }
            if (has_received || idle_timeout.is_over()) && idle_timeout.set_active() {
                cnxn.wire().set_read_timeout(idle_timeout.timeout()).map_err(Disconnect::Io)?;
            }
            continue;
        };
        incomplete_since = None;
        if slot.cnxns().rate_limits().is_active()
            && let Some(delay) = server.delay(cnxn, frames.frame(length), false)
        {
            // The fast path would only give it back.
            streak = FastPathStreak::default();
            if !delay.is_zero() {
                working = None;
                end_turn();
                slow_clients::await_rate(open, permits, delay)?;
            }
        }
        // The end of a role must not wait for a thread that waits for its turn.
        permits.turns.before_packet(|| working = None);
        working = working.or_else(|| serving.work());
        if working.is_none() {
            slot.cnxns().flush(cnxn);
            return Ok(None);
        }
        open.count_received(length);
        if std::mem::take(&mut has_unrecorded_bytes) {
            streak.record(frames.buffered(), open.fast_path_conditions());
        }
        let result = server.process_packet(cnxn, frames.frame(length), &mut scratch);
        frames.advance(length);
        result?;
        has_handled = true;
        if cnxn.outbox().is_full() {
            // A few bytes of requests can cause any amount of replies.
            working = None;
            shrink(&mut scratch);
            slot.cnxns().flush(cnxn);
            end_turn();
            slow_clients::await_room(cnxn, permits)?;
        }
    }
}

/// Frees the buffer before waiting, so that a client that does not read a long reply does not hold
/// its memory twice.
fn shrink(scratch: &mut Vec<u8>) {
    if scratch.capacity() > SCRATCH_BYTES_MAX {
        *scratch = Vec::new();
    }
}

/// Sends all of `bytes`. Errors: `TimedOut` if the client has not taken them by the deadline.
fn write_until(mut wire: &Wire, mut bytes: &[u8], deadline: Instant) -> std::io::Result<()> {
    while !bytes.is_empty() {
        let left = deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Err(ErrorKind::TimedOut.into());
        }
        wire.set_write_timeout(Some(left))?;
        match wire.write(bytes) {
            Ok(0) => return Err(ErrorKind::WriteZero.into()),
            Ok(count) => bytes = bytes.split_at(count).1,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Sends the answer to a four-letter word, and closes the connection.
fn send_final_reply(open: &mut OpenCnxn, frames: &mut FrameReader, answer: &str) -> Disconnect {
    let cnxn = &Arc::clone(open.cnxn());
    let written = write_until(cnxn.wire(), answer.as_bytes(), Instant::now() + FINAL_REPLY_TIMEOUT);
    // Do this before the client sees the end: its next request must not count this connection.
    open.remove();
    let result = written.and_then(|()| cnxn.wire().shutdown(Shutdown::Write));
    if result.is_ok() {
        // If a newline after the command stayed unread, closing the socket would reset it, and
        // the client could lose the answer.
        let linger = Instant::now() + LINGER;
        frames.discard();
        while fill_until(cnxn, frames, linger).is_ok() {
            frames.discard();
        }
    }
    Disconnect::Probe
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;
    use crate::common::net::wire;

    #[test]
    fn a_client_that_takes_an_answer_byte_by_byte_does_not_put_its_end_off() {
        let (server, mut client) = wire::testing::pair();
        let answer = vec![7; 64 << 20];
        std::thread::scope(|scope| {
            scope.spawn(|| {
                // Each read frees buffer space for the server's next write.
                let mut bytes = vec![0; 64 << 10];
                while client.read(&mut bytes).is_ok_and(|count| count > 0) {
                    std::thread::park_timeout(Duration::from_millis(10));
                }
            });
            let deadline = Instant::now() + Duration::from_millis(300);
            let written = write_until(&server, &answer, deadline);
            // Ends the client's thread. Otherwise a failure below would wait for it for ever.
            server.shutdown(Shutdown::Both).unwrap();
            let error = written.unwrap_err();
            assert!(matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::WouldBlock), "{error}");
        });
    }
}
