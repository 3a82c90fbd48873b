//! The threads `ParkedCnxns`: each listens to a share of the connections that have no thread.
//!
//! It handles quick requests itself: it answers all reads that arrive at the same time under one guard
//! of the tree, and passes all writes on together. While the chain has no capacity for them, their
//! clients wait ([`HeldBack`]). It gives everything else to a thread of the [`CnxnPool`]. So no
//! client waits for the long request of another one. Selector threads do not do this work, because
//! they must not wait for the tree: they send the replies of slow clients.

use std::io::ErrorKind;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use super::cnxn_handler::InlineBatch;
use super::cnxn_pool::{CnxnPool, Job};
use super::cnxn_thread::Start;
use super::disconnect::Disconnect;
use super::frame::{SMALL_BYTES, split_frame};
use super::held_back::HeldBack;
use super::idleness::IdleLimits;
use super::parked_cnxns::{ParkedCnxn, ParkedCnxns};
use super::quick_request::classify;
use super::thread_permits::ThreadPermit;
use crate::common::time;
use crate::proto::OpCode;

/// The pause after the system has refused a thread.
const TRY_AGAIN: Duration = Duration::from_millis(10);
/// The pause before it polls for capacity again, for clients that were held back.
const CAPACITY_POLL_INTERVAL: Duration = Duration::from_millis(1);
/// The number of connections to handle together.
const CNXNS_AT_ONCE: usize = 64;
/// While the thread waits, it keeps its buffers up to this capacity.
const BUFFER_BYTES_MAX: usize = 64 << 10;

/// The next step for a connection that has something to read.
enum ParkedStep<'a> {
    Stay,
    /// The server may handle these frames at once.
    Answer(&'a [u8]),
    /// A thread handles these bytes, and all later ones.
    Serve(&'a [u8]),
    End(Disconnect),
}

impl ParkedStep<'_> {
    /// Idle sessions ping, and must not take the threads of the busy ones.
    fn is_lone_ping(&self) -> bool {
        let ParkedStep::Answer(frames) = self else { return false };
        classify(frames, false)
            .is_some_and(|first| first.op == OpCode::Ping.as_i32() && first.tail.is_empty())
    }
}

/// Quick requests that have arrived at the same time.
#[derive(Default)]
struct Round {
    /// Each with the length of its frames.
    cnxns: Vec<(ParkedCnxn, usize)>,
    /// The frames.
    bytes: Vec<u8>,
    scratch: Vec<u8>,
}

/// What is left of a round.
#[derive(Default)]
struct RoundLeftovers {
    /// For threads.
    jobs: Vec<Job>,
    held_back: HeldBack,
}

impl RoundLeftovers {
    /// When to wait no longer for the next requests.
    fn timeout(&self) -> Option<Duration> {
        if !self.held_back.is_empty() {
            return Some(CAPACITY_POLL_INTERVAL);
        }
        (!self.jobs.is_empty()).then_some(TRY_AGAIN)
    }
}

/// Listens to the set of parked connections with this number, until it ends.
pub(super) fn run(pool: &Arc<CnxnPool>, number: usize, limits: IdleLimits) {
    #[expect(clippy::indexing_slicing, reason = "there is one thread for each set")]
    let parked = &pool.parked()[number];
    let mut received = [0; SMALL_BYTES];
    let mut ready = Vec::new();
    let mut round = Round::default();
    let mut left = RoundLeftovers::default();
    while parked.wait(&mut ready, left.timeout()) {
        let mut ended = Vec::new();
        if !left.held_back.is_empty() {
            for held in left.held_back.take_ready(time::elapsed_ms()) {
                if held.is_closed() {
                    ended.push((parked.release(held.parked), Disconnect::EndOfStream));
                } else {
                    round.add(held.parked, &held.frames);
                }
            }
        }
        let now_ms = time::elapsed_ms();
        for cnxn in ready.drain(..) {
            let step = listen(&cnxn, &mut received);
            let is_active = cnxn.is_active(now_ms, limits) && !step.is_lone_ping();
            let permit = if is_active { pool.permits().try_acquire() } else { None };
            match step {
                ParkedStep::Stay => put_back(parked, cnxn, &mut left.jobs),
                ParkedStep::Answer(frames) if permit.is_none() => round.add(cnxn, frames),
                ParkedStep::Answer(bytes) | ParkedStep::Serve(bytes) => {
                    left.jobs.push(serve(parked, cnxn, bytes, permit));
                }
                ParkedStep::End(reason) => ended.push((parked.release(cnxn), reason)),
            }
        }
        if !ended.is_empty() {
            left.jobs.push(Job::End(ended));
        }
        give(pool, &mut left.jobs);
        let answer = || round.answer(pool, parked, limits, &mut left);
        if catch_unwind(AssertUnwindSafe(answer)).is_err() {
            // A fault in one client's request ends the connections of the round, and no others.
            round = Round::default();
        }
        give(pool, &mut left.jobs);
    }
    // What is left is dropped, and with it the connections.
}

fn serve(
    parked: &ParkedCnxns,
    cnxn: ParkedCnxn,
    bytes: &[u8],
    permit: Option<ThreadPermit>,
) -> Job {
    Job::Serve(parked.release(cnxn), Start::Woken(bytes.into(), permit))
}

fn put_back(parked: &ParkedCnxns, cnxn: ParkedCnxn, jobs: &mut Vec<Job>) {
    if let Err(open) = parked.put_back(cnxn) {
        jobs.push(Job::Serve(open, Start::NotParked));
    }
}

/// Puts a connection that sends several requests at once into the set for such connections.
fn spread(pool: &CnxnPool, parked: &ParkedCnxns, cnxn: ParkedCnxn, jobs: &mut Vec<Job>) {
    let target = pool.set_for(&cnxn.open, true);
    if std::ptr::eq(target, parked) {
        put_back(parked, cnxn, jobs);
    } else if let Err(open) = target.add(parked.release(cnxn), Duration::ZERO) {
        jobs.push(Job::Serve(open, Start::NotParked));
    }
}

/// Gives the jobs to the pool. They stay in `jobs` only if the pool has ended.
fn give(pool: &Arc<CnxnPool>, jobs: &mut Vec<Job>) {
    let mut left = std::mem::take(jobs).into_iter();
    while let Some(job) = left.next() {
        if let Err((job, error)) = pool.give(job) {
            log::debug!("The connection pool has ended: {error}");
            jobs.push(job);
            jobs.extend(left);
            return;
        }
    }
}

/// Reads what the client has sent, and decides.
fn listen<'a>(parked: &ParkedCnxn, received: &'a mut [u8]) -> ParkedStep<'a> {
    let cnxn = parked.open.cnxn();
    let reason = match cnxn.wire().read_now(received) {
        Ok(0) => Disconnect::EndOfStream,
        Ok(count) => return step_for(parked, received.split_at(count).0),
        Err(error) => match error.kind() {
            ErrorKind::WouldBlock | ErrorKind::Interrupted => return ParkedStep::Stay,
            _ => Disconnect::of_read(error),
        },
    };
    // The client of a closed session or a drained connection may have yet to read its last replies.
    // That takes a thread, which sees the end again.
    if cnxn.outbox().is_closing() || cnxn.is_draining() {
        return ParkedStep::Serve(&[]);
    }
    ParkedStep::End(reason)
}

/// Decides whether the received bytes need a thread.
fn step_for<'a>(parked: &ParkedCnxn, bytes: &'a [u8]) -> ParkedStep<'a> {
    let cnxn = parked.open.cnxn();
    let length_max = parked.open.slot().config().packets.jute_maxbuffer;
    let is_acceptable = i32::try_from(bytes.len()).is_ok_and(|length| length - 4 <= length_max);
    let is_quick = is_acceptable
        && parked.open.fast_path_conditions().is_quick(bytes)
        && !cnxn.wire().may_have_more()
        && !cnxn.outbox().is_full()
        && !cnxn.is_draining();
    if is_quick { ParkedStep::Answer(bytes) } else { ParkedStep::Serve(bytes) }
}

impl Round {
    fn add(&mut self, cnxn: ParkedCnxn, frames: &[u8]) {
        self.bytes.extend_from_slice(frames);
        self.cnxns.push((cnxn, frames.len()));
    }

    /// Handles the requests, and puts their connections back. Leaves those that the server does not
    /// handle at once.
    fn answer(
        &mut self,
        pool: &CnxnPool,
        parked: &ParkedCnxns,
        limits: IdleLimits,
        left: &mut RoundLeftovers,
    ) {
        let Round { cnxns, bytes, scratch } = self;
        for (cnxn, _) in cnxns.iter_mut() {
            // All connections of this thread are held together, so it may wait for them. After an
            // error the requests stay unhandled, and the thread that gets them ends the connection.
            let _ = cnxn.open.await_server();
        }
        let mut rest = &**bytes;
        while let Some((first, _)) = cnxns.first() {
            // All have one server, except while a role is ending.
            let is_alike = |other: &ParkedCnxn| first.open.has_same_server(&other.open);
            let alike = cnxns.iter().take(CNXNS_AT_ONCE).take_while(|(cnxn, _)| is_alike(cnxn));
            let mut batches: Vec<InlineBatch<'_>> = Vec::with_capacity(CNXNS_AT_ONCE);
            let mut tail = rest;
            for (cnxn, length) in alike {
                let (frames, next) = tail.split_at(*length);
                tail = next;
                batches.push(InlineBatch {
                    cnxn: cnxn.open.cnxn(),
                    frames,
                    waits_for_capacity: false,
                });
            }
            #[expect(
                clippy::expect_used,
                reason = "only the answer to a four-letter word removes it early"
            )]
            let server = first.open.server().expect("a parked connection has its server");
            if let Some(_working) = server.work() {
                server.handle_at_once(&mut batches, scratch);
            }
            let unhandled: Vec<(usize, bool)> = batches
                .iter()
                .map(|batch| (batch.frames.len(), batch.waits_for_capacity))
                .collect();
            let now_ms = time::elapsed_ms();
            for ((mut cnxn, length), unhandled) in cnxns.drain(..unhandled.len()).zip(unhandled) {
                let (unhandled, waits_for_capacity) = unhandled;
                let (frames, next) = rest.split_at(length);
                let (handled, frames) = frames.split_at(length - unhandled);
                rest = next;
                if unhandled == 0 {
                    cnxn.answered(now_ms, limits);
                    if split_frame(handled).is_some_and(|(_, more)| !more.is_empty()) {
                        spread(pool, parked, cnxn, &mut left.jobs);
                    } else {
                        put_back(parked, cnxn, &mut left.jobs);
                    }
                } else if waits_for_capacity {
                    parked.stop_watching(&mut cnxn);
                    left.held_back.add(cnxn, frames);
                } else {
                    left.jobs.push(serve(parked, cnxn, frames, None));
                }
            }
        }
        bytes.clear();
        for buffer in [bytes, scratch] {
            if buffer.capacity() > BUFFER_BYTES_MAX {
                *buffer = Vec::new();
            }
        }
    }
}
