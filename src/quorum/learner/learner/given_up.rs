//! What a learner gives up for its leader's history. That lacks committed transactions only after disks were
//! lost, or if a standalone server joins others that have begun without it. Java drops them in silence.

use super::{FollowError, Learner};
use crate::common::log::client_lines::Shown;
use crate::common::text::shell::quote;
use crate::learner::guards::last_changes::LastChanges;
use crate::learner::guards::own_data::{OwnData, TopLevel};
use crate::persistence::{lost_writes_file, mark_lost_writes};
use crate::proto::{Epoch, Zxid};

impl Learner<'_> {
    /// The last committed transaction of this server, if a history that ends with `end` lacks it.
    pub(super) fn committed_after(&mut self, end: Zxid) -> Result<Option<Zxid>, FollowError> {
        Ok(self.last_committed()?.filter(|own| end < *own))
    }

    fn last_committed(&mut self) -> Result<Option<Zxid>, FollowError> {
        if !self.peer.has_guards() {
            return Ok(None);
        }
        if self.was_standalone() {
            let has_znodes = !TopLevel::of(&self.db.tree()).is_empty();
            return Ok(has_znodes.then(|| self.db.last_processed_zxid()));
        }
        Ok(self.database().snap_log.known_committed()?.max(self.peer.served_txn()))
    }

    fn was_standalone(&self) -> bool {
        self.db.last_processed_zxid().epoch() == Epoch(0)
            && self.peer.epochs().epoch_in_file() == Epoch(0)
    }

    /// Call it before a snapshot replaces the tree.
    pub(super) fn note_own_data(&mut self) -> Result<(), FollowError> {
        if !self.peer.has_guards() {
            return Ok(());
        }
        let committed = self.last_committed()?;
        let only_voter = self.database().loaded.only_voter;
        let was_alone = self.was_standalone() || only_voter == Some(self.peer.my_id());
        let last = self.db.last_processed_zxid();
        let tree = self.db.tree();
        let last_changes = committed.map(|zxid| LastChanges::of(&tree, zxid)).unwrap_or_default();
        let top_level = TopLevel::of(&tree);
        self.own_data = OwnData { last, committed, last_changes, top_level, was_alone };
        Ok(())
    }

    /// What proves that the tree, which is the leader's now, lacks committed transactions of this server.
    fn explain_lost_txns(&self) -> Option<String> {
        let own = self.own_data.committed?;
        let end = self.db.last_processed_zxid();
        let proof = match end < own {
            true => format!("its leader only up to {end}"),
            false => {
                let path = self.own_data.last_changes.find_lost(&self.db.tree())?;
                format!("its leader lacks a change of {}", Shown(path))
            }
        };
        Some(format!(
            "transactions that may have been acknowledged: it had them up to {own}, and {proof}"
        ))
    }

    /// Call it when the tree is the leader's.
    pub(super) fn check_standalone_data(&self) -> Result<(), FollowError> {
        let own = &self.own_data;
        let is_missing = || own.is_missing_in(&TopLevel::of(&self.db.tree()));
        match own.was_alone && (is_missing() || self.explain_lost_txns().is_some()) {
            true => Err(FollowError::StandaloneData),
            false => Ok(()),
        }
    }

    /// What shows that the leader's tree lacks writes that clients may have seen.
    fn explain_loss(&self) -> Option<String> {
        let last = self.own_data.last;
        if let Some(text) = self.explain_lost_txns() {
            Some(text)
        } else if self.own_data.is_foreign_to(&TopLevel::of(&self.db.tree())) {
            Some(format!(
                "transactions up to {last}, because its ensemble has begun again without them"
            ))
        } else if self.peer.divergence().gives_up_tree {
            Some(format!(
                "the tree that it has served up to {last}, because a quorum has another one"
            ))
        } else {
            None
        }
    }

    /// Where the leader's history seems to leave this server's log. Its vote names the end of the earlier
    /// epochs, unless it is from an earlier election.
    fn dropped_after(&self, end: Zxid) -> Option<Zxid> {
        let last = self.own_data.last;
        let voted = self.peer.state().current_vote().zxid;
        let is_earlier = last.epoch() < self.peer.epochs().accepted_epoch();
        let kept = if is_earlier { voted.min(end) } else { end };
        (kept < last && last.counter() != 0).then_some(kept)
    }

    /// Returns whether the leader's snapshot of `zxid` lacks such writes. All files must then be set aside,
    /// where no purge removes them.
    pub(super) fn report_lost_writes(&mut self, zxid: Zxid) -> Result<bool, FollowError> {
        let peer = self.peer;
        let conf = quote(&peer.settings().config_file);
        let rescue = format!("zabkeeper backup --conf {conf} --to rescue --from-oldest");
        let Some(loss) = self.explain_loss() else {
            if let Some(kept) = self.dropped_after(zxid) {
                log::warn!(
                    "The leader may lack this server's transactions after {kept}, up to {}. That is usual \
                     after the failure of a leader. If disks were lost too, rescue them before the next \
                     purge: {rescue}",
                    self.own_data.last
                );
            }
            return Ok(false);
        };
        let files = &self.database().snap_log;
        let text = format!(
            "Server {} has given up {loss}. For a rescue, run there: {rescue}. No purge removes the old \
             files until you remove {}",
            peer.my_id(),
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
