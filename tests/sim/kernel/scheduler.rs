//! Lets one thread run at a time, chooses the next by the seed, and moves the clock.
//!
//! A thread runs until it waits, or until it is preempted at a [`step`]. When all threads wait, the
//! clock jumps to the next timer.

use std::backtrace::Backtrace;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use rustix::thread::futex;

use super::network::NetworkEvent;
use super::process::{ProcessId, ProcessState};
use super::{Kernel, MICROSECOND, Nanos, SIMULATED, unsimulated, with};

pub type ThreadId = usize;

/// The time that passes at each step.
const STEP: Nanos = 300;
/// The time that a yield takes. Loops that yield until a deadline must not need many rounds.
const YIELD: Nanos = 10 * MICROSECOND;

pub struct Scheduler {
    /// A thread is preempted at one of so many steps.
    pub preemption_odds: u64,
    /// One of so many preemptions lasts, as on a busy machine, for up to `stall_max`.
    pub stall_odds: u64,
    pub stall_max: Nanos,
    /// The threads whose names begin so stall at each step, for up to this time.
    pub slow_threads: Option<(&'static str, Nanos)>,
    pub switches: u64,
    pub(super) current: ThreadId,
    pub(super) threads: Vec<Thread>,
    runnable: Vec<ThreadId>,
    /// By their time, and then in the order of their creation.
    timers: BTreeMap<(Nanos, u64), Timer>,
    timers_made: u64,
    /// By address. Never iterated, because addresses differ between runs.
    futexes: BTreeMap<usize, VecDeque<Waiter>>,
}

impl Default for Scheduler {
    fn default() -> Self {
        Scheduler {
            preemption_odds: 32,
            stall_odds: 16,
            stall_max: 0,
            slow_threads: None,
            switches: 0,
            current: 0,
            threads: Vec::new(),
            runnable: Vec::new(),
            timers: BTreeMap::new(),
            timers_made: 0,
            futexes: BTreeMap::new(),
        }
    }
}

pub(super) struct Thread {
    pub(super) process: ProcessId,
    pub(super) name: String,
    pub(super) state: ThreadState,
    /// Its `pthread_t`.
    pub(super) handle: u64,
    /// The number of its present or next wait.
    wait: u64,
    timeout: Option<(Nanos, u64)>,
    joiner: Option<Waiter>,
    turn: Arc<Turn>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ThreadState {
    Ready,
    Waiting,
    Ended,
}

/// One wait of a thread. Waking it has no effect once that wait is over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Waiter {
    thread: ThreadId,
    wait: u64,
}

pub(super) enum Timer {
    Timeout(Waiter),
    Network(NetworkEvent),
}

/// The real futex on which a thread sleeps while others run.
#[derive(Default)]
struct Turn(AtomicU32);

impl Turn {
    const SLEEP: u32 = 0;
    const RUN: u32 = 1;
    const PRINT_STACK: u32 = 2;

    fn give(&self, order: u32) {
        self.0.store(order, Ordering::Release);
        futex::wake(&self.0, futex::Flags::PRIVATE, 1).unwrap();
    }

    fn wait(&self) {
        loop {
            match self.0.load(Ordering::Acquire) {
                Turn::RUN => return self.0.store(Turn::SLEEP, Ordering::Relaxed),
                Turn::PRINT_STACK => {
                    let text = Backtrace::force_capture().to_string();
                    let own = text.lines().filter(|line| line.contains("zabkeeper"));
                    own.for_each(|line| println!("{line}"));
                    self.0.store(Turn::SLEEP, Ordering::Release);
                }
                // It fails if the value has changed meanwhile.
                _ => drop(futex::wait(&self.0, futex::Flags::PRIVATE, Turn::SLEEP, None)),
            }
        }
    }
}

impl Kernel {
    /// A thread that is ready, but not yet in the list of those to run.
    pub(super) fn add_thread(&mut self, process: ProcessId) -> ThreadId {
        self.scheduler.threads.push(Thread {
            process,
            name: "world".into(),
            state: ThreadState::Ready,
            handle: 0,
            wait: 0,
            timeout: None,
            joiner: None,
            turn: Arc::default(),
        });
        self.scheduler.threads.len() - 1
    }

    pub(super) fn current_thread(&mut self) -> &mut Thread {
        &mut self.scheduler.threads[self.scheduler.current]
    }

    pub(super) fn set_timer(&mut self, at: Nanos, timer: Timer) -> (Nanos, u64) {
        self.scheduler.timers_made += 1;
        let key = (at, self.scheduler.timers_made);
        self.scheduler.timers.insert(key, timer);
        key
    }

    pub(super) fn is_waiting(&self, waiter: Waiter) -> bool {
        let thread = &self.scheduler.threads[waiter.thread];
        thread.wait == waiter.wait && thread.state == ThreadState::Waiting
    }

    pub(super) fn wake(&mut self, waiter: Waiter) {
        if self.is_waiting(waiter) {
            let thread = &mut self.scheduler.threads[waiter.thread];
            thread.wait += 1;
            thread.state = ThreadState::Ready;
            if let Some(timeout) = thread.timeout.take() {
                self.scheduler.timers.remove(&timeout);
            }
            self.make_runnable(waiter.thread);
        }
    }

    pub(super) fn make_runnable(&mut self, thread: ThreadId) {
        self.scheduler.runnable.push(thread);
    }

    /// Returns the number of threads that it has woken.
    pub(super) fn futex_wake(&mut self, address: usize, count_max: usize) -> usize {
        let mut waiters = self.scheduler.futexes.remove(&address).unwrap_or_default();
        let mut count = 0;
        while count < count_max
            && let Some(waiter) = waiters.pop_front()
        {
            count += usize::from(self.is_waiting(waiter));
            self.wake(waiter);
        }
        if !waiters.is_empty() {
            self.scheduler.futexes.insert(address, waiters);
        }
        count
    }

    fn choose_next(&mut self) -> ThreadId {
        loop {
            while let Some(timer) = self.scheduler.timers.first_entry()
                && timer.key().0 <= self.now
            {
                match timer.remove() {
                    Timer::Timeout(waiter) => self.wake(waiter),
                    Timer::Network(event) => self.on_network_event(event),
                }
            }
            while !self.scheduler.runnable.is_empty() {
                let at = self.rng.index(self.scheduler.runnable.len());
                let id = self.scheduler.runnable.swap_remove(at);
                let process = &mut self.processes[self.scheduler.threads[id].process];
                match process.state {
                    ProcessState::Running => return id,
                    ProcessState::Paused => process.paused_threads.push(id),
                    ProcessState::Ended(_) => {}
                }
            }
            let next = self.scheduler.timers.first_key_value().expect("all threads wait for ever");
            let until = next.0.0;
            self.observe(|observer, kernel| observer.on_idle(kernel, until));
            self.now = until;
        }
    }

    /// Prints where the threads of the servers and tools wait.
    pub fn print_stacks(&self) {
        for (id, thread) in self.scheduler.threads.iter().enumerate() {
            let process = &self.processes[thread.process];
            let has_ended = thread.state == ThreadState::Ended || process.state.has_ended();
            if process.host != 0 && id != self.scheduler.current && !has_ended {
                println!("{} [{}]", self.hosts[process.host].name, thread.name);
                thread.turn.give(Turn::PRINT_STACK);
                while thread.turn.0.load(Ordering::Acquire) == Turn::PRINT_STACK {
                    std::thread::yield_now();
                }
            }
        }
    }
}

/// Lets the thread that `choose` names run, and returns when this one is chosen again.
fn switch(choose: impl FnOnce(&mut Kernel) -> ThreadId) {
    let turns = with(|kernel| {
        let (own, next) = (kernel.scheduler.current, choose(kernel));
        (own != next).then(|| {
            kernel.scheduler.current = next;
            kernel.scheduler.switches += 1;
            kernel.trace.mix(kernel.now ^ (next as u64) << 48);
            let [own, next] = [own, next].map(|id| &kernel.scheduler.threads[id]);
            let own = (own.state != ThreadState::Ended).then(|| Arc::clone(&own.turn));
            (own, Arc::clone(&next.turn))
        })
    });
    if let Some((own, next)) = turns {
        unsimulated(|| {
            next.give(Turn::RUN);
            own.inspect(|own| own.wait());
        });
    }
}

/// Lets any thread run, perhaps this one. Does not return if its process has ended.
pub(super) fn reschedule() {
    switch(|kernel| {
        kernel.make_runnable(kernel.scheduler.current);
        kernel.choose_next()
    });
}

/// A place where the thread may be preempted.
pub fn step() {
    let stall = with(|kernel| {
        kernel.now += STEP;
        if let Some((name, most)) = kernel.scheduler.slow_threads
            && kernel.current_thread().name.starts_with(name)
        {
            return Some(kernel.rng.below(most));
        }
        kernel.rng.is_one_in(kernel.scheduler.preemption_odds).then(|| {
            let stalls =
                kernel.current_host() != 0 && kernel.rng.is_one_in(kernel.scheduler.stall_odds);
            if stalls { kernel.rng.skewed(kernel.scheduler.stall_max) } else { 0 }
        })
    });
    match stall {
        None => {}
        Some(0) => reschedule(),
        Some(time) => sleep(time),
    }
}

/// Most yields come before a wait anyway, so only some are worth a switch.
pub(super) fn yield_now() {
    let switches = with(|kernel| {
        kernel.now += YIELD;
        kernel.rng.is_one_in(4)
    });
    if switches {
        reschedule();
    }
}

pub fn sleep(time: Nanos) {
    wait_for(Some(super::now().saturating_add(time)), |_, _| None::<()>);
}

/// Repeats `attempt` until it has a result. An attempt without one leaves the waiter where it will
/// be woken. `None`: the deadline has passed.
pub(super) fn wait_for<T>(
    deadline: Option<Nanos>,
    mut attempt: impl FnMut(&mut Kernel, Waiter) -> Option<T>,
) -> Option<T> {
    let mut result = None;
    let mut is_over = false;
    while !is_over {
        switch(|kernel| {
            let id = kernel.scheduler.current;
            let thread = kernel.current_thread();
            thread.state = ThreadState::Waiting;
            let waiter = Waiter { thread: id, wait: thread.wait };
            result = attempt(kernel, waiter);
            is_over = result.is_some() || deadline.is_some_and(|at| at <= kernel.now);
            if is_over {
                kernel.now += STEP;
                let thread = kernel.current_thread();
                (thread.state, thread.wait) = (ThreadState::Ready, thread.wait + 1);
                return id;
            }
            let timeout = deadline.map(|at| kernel.set_timer(at, Timer::Timeout(waiter)));
            kernel.current_thread().timeout = timeout;
            kernel.choose_next()
        });
    }
    result
}

/// Waits for a wake-up at `address`, or for the deadline.
pub(super) fn futex_wait(address: usize, deadline: Option<Nanos>) {
    let mut has_waited = false;
    wait_for(deadline, |kernel, waiter| {
        if std::mem::replace(&mut has_waited, true) {
            return Some(());
        }
        let mut waiters = kernel.scheduler.futexes.remove(&address).unwrap_or_default();
        waiters.retain(|waiter| kernel.is_waiting(*waiter));
        waiters.push_back(waiter);
        kernel.scheduler.futexes.insert(address, waiters);
        None
    });
}

/// Starts a thread of the current process. `create` makes the real one, which must call the function
/// that it is given around its body, and returns its handle.
///
/// The new thread runs first, so that it has its name before anything can happen to its process.
pub(super) fn start_thread(create: impl FnOnce(ThreadEntry) -> u64) {
    let (id, turn) = with(|kernel| {
        let id = kernel.add_thread(kernel.current_process());
        (id, Arc::clone(&kernel.scheduler.threads[id].turn))
    });
    let handle = unsimulated(|| create(ThreadEntry { id, turn }));
    switch(|kernel| {
        kernel.scheduler.threads[id].handle = handle;
        kernel.make_runnable(kernel.scheduler.current);
        id
    });
}

pub(super) struct ThreadEntry {
    id: ThreadId,
    turn: Arc<Turn>,
}

impl ThreadEntry {
    /// The destructors of thread locals run afterwards, outside of the simulation.
    pub(super) fn run(self, body: impl FnOnce()) {
        self.turn.wait();
        SIMULATED.set(Some(self.id));
        body();
        SIMULATED.set(None);
        switch(|kernel| {
            let thread = kernel.current_thread();
            thread.state = ThreadState::Ended;
            if let Some(joiner) = thread.joiner.take() {
                kernel.wake(joiner);
            }
            kernel.choose_next()
        });
    }
}

pub(super) fn join(handle: u64) {
    // Handles are used again, so it is the newest thread with this one.
    let find = |kernel: &mut Kernel| {
        kernel.scheduler.threads.iter().rposition(|thread| thread.handle == handle)
    };
    let id = with(find).expect("a simulated thread");
    wait_for(None, |kernel, waiter| {
        let thread = &mut kernel.scheduler.threads[id];
        thread.joiner = Some(waiter);
        (thread.state == ThreadState::Ended).then_some(())
    });
}
