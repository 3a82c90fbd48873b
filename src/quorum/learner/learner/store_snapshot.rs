//! Makes a leader's snapshot durable, before NEWLEADER is acknowledged.

use super::{FollowError, Learner};

impl Learner<'_> {
    pub(super) fn store_snapshot(&mut self) -> Result<(), FollowError> {
        // The leader has sent everything that it applied while it wrote the snapshot.
        self.db.tree_mut().set_fuzzy(false);
        self.check_standalone_data()?;
        let written = self.write_snapshot();
        if let Err(FollowError::Snapshot(_)) = written {
            self.peer.metrics().snapshot_error_count.increment();
        }
        written?;
        if self.tree_check.is_leader_confirmed {
            self.peer.epochs().confirm_copied_tree();
        }
        self.tree_is_ahead = false;
        Ok(())
    }

    fn write_snapshot(&mut self) -> Result<(), FollowError> {
        // A learner asks for a snapshot if its files contradict the leader. No start may fall back
        // to those files, and the operator may want to examine them.
        let has_asked = self.peer.divergence().wants_snapshot || self.needs_snapshot();
        let zxid = self.db.last_processed_zxid();
        let loses_writes = self.report_lost_writes(zxid)?;
        if has_asked || loses_writes || !self.database().snap_log.is_superseded_by(zxid)? {
            self.database().write_replacement().map_err(FollowError::Snapshot)?;
            self.mark_if_copied()?;
            return Ok(self.database().snap_log.finish_replacement()?);
        }
        let written = self.database().write_in_place().map_err(FollowError::Snapshot)?;
        self.mark_if_copied()?;
        self.database().finish_in_place(written).map_err(FollowError::Snapshot)
    }

    /// The mark comes right before the copy takes effect. A copy without it would have a vote.
    fn mark_if_copied(&mut self) -> Result<(), FollowError> {
        if self.tree_check.is_leader_confirmed {
            return Ok(());
        }
        self.epoch_written(self.peer.epochs().set_tree_copied(true))
    }
}
