//! `CnxnPool`: gives work on connections to threads.
//!
//! A thread without work waits a moment for more, because making a thread is the most expensive
//! part of a short connection. Near the system's limit on threads, work [waits](super::thread_budget).

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use crossbeam_channel::{Receiver, Sender, bounded, unbounded};

use super::cnxn_thread::{self, Parking, Start};
use super::disconnect::Disconnect;
use super::open_cnxn::OpenCnxn;
use super::parked_cnxns::ParkedCnxns;
use super::thread_budget::{Priority, ThreadBudget};
use super::thread_permits::ThreadPermits;
use crate::client_line;
use crate::common::hashing::FastMap;
use crate::common::sync::{Mutex, Rank};
use crate::common::thread::{self, OwnedThread};
use crate::common::thread_shortage;

/// The stack size of a connection's thread. Its pages are only used as far as it touches them: two
/// or three while it waits.
const CNXN_STACK_BYTES: usize = 256 << 10;
/// The limit of the threads that listen to parked connections. They answer some 5 million reads a
/// second.
const PARKED_SETS_MAX: usize = 16;
/// How long a thread waits for more work.
const KEEP_THREAD: Duration = Duration::from_secs(1);
/// The same while the system is short of threads.
const KEEP_SCARCE_THREAD: Duration = Duration::from_millis(10);
/// The number of the thread `CnxnReserve`. The others count from 1.
const RESERVE_NUMBER: u64 = 0;

/// Work for a thread.
pub(super) enum Job {
    /// Serve a connection until it ends or is parked.
    Serve(OpenCnxn, Start),
    /// Clean up after connections that ended while they were parked. Many may end at once.
    End(Vec<(OpenCnxn, Disconnect)>),
}

impl Job {
    fn priority(&self) -> Priority {
        match self {
            Job::Serve(_, Start::Accepted(..)) => Priority::New,
            Job::Serve(..) | Job::End(_) => Priority::Session,
        }
    }
}

/// The threads of connections.
pub(super) struct CnxnPool {
    /// Each has a thread that listens to it. Clients that send several requests at once are spread over
    /// all of them, the others over the first half: a single request mostly has to wake its thread, and
    /// fewer threads sleep less.
    parked: Box<[ParkedCnxns]>,
    permits: Arc<ThreadPermits>,
    next: Receiver<Job>,
    state: Mutex<State>,
}

struct State {
    /// Has no capacity, so only a waiting thread can take a job. `None` after the end.
    hand_over: Option<Sender<Job>>,
    /// To the thread `CnxnReserve`. It gets a job only while it has none, so at most one waits.
    reserve: Option<Sender<Job>>,
    budget: ThreadBudget<Job>,
    /// By number.
    threads: FastMap<u64, OwnedThread>,
    /// The threads that are ending. The next one to end joins them, because the stack of a thread
    /// stays until then.
    ended: Vec<u64>,
    /// The number of threads started so far, used in their names.
    started: u64,
}

impl CnxnPool {
    /// No threads yet. There is a set of parked connections for each of the `cores`, up to a limit.
    /// The process may have `thread_limit` threads, and `dedicated` connections should have their own.
    pub(super) fn new(
        cores: usize,
        thread_limit: Option<u64>,
        dedicated: usize,
    ) -> io::Result<CnxnPool> {
        let budget = ThreadBudget::new(thread_limit);
        let possible = dedicated.min(budget.dedicated_max());
        if possible < dedicated {
            log::info!(
                "Only {possible} of {dedicated} dedicatedConnectionThreads are used, because the system limits threads (ulimit -u, pids.max)"
            );
        }
        let (hand_over, next) = bounded(0);
        let state = State {
            hand_over: Some(hand_over),
            reserve: None,
            budget,
            threads: FastMap::default(),
            ended: Vec::new(),
            started: 0,
        };
        let state = Mutex::new(Rank::Leaf, state);
        let sets = cores.clamp(1, PARKED_SETS_MAX);
        let parked = (0..sets).map(|_| ParkedCnxns::new()).collect::<Result<_, _>>()?;
        Ok(CnxnPool { parked, permits: ThreadPermits::new(possible, cores), next, state })
    }

    /// Starts the thread `CnxnReserve`. All other threads end when they are idle, and the system may
    /// then refuse every new one. Java's workers never end.
    pub(super) fn start_reserve(self: &Arc<Self>) -> io::Result<()> {
        let (reserve, jobs) = unbounded();
        let pool = Arc::clone(self);
        let body = move || {
            for job in jobs {
                let mut next = Some(job);
                while let Some(job) = next {
                    // No thread could replace this one, so it outlives a fault in a client's request.
                    let _ = catch_unwind(AssertUnwindSafe(|| pool.work(job)));
                    next = pool.finish_job(ThreadBudget::finish_on_reserve);
                }
            }
        };
        let name = "CnxnReserve";
        let thread = thread::spawn_lean(name, CNXN_STACK_BYTES, thread::IfRefused::Retry, body)?;
        let mut state = self.state.lock();
        state.reserve = Some(reserve);
        state.threads.insert(RESERVE_NUMBER, thread);
        Ok(())
    }

    /// The connections without a thread.
    pub(super) fn parked(&self) -> &[ParkedCnxns] {
        &self.parked
    }

    pub(super) fn permits(&self) -> &Arc<ThreadPermits> {
        &self.permits
    }

    /// The set in which to park a connection.
    #[expect(clippy::indexing_slicing, reason = "the remainder is less than the number of sets")]
    pub(super) fn set_for(&self, open: &OpenCnxn, is_pipelined: bool) -> &ParkedCnxns {
        let sets = if is_pipelined { self.parked.len() } else { self.parked.len().div_ceil(2) };
        &self.parked[open.cnxn().id() as usize % sets]
    }

    /// Gives a job to a waiting thread or a new one, or lets it wait for one. Errors, with the job:
    /// [`CnxnPool::end`] was called.
    pub(super) fn give(self: &Arc<Self>, job: Job) -> Result<(), (Job, io::Error)> {
        let (job, number) = {
            let mut state = self.state.lock();
            let Some(hand_over) = state.hand_over.clone() else {
                return Err((job, io::Error::other("shutting down")));
            };
            let priority = job.priority();
            state.budget.is_short = thread_shortage::is_on();
            let admitted = state.budget.admit(job, priority);
            self.publish(&mut state);
            let Some(job) = admitted else {
                let max = state.budget.max();
                drop(state);
                client_line!(
                    Warn,
                    "Clients share {max} threads, because the system limits them (ulimit -u, pids.max)"
                );
                return Ok(());
            };
            let job = match hand_over.try_send(job) {
                Ok(()) => return Ok(()),
                Err(error) => error.into_inner(),
            };
            state.started += 1;
            (job, state.started)
        };
        // If the system refuses the thread, the job is still here.
        let job = Arc::new(Mutex::new(Rank::Leaf, Some(job)));
        let (pool, first) = (Arc::clone(self), Arc::clone(&job));
        let body = move || {
            let _ending = Ending { pool: &pool, number };
            let mut next = first.lock().take();
            drop(first);
            while let Some(job) = next {
                pool.work(job);
                next = pool.finish_job(ThreadBudget::finish).or_else(|| pool.await_job());
            }
        };
        match thread::spawn_lean(
            format!("Cnxn-{number}"),
            CNXN_STACK_BYTES,
            thread::IfRefused::Fail,
            body,
        ) {
            Ok(thread) => {
                self.state.lock().threads.insert(number, thread);
                Ok(())
            }
            Err(error) => {
                let Some(job) = job.lock().take() else { return Ok(()) };
                let (priority, mut state) = (job.priority(), self.state.lock());
                if state.hand_over.is_none() {
                    state.budget.abandon();
                    return Err((job, error));
                }
                state.budget.refused(job, priority);
                self.publish(&mut state);
                Ok(())
            }
        }
    }

    /// Tells the connections of a change in the budget, and gives a waiting job to a free reserve.
    fn publish(&self, state: &mut State) {
        let State { reserve, budget, .. } = state;
        let job = reserve.as_ref().and_then(|_| budget.next_for_reserve());
        // The job must see from its start that threads are scarce.
        self.permits.publish(budget);
        if let Some((reserve, job)) = reserve.as_ref().zip(job) {
            let sent = reserve.send(job);
            assert!(sent.is_ok(), "the reserve ends only with the pool");
        }
    }

    fn work(&self, job: Job) {
        match job {
            Job::Serve(open, start) => self.serve(open, start),
            Job::End(ended) => {
                for (open, reason) in ended {
                    cnxn_thread::end(open, &reason);
                }
            }
        }
    }

    fn serve(&self, mut open: OpenCnxn, mut start: Start) {
        loop {
            match cnxn_thread::run(open, start, &self.permits) {
                Some((silent, Parking::Silent(silence))) => {
                    let Err(back) = self.set_for(&silent, false).add(silent, silence) else {
                        return;
                    };
                    (open, start) = (back, Start::NotParked);
                }
                Some((open, Parking::Busy(received))) => {
                    let rest = Job::Serve(open, Start::Woken(received, None));
                    return self.state.lock().budget.postpone(rest);
                }
                None => return,
            }
        }
    }

    fn await_job(&self) -> Option<Job> {
        let keep = if thread_shortage::is_on() { KEEP_SCARCE_THREAD } else { KEEP_THREAD };
        self.next.recv_timeout(keep).ok()
    }

    /// Returns a job that has waited for a thread.
    fn finish_job(&self, finish: fn(&mut ThreadBudget<Job>) -> Option<Job>) -> Option<Job> {
        let mut state = self.state.lock();
        state.budget.is_short = thread_shortage::is_on();
        let next = finish(&mut state.budget);
        self.publish(&mut state);
        next
    }

    /// Ends the threads that wait for work, and all parked connections. Returns the threads, some of
    /// which may still serve a connection.
    pub(super) fn end(&self) -> Vec<OwnedThread> {
        let (threads, waiting) = {
            let mut state = self.state.lock();
            state.hand_over = None;
            state.reserve = None;
            (std::mem::take(&mut state.threads), state.budget.take_waiting())
        };
        drop(waiting);
        self.parked.iter().for_each(ParkedCnxns::end);
        threads.into_values().collect()
    }
}

/// Marks a thread as ending, and joins those that have ended before it.
struct Ending<'a> {
    pool: &'a CnxnPool,
    number: u64,
}

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        let ended: Vec<OwnedThread> = {
            let mut state = self.pool.state.lock();
            let State { hand_over, budget, threads, ended, .. } = &mut *state;
            if std::thread::panicking() {
                budget.abandon();
            }
            if hand_over.is_none() {
                return; // All threads have another owner now.
            }
            let mut joined = Vec::new();
            // A missing thread has ended before its owner was told of it.
            ended.retain(|number| match threads.remove(number) {
                Some(thread) => {
                    joined.push(thread);
                    false
                }
                None => true,
            });
            ended.push(self.number);
            joined
        };
        drop(ended);
    }
}
