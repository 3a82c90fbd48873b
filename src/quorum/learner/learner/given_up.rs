//! What a learner gives up for its leader's history. That lacks committed transactions only after disks were
//! lost, or if a standalone server joins others that have begun without it. Java drops them in silence.

use super::{FollowError, Learner};
use crate::common::text::shell::quote;
use crate::learner::guards::own_data::{OwnData, children_of_root};
use crate::persistence::{lost_writes_file, mark_lost_writes};
use crate::proto::{Epoch, Zxid};

impl Learner<'_> {
    /// Call it before a cut or a snapshot changes the tree.
    pub(super) fn note_own_data(&mut self) -> Result<(), FollowError> {
        if !self.peer.has_guards() {
            return Ok(());
        }
        let last = self.db.last_processed_zxid();
        let was_standalone =
            last.epoch() == Epoch(0) && self.peer.epochs().epoch_in_file() == Epoch(0);
        let standalone = match was_standalone {
            true => children_of_root(&self.db.tree()),
            false => Vec::new(),
        };
        let in_files = self.database().snap_log.known_committed()?.max(self.peer.served_txn());
        let committed = if standalone.is_empty() { in_files } else { Some(last) };
        self.own_data = OwnData { committed, standalone };
        Ok(())
    }

    /// The last committed transaction of this server, and the earlier one with which the leader's history
    /// leaves it, if that history has arrived up to `end`.
    pub(super) fn lost_writes(&self, end: Zxid) -> Option<(Zxid, Zxid)> {
        let (own, vote) = (self.own_data.committed?, self.peer.state().current_vote());
        // The winner's vote names the end of all earlier epochs, unless it is from an earlier election. It has
        // the winner's former epoch until a quorum has synchronised.
        let epoch = self.peer.epochs().accepted_epoch();
        let is_present = vote.peer_epoch == epoch
            || (vote.peer_epoch.next() == epoch && vote.zxid.epoch() == vote.peer_epoch);
        let is_earlier = is_present && own.epoch() < epoch;
        let kept = if is_earlier { vote.zxid.min(end) } else { end };
        (kept < own).then_some((own, kept))
    }

    /// Call it when the tree is the leader's.
    pub(super) fn check_standalone_data(&self) -> Result<(), FollowError> {
        let own = &self.own_data.standalone;
        if own.is_empty() {
            return Ok(());
        }
        let leaders = children_of_root(&self.db.tree());
        let is_related = own.iter().any(|creation| leaders.binary_search(creation).is_ok());
        match is_related && self.lost_writes(self.db.last_processed_zxid()).is_none() {
            true => Ok(()),
            false => Err(FollowError::StandaloneData),
        }
    }

    /// Returns whether the leader's snapshot of `zxid` lacks committed transactions. All files must then be
    /// set aside, where no purge removes them.
    pub(super) fn report_lost_writes(&mut self, zxid: Zxid) -> Result<bool, FollowError> {
        let Some((own, kept)) = self.lost_writes(zxid) else { return Ok(false) };
        let peer = self.peer;
        let files = &self.database().snap_log;
        let text = format!(
            "Server {} has given up transactions that may have been acknowledged: it had them up to {own}, and \
             its leader only up to {kept}. To rescue them, run there: zabkeeper backup --conf {} --to rescue \
             --from-oldest. No purge removes them until you remove {}",
            peer.my_id(),
            quote(&peer.settings().config_file),
            lost_writes_file(files.snap_dir()).display()
        );
        log::error!("{text}");
        mark_lost_writes(files.disk().as_ref(), files.snap_dir(), &text)
            .map_err(FollowError::Snapshot)?;
        files.own_files().look_for_lost_writes();
        peer.set_served_txn(None);
        Ok(true)
    }
}
