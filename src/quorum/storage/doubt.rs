//! Reads what a member's start has found, for [`Standing::judge`], and loads the epochs by the result.
//!
//! The start leaves the evidence in place, because the operator may still mount a disk or repair the
//! files. So the file `currentEpoch` stays as it is, although an unlogged or short member votes with
//! the epoch of its data.

use std::io::{self, ErrorKind};
use std::path::PathBuf;

use super::epoch_files::{EpochFiles, StartEpochs};
use super::guards::damaged_files::{add_checksums, find_damaged};
use super::number_file::at;
use crate::guards::standing::{Files, Found, Missing, Standing, Tree};
use crate::persistence::{FileTxnSnapLog, Loss, Report};
use crate::proto::{Epoch, Zxid};

/// What a recovery has built.
#[derive(Debug, Clone, Copy, Default)]
pub struct Recovered {
    pub last_logged: Zxid,
    /// Whether the tree contradicts the digests that zabkeeper has written for it.
    pub has_wrong_tree: bool,
    /// Whether the tree names a single voter.
    pub had_one_voter: bool,
}

/// The decision of a start.
#[derive(Debug)]
pub struct Start {
    pub standing: Standing,
    /// What is wrong with the files, or with the tree that they give.
    pub fault: Option<String>,
    /// The sentence in `treeDiffers`.
    pub difference: Option<String>,
    /// Our own files with a wrong content, each with a sentence.
    pub damaged_files: Vec<(PathBuf, String)>,
    epochs: StartEpochs,
    /// Whether the epoch files are left as they are.
    is_untrusted: bool,
}

impl Start {
    /// Changes no file. Errors: a file cannot be read, or the server has to refuse it.
    pub fn judge(
        files: &FileTxnSnapLog,
        recovered: Recovered,
        reconfig_enabled: bool,
    ) -> io::Result<Start> {
        let dir = files.snap_dir();
        let epochs = StartEpochs::read_leniently(dir, recovered.last_logged)?;
        let damaged_files = find_damaged(dir, reconfig_enabled)?;
        let wrong_file = epochs.fault.clone().or(damaged_files.first().map(|it| it.1.clone()));
        let difference = Report::TreeDiffers.read(files.disk().as_ref(), dir);
        let found = Found {
            has_other_voters: files.has_other_voters,
            is_damaged: files.damage.is_some(),
            missing: match files.loss() {
                None => Missing::Nothing,
                Some(Loss::NoLog(_)) => Missing::Log,
                Some(Loss::ShortLog(_) | Loss::InDoubt(_)) => Missing::MarkedTxn,
                Some(_) => Missing::MarkedSnapshot,
            },
            is_new: files.is_new(),
            had_leader: epochs.accepted.in_file.max(epochs.current.in_file) > Some(Epoch(0)),
            had_history: epochs.current.in_file > Some(Epoch(0)),
            is_just_restored: epochs.is_just_restored(),
            has_wrong_file: wrong_file.is_some(),
            lacks_current_epoch: epochs.lacks_current(),
            had_one_voter: recovered.had_one_voter,
            tree: match difference {
                Some(_) => Tree::Differs,
                None if recovered.has_wrong_tree => Tree::Wrong,
                None => Tree::Sound,
            },
        };
        let no_epoch = (found.lacks_current_epoch && found.has_other_voters)
            .then(|| format!("{} has no currentEpoch", dir.display()));
        let damage = files.damage.clone().or(wrong_file).or(no_epoch);
        let Ok(standing) = Standing::judge(&found) else {
            return Err(io::Error::new(ErrorKind::InvalidData, damage.unwrap_or_default()));
        };
        let loss = files.loss().filter(|_| standing.is_in_doubt());
        let loss = loss.map(|loss| format!("{}: {loss}", files.data_log_dir().display()));
        let wrong_tree = (standing.tree == Tree::Wrong)
            .then(|| "The tree contradicts the digest of its snapshot".to_owned());
        let is_untrusted = damage.is_some();
        let fault = damage.or(loss).or(wrong_tree);
        Ok(Start { standing, fault, difference, damaged_files, epochs, is_untrusted })
    }

    /// Logs the decision, and loads the epochs. Errors: a file cannot be written.
    pub fn load_epochs(&self, files: &FileTxnSnapLog, last_logged: Zxid) -> io::Result<EpochFiles> {
        let (dir, fault) = (files.snap_dir(), self.fault.as_deref().unwrap_or_default());
        const UNTIL: &str = "until it has synchronised with a leader";
        let counts = match self.standing.files {
            Files::Short => "counts only when all voters have voted,",
            _ => "does not count",
        };
        match self.standing.files {
            _ if self.is_untrusted => log::error!(
                "{fault}. This server {counts} {UNTIL}, which repairs its files. If the others cannot \
                 elect one, run `zabkeeper doctor` on all members"
            ),
            Files::Short | Files::Damaged => log::warn!("{fault}. This server {counts} {UNTIL}"),
            Files::Unlogged => log::warn!("{fault}. This server counts as empty {UNTIL}"),
            Files::Whole => files.mark_complete().map_err(io::Error::other)?,
        }
        for (path, _) in &self.damaged_files {
            files.mark_doubt().map_err(io::Error::other)?;
            let aside = path.with_extension("damaged");
            files.disk().rename(path, &aside).map_err(|error| at(path, &error))?;
        }
        add_checksums(dir);
        let epochs = match self.is_untrusted {
            true => EpochFiles::untrusted(dir, &self.epochs)?,
            false => EpochFiles::load(dir, last_logged)?,
        };
        if self.standing.is_in_doubt() {
            epochs.fall_back_to(last_logged);
        }
        Ok(epochs)
    }
}
