//! Keeps the [end mark](crate::persistence::history::end_mark) up with the log.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::FileTxnLog;
use crate::persistence::disk::Disk;
use crate::persistence::error::AtPath;
use crate::persistence::history::end_mark::{EndMark, unmark_no_log};
use crate::persistence::history::listing::End;
use crate::proto::Zxid;
use crate::threads::thread;

/// One change of the mark.
struct Marking {
    disk: Arc<dyn Disk>,
    snap_dir: PathBuf,
    log_dir: PathBuf,
    end: Option<(End, Zxid)>,
}

impl Marking {
    /// A failure leaves the older mark, which only proves less.
    fn run(self) {
        let disk = self.disk.as_ref();
        let dir = &self.snap_dir;
        let marked = EndMark::find(disk, dir).and_then(|mark| {
            let must_sync = mark.excuses_logs() && self.end.is_some();
            mark.update(self.end)?;
            if must_sync { disk.sync_dir(dir).at("sync", dir) } else { Ok(()) }
        });
        if let Err(error) = marked.and(unmark_no_log(disk, &self.log_dir)) {
            log::warn!("{error}");
        }
    }
}

impl FileTxnLog {
    /// The mark for the synced transactions. Without `forceSync` a power failure may take any of them.
    pub(crate) fn synced_end(&self) -> Option<(End, Zxid)> {
        self.options.force_sync.then_some((End::SyncedTo, self.last_durable))
    }

    /// Marks the synced transactions, and waits for that.
    pub(super) fn mark_end(&mut self) {
        self.await_mark();
        if let Some(marking) = self.marking() {
            marking.run();
        }
    }

    /// Called after the first sync of a log. As in Java, writes go on while another file system with the
    /// snapshots hangs. So after a roll they do not wait for a mark there.
    pub(super) fn mark_new_log(&mut self) {
        self.last_marked = self.last_durable;
        let is_after_roll = std::mem::replace(&mut self.is_marked, true);
        if !is_after_roll || !self.is_mark_on_other_device() {
            if let Some(marking) = self.marking() {
                marking.run();
            }
        } else if self.marker.as_ref().is_none_or(thread::OwnedThread::is_finished)
            && let Some(marking) = self.marking()
        {
            let marker = thread::spawn("EndMark", thread::STACK_BYTES, || marking.run());
            self.marker =
                marker.inspect_err(|error| log::warn!("The end mark stays as it is: {error}")).ok();
        }
    }

    /// Called after a sync. Moves the end mark past the newest snapshot, because a mark within the
    /// snapshot would not show the loss of this log.
    pub(crate) fn mark_past(&mut self, snapshot: Zxid) {
        if (self.last_marked..self.last_durable).contains(&snapshot) {
            self.mark_new_log();
        }
    }

    /// Call it before anything else changes the mark.
    pub(super) fn await_mark(&mut self) {
        self.marker = None;
        self.is_marked = false;
    }

    fn is_mark_on_other_device(&self) -> bool {
        let device = |dir: &Path| self.disk.status(dir).ok().map(|status| status.id.device);
        self.mark_dir.as_deref().and_then(device) != device(&self.log_dir)
    }

    /// Files that an operator has changed get no mark.
    fn marking(&self) -> Option<Marking> {
        let snap_dir = self.mark_dir.clone().filter(|_| self.own_files.find_change().is_none())?;
        let disk = Arc::clone(&self.disk);
        Some(Marking { disk, snap_dir, log_dir: self.log_dir.clone(), end: self.synced_end() })
    }
}
