//! A hook for code that watches the network and the disks, and changes neither.

use std::any::Any;
use std::net::SocketAddrV4;

use super::host::HostId;
use super::{Kernel, Nanos};

/// One end of a connection.
pub type Endpoint = (HostId, SocketAddrV4);

/// No time passes in its calls. They must use the kernel that they get, never [`super::with`].
pub trait Observer: Any + Send {
    /// A socket has taken these bytes. They may never arrive.
    fn on_send(&mut self, kernel: &mut Kernel, from: Endpoint, to: Endpoint, bytes: &[u8]);

    /// A sync or a power failure has changed what is durable on this host.
    fn on_durable(&mut self, kernel: &mut Kernel, host: HostId);

    /// A connection has ended for its `own` end, which sends no more.
    fn on_close(&mut self, kernel: &mut Kernel, own: Endpoint, other: Endpoint);

    /// A packet is lost or on a slow link, and cannot arrive before `until`.
    fn on_delay(&mut self, from: Endpoint, to: Endpoint, until: Nanos);

    /// A connection has found no listener here.
    fn on_refusal(&mut self, at: Endpoint);

    /// The running thread has logged this line.
    fn on_log(&mut self, kernel: &mut Kernel, line: &str);

    /// All threads wait, and nothing happens before `until`.
    fn on_idle(&mut self, kernel: &mut Kernel, until: Nanos);
}

impl Kernel {
    pub fn observe(&mut self, call: impl FnOnce(&mut dyn Observer, &mut Kernel)) {
        if let Some(mut observer) = self.observer.take() {
            call(&mut *observer, self);
            self.observer = Some(observer);
        }
    }
}
