//! A machine: its addresses, clock, disk and power.

use std::net::Ipv4Addr;

use super::disk::Disk;
use super::process::End;
use super::scheduler::reschedule;
use super::{Kernel, Nanos, SECOND, with};

/// An index of `Kernel::hosts`. Host 0 runs the simulation's own threads, and never fails.
pub type HostId = usize;

/// The monotonic clock of all hosts at the start.
pub(super) const MONOTONIC_START: Nanos = 100_000 * SECOND;

pub struct Host {
    pub name: String,
    /// Its connections come from the first.
    pub addresses: Vec<Ipv4Addr>,
    pub cores: usize,
    /// Its wall clock at the start, since 1970. Changing this makes the clock jump.
    pub wall_start: Nanos,
    pub disk: Disk,
    pub has_power: bool,
    /// Happens at a later call that changes the disk or sends.
    pub planned_crash: Option<PlannedCrash>,
    /// Its connections are reset at its next log line that begins so.
    pub resets_at_line: Option<&'static str>,
    /// This crash is planned at its next log line that begins so.
    pub crashes_after_line: Option<(&'static str, PlannedCrash)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlannedCrash {
    /// So many of the calls that count succeed before it.
    pub calls_left: u64,
    pub counts_sends: bool,
    /// Otherwise only the calling process is killed.
    pub cuts_power: bool,
}

impl Host {
    pub fn new(name: &str, address: Ipv4Addr) -> Host {
        Host {
            name: name.to_owned(),
            addresses: vec![address],
            cores: 2,
            wall_start: 1_800_000_000 * SECOND,
            disk: Disk::default(),
            has_power: true,
            planned_crash: None,
            resets_at_line: None,
            crashes_after_line: None,
        }
    }
}

impl Kernel {
    pub fn add_host(&mut self, host: Host) -> HostId {
        self.hosts.push(host);
        self.hosts.len() - 1
    }

    pub fn current_host(&self) -> HostId {
        self.processes[self.current_process()].host
    }

    pub(super) fn wall_clock(&self) -> Nanos {
        self.hosts[self.current_host()].wall_start + self.now
    }

    /// Its processes end, its peers are told nothing, and its disk keeps any part of what was not
    /// synced. It stays off until `has_power` is set.
    pub fn cut_power(&mut self, host: HostId) {
        let name = self.hosts[host].name.clone();
        self.note(format_args!("{name} loses power"));
        self.hosts[host].has_power = false;
        self.hosts[host].planned_crash = None;
        for process in 0..self.processes.len() {
            if self.processes[process].host == host {
                self.end_process(process, End::Killed);
            }
        }
        self.forget_sockets(host);
        self.hosts[host].disk.lose_power(&mut self.rng);
        self.observe(|observer, kernel| observer.on_durable(kernel, host));
    }
}

/// Does not return if the host's planned crash is due.
pub(super) fn crash_point(is_send: bool) {
    let has_crashed = with(|kernel| {
        let host = kernel.current_host();
        let planned = kernel.hosts[host].planned_crash.as_mut();
        let Some(crash) = planned.filter(|crash| crash.counts_sends || !is_send) else {
            return false;
        };
        if crash.calls_left > 0 {
            crash.calls_left -= 1;
            return false;
        }
        if crash.cuts_power {
            kernel.cut_power(host);
        } else {
            kernel.hosts[host].planned_crash = None;
            kernel.note(format_args!("the process is killed here"));
            kernel.end_process(kernel.current_process(), End::Killed);
        }
        true
    });
    if has_crashed {
        reschedule();
    }
}
