//! Keeps the [end mark](crate::persistence::history::end_mark) up with the log.

use super::FileTxnLog;
use crate::persistence::error::AtPath;
use crate::persistence::history::end_mark::{EndMark, unmark_no_log};
use crate::persistence::history::listing::End;
use crate::proto::Zxid;

impl FileTxnLog {
    /// The mark for the synced transactions. Without `forceSync` a power failure may take any of them.
    pub(crate) fn synced_end(&self) -> Option<(End, Zxid)> {
        self.options.force_sync.then_some((End::SyncedTo, self.last_durable))
    }

    /// A failure leaves the older mark, which only proves less. Files that an operator has changed get none.
    pub(super) fn mark_end(&self) {
        let (disk, own) = (self.disk.as_ref(), &self.own_files);
        let Some(dir) = self.mark_dir.as_ref().filter(|_| own.find_change().is_none()) else {
            return;
        };
        let marked = EndMark::find(disk, dir).and_then(|mark| {
            let must_sync = mark.excuses_logs() && self.options.force_sync;
            mark.update(self.synced_end())?;
            if must_sync { disk.sync_dir(dir).at("sync", dir) } else { Ok(()) }
        });
        if let Err(error) = marked.and(unmark_no_log(disk, &self.log_dir)) {
            log::warn!("{error}");
        }
    }
}
