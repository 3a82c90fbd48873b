//! What happened in a run, as text and as a digest, and the end of the run.

use std::collections::BTreeMap;
use std::fmt::{Arguments, Write};
use std::sync::OnceLock;

use super::host::HostId;
use super::scheduler::{self, Waiter};
use super::{Kernel, MICROSECOND, Nanos, SECOND, SIMULATED, with};

/// Reports a run and ends the real process. It gets the broken rule and its description, if any.
pub type Reporter = Box<dyn Fn(&mut Kernel, Option<(&str, &str)>) + Send + Sync>;
pub static REPORTER: OnceLock<Reporter> = OnceLock::new();

#[derive(Default)]
pub struct Trace {
    /// The log lines of all processes, and the simulation's own.
    pub text: String,
    /// Of every switch of threads with its time, and of every byte that was sent.
    pub digest: u64,
    /// How often things have happened.
    pub counts: BTreeMap<&'static str, u64>,
    /// The text that a thread waits for in [`await_line`], and the host that has logged it.
    awaited: Option<(&'static str, Waiter)>,
    logged_by: Option<HostId>,
}

impl Trace {
    pub fn count(&mut self, name: &'static str, count: u64) {
        *self.counts.entry(name).or_default() += count;
    }

    pub(super) fn mix(&mut self, value: u64) {
        self.digest = (self.digest.rotate_left(23) ^ value).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    }

    pub(super) fn mix_bytes(&mut self, bytes: &[u8]) {
        self.mix(crc32fast::hash(bytes).into());
    }
}

impl Kernel {
    /// Adds a line with the time, the host and the thread.
    pub fn note(&mut self, line: Arguments<'_>) {
        let (seconds, micros) = (self.now / SECOND, self.now % SECOND / MICROSECOND);
        let host = &self.hosts[self.current_host()].name;
        let thread = &self.scheduler.threads[self.scheduler.current].name;
        writeln!(self.trace.text, "{seconds:4}.{micros:06} {host:5} [{thread:.28}] {line}")
            .unwrap();
    }

    /// Call it with each line that a process logs.
    pub fn on_log(&mut self, line: &str) {
        self.observe(|observer, kernel| observer.on_log(kernel, line));
        if let Some((_, waiter)) = self.trace.awaited.take_if(|(part, _)| line.contains(*part)) {
            self.trace.logged_by = Some(self.current_host());
            self.wake(waiter);
        }
    }

    /// Ends the run because `rule` is broken.
    pub fn fail(&mut self, rule: &str, what: &str) -> ! {
        self.finish(Some((rule, what)))
    }

    /// Ends the run, with the broken rule if there is one.
    #[expect(unsafe_code, reason = "exit")]
    pub fn finish(&mut self, failure: Option<(&str, &str)>) -> ! {
        SIMULATED.set(None);
        REPORTER.get().expect("a reporter")(self, failure);
        // Not `std`'s, which waits for ever if a simulated server has called it before.
        // SAFETY: all other threads wait for their turn.
        unsafe { libc::exit(failure.is_some().into()) }
    }
}

/// Adds a line to the trace, as `format!` makes it.
macro_rules! note {
    ($($format:tt)*) => {
        $crate::kernel::with(|kernel| kernel.note(format_args!($($format)*)))
    };
}
pub(crate) use note;

/// Waits for the next log line that contains `part`, and returns its host.
pub fn await_line(part: &'static str, timeout: Nanos) -> Option<HostId> {
    let host = scheduler::wait_for(Some(super::now() + timeout), |kernel, waiter| {
        kernel.trace.awaited = Some((part, waiter));
        kernel.trace.logged_by.take()
    });
    with(|kernel| kernel.trace.awaited = None);
    host
}

pub fn count(name: &'static str) {
    with(|kernel| kernel.trace.count(name, 1));
}

/// Ends the run because `rule` is broken.
pub fn fail(rule: &str, what: &str) -> ! {
    with(|kernel| kernel.fail(rule, what))
}

/// Ends a run in which all rules held.
pub fn finish() -> ! {
    with(|kernel| kernel.finish(None))
}
