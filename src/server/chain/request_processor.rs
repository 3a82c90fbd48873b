//! `RequestProcessor`: a stage of the chain.

use std::sync::Arc;

use crate::proto::TxnLogEntry;
use crate::request::Request;

/// A stage takes batches of requests and passes them on in the same order. Roles build their chains
/// from stages; the standalone server has Prep → Sync → Final.
pub trait RequestProcessor: Send + Sync {
    /// Takes all requests out of `requests`. Never blocks on a client.
    fn process_requests(&self, requests: &mut Vec<Box<Request>>);

    /// Ends the stage: passes on its requests, joins its thread, and then ends the next stage.
    fn shutdown(&self);
}

/// The work for the last stage.
pub enum ToApply {
    /// A request of this server, with its transaction if it has one.
    Request(Box<Request>),
    /// A transaction whose client, if any, waits at another server.
    Txn(Arc<TxnLogEntry>),
}

impl ToApply {
    /// A read gets here too, if a write of its session was in flight.
    pub(super) fn is_write(&self) -> bool {
        match self {
            ToApply::Request(request) => request.outcome.entry.is_some(),
            ToApply::Txn(_) => true,
        }
    }
}
