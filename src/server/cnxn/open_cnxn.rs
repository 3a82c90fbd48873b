//! `OpenCnxn`: the right to read from a connection, and the duty to remove it at its end.
//!
//! It moves between the threads that serve the connection. So only one of them reads, and none can
//! forget to clean up.

use std::sync::Arc;

use super::disconnect::Disconnect;
use super::idleness::FastPathConditions;
use super::server_cnxn::ServerCnxn;
use super::server_slot::{ServerSlot, Serving};

/// An open connection. Dropping it removes and closes the connection, also after a panic.
pub(super) struct OpenCnxn {
    slot: Arc<ServerSlot>,
    /// `None` after the connection was removed.
    serving: Option<Serving>,
    cnxn: Arc<ServerCnxn>,
}

impl OpenCnxn {
    /// A connection in the table of `slot`, for the server that is there now.
    pub(super) fn new(slot: &Arc<ServerSlot>, cnxn: Arc<ServerCnxn>) -> OpenCnxn {
        OpenCnxn { slot: Arc::clone(slot), serving: Some(slot.enter()), cnxn }
    }

    pub(super) fn slot(&self) -> &ServerSlot {
        &self.slot
    }

    pub(super) fn cnxn(&self) -> &Arc<ServerCnxn> {
        &self.cnxn
    }

    /// The server that serves it; `None` after [`OpenCnxn::remove`].
    pub(super) fn server(&self) -> Option<&Serving> {
        self.serving.as_ref()
    }

    /// If its server takes no packets, waits for one that does. Errors: there is none in time, or it has not
    /// taken this connection over.
    pub(super) fn await_server(&mut self) -> Result<(), Disconnect> {
        if let Some(stopped) = self.serving.as_ref().filter(|it| !it.takes_packets()) {
            let next = self.slot.await_server(stopped).filter(|_| !self.cnxn.is_stale());
            // Its client has given the waiting requests up, and may have written elsewhere since.
            let next = next.filter(|it| it.is_same(stopped) || !self.cnxn.wire().has_hung_up());
            self.serving = Some(next.ok_or(Disconnect::NotRunning)?);
        }
        Ok(())
    }

    /// Whether one server serves both.
    pub(super) fn has_same_server(&self, other: &OpenCnxn) -> bool {
        let servers = self.serving.as_ref().zip(other.serving.as_ref());
        servers.is_some_and(|(one, other)| one.is_same(other))
    }

    /// What a `ParkedCnxns` thread could do for the client now.
    pub(super) fn fast_path_conditions(&self) -> FastPathConditions {
        FastPathConditions {
            can_submit_without_blocking: self
                .server()
                .is_some_and(|server| server.can_submit_without_blocking()),
            is_in_flight: self.cnxn.is_in_flight(),
        }
    }

    /// Counts a packet from the client, whose frame has this length.
    pub(super) fn count_received(&self, length: usize) {
        self.cnxn.packets_received_add(1);
        self.slot.metrics().bytes_received_count.add(4 + length as i64);
    }

    /// Removes the connection from the tables and its watches from the tree. From here on it does
    /// not delay the end of its server's role.
    pub(super) fn remove(&mut self) {
        if let Some(server) = self.serving.take() {
            self.slot.cnxns().forget(&self.cnxn);
            server.remove_watches(&self.cnxn);
        }
    }
}

impl Drop for OpenCnxn {
    fn drop(&mut self) {
        self.remove();
        self.cnxn.close();
    }
}
