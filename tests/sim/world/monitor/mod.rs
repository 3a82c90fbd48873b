//! Watches what the servers send each other, and holds it against what their disks would keep in a
//! power failure. So a bug shows at the wrong step, and not only in its rare consequences.
//!
//! [`wire`] and [`stored`] read the bytes. [`history`] knows what was proposed and committed, and
//! [`link`], [`votes`] and [`disks`] have the rules. [`at_rest`] checks the end of a run.

mod at_rest;
mod disks;
mod history;
mod link;
mod stored;
mod votes;
mod wire;

use std::any::Any;
use std::collections::BTreeMap;
use std::net::SocketAddrV4;

pub use at_rest::check_at_rest;
use disks::Disks;
use history::History;
use link::Link;
use votes::Votes;
use wire::{Message, Port, Stream};
use zabkeeper::proto::{Epoch, Zxid};
use zabkeeper::quorum::packet_stream::PacketType;

use super::ensemble::Ensemble;
use super::members::Sid;
use crate::kernel::host::HostId;
use crate::kernel::observer::{Endpoint, Observer};
use crate::kernel::{self, Kernel};

/// A rule's name, and how it was broken.
type Broken = (&'static str, String);
type Verdict<T = ()> = Result<T, Broken>;

/// Returns the broken `rule` unless the condition holds.
macro_rules! require {
    ($condition:expr, $rule:expr, $($format:tt)*) => {
        let holds: bool = $condition;
        if !holds {
            return Err(($rule, format!($($format)*)));
        }
    };
}
use require;

struct Monitor {
    sids: BTreeMap<HostId, Sid>,
    /// By sender and receiver.
    streams: BTreeMap<(SocketAddrV4, SocketAddrV4), Stream>,
    /// By the learner's address.
    links: BTreeMap<SocketAddrV4, Link>,
    history: History,
    disks: Disks,
    votes: Votes,
}

/// Call it before the first server starts.
pub fn start(ensemble: &Ensemble) {
    // `scripts/simulate.sh --global`: a bug has to show in its consequences.
    if std::env::var_os("SIM_GLOBAL_ONLY").is_some() {
        return;
    }
    let monitor = Monitor {
        sids: ensemble.servers.values().map(|server| (server.host, server.sid)).collect(),
        streams: BTreeMap::new(),
        links: BTreeMap::new(),
        history: History::new(&ensemble.settings),
        disks: Disks::new(&ensemble.settings),
        votes: Votes::default(),
    };
    kernel::with(|kernel| kernel.observer = Some(Box::new(monitor)));
}

/// Ends all checks for the rest of the run. For an operator who breaks the history on purpose, or
/// changes the members without a reconfiguration.
pub fn stop() {
    kernel::with(|kernel| kernel.observer = None);
}

/// A server's durable `currentEpoch` and last transaction. `None` if the checks are off.
pub fn history_of(sid: Sid) -> Option<(Epoch, Zxid)> {
    kernel::with(|kernel| {
        let observer: &dyn Any = kernel.observer.as_deref()?;
        let durable = observer.downcast_ref::<Monitor>()?.disks.of(sid);
        Some((durable.current_epoch, durable.end))
    })
}

impl Monitor {
    fn count_states(&mut self, kernel: &mut Kernel) {
        self.history.rare_states.drain(..).for_each(|name| kernel.trace.count(name, 1));
        if self.history.has_unlogged_config {
            kernel.trace.count("runs that are unwatched after members that are in no log", 1);
        }
    }
}

impl Observer for Monitor {
    fn on_send(&mut self, kernel: &mut Kernel, from: Endpoint, to: Endpoint, bytes: &[u8]) {
        let (Some(&sender), Some(&receiver)) = (self.sids.get(&from.0), self.sids.get(&to.0))
        else {
            return;
        };
        if self.history.has_unlogged_config {
            return;
        }
        let is_to_listener = Port::of(to.1).is_some();
        let Some(port) = Port::of(to.1).or(Port::of(from.1)) else { return };
        let Monitor { streams, links, history, disks, votes, .. } = self;
        let stream = streams.entry((from.1, to.1)).or_default();
        let verdict = stream.read(port, bytes, |message| match message {
            Message::Notification(bytes) => {
                kernel.trace.count("checked votes", 1);
                let sender = (sender, kernel.current_process());
                votes.on_notification(sender, receiver, bytes, history, disks)
            }
            Message::Packet(kind, packet) => {
                if kind != PacketType::Ping && log::max_level() >= log::Level::Debug {
                    kernel.note(format_args!("to zk{receiver}: {kind:?} {}", packet.zxid));
                }
                kernel.trace.count("checked quorum packets", 1);
                if is_to_listener {
                    let link = links.entry(from.1).or_default();
                    link.on_learner_packet(sender, kind, &packet, history, disks)
                } else {
                    let leader = (port == Port::Quorum).then_some(sender);
                    let link = links.entry(to.1).or_default();
                    link.on_leader_packet(leader, receiver, kind, &packet, history, disks)
                }
            }
        });
        if let Err((rule, what)) = verdict {
            kernel.fail(rule, &format!("zk{sender} to zk{receiver}: {what}"));
        }
        self.count_states(kernel);
    }

    fn on_durable(&mut self, kernel: &mut Kernel, host: HostId) {
        let Some(&sid) = self.sids.get(&host) else { return };
        if self.history.has_unlogged_config {
            return;
        }
        kernel.trace.count("checked states of disks", 1);
        let verdict = self.disks.refresh(sid, &kernel.hosts[host].disk, &mut self.history);
        if let Err((rule, what)) = verdict {
            kernel.fail(rule, &format!("the disk of zk{sid}: {what}"));
        }
        self.count_states(kernel);
    }
}
