//! The logged records that the tree may lack. If their log is removed, no snapshot can save them.

use std::collections::VecDeque;

use super::log_records::LogRecords;
use crate::persistence::error::PersistenceError;
use crate::proto::{TxnLogEntry, Zxid};

pub(crate) struct RecentRecords {
    /// Invariant: `batches` has every logged transaction after this one.
    pub(crate) after: Zxid,
    pub(crate) batches: VecDeque<LogRecords>,
}

impl RecentRecords {
    /// For a log that ends with `last`.
    pub(crate) fn after(last: Zxid) -> RecentRecords {
        RecentRecords { after: last, batches: VecDeque::new() }
    }

    pub(crate) fn last(&self) -> Zxid {
        self.batches.back().map_or(self.after, |batch| batch.last)
    }

    /// Keeps the batch of `applied`, with which a copy of a cut log begins.
    pub(crate) fn forget_before(&mut self, applied: Zxid) {
        while let Some(batch) = self.batches.pop_front_if(|batch| batch.last < applied) {
            self.after = batch.last;
        }
    }

    /// Fails unless all logged transactions after `applied` are here.
    pub(crate) fn check_reaches(&self, applied: Zxid) -> Result<(), PersistenceError> {
        let why = || format!("the transactions after {applied} are in no file, and not in memory");
        if applied < self.after { Err(PersistenceError::Changed(why())) } else { Ok(()) }
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = TxnLogEntry> {
        self.batches.iter().flat_map(LogRecords::entries)
    }
}
