//! `Round`: the quick requests that have arrived at the same time, which the selector handles itself.
//!
//! The server answers their reads under one guard of the tree, and passes their writes on together. A
//! worker would cost each of them two switches of threads.

use super::parked_cnxns::ParkedCnxn;
use crate::cnxn::cnxn_handler::InlineBatch;
use crate::cnxn::reader::frame::split_frame;

/// The number of connections to handle together.
const CNXNS_AT_ONCE: usize = 64;
/// While the thread waits, it keeps its buffer up to this capacity.
const SCRATCH_BYTES_MAX: usize = 64 << 10;

#[derive(Default)]
pub(super) struct Round {
    pub(super) cnxns: Vec<ParkedCnxn>,
    scratch: Vec<u8>,
}

impl Round {
    /// Takes the frames that the server handles at once out of their connections.
    pub(super) fn answer(&mut self) {
        // All have one server, except while a role is ending.
        let is_alike = |one: &ParkedCnxn, other: &ParkedCnxn| {
            one.reader.open().has_same_server(other.reader.open())
        };
        for alike in self.cnxns.chunk_by_mut(is_alike) {
            alike.chunks_mut(CNXNS_AT_ONCE).for_each(|some| answer(some, &mut self.scratch));
        }
        if self.scratch.capacity() > SCRATCH_BYTES_MAX {
            self.scratch = Vec::new();
        }
    }
}

fn answer(cnxns: &mut [ParkedCnxn], scratch: &mut Vec<u8>) {
    let Some(server) = cnxns.first().and_then(|first| first.reader.open().server()) else { return };
    let mut batches = Vec::from_iter(cnxns.iter().map(|ParkedCnxn { reader, .. }| InlineBatch {
        cnxn: reader.cnxn(),
        frames: reader.buffered(),
        waits_for_capacity: false,
    }));
    if let Some(_working) = server.work() {
        server.handle_at_once(&mut batches, scratch);
    }
    let left = Vec::from_iter(batches.iter().map(|it| (it.frames.len(), it.waits_for_capacity)));
    for (parked, (left, waits_for_capacity)) in cnxns.iter_mut().zip(left) {
        let first = split_frame(parked.reader.buffered());
        parked.is_pipelined = first.is_some_and(|(_, more)| !more.is_empty());
        parked.reader.handled(left, waits_for_capacity);
    }
}
