//! The logged records that the tree may lack. If their log is removed, no snapshot can save them.

use std::collections::VecDeque;

use super::log_records::LogRecords;
use crate::proto::Zxid;

pub(super) struct RecentRecords {
    /// Invariant: `batches` has every logged transaction after this one.
    pub(super) after: Zxid,
    pub(super) batches: VecDeque<LogRecords>,
}

impl RecentRecords {
    /// For a log that ends with `last`.
    pub(super) fn after(last: Zxid) -> RecentRecords {
        RecentRecords { after: last, batches: VecDeque::new() }
    }

    pub(super) fn last(&self) -> Zxid {
        self.batches.back().map_or(self.after, |batch| batch.last)
    }

    pub(super) fn forget_up_to(&mut self, applied: Zxid) {
        while let Some(batch) = self.batches.pop_front_if(|batch| batch.last <= applied) {
            self.after = batch.last;
        }
    }
}
