//! The last stage of a connection: logs the reason, and sends the last replies. Nothing more is read.

use std::time::{Duration, Instant};

use super::greeting::FINAL_REPLY_TIMEOUT;
use super::open_cnxn::OpenCnxn;
use super::wait::Wait;
use crate::cnxn::disconnect::Disconnect;
use crate::cnxn::drain;
use crate::cnxn::server_cnxn::ServerCnxn;
use crate::cnxn::server_slot::ServerSlot;

pub(super) struct CnxnEnd {
    reason: Disconnect,
    phase: Phase,
}

enum Phase {
    Begun,
    /// A drained connection waits for its answers, and then for this time.
    Draining(Duration),
    Drained,
    Sending,
}

impl CnxnEnd {
    pub(super) fn new(reason: Disconnect) -> CnxnEnd {
        CnxnEnd { reason, phase: Phase::Begun }
    }

    /// Returns `None` when the connection can be closed.
    pub(super) fn step(&mut self, open: &OpenCnxn) -> Option<Wait> {
        let cnxn = open.cnxn();
        match self.phase {
            Phase::Begun if cnxn.is_draining() => {
                self.phase = Phase::Draining(drain::time_after_answers(cnxn));
                Some(Wait::InFlight)
            }
            Phase::Draining(time) => {
                self.phase = Phase::Drained;
                Some(Wait::Time(Instant::now() + time))
            }
            Phase::Drained => {
                cnxn.set_stale();
                cnxn.close_after_flush();
                self.send_last_replies(open)
            }
            Phase::Begun => self.send_last_replies(open),
            Phase::Sending => None,
        }
    }

    /// The replies to earlier requests still leave, even if another thread is just sending them, and
    /// even if the session was closed and the client has yet to read its last ones.
    fn send_last_replies(&mut self, open: &OpenCnxn) -> Option<Wait> {
        let cnxn = open.cnxn();
        report(open.slot(), cnxn, &self.reason);
        let is_gone = matches!(self.reason, Disconnect::EndOfStream | Disconnect::Io(_));
        if is_gone && !cnxn.outbox().is_closing() {
            return None;
        }
        cnxn.set_stale();
        cnxn.close_after_flush();
        open.slot().cnxns().flush(cnxn);
        self.phase = Phase::Sending;
        cnxn.outbox().is_closing().then(|| Wait::Sent(Instant::now() + FINAL_REPLY_TIMEOUT))
    }
}

fn report(slot: &ServerSlot, cnxn: &ServerCnxn, reason: &Disconnect) {
    let metrics = slot.metrics();
    let remote = cnxn.remote();
    let session = cnxn.session_id();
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
