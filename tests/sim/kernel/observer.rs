//! A hook for code that watches the network and the disks, and changes neither.

use std::any::Any;
use std::net::SocketAddrV4;

use super::Kernel;
use super::host::HostId;

/// One end of a connection.
pub type Endpoint = (HostId, SocketAddrV4);

/// No time passes in its calls. They must use the kernel that they get, never [`super::with`].
pub trait Observer: Any + Send {
    /// A socket has taken these bytes. They may never arrive.
    fn on_send(&mut self, kernel: &mut Kernel, from: Endpoint, to: Endpoint, bytes: &[u8]);

    /// A sync or a power failure has changed what is durable on this host.
    fn on_durable(&mut self, kernel: &mut Kernel, host: HostId);
}

impl Kernel {
    pub(super) fn observe(&mut self, call: impl FnOnce(&mut dyn Observer, &mut Kernel)) {
        if let Some(mut observer) = self.observer.take() {
            call(&mut *observer, self);
            self.observer = Some(observer);
        }
    }
}
