//! The way into the threads `ParkedCnxns`, for any thread that has a connection.

use std::io;
use std::sync::Arc;

use crossbeam_channel::{Receiver, Sender, unbounded};

use super::waker::Waker;
use crate::cnxn::reader::cnxn_reader::CnxnReader;

/// The channel of one thread. Each connection is in it at most once, which bounds it.
pub(crate) struct Inbox {
    /// `None` stops the thread.
    pub(super) readers: Receiver<Option<Box<CnxnReader>>>,
    pub(super) waker: Arc<Waker>,
}

struct Entry {
    readers: Sender<Option<Box<CnxnReader>>>,
    waker: Arc<Waker>,
}

/// The senders of all those channels. Clones share them.
#[derive(Clone)]
pub(crate) struct Selectors(Arc<[Entry]>);

impl Selectors {
    /// For `count` threads, at least one.
    pub(crate) fn new(count: usize) -> io::Result<(Selectors, Vec<Inbox>)> {
        let mut entries = Vec::new();
        let mut inboxes = Vec::new();
        for _ in 0..count {
            let (sender, readers) = unbounded();
            let waker = Arc::new(Waker::new()?);
            entries.push(Entry { readers: sender, waker: Arc::clone(&waker) });
            inboxes.push(Inbox { readers, waker });
        }
        Ok((Selectors(entries.into()), inboxes))
    }

    /// Lets a connection wait. It goes to the first half of the threads: a single request mostly has to
    /// wake its thread, and fewer threads sleep less. After [`stop`](Self::stop) it is closed.
    pub(crate) fn park(&self, reader: Box<CnxnReader>) {
        self.send(reader.cnxn().id() as usize % self.0.len().div_ceil(2), Some(reader));
    }

    /// The thread for a client that sends several requests at once. These are spread over all.
    pub(super) fn of_pipelined(&self, reader: &CnxnReader) -> usize {
        reader.cnxn().id() as usize % self.0.len()
    }

    /// Ends the threads, and with them their connections.
    pub(crate) fn stop(&self) {
        (0..self.0.len()).for_each(|number| self.send(number, None));
    }

    #[expect(clippy::indexing_slicing, reason = "the numbers are remainders of the length")]
    pub(super) fn send(&self, number: usize, reader: Option<Box<CnxnReader>>) {
        let entry = &self.0[number];
        if entry.readers.send(reader).is_ok() {
            entry.waker.signal();
        }
    }
}
