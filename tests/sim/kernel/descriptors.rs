//! File descriptors, the objects that they name, and waiting for those: poll, epoll and eventfd.

use std::collections::BTreeMap;

use libc::{EAGAIN, EBADF, EEXIST, ENOENT, POLLERR, POLLHUP, POLLIN, POLLOUT};

use super::files::OpenFile;
use super::network::Socket;
use super::process::ProcessId;
use super::scheduler::{self, Waiter};
use super::{Kernel, Nanos, Sys};

pub(super) type Fd = i32;
/// An index of `Descriptors::objects`. Not used again.
pub(super) type ObjectId = usize;
/// Bits such as `POLLIN`. Epoll has the same ones.
pub(super) type Events = i16;

/// Lower numbers are real descriptors. A call that is not simulated fails with one of ours.
pub(super) const FIRST_FD: Fd = 1 << 24;

#[derive(Default)]
pub(super) struct Descriptors {
    /// One table for all processes, because statics hold descriptors too.
    table: Vec<Slot>,
    pub(super) objects: Vec<Object>,
    /// The process whose signal handler runs.
    pub(super) signalled: Option<ProcessId>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Slot {
    Free,
    Open(ProcessId, ObjectId),
    /// Of an ended process, which statics may still refer to.
    Retired,
}

pub(super) struct Object {
    pub(super) kind: Kind,
    pub(super) is_nonblocking: bool,
    descriptors: usize,
    waiters: Vec<(Waiter, Events)>,
    epolls: Vec<ObjectId>,
}

pub(super) enum Kind {
    Socket(Box<Socket>),
    File(OpenFile),
    EventFd(u64),
    /// Level-triggered.
    Epoll(BTreeMap<Fd, Interest>),
}

#[derive(Clone, Copy)]
pub(super) struct Interest {
    object: ObjectId,
    events: Events,
    token: u64,
}

impl Kernel {
    pub(super) fn add_object(&mut self, kind: Kind, is_nonblocking: bool) -> ObjectId {
        let (waiters, epolls) = (Vec::new(), Vec::new());
        let objects = &mut self.descriptors.objects;
        objects.push(Object { kind, is_nonblocking, descriptors: 0, waiters, epolls });
        objects.len() - 1
    }

    /// The lowest free number, so that a stale descriptor soon names something else.
    pub(super) fn add_descriptor(&mut self, object: ObjectId) -> Fd {
        let slot = Slot::Open(self.current_process(), object);
        self.descriptors.objects[object].descriptors += 1;
        let table = &mut self.descriptors.table;
        let at = table.iter().position(|slot| *slot == Slot::Free).unwrap_or_else(|| {
            table.push(Slot::Free);
            table.len() - 1
        });
        table[at] = slot;
        FIRST_FD + at as Fd
    }

    pub(super) fn object_of(&self, fd: Fd) -> Sys<ObjectId> {
        let user = self.descriptors.signalled.unwrap_or(self.current_process());
        let slot =
            usize::try_from(fd - FIRST_FD).ok().and_then(|at| self.descriptors.table.get(at));
        match slot {
            Some(Slot::Open(owner, object)) if *owner == user => Ok(*object),
            _ => Err(EBADF),
        }
    }

    pub(super) fn object(&mut self, fd: Fd) -> Sys<&mut Object> {
        let id = self.object_of(fd)?;
        Ok(&mut self.descriptors.objects[id])
    }

    /// The number of descriptors that a process has open.
    pub fn descriptors_of(&self, process: ProcessId) -> usize {
        let is_own = |slot: &&Slot| matches!(slot, Slot::Open(owner, _) if *owner == process);
        self.descriptors.table.iter().filter(is_own).count()
    }

    pub(super) fn close(&mut self, fd: Fd) -> Sys<()> {
        let object = self.object_of(fd)?;
        self.descriptors.table[(fd - FIRST_FD) as usize] = Slot::Free;
        self.release(object);
        Ok(())
    }

    pub(super) fn close_all(&mut self, process: ProcessId) {
        for at in 0..self.descriptors.table.len() {
            if let Slot::Open(owner, object) = self.descriptors.table[at]
                && owner == process
            {
                self.descriptors.table[at] = Slot::Retired;
                self.release(object);
            }
        }
    }

    fn release(&mut self, id: ObjectId) {
        let object = &mut self.descriptors.objects[id];
        object.descriptors -= 1;
        if object.descriptors > 0 {
            return;
        }
        for epoll in std::mem::take(&mut object.epolls) {
            self.interests(epoll).retain(|_, interest| interest.object != id);
        }
        match self.descriptors.objects[id].kind {
            Kind::Socket(_) => self.close_socket(id),
            Kind::File(file) => self.hosts[file.host].disk.unlock(file.inode, id),
            Kind::EventFd(_) | Kind::Epoll(_) => {}
        }
    }

    /// Those of `wanted` that hold now. Errors and ends always count.
    fn events(&self, id: ObjectId, wanted: Events) -> Events {
        let all = match &self.descriptors.objects[id].kind {
            Kind::Socket(_) => self.socket_events(id),
            Kind::File(_) => POLLIN | POLLOUT,
            Kind::EventFd(count) => POLLOUT | if *count > 0 { POLLIN } else { 0 },
            Kind::Epoll(interests) => {
                let is_ready =
                    interests.values().any(|one| self.events(one.object, one.events) != 0);
                if is_ready { POLLIN } else { 0 }
            }
        };
        all & (wanted | POLLERR | POLLHUP)
    }

    pub(super) fn add_waiter(&mut self, id: ObjectId, waiter: Waiter, events: Events) {
        let mut waiters = std::mem::take(&mut self.descriptors.objects[id].waiters);
        waiters.retain(|(waiter, _)| self.is_waiting(*waiter));
        waiters.push((waiter, events));
        self.descriptors.objects[id].waiters = waiters;
    }

    /// Wakes the threads whose events hold after a change of the object.
    pub(super) fn notify(&mut self, id: ObjectId) {
        for at in 0..self.descriptors.objects[id].waiters.len() {
            let (waiter, events) = self.descriptors.objects[id].waiters[at];
            if self.is_waiting(waiter) && self.events(id, events) != 0 {
                self.wake(waiter);
            }
        }
        for at in 0..self.descriptors.objects[id].epolls.len() {
            self.notify(self.descriptors.objects[id].epolls[at]);
        }
    }

    fn interests(&mut self, epoll: ObjectId) -> &mut BTreeMap<Fd, Interest> {
        match &mut self.descriptors.objects[epoll].kind {
            Kind::Epoll(interests) => interests,
            _ => panic!("not an epoll descriptor"),
        }
    }

    pub(super) fn epoll_add(&mut self, epoll: Fd, fd: Fd, events: Events, token: u64) -> Sys<()> {
        let (epoll, object) = (self.object_of(epoll)?, self.object_of(fd)?);
        if self.interests(epoll).get(&fd).is_some_and(|old| old.object == object) {
            return Err(EEXIST);
        }
        self.interests(epoll).insert(fd, Interest { object, events, token });
        self.descriptors.objects[object].epolls.push(epoll);
        self.notify(epoll);
        Ok(())
    }

    pub(super) fn epoll_remove(&mut self, epoll: Fd, fd: Fd) -> Sys<()> {
        let epoll = self.object_of(epoll)?;
        let object = self.interests(epoll).remove(&fd).ok_or(ENOENT)?.object;
        self.descriptors.objects[object].epolls.retain(|one| *one != epoll);
        Ok(())
    }

    pub(super) fn eventfd_add(&mut self, id: ObjectId, value: u64) {
        if let Kind::EventFd(count) = &mut self.descriptors.objects[id].kind {
            *count += value;
        }
        self.notify(id);
    }
}

/// Repeats `attempt` as long as it says `EAGAIN` and the call may wait for `events`.
pub(super) fn when_ready<T>(
    id: ObjectId,
    events: Events,
    deadline: Option<Nanos>,
    mut attempt: impl FnMut(&mut Kernel) -> Sys<T>,
) -> Sys<T> {
    let result = scheduler::wait_for(deadline, |kernel, waiter| match attempt(kernel) {
        Err(EAGAIN) if !kernel.descriptors.objects[id].is_nonblocking => {
            kernel.add_waiter(id, waiter, events);
            None
        }
        result => Some(result),
    });
    result.unwrap_or(Err(EAGAIN))
}

pub(super) fn eventfd_take(id: ObjectId) -> Sys<u64> {
    when_ready(id, POLLIN, None, |kernel| match &mut kernel.descriptors.objects[id].kind {
        Kind::EventFd(count) if *count > 0 => Ok(std::mem::take(count)),
        _ => Err(EAGAIN),
    })
}

/// Returns the number of descriptors with events.
pub(super) fn poll(fds: &mut [libc::pollfd], deadline: Option<Nanos>) -> usize {
    let count = scheduler::wait_for(deadline, |kernel, waiter| {
        for one in fds.iter_mut() {
            one.revents = match kernel.object_of(one.fd) {
                Ok(id) => {
                    kernel.add_waiter(id, waiter, one.events);
                    kernel.events(id, one.events)
                }
                Err(_) => libc::POLLNVAL,
            };
        }
        Some(fds.iter().filter(|one| one.revents != 0).count()).filter(|count| *count > 0)
    });
    count.unwrap_or(0)
}

/// The events and tokens of those that are ready, in any order.
pub(super) fn epoll_wait(epoll: ObjectId, deadline: Option<Nanos>) -> Vec<(Events, u64)> {
    let ready = when_ready(epoll, POLLIN, deadline, |kernel| {
        let Kind::Epoll(interests) = &kernel.descriptors.objects[epoll].kind else {
            panic!("not an epoll descriptor");
        };
        let all = interests.values().map(|one| (kernel.events(one.object, one.events), one.token));
        let mut ready: Vec<_> = all.filter(|(events, _)| *events != 0).collect();
        kernel.rng.shuffle(&mut ready);
        if ready.is_empty() { Err(EAGAIN) } else { Ok(ready) }
    });
    ready.unwrap_or_default() // The deadline has passed.
}
