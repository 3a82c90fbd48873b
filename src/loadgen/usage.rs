//! The resources that a process uses, from `/proc`.

use std::io;

use super::cpu_clock::process_cpu_ns;
use crate::common::os::procfs::{self, Process};

/// Context switches are counted per thread. With more threads than this, reading them would disturb
/// the measurement.
const THREADS_READ_MAX: u64 = 2000;

/// A sample.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Usage {
    /// User and system time.
    pub cpu_ns: u64,
    /// Resident memory.
    pub rss_kb: u64,
    /// The part that belongs to no file. A mapped log is in the page cache anyway.
    pub rss_anon_kb: u64,
    /// The highest resident memory so far.
    pub peak_rss_kb: u64,
    /// Threads.
    pub threads: u64,
    /// Context switches of the running threads; `None` if there are too many threads.
    pub context_switches: Option<u64>,
}

impl Usage {
    /// The usage of the process `pid`.
    pub fn of(pid: u32) -> io::Result<Usage> {
        let process = Process::with_id(pid);
        let (cpu_ns, status) = (process_cpu_ns(pid)?, process.status());
        // A process that has ended, and that its parent has not waited for, has no memory.
        let number = |key| status.number(key).unwrap_or(0);
        let threads = number("Threads:");
        Ok(Usage {
            cpu_ns,
            rss_kb: number("VmRSS:"),
            rss_anon_kb: number("RssAnon:"),
            peak_rss_kb: number("VmHWM:"),
            threads,
            context_switches: (threads <= THREADS_READ_MAX).then(|| context_switches(&process)),
        })
    }

    /// The sum over several processes; `None` for an empty list.
    pub fn of_all(pids: &[u32]) -> io::Result<Option<Usage>> {
        let mut sum: Option<Usage> = None;
        for pid in pids {
            let usage = Usage::of(*pid)?;
            sum = Some(sum.map_or(usage, |sum| sum.plus(&usage)));
        }
        Ok(sum)
    }

    fn plus(self, other: &Usage) -> Usage {
        Usage {
            cpu_ns: self.cpu_ns + other.cpu_ns,
            rss_kb: self.rss_kb + other.rss_kb,
            rss_anon_kb: self.rss_anon_kb + other.rss_anon_kb,
            peak_rss_kb: self.peak_rss_kb + other.peak_rss_kb,
            threads: self.threads + other.threads,
            context_switches: self.context_switches.zip(other.context_switches).map(|(a, b)| a + b),
        }
    }
}

/// CPU time of the calling thread; 0 if the kernel does not report it.
pub fn thread_cpu_ns() -> u64 {
    Process::own_thread().cpu_ns().unwrap_or(0)
}

/// Memory that is available for programs.
pub fn machine_available_kb() -> Option<u64> {
    procfs::meminfo().number("MemAvailable:")
}

fn context_switches(process: &Process) -> u64 {
    let keys = ["voluntary_ctxt_switches:", "nonvoluntary_ctxt_switches:"];
    let statuses = process.threads().map(|(_, thread)| thread.status());
    statuses.flat_map(|status| keys.map(|key| status.number(key))).flatten().sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_process_can_be_read() {
        let usage = Usage::of(std::process::id()).unwrap();
        assert!(usage.rss_kb > 0 && usage.threads > 0);
        assert!(usage.context_switches.is_some());
    }
}
