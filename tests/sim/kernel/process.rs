//! Processes: groups of threads with their descriptors, which are paused and killed together.
//!
//! The threads of an ended process are never scheduled again, so no destructor runs, as after
//! `kill -9`. All processes share the program's statics.

use super::host::HostId;
use super::scheduler::{self, ThreadId, ThreadState, Waiter};
use super::{Kernel, Nanos, with};

/// An index of `Kernel::processes`. Process 0 is the simulation's own.
pub type ProcessId = usize;

/// The threads that do the work of a static of the product, which all processes share here. They
/// must not end or pause with the process that has started them.
const SHARED_THREADS: [&str; 1] = ["HostLookup"];
/// The thread of a server that waits for signals.
const SIGNAL_THREAD: &str = "SignalHandler";
/// That of a main thread.
const STACK_BYTES: usize = 2 << 20;

pub(super) struct Process {
    pub(super) host: HostId,
    pub(super) state: ProcessState,
    /// Those that would run.
    pub(super) paused_threads: Vec<ThreadId>,
    parent: Option<Waiter>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProcessState {
    Running,
    Paused,
    Ended(End),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    Exited(u8),
    Killed,
}

impl ProcessState {
    pub fn has_ended(self) -> bool {
        matches!(self, ProcessState::Ended(_))
    }
}

impl Process {
    pub(super) fn new(host: HostId) -> Process {
        Process { host, state: ProcessState::Running, paused_threads: Vec::new(), parent: None }
    }
}

impl Kernel {
    pub fn current_process(&self) -> ProcessId {
        self.scheduler.threads[self.scheduler.current].process
    }

    pub fn state_of(&self, process: ProcessId) -> ProcessState {
        self.processes[process].state
    }

    pub fn paused_hosts(&self) -> impl Iterator<Item = HostId> {
        self.processes.iter().filter(|it| it.state == ProcessState::Paused).map(|it| it.host)
    }

    /// As SIGSTOP: its sockets go on taking data.
    pub fn pause(&mut self, process: ProcessId) {
        if self.state_of(process) == ProcessState::Running {
            self.processes[process].state = ProcessState::Paused;
        }
    }

    pub fn resume(&mut self, process: ProcessId) {
        if self.state_of(process) == ProcessState::Paused {
            self.processes[process].state = ProcessState::Running;
            for thread in std::mem::take(&mut self.processes[process].paused_threads) {
                self.make_runnable(thread);
            }
        }
    }

    pub fn end_process(&mut self, process: ProcessId, end: End) {
        if !self.state_of(process).has_ended() {
            self.processes[process].state = ProcessState::Ended(end);
            self.close_all(process);
            if let Some(parent) = self.processes[process].parent.take() {
                self.wake(parent);
            }
        }
    }

    /// The names of its living threads.
    pub fn threads_of(&self, process: ProcessId) -> Vec<&str> {
        let own = self.scheduler.threads.iter().filter(|thread| thread.process == process);
        own.filter(|thread| thread.state != ThreadState::Ended).map(|one| &*one.name).collect()
    }

    pub(super) fn name_thread(&mut self, name: &str) {
        let thread = self.current_thread();
        name.clone_into(&mut thread.name);
        if SHARED_THREADS.contains(&name) {
            thread.process = 0;
        }
    }

    /// The handler of signals is a static too, and marks a signal as pending in every process. Only
    /// the one that is woken notices, provided that the others wait already.
    fn can_signal(&self, target: ProcessId) -> bool {
        let threads = self.scheduler.threads.iter().filter(|thread| thread.name == SIGNAL_THREAD);
        let mut living = threads.filter(|thread| {
            thread.state != ThreadState::Ended && !self.state_of(thread.process).has_ended()
        });
        living.clone().any(|thread| thread.process == target)
            && living.all(|thread| thread.state == ThreadState::Waiting)
    }
}

/// Starts a process whose exit code `main` returns.
pub fn spawn(host: HostId, main: impl FnOnce() -> u8 + Send + 'static) -> ProcessId {
    let process = with(|kernel| {
        assert!(kernel.hosts[host].has_power);
        kernel.end_stale_lookups();
        kernel.processes.push(Process::new(host));
        kernel.processes.len() - 1
    });
    let thread = std::thread::Builder::new().name("main".into()).stack_size(STACK_BYTES);
    let body = move || {
        with(|kernel| kernel.current_thread().process = process);
        scheduler::reschedule(); // It may have been killed already.
        exit(main())
    };
    thread.spawn(body).unwrap();
    process
}

/// Waits for the end of a process, for at most `timeout`.
pub fn wait(process: ProcessId, timeout: Nanos) -> Option<End> {
    scheduler::wait_for(Some(super::now() + timeout), |kernel, waiter| {
        kernel.processes[process].parent = Some(waiter);
        match kernel.state_of(process) {
            ProcessState::Ended(end) => Some(end),
            _ => None,
        }
    })
}

/// Sends SIGTERM. Returns false if that is not possible at this moment.
pub fn terminate(process: ProcessId) -> bool {
    let is_possible = with(|kernel| kernel.can_signal(process));
    if is_possible {
        with(|kernel| kernel.descriptors.signalled = Some(process));
        super::libc::call_signal_handler(libc::SIGTERM);
        with(|kernel| kernel.descriptors.signalled = None);
    }
    is_possible
}

pub(super) fn exit(code: u8) -> ! {
    with(|kernel| {
        kernel.note(format_args!("exits with {code}"));
        kernel.end_process(kernel.current_process(), End::Exited(code));
    });
    scheduler::reschedule();
    unreachable!("a thread of an ended process runs");
}
