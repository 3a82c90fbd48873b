//! Keeps a member's [`Standing`], and writes the marks and reports that go with its changes.

use std::sync::atomic::Ordering;

use crate::guards::standing::{Event, Standing, Tree};
use crate::peer::quorum_peer::QuorumPeer;
use crate::persistence::real_disk::RealDisk;
use crate::persistence::{FileTxnSnapLog, PersistenceError, Report, VERSION_DIR};
use crate::proto::{Epoch, ServerId};
use crate::server::cnxn::server_slot::Topic;
use crate::storage::doubt::Start;
use crate::storage::quorum_database::QuorumDatabase;

/// Logs the text, and writes it into `lostWrites`. An earlier report stays, because it may name files to rescue.
fn report_loss(files: &FileTxnSnapLog, text: &str) -> Result<(), PersistenceError> {
    let mark = Report::LostWrites.path(files.snap_dir());
    let text = format!("{text}. Then remove {}", mark.display());
    log::error!("{text}");
    if !files.disk().exists(&mark) {
        Report::LostWrites.write(files.disk().as_ref(), files.snap_dir(), &text)?;
        files.own_files().look_for_lost_writes();
    }
    Ok(())
}

impl QuorumPeer {
    /// A copy of the present standing.
    pub(crate) fn standing(&self) -> Standing {
        *self.standing.lock()
    }

    pub(crate) fn note(&self, event: Event) {
        let mut standing = self.standing.lock();
        *standing = standing.on(event);
    }

    /// Call it once, before the first election.
    pub fn begin_with(&self, Start { mut standing, fault, difference, .. }: Start) {
        if !self.has_guards() {
            standing.tree = Tree::Sound;
        }
        *self.standing.lock() = standing;
        if standing.tree == Tree::Wrong {
            log::error!(
                "The tree contradicts the digest of its snapshot. This server lets others lead, and takes \
                 its leader's tree before it serves. Check this machine's memory and disk"
            );
        }
        let fault = fault.filter(|_| standing.has_evidence() || standing.tree == Tree::Wrong);
        self.has_found_damage.store(fault.is_some(), Ordering::Relaxed);
        let notice = |fault: String| {
            // The later sentences are advice for a start that has failed, and this start has not.
            let cause = fault.split(". ").next().unwrap_or_default();
            format!("Server {} has started with damage, so check its disk: {cause}", self.my_id())
        };
        self.server_slot().set_notice_of(Topic::Damage, fault.map(notice));
        self.server_slot().set_notice_of(Topic::Tree, difference);
    }

    /// Called when a quorum has chosen an epoch below `currentEpoch`. A real leader of `currentEpoch`
    /// would have had a quorum's promise, so the file is wrong or from another ensemble. The member
    /// stays out, and must not win the next election by that epoch.
    pub(crate) fn on_earlier_leader(&self, database: &QuorumDatabase, leaders_epoch: Epoch) {
        let (current, last_logged) = (self.epochs().current_epoch(), database.last_logged_zxid());
        if !(last_logged.epoch()..current).contains(&leaders_epoch) {
            return;
        }
        log::error!(
            "currentEpoch is {current}, but the ensemble has only reached the epoch {leaders_epoch}, and the \
             data end with {last_logged}. This server counts only when all voters have voted, until it has \
             synchronised with a leader"
        );
        self.epochs().fall_back_to(last_logged);
        self.note(Event::EarlierLeader);
        // An operator may be emptying the directory.
        if let Err(error) = self.record_doubt(&database.snap_log) {
            log::warn!("{error}");
        }
    }

    /// Saves the evidence of a loss as `inDoubt`. Call it before a new epoch changes any file.
    pub(crate) fn record_doubt(&self, files: &FileTxnSnapLog) -> Result<(), PersistenceError> {
        if self.standing().has_evidence() {
            files.mark_doubt()?;
            self.note(Event::DoubtRecorded);
        }
        Ok(())
    }

    /// Called when the member has the history of a new epoch on its disk, and so is whole again. If
    /// that history lacks the transaction that a voter's end mark names, no other voter had the
    /// transaction either. The voter then reports the loss, because the mark is the only evidence.
    pub(crate) fn end_doubt(
        &self,
        database: &QuorumDatabase,
        is_voter: bool,
    ) -> Result<(), PersistenceError> {
        let (files, standing) = (&database.snap_log, self.standing());
        if !standing.is_in_doubt() {
            return Ok(());
        }
        let kept = database.last_logged_zxid().max(files.last_zxid_seen());
        let missing = files.missing_txn.filter(|it| *it > kept && is_voter);
        if let Some(had) = missing.filter(|_| standing.has_evidence()) {
            let text = format!(
                "Server {} has given up transactions that it had served or logged: its files lack those after \
                 {kept}, up to {had} at least, and so does its ensemble. If a disk was not mounted, stop all \
                 servers now. Move the new logs away before you mount it, because only they have the writes \
                 since this start. Otherwise restore from a backup",
                self.my_id()
            );
            report_loss(files, &text)?;
        }
        let (action, path) = ("write the epochs in", files.snap_dir().to_owned());
        self.epochs().end_doubt().map_err(|source| PersistenceError::Io {
            action,
            path,
            source,
        })?;
        files.unmark_doubt()?;
        self.note(Event::Synchronised);
        log::info!("This server has the history of its ensemble, and counts again");
        Ok(())
    }

    /// Called when the tree differs from that of `leader`, as `proof` says.
    pub(crate) fn begin_difference(&self, leader: ServerId, proof: &str) {
        let (id, dir) = (self.my_id(), self.config().data_dir.join(VERSION_DIR));
        let text = format!(
            "The tree of server {id} differs from that of its leader, server {leader}: {proof}. Server {id} \
             serves no client, and no purge removes its files. If the leader's tree is right, empty server \
             {id}. If not, run `zabkeeper leader transfer --to {id}`. See 'Digest mismatch' in the runbook"
        );
        log::error!("{text}");
        // Without the file, the next start finds the difference again.
        if let Err(error) = Report::TreeDiffers.write(&RealDisk, &dir, &text) {
            log::warn!("{error}");
        }
        self.server_slot().set_notice_of(Topic::Tree, Some(text));
        self.note(Event::TreeCompared { is_same: false });
    }

    /// Called when this server leads and has a quorum. A tree that has differed may be the wrong tree.
    /// So unless an operator has chosen this leader, `lostWrites` keeps an alert on.
    pub(crate) fn lead_with_tree(&self, files: &FileTxnSnapLog) -> Result<(), PersistenceError> {
        if self.standing().tree == Tree::Differs && !self.memory().is_operators_choice {
            let text = format!(
                "Server {} leads with a tree that has differed from an earlier leader's, because no other voter \
                 could lead. Copy the files of that leader before you start it again, and see 'Digest mismatch' \
                 in the runbook",
                self.my_id()
            );
            report_loss(files, &text)?;
        }
        self.end_difference(files)
    }

    /// Called when the tree is the leader's, also if this server leads.
    pub(crate) fn end_difference(&self, files: &FileTxnSnapLog) -> Result<(), PersistenceError> {
        if self.standing().tree == Tree::Differs {
            log::warn!(
                "The tree of this server has differed from a leader's, and is the leader's now"
            );
            Report::TreeDiffers.remove(files.disk().as_ref(), files.snap_dir())?;
            self.server_slot().set_notice_of(Topic::Tree, None);
        }
        Ok(())
    }
}
