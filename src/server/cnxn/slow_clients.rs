//! Keeps clients from holding scarce threads while they send or read nothing, or are over a limit.
//!
//! A connection cannot be parked in the middle of a frame, or with unread replies. While others wait for
//! a thread, such a connection is closed after a moment. Its session stays.

use std::io::{self, ErrorKind};
use std::time::{Duration, Instant};

use super::disconnect::Disconnect;
use super::open_cnxn::OpenCnxn;
use super::server_cnxn::ServerCnxn;
use super::thread_permits::ThreadPermits;
use crate::common::time;

/// How long a client may keep others waiting. It is far below the usual timeouts of their sessions.
const STALL_TIMEOUT: Duration = Duration::from_millis(500);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Waits until the client has read enough of its replies.
pub(super) fn await_room(cnxn: &ServerCnxn, permits: &ThreadPermits) -> Result<(), Disconnect> {
    let (outbox, mut since) = (cnxn.outbox(), None);
    while permits.are_threads_scarce()
        && outbox.is_full()
        && !outbox.is_closing()
        && !outbox.is_closed()
    {
        check(permits, *since.get_or_insert_with(Instant::now), "does not read its replies")?;
        outbox.wait_for_room(Some(Instant::now() + POLL_INTERVAL));
    }
    outbox.wait_until_drained();
    Ok(())
}

/// While threads are scarce, waits for more of a frame. `since` is when the first such wait for this
/// frame began.
pub(super) fn await_rest(
    cnxn: &ServerCnxn,
    permits: &ThreadPermits,
    since: &mut Option<Instant>,
) -> Result<(), Disconnect> {
    while permits.are_threads_scarce() {
        check(permits, *since.get_or_insert_with(Instant::now), "does not finish its request")?;
        if cnxn.wire().wait_until_readable(Instant::now() + POLL_INTERVAL).is_ok() {
            break;
        }
    }
    Ok(())
}

/// Lets a client wait for its rate limit. Nothing is read from it meanwhile. The wait ends early with
/// its server, and when the limits change. It fails if the connection ends.
pub(super) fn await_rate(
    open: &OpenCnxn,
    permits: &ThreadPermits,
    delay: Duration,
) -> Result<(), Disconnect> {
    let (cnxns, cnxn, since) = (open.slot().cnxns(), open.cnxn(), Instant::now());
    let version = cnxns.rate_limits().version();
    cnxns.flush(cnxn);
    cnxn.session().map(|session| session.touch(time::elapsed_ms()));
    while let Some(left) = delay.checked_sub(since.elapsed())
        && open.server().is_some_and(|server| server.is_running() && !server.is_paused())
        && !cnxn.is_draining()
        && cnxns.rate_limits().version() == version
    {
        // Otherwise closing the connection would run all of its requests at once.
        if cnxn.outbox().is_closed() {
            return Err(Disconnect::EndOfStream);
        }
        if cnxn.session().is_none() {
            check_new_session(open)?;
        }
        check(permits, since, "is over its rate limit")?;
        cnxn.outbox().wait_until_closed(left.min(POLL_INTERVAL));
    }
    Ok(())
}

/// New sessions that wait must leave room in `maxClientCnxns` for sessions that return, or these expire.
fn check_new_session(open: &OpenCnxn) -> Result<(), Disconnect> {
    let (slot, cnxn) = (open.slot(), open.cnxn());
    if cnxn.wire().has_hung_up() {
        return Err(Disconnect::EndOfStream);
    }
    let count = slot.cnxns().count_of(cnxn.remote().ip()) as i64;
    if (1..2 * count).contains(&slot.live_settings().max_client_cnxns.get()) {
        let why = "the client is over its rate limit, and has more than half of maxClientCnxns";
        return Err(Disconnect::Io(io::Error::new(ErrorKind::TimedOut, why)));
    }
    Ok(())
}

/// Waits for bytes of the first packet, which the client could have sent `since`. Bytes that have
/// already come count, however long the connection has waited for its thread.
pub(super) fn await_first_packet(
    cnxn: &ServerCnxn,
    permits: &ThreadPermits,
    since: Instant,
    deadline: Instant,
) -> Result<(), Disconnect> {
    let mut until = Instant::now();
    while let Err(error) = cnxn.wire().wait_until_readable(until) {
        if error.kind() != ErrorKind::TimedOut || until >= deadline || blocks_others(permits, since)
        {
            return Err(Disconnect::Sessionless);
        }
        until = deadline.min(Instant::now() + POLL_INTERVAL);
    }
    Ok(())
}

fn blocks_others(permits: &ThreadPermits, since: Instant) -> bool {
    permits.do_others_wait() && since.elapsed() >= STALL_TIMEOUT
}

fn check(permits: &ThreadPermits, since: Instant, what: &str) -> Result<(), Disconnect> {
    if blocks_others(permits, since) {
        let why = format!("the client {what}, and others wait for its thread");
        return Err(Disconnect::Io(io::Error::new(ErrorKind::TimedOut, why)));
    }
    Ok(())
}
