//! The faults that last for a time: how each begins and ends.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use super::members::Sid;
use super::server::Server;
use crate::kernel::disk::Disk;
use crate::kernel::host::{HostId, PlannedCrash};
use crate::kernel::{self, Nanos};

/// Stands for the host of the clients in a link.
pub const CLIENTS: Sid = 0;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    Killed(Sid),
    Terminated(Sid),
    PowerOff(Sid),
    /// It dies at a later call, and is started again at once.
    Crash(Sid, PlannedCrash),
    /// The same, but the calls count from its next log line that begins so.
    CrashAfter(Sid, &'static str, PlannedCrash),
    /// Its connections are reset when it next logs a line that begins so.
    ResetAt(Sid, &'static str),
    Paused(Sid),
    /// Nothing arrives from the first at the second.
    Cut(Sid, Sid),
    /// A firewall drops what arrives at this port.
    ClosedPort(Sid, u16),
    SlowLink(Sid, Sid, Nanos),
    /// A sync takes up to a tick.
    SlowDisk(Sid, Nanos),
    /// A sync takes longer, perhaps for ever.
    StuckDisk(Sid, Nanos),
    /// With so many free bytes.
    FullDisk(Sid, u64),
    /// After so many calls, one fails.
    FailingDisk(Sid, u64),
    /// DNS does not know its host.
    UnknownName(Sid),
    SlowDns(Nanos),
    /// Each lookup fails after up to this time.
    NoDns(Nanos),
}

impl Fault {
    pub fn name(&self) -> &'static str {
        match self {
            Fault::Killed(_) => "faults: kill",
            Fault::Terminated(_) => "faults: SIGTERM",
            Fault::PowerOff(_) => "faults: power failure",
            Fault::Crash(..) | Fault::CrashAfter(..) => "faults: crash at a system call",
            Fault::ResetAt(..) => "faults: reset at a log line",
            Fault::Paused(_) => "faults: pause",
            Fault::Cut(..) => "faults: cut link",
            Fault::SlowLink(..) => "faults: slow link",
            Fault::SlowDisk(..) => "faults: slow disk",
            Fault::StuckDisk(..) => "faults: stuck disk",
            Fault::ClosedPort(..) => "faults: closed port",
            Fault::FullDisk(..) => "faults: full disk",
            Fault::FailingDisk(..) => "faults: failing disk",
            Fault::UnknownName(_) | Fault::SlowDns(_) | Fault::NoDns(_) => "faults: DNS",
        }
    }

    pub fn keeps_down(&self, sid: Sid) -> bool {
        matches!(self, Fault::Killed(its) | Fault::Terminated(its) | Fault::PowerOff(its) if *its == sid)
    }

    /// Whether it concerns these servers themselves, or the links between them and to the clients.
    pub fn is_within(&self, sids: &BTreeSet<Sid>) -> bool {
        let has = |sid: &Sid| *sid == CLIENTS || sids.contains(sid);
        match self {
            Fault::Cut(from, to) | Fault::SlowLink(from, to, _) => has(from) && has(to),
            Fault::SlowDns(_) | Fault::NoDns(_) => true,
            Fault::Killed(sid)
            | Fault::Terminated(sid)
            | Fault::PowerOff(sid)
            | Fault::Crash(sid, _)
            | Fault::CrashAfter(sid, ..)
            | Fault::ResetAt(sid, _)
            | Fault::Paused(sid)
            | Fault::SlowDisk(sid, _)
            | Fault::StuckDisk(sid, _)
            | Fault::ClosedPort(sid, _)
            | Fault::FullDisk(sid, _)
            | Fault::FailingDisk(sid, _)
            | Fault::UnknownName(sid) => has(sid),
        }
    }

    pub(super) fn begin(&self, servers: &mut BTreeMap<Sid, Server>) {
        if let Fault::Terminated(sid) = self {
            return servers.get_mut(sid).unwrap().terminate();
        }
        if let Fault::Killed(sid) = self {
            return servers[sid].kill();
        }
        let host = |sid: Sid| host_of(servers, sid);
        kernel::with(|kernel| match *self {
            Fault::Killed(_) | Fault::Terminated(_) => {}
            Fault::PowerOff(sid) => kernel.cut_power(host(sid)),
            Fault::Crash(sid, crash) => kernel.hosts[host(sid)].planned_crash = Some(crash),
            Fault::CrashAfter(sid, line, crash) => {
                kernel.hosts[host(sid)].crashes_after_line = Some((line, crash))
            }
            Fault::ResetAt(sid, line) => kernel.hosts[host(sid)].resets_at_line = Some(line),
            Fault::Paused(sid) => servers[&sid].process.into_iter().for_each(|id| kernel.pause(id)),
            Fault::Cut(from, to) => _ = kernel.network.cuts.insert((host(from), host(to))),
            Fault::SlowLink(from, to, time) => {
                kernel.network.delays.insert((host(from), host(to)), time);
            }
            Fault::ClosedPort(sid, port) => {
                _ = kernel.network.closed_ports.insert((host(sid), port))
            }
            Fault::SlowDisk(sid, time) | Fault::StuckDisk(sid, time) => {
                kernel.hosts[host(sid)].disk.sync_time = time
            }
            Fault::FullDisk(sid, bytes) => kernel.hosts[host(sid)].disk.free_bytes = bytes,
            Fault::FailingDisk(sid, calls) => {
                kernel.hosts[host(sid)].disk.calls_until_error = Some(calls);
            }
            Fault::UnknownName(sid) => {
                kernel.network.names.retain(|name, _| !names_of(sid).contains(name));
            }
            Fault::SlowDns(time) => kernel.network.lookup_time = time,
            Fault::NoDns(time) => {
                (kernel.network.lookup_time, kernel.network.is_dns_down) = (time, true)
            }
        });
    }

    pub(super) fn end(&self, servers: &mut BTreeMap<Sid, Server>) {
        let host = |sid: Sid| host_of(servers, sid);
        kernel::with(|kernel| match *self {
            Fault::Killed(_) | Fault::Terminated(_) | Fault::PowerOff(_) => {}
            Fault::Crash(sid, _) | Fault::CrashAfter(sid, ..) => {
                let host = &mut kernel.hosts[host(sid)];
                (host.planned_crash, host.crashes_after_line) = (None, None);
            }
            Fault::ResetAt(sid, _) => kernel.hosts[host(sid)].resets_at_line = None,
            Fault::Paused(sid) => {
                servers[&sid].process.into_iter().for_each(|id| kernel.resume(id))
            }
            Fault::Cut(from, to) => _ = kernel.network.cuts.remove(&(host(from), host(to))),
            Fault::SlowLink(from, to, _) => {
                _ = kernel.network.delays.remove(&(host(from), host(to)))
            }
            Fault::ClosedPort(sid, port) => {
                _ = kernel.network.closed_ports.remove(&(host(sid), port))
            }
            Fault::SlowDisk(sid, _) | Fault::StuckDisk(sid, _) => {
                kernel.hosts[host(sid)].disk.sync_time = servers[&sid].sync_time
            }
            Fault::FullDisk(sid, _) => kernel.hosts[host(sid)].disk.free_bytes = Disk::PLENTY,
            Fault::FailingDisk(sid, _) => kernel.hosts[host(sid)].disk.calls_until_error = None,
            Fault::UnknownName(sid) => {
                let address: Ipv4Addr = kernel.hosts[host(sid)].addresses[0];
                kernel.network.names.extend(names_of(sid).map(|name| (name, address)));
            }
            Fault::SlowDns(_) | Fault::NoDns(_) => {
                (kernel.network.lookup_time, kernel.network.is_dns_down) =
                    (kernel::MILLISECOND, false)
            }
        });
    }
}

fn host_of(servers: &BTreeMap<Sid, Server>, sid: Sid) -> HostId {
    if sid == CLIENTS { 0 } else { servers[&sid].host }
}

fn names_of(sid: Sid) -> [String; 2] {
    [format!("zk{sid}"), format!("zk{sid}.example")]
}
