//! The memory that each part of a server takes. Java has no such report.
//!
//! These are estimates, a little high for deep trees. They leave out the stacks of threads, the
//! allocator's reserve, and the small buffers of each connection.

use crate::cnxn::unsent::UnsentTotal;
use crate::session::Session;
use crate::state::zk_database::ZkDatabase;
use crate::throttle::request_throttler::Admission;

/// The size of a session's entries in the tables of sessions, of expiry and of timeouts, without
/// the session itself.
const SESSION_ENTRIES_BYTES: usize = 160;

/// Bytes by part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryReport {
    /// Nodes with their data, and the index that finds them.
    pub tree: usize,
    /// Watches of all kinds.
    pub watches: usize,
    /// Sessions, also those whose clients are elsewhere.
    pub sessions: usize,
    /// Long replies and events that clients have not read yet, the names that are kept for the next
    /// ones, and requests in flight.
    pub buffers: usize,
}

impl MemoryReport {
    /// Takes the same time for any number of nodes and clients.
    pub fn new(db: &ZkDatabase, unsent: &UnsentTotal, admission: &Admission) -> MemoryReport {
        let tree = db.tree();
        let (nodes, watches) = (tree.memory_bytes(), tree.watches_memory_bytes());
        drop(tree);
        let in_flight = usize::try_from(admission.in_process_bytes()).unwrap_or_default();
        MemoryReport {
            tree: nodes,
            watches,
            sessions: db.session_count() * (size_of::<Session>() + SESSION_ENTRIES_BYTES),
            buffers: unsent.bytes() + in_flight,
        }
    }

    /// The parts with their names.
    pub fn parts(&self) -> [(&'static str, usize); 4] {
        let MemoryReport { tree, watches, sessions, buffers } = *self;
        [("tree", tree), ("watches", watches), ("sessions", sessions), ("buffers", buffers)]
    }
}
