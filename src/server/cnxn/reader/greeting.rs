//! The stage of the first packet: a connect request, or a four-letter word with its answer.

use std::net::Shutdown;
use std::time::{Duration, Instant};

use super::frame::{FrameReader, NextFrame, SMALL_BYTES};
use super::open_cnxn::OpenCnxn;
use super::requests::Runner;
use super::wait::Wait;
use crate::cnxn::cnxn_handler::Attempt;
use crate::cnxn::disconnect::Disconnect;
use crate::status::verdict::{Timings, changed_files_line, notice_line};

/// How long a client may take to receive the answer to a four-letter word, or its last reply before
/// the connection closes.
pub(super) const FINAL_REPLY_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait for a client to notice the end of the connection.
const LINGER: Duration = Duration::from_millis(200);
/// The longest accepted connect request. Clients send 44 or 45 bytes, because a server's passwords
/// have 16. So a client without a session cannot use much memory.
const CONNECT_BYTES_MAX: i32 = (SMALL_BYTES - 4) as i32;

pub(super) struct Greeting {
    phase: Phase,
    /// The end of the phase.
    deadline: Instant,
}

enum Phase {
    FirstPacket,
    Answer {
        text: String,
        sent: usize,
    },
    /// If a newline after the word stayed unread, closing the socket would reset it, and the client
    /// could lose the answer.
    Linger,
}

impl Greeting {
    pub(super) fn new(open: &OpenCnxn) -> Greeting {
        let timeout_ms = open.slot().config().connections.sessionless_cnxn_timeout_ms;
        let timeout = Duration::from_millis(timeout_ms.max(1).unsigned_abs().into());
        Greeting { phase: Phase::FirstPacket, deadline: Instant::now() + timeout }
    }

    /// Returns `None` when the server has the connect request. It answers when the session exists.
    pub(super) fn step(
        &mut self,
        open: &mut OpenCnxn,
        frames: &mut FrameReader,
        attempt: &mut Attempt,
        runner: Runner<'_>,
    ) -> Result<Option<Wait>, Disconnect> {
        let is_selector = matches!(runner, Runner::Selector);
        loop {
            match &mut self.phase {
                Phase::FirstPacket if frames.buffered().len() < 4 => {
                    return self.await_more(frames);
                }
                Phase::FirstPacket if is_selector && !is_quick(open, frames.buffered()) => break,
                Phase::FirstPacket => match answer_word(open, frames.buffered())? {
                    Some(text) => self.begin(Phase::Answer { text, sent: 0 }, FINAL_REPLY_TIMEOUT),
                    None => return self.connect(open, frames, attempt),
                },
                Phase::Answer { .. } if is_selector => break,
                Phase::Answer { text, sent } => {
                    if !send_answer(open, text, sent, self.deadline)? {
                        return Ok(Some(Wait::Socket(self.deadline)));
                    }
                    self.begin(Phase::Linger, LINGER);
                }
                Phase::Linger => {
                    frames.discard();
                    return self.await_more(frames).map_err(|_| Disconnect::Probe);
                }
            }
        }
        Ok(Some(Wait::Turn))
    }

    fn begin(&mut self, phase: Phase, timeout: Duration) {
        *self = Greeting { phase, deadline: Instant::now() + timeout };
    }

    fn await_more(&self, frames: &mut FrameReader) -> Result<Option<Wait>, Disconnect> {
        frames.check().map_err(Disconnect::of_read)?;
        if Instant::now() >= self.deadline {
            return Err(Disconnect::Sessionless);
        }
        Ok(Some(Wait::Bytes(Some(self.deadline))))
    }

    fn connect(
        &self,
        open: &OpenCnxn,
        frames: &mut FrameReader,
        attempt: &mut Attempt,
    ) -> Result<Option<Wait>, Disconnect> {
        let server = open.server().filter(|it| it.is_running()).ok_or(Disconnect::NotRunning)?;
        let length_max = open.slot().config().packets.jute_maxbuffer.min(CONNECT_BYTES_MAX);
        let length = match frames.next(length_max) {
            NextFrame::Frame(length) => length,
            NextFrame::More => return self.await_more(frames),
            NextFrame::BadLength(length) => return Err(Disconnect::ConnectLength(length)),
        };
        let _working = server.work().ok_or(Disconnect::NotRunning)?;
        let deferral =
            server.process_connect_request(open.cnxn(), frames.frame(length), attempt)?;
        if deferral.is_none() {
            frames.advance(length);
            *attempt = Attempt::default();
            open.slot().cnxns().flush(open.cnxn());
        }
        Ok(deferral.map(Wait::Deferred))
    }
}

/// Whether these bytes are no word, and the server would only queue a connect request.
fn is_quick(open: &OpenCnxn, bytes: &[u8]) -> bool {
    bytes.first() == Some(&0) && open.server().is_some_and(|it| it.can_submit_without_blocking())
}

fn answer_word(open: &OpenCnxn, bytes: &[u8]) -> Result<Option<String>, Disconnect> {
    let server = open.server().ok_or(Disconnect::NotRunning)?;
    let Some(mut text) = server.answer_four_letter_word(open.cnxn(), bytes)? else {
        return Ok(None);
    };
    if bytes.strip_prefix(b"srvr") == Some(Timings::ARGUMENT.as_bytes()) {
        text.extend(open.slot().notice().as_deref().map(notice_line));
        text.extend(open.slot().changed_files().as_deref().map(changed_files_line));
    }
    Ok(Some(text))
}

/// Sends more of the answer to a word. Returns whether the client has been sent all, and the end.
fn send_answer(
    open: &mut OpenCnxn,
    text: &str,
    sent: &mut usize,
    deadline: Instant,
) -> Result<bool, Disconnect> {
    let count = open.cnxn().wire().send_some(text.as_bytes().split_at(*sent).1);
    *sent += count.as_ref().unwrap_or(&0);
    let is_complete = *sent == text.len();
    if !is_complete && count.is_ok() && Instant::now() < deadline {
        return Ok(false);
    }
    // Do this before the client sees the end: its next request must not count this connection.
    open.remove();
    let has_ended = is_complete && open.cnxn().wire().shutdown(Shutdown::Write).is_ok();
    if has_ended { Ok(true) } else { Err(Disconnect::Probe) }
}
